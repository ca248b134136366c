package web

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
)

// sinks lists where unfinished jobs write Delta tables, so that DROP and RENAME can refuse those.
func (s *server) sinks(*http.Request) (api.Sinks, error) {
	all := api.Sinks{Sinks: []api.Sink{}}
	lake, err := s.cluster.Lake()
	if err != nil {
		return all, err
	}
	for _, j := range s.jobs.Jobs() {
		if !j.Phase.Terminal() {
			all.Sinks = append(all.Sinks, tableSinks(j.Pipeline, &j.Plan.Graph, lake)...)
		}
	}
	return all, nil
}

// tableSinks returns where a job's graph writes Delta tables.
func tableSinks(job dataflow.Pipeline, g *dataflow.Graph, lake string) (sinks []api.Sink) {
	for _, op := range g.Operators {
		if op.Kind != dataflow.KindSink || op.Connector == nil {
			continue
		}
		var paths []string
		for _, d := range builtin.Connectors().Datasets(op) {
			if d.Kind == spec.LakeTable {
				paths = append(paths, d.Name)
			}
		}
		for option, path := range op.Connector.Options {
			if strings.HasPrefix(op.Connector.Kind, failover.KindPrefix) && strings.HasSuffix(option, ".path") {
				paths = append(paths, path)
			}
		}
		for _, path := range paths {
			for _, at := range driver.Candidates(path, lake) {
				sinks = append(sinks, api.Sink{Job: string(job), App: string(job) + "/" + string(op.Name), Location: publicLocation(at)})
			}
		}
	}
	slices.SortFunc(sinks, func(a, b api.Sink) int { return strings.Compare(a.Location, b.Location) })
	return sinks
}

// publicLocation leaves out the options and the password of a URL, which may be keys.
func publicLocation(at string) string {
	if strings.Contains(at, "://") {
		at, _, _ = strings.Cut(at, "?")
		if u, err := url.Parse(at); err == nil && u.Redacted() != u.String() {
			at = u.Redacted()
		}
	}
	return catalog.Canonical(at)
}
