package lineage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
)

// NoteSharedTopics returns a note for each view that combines what several jobs have read from one topic. Rounds cannot
// align those jobs, because a topic has no versions. jobs has the result of OfPlan for each job, by its name.
func NoteSharedTopics(jobs map[string][]api.Output) (notes []string) {
	type writer struct {
		job string
		api.Output
	}
	writers := map[api.Dataset][]writer{}
	for _, job := range slices.Sorted(maps.Keys(jobs)) {
		for _, o := range jobs[job] {
			if o.Dataset.Kind == api.TableDataset && o.Mode != api.WriteDeadLetters {
				writers[o.Dataset] = append(writers[o.Dataset], writer{job, o})
			}
		}
	}
	type readers map[api.Dataset][]string // the jobs that read each topic upstream of a table
	known := map[api.Dataset]readers{}
	var visit func(table api.Dataset) readers
	visit = func(table api.Dataset) readers {
		if known[table] != nil {
			return known[table]
		}
		all, inOneInput := readers{}, map[api.Dataset]int{}
		known[table] = all
		for _, w := range writers[table] {
			for _, in := range w.Inputs {
				upstream := readers{}
				if in.Dataset.Kind == api.TopicDataset {
					upstream[in.Dataset] = []string{w.job}
				} else if !in.Lookup {
					upstream = visit(in.Dataset)
				}
				for topic, names := range upstream {
					all[topic] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(all[topic], names))))
					inOneInput[topic] = max(inOneInput[topic], len(names))
				}
			}
		}
		for topic, names := range all {
			if len(names) > inOneInput[topic] && writers[table][0].Mode == api.WriteView {
				notes = append(notes, fmt.Sprintf("the jobs %s each read the topic %s and share no version of it, so %s may "+
					"combine different positions: store the topic in one view, and read that in the other jobs",
					strings.Join(names, " and "), topic.Name, table))
			}
		}
		return all
	}
	for _, table := range slices.SortedFunc(maps.Keys(writers), api.Dataset.Compare) {
		visit(table)
	}
	slices.Sort(notes)
	return notes
}
