package lineage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/schedule"
)

// A Catalog returns the names of a dataset's columns in their order, or nil if it does not know them all.
type Catalog func(api.Dataset) []string

// OfDAG is [Catalog.OfDAG] for a catalog that knows no table.
func OfDAG(d *schedule.DAG) (outputs []api.Output, checks []api.Check, reads []api.Dataset, unknown []string) {
	return Catalog(func(api.Dataset) []string { return nil }).OfDAG(d)
}

// OfDAG returns what the SQL tasks of a DAG write, its data checks, and the datasets that it names and does not write.
// unknown has a sentence for each statement that cannot be followed. The DAG's files must be texts, as before it is
// submitted.
//
// A table is never an input of itself. Columns have types only where a statement declares them. The catalog resolves
// SELECT *, columns without a table's name, and INSERT without a list of columns.
func (c Catalog) OfDAG(d *schedule.DAG) (outputs []api.Output, checks []api.Check, reads []api.Dataset, unknown []string) {
	r := &dagReader{dag: d, catalog: c, created: map[api.Dataset][]string{}, named: map[api.Dataset]bool{}}
	r.wait("the schedule", d.Schedule.After)
	for _, t := range InOrder(d.Tasks) {
		r.wait("task "+t.Name, t.Wait)
		if t.Process == nil || len(t.Process.Command) < 4 || !slices.Equal(t.Process.Command[:2], []string{"weir", "task"}) {
			continue
		}
		switch kind, argument := t.Process.Command[2], t.Process.Command[3]; kind {
		case "sql":
			outputs = append(outputs, r.sqlTask(t, argument)...)
		case "expect":
			r.named[Table(argument)] = true
			checks = append(checks, api.Check{Task: t.Name, Dataset: Table(argument)})
		default:
			r.unknown = append(r.unknown, fmt.Sprintf("task %s: the lineage of weir task %s is not known", t.Name, kind))
		}
	}
	for _, o := range outputs {
		delete(r.named, o.Dataset)
	}
	return outputs, checks, slices.SortedFunc(maps.Keys(r.named), api.Dataset.Compare), r.unknown
}

// A dagReader has what the tasks of one DAG share.
type dagReader struct {
	dag     *schedule.DAG
	catalog Catalog
	created map[api.Dataset][]string // the columns of the tables that earlier statements create; nil if they are not known
	named   map[api.Dataset]bool
	unknown []string
}

// InOrder returns tasks, each after those that it waits for.
func InOrder(tasks []schedule.Task) (all []*schedule.Task) {
	waiting := map[string]*schedule.Task{}
	for i := range tasks {
		waiting[tasks[i].Name] = &tasks[i]
	}
	var add func(name string)
	add = func(name string) {
		t := waiting[name]
		if t == nil {
			return
		}
		delete(waiting, name)
		for _, before := range t.After {
			add(before)
		}
		all = append(all, t)
	}
	for _, t := range tasks {
		add(t.Name)
	}
	return all
}

func (r *dagReader) columns(d api.Dataset) []string {
	if names := r.created[d]; names != nil {
		return names
	}
	return r.catalog(d)
}

// wait notes the datasets of a wait, which may be nil.
func (r *dagReader) wait(who string, w *schedule.Wait) {
	if w == nil {
		return
	}
	for _, d := range []api.Dataset{{Kind: api.TableDataset, Name: w.Table}, {Kind: api.TopicDataset, Name: w.Topic}, {Kind: FilesDataset, Name: w.File}} {
		for name, value := range r.dag.Parameters {
			d.Name = strings.ReplaceAll(d.Name, "${"+name+"}", value)
		}
		switch {
		case d.Name == "":
		case d.Kind != FilesDataset && strings.Contains(d.Name, "${"):
			r.unknown = append(r.unknown, fmt.Sprintf("%s waits for the %s %s, whose name depends on the run", who, d.Kind, publicURL(d.Name)))
		default:
			r.named[named(d.Kind, d.Name, "")] = true
		}
	}
}

func (r *dagReader) sqlTask(t *schedule.Task, file string) []api.Output {
	task := t.Name
	text, ok := r.dag.Files[file]
	if !ok {
		r.unknown = append(r.unknown, fmt.Sprintf("task %s: the DAG has no file %s", task, file))
	}
	s := newSession(r, task, text)
	var err error
	if s.routines, err = python.RoutinesOf(r.dag, t.Process); err != nil {
		s.cannotFollow(err.Error())
	}
	s.run(t.SQLDialect())
	for i := range s.outputs.all {
		s.outputs.all[i].Task = task
	}
	return s.outputs.all
}
