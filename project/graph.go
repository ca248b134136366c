package project

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/lineage"
)

// spellings returns the ways in which a file may name a dataset.
func spellings(d api.Dataset) []string {
	return []string{d.Name, strings.ReplaceAll(d.Name, ".", "/"), d.Name[strings.LastIndex(d.Name, ".")+1:]}
}

// isOwnable reports whether a project must write or declare a dataset to use it. Others are named by their addresses.
func isOwnable(d api.Dataset) bool {
	return d.Kind == api.TopicDataset || d.Kind == api.TableDataset && !strings.ContainsAny(d.Name, "/{")
}

// A writer is a job or a DAG that writes a dataset.
type writer struct {
	name     string // with its kind
	sourceOf func(api.Dataset) source
}

// checkDatasets reports tables with two writers, and datasets that the project neither writes nor declares.
func (l *loader) checkDatasets() {
	l.writers = map[api.Dataset]*writer{}
	check := func(w *writer, outputs []api.Output, reads []api.Dataset) {
		for _, o := range outputs {
			d, first := o.Dataset, l.writers[o.Dataset]
			switch {
			case d.Kind == api.TopicDataset:
				reads = append(reads, d)
			case d.Kind != api.TableDataset || o.Mode == api.WriteDeadLetters:
			case first == nil:
				l.writers[d] = w
			case first != w && l.isExclusive(o):
				other := first.sourceOf(d).fault(spellings(d), "")
				l.report(w.sourceOf(d).fault(spellings(d), "%s has two writers, %s and %s (%s:%d): give one of them another table, or declare it under tables in %s with shared: true",
					d, w.name, first.name, other.File, other.Line, config.FileName))
			}
		}
		for _, d := range slices.Concat(reads, inputsOf(outputs)) {
			if !l.isKnown(d) && len(l.faults) < maxFaults {
				l.report(w.sourceOf(d).fault(spellings(d), "%s", l.whyUnknown(d, nil)))
			}
		}
	}
	for _, j := range l.Jobs {
		check(&writer{"the job " + j.Name, func(api.Dataset) source { return j.source }}, j.Outputs, nil)
	}
	l.checkQueues()
	for _, d := range l.DAGs {
		check(&writer{"the DAG " + d.Definition.Name, d.sourceOf}, d.Outputs, d.reads)
	}
	for _, r := range l.dbt.tables {
		model := source{File: r.File, Path: l.Config.Path(r.File)}
		check(&writer{"dbt", func(api.Dataset) source { return model }}, r.Outputs, nil)
	}
	for d, declared := range l.declared {
		switch t, written := l.tables[d]; {
		case declared.external || d.Kind != api.TableDataset:
		case t != nil && t.View:
			l.report(l.Config.Fault(declared.at, "%s is a materialized view, whose query decides its columns: remove it here", d))
		case !written && declared.schema == nil && !l.isKnownByPattern(d):
			l.report(l.Config.Fault(declared.at, "nothing in the project writes %s, and it has no columns: declare them, or move it to external", d))
		}
	}
}

// checkQueues reports jobs that share a dead-letter queue. A letter does not name its job, so each would replay the
// records of the other.
func (l *loader) checkQueues() {
	owners := map[api.Dataset]*Job{}
	for _, j := range l.Jobs {
		for _, o := range j.Outputs {
			switch first := owners[o.Dataset]; {
			case o.Mode != api.WriteDeadLetters:
			case first == nil:
				owners[o.Dataset] = j
			case first.File != j.File:
				l.report(j.fault(spellings(o.Dataset), "%s is also the dead-letter queue of the job %s (%s), and each job would "+
					"replay the other's records: give this one its own", o.Dataset, first.Name, first.File))
			}
		}
	}
}

// isExclusive reports whether an output is a table that can have no other writer.
func (l *loader) isExclusive(o api.Output) bool {
	return o.Mode != api.WriteDeadLetters && (!l.declared[o.Dataset].shared || o.Mode == api.WriteView)
}

func (l *loader) isKnown(d api.Dataset) bool {
	_, declared := l.declared[d]
	_, written := l.tables[d]
	return !isOwnable(d) || declared || l.isOther(d) || d.Kind == api.TableDataset && (written || l.isKnownByPattern(d))
}

// isOther reports whether a dataset is external only because the project does not define it: as a source of
// dbt, or under config.AllOthers.
func (l *loader) isOther(d api.Dataset) bool {
	_, declared := l.declared[d]
	_, written := l.tables[d]
	allowed := l.declared[lineage.Table(config.AllOthers)].external || l.dbt.sources[d]
	return allowed && !declared && !written && !l.promised[d] && !l.hasShortName(d)
}

