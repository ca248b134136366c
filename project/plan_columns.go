package project

import (
	"maps"
	"strings"

	"github.com/weirstream/weir/api"
)

// successorsOf returns the new name of each old column of an output, or "" for a dropped one, all in lower case.
func successorsOf(c api.OutputChange) map[string]string {
	all := map[string]string{}
	for _, was := range c.Before.Columns {
		all[strings.ToLower(was.Name)] = ""
	}
	for _, now := range c.After.Columns {
		if now.From != "" {
			all[strings.ToLower(now.From)] = strings.ToLower(now.Name)
		}
	}
	return all
}

// renamedColumns returns api.InputChange.Renamed for a reader of a table. That includes the renames of applies that did
// not get to the reader's step.
func (p *tablePlanner) renamedColumns(job string, d api.Dataset) map[string]string {
	all := map[string]string{}
	for _, w := range p.earlierWaits(job) {
		if w.Table == d.Name {
			maps.Copy(all, w.Renamed)
		}
	}
	for was, since := range all {
		if now, ok := p.successors[d][since]; ok {
			all[was] = now
		}
	}
	maps.Copy(all, p.successors[d])
	maps.DeleteFunc(all, func(was, now string) bool { return now == "" || now == was })
	if len(all) == 0 {
		return nil
	}
	return all
}