// isKnownByPattern reports whether a mirror of a database, which has {table} in its name, may write a table.
func (l *loader) isKnownByPattern(d api.Dataset) bool {
	return slices.ContainsFunc(l.mirrors, func(pattern string) bool {
		before, after, _ := strings.Cut(pattern, mirrorMark)
		return strings.HasPrefix(d.Name, before) && strings.HasSuffix(d.Name, after)
	})
}

const mirrorMark = "{table}"

// whyUnknown says what to do about a dataset that the project neither writes nor declares.
func (l *loader) whyUnknown(d api.Dataset, more []api.Dataset) string {
	var names []string
	add := func(known api.Dataset) {
		if known.Kind == d.Kind && known != d {
			names = append(names, known.String())
		}
	}
	for known := range l.declared {
		add(known)
	}
	for known := range l.tables {
		if known.Kind == api.TableDataset {
			add(known)
		}
	}
	for _, known := range more {
		add(known)
	}
	slices.Sort(names)
	cure := "add a job that writes it, or list it under external in " + config.FileName
	text := fmt.Sprintf("nothing in the project writes %s", d)
	if d.Kind == api.TopicDataset {
		text, cure = fmt.Sprintf("%s is not a topic of the project", d), "declare it under topics in "+config.FileName+", or under external if it is managed elsewhere"
	}
	if near := didYouMean(d.String(), names); near != "" {
		return text + near + " If not, " + cure
	}
	return text + ": " + cure
}

// orderJobs puts each job after those whose outputs it reads, and reports cycles. Those through a DAG are allowed,
// because a run reads what was there before it.
func (l *loader) orderJobs() {
	writers, inputs := map[api.Dataset][]*Job{}, map[api.Dataset][]api.Dataset{}
	var written []api.Dataset
	for _, j := range l.Jobs {
		for _, o := range j.Outputs {
			if writers[o.Dataset] = append(writers[o.Dataset], j); o.Mode != api.WriteDeadLetters && isOwnable(o.Dataset) {
				written, inputs[o.Dataset] = append(written, o.Dataset), append(inputs[o.Dataset], inputsOf([]api.Output{o})...)
			}
		}
	}
	if _, cycle := sortAfter(written, func(d api.Dataset) []api.Dataset { return inputs[d] }); cycle != nil {
		var names []string
		for _, d := range append(cycle, cycle[0]) {
			names = append(names, d.String())
		}
		l.report(writers[cycle[0]][0].fault(spellings(cycle[1%len(cycle)]), "the datasets form a cycle, in which rows would go round for ever: %s", strings.Join(names, " is computed from ")))
		return
	}
	var cycle []*Job
	for _, follows := range []func(api.Dataset) bool{isOwnable, func(d api.Dataset) bool { return isOwnable(d) && d.Kind == api.TableDataset }} {
		for _, j := range l.Jobs {
			j.after = nil
			for _, d := range inputsOf(j.Outputs) {
				if follows(d) {
					j.after = append(j.after, slices.DeleteFunc(slices.Clone(writers[d]), func(w *Job) bool { return w == j })...)
				}
			}
		}
		var order []*Job
		if order, cycle = sortAfter(l.Jobs, func(j *Job) []*Job { return j.after }); cycle == nil {
			l.Jobs = order
			return
		}
	}
	l.report(cycleOfJobs(cycle, func(reader, writer *Job) api.Dataset {
		all := inputsOf(reader.Outputs)
		return all[slices.IndexFunc(all, func(d api.Dataset) bool { return d.Kind == api.TableDataset && slices.Contains(writers[d], writer) })]
	}))
}

// cycleOfJobs describes jobs of which each reads a table of the next.
func cycleOfJobs(cycle []*Job, reads func(reader, writer *Job) api.Dataset) yamlfile.Fault {
	var steps []string
	for i, j := range cycle {
		next := cycle[(i+1)%len(cycle)]
		steps = append(steps, fmt.Sprintf("%s reads %s from %s", j.File, reads(j, next), next.File))
	}
	return cycle[0].fault(spellings(reads(cycle[0], cycle[1])), "the jobs form a cycle, so none can start first: %s. "+
		"Remove one of these reads, or put the views into one file", strings.Join(steps, ", and "))
}

// sortAfter returns nodes with each after those that it needs. If there is a cycle, it returns one, in which each node
// needs the next.
func sortAfter[T comparable](nodes []T, needs func(T) []T) (order, cycle []T) {
	const visiting, done = 1, 2
	state := map[T]int{}
	var path []T
	var visit func(n T)
	visit = func(n T) {
		switch {
		case cycle != nil || state[n] == done:
		case state[n] == visiting:
			cycle = slices.Clone(path[slices.Index(path, n):])
		default:
			state[n], path = visiting, append(path, n)
			for _, needed := range needs(n) {
				visit(needed)
			}
			state[n], path, order = done, path[:len(path)-1], append(order, n)
		}
	}
	for _, n := range nodes {
		visit(n)
	}
	return order, cycle
}
