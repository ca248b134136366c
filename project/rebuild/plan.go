// Package rebuild decides, from the record of a project, which jobs and DAGs must compute which tables again to rebuild
// some datasets and their dependents, and in which order. It does no I/O, and its functions may be called concurrently.
//
// # Only the recent rows
//
// weir rebuild bronze.orders --since TIME replaces only the rows of the records from that time on, and rebuilds the
// tables that depend on it whole. A flow or an INSERT must append them from Kafka without state, and a column must
// always have held the record's timestamp. The older rows become an exception.
//
// It is refused if retention may have deleted a record from that time on. The more the timestamps are out of order, the
// further the topic must reach back. Those that an earlier release has read are taken to be in order.
//
// # Refusals
//
// A rebuild is refused, before it changes anything, if:
//
//   - an input cannot be replayed, unless it allows a second reader and you accept losing history;
//   - a job that must start from scratch reads a database, or has a sink that is neither a Delta table nor its
//     dead-letter queue;
//   - the Delta sink has a failover, a buffer or retries;
//   - the table has several writers, delta.appendOnly or delta.enableRowTracking;
//   - its task, or one after it, appends or merges.
package rebuild

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
)

// A Plan is the rebuild of some datasets and their dependents.
type Plan struct {
	// Steps are in the order of their dependencies, and have no ids yet.
	Steps []api.Rebuild
	// Followers are the datasets outside the lake that get the replaced rows as changes, or at their task's next run,
	// and the tables that dbt builds.
	Followers []api.Dataset
}

// Of plans the rebuild of some datasets of a project. Its error names every output that stands in the way. The jobs named
// fromScratch cannot resume, so they rebuild all their tables or none.
func Of(p *api.Project, datasets []api.Dataset, fromScratch ...string) (Plan, error) {
	r := planner{graph: lineage.NewGraph(p.Resources), tables: map[api.Dataset]bool{}, followers: map[api.Dataset]bool{}}
	r.fromScratch = fromScratch
	for _, d := range datasets {
		writers := r.graph.Writers(d)
		switch {
		case len(writers) == 1 && IsKeyedInsert(writers[0]):
			r.tables[d] = true
		case d.Kind != api.TableDataset:
			r.refuse("%s is not a Delta table, so its rows cannot be replaced: name the tables that are computed from it", d)
		case len(writers) == 0:
			r.refuse("no job or task of the project %s writes %s: name the tables that are computed from it", p.Name, d)
		case writers[0].Output.Mode == api.WriteDeadLetters:
			r.refuse("%s is the dead-letter queue of the job %s: name a table of that job", d, writers[0].Resource.Name)
		case writers[0].Resource.Kind == api.TableResource:
			r.refuse("dbt builds %s: run dbt build --full-refresh for its model", d)
		default:
			r.add(d)
		}
	}
	if err := errors.Join(r.refusals...); err != nil {
		return Plan{}, err
	}
	steps, err := r.order(p.Resources)
	return Plan{steps, slices.SortedFunc(maps.Keys(r.followers), api.Dataset.Compare)}, err
}

// OfViews plans the least that must be rebuilt with some views of one job: the views that read them in the same job, or
// read only their appends, and so on. The first step is that job's. It refuses any other reader of appends.
func OfViews(p *api.Project, views []string) ([]api.Rebuild, error) {
	r := planner{graph: lineage.NewGraph(p.Resources), tables: map[api.Dataset]bool{}}
	for _, name := range views {
		r.addView(lineage.Parse(name))
	}
	if len(r.refusals) > 0 {
		return nil, r.refusals[0]
	}
	return r.order(p.Resources)
}

func (p *planner) addView(view api.Dataset) {
	if p.tables[view] {
		return
	}
	p.tables[view] = true
	for _, w := range p.graph.Readers(view) {
		o := w.Output
		sameJob := slices.ContainsFunc(w.Resource.Outputs, func(o api.Output) bool { return o.Dataset == view })
		appends := slices.ContainsFunc(o.Inputs, func(in api.Input) bool { return in.Dataset == view && in.AppendsOnly })
		switch {
		case w.Resource.Kind != api.JobResource || o.Mode == api.WriteDeadLetters:
		case o.Mode == api.WriteView && (sameJob || appends):
			p.addView(o.Dataset)
		case appends && !sameJob:
			p.refuse("that would stop the job %s, which writes the appends of %s to %s: "+newRowsCure,
				w.Resource.Name, view, o.Dataset)
		}
	}
}

type planner struct {
	graph     *lineage.Graph
	tables    map[api.Dataset]bool // that are to be replaced
	followers map[api.Dataset]bool
	refusals  []error

	fromScratch []string
}

func (p *planner) refuse(format string, args ...any) {
	p.refusals = append(p.refusals, fmt.Errorf(format, args...))
}

// add notes that a table is replaced, and what follows from that.
func (p *planner) add(table api.Dataset) {
	if p.tables[table] {
		return
	}
	p.tables[table] = true
	if other := p.secondWriter(table); other != nil {
		p.refuse("%s is written by the %s %s too, so no one of its writers can replace its rows: give each a table of its own", table, other.Kind, other.Name)
		return
	}
	for _, w := range p.graph.Writers(table) {
		if w.Resource.Kind == api.DAGResource {
			if err := CheckTask(w.Resource.Name, w.Output); err != nil {
				p.refusals = append(p.refusals, err)
			}
		} else if w.Output.Mode != api.WriteView || slices.Contains(p.fromScratch, w.Resource.Name) {
			for _, o := range w.Resource.Outputs {
				if o.Dataset.Kind == api.TableDataset && (o.Mode != api.WriteDeadLetters || p.secondWriter(o.Dataset) == nil) {
					p.add(o.Dataset)
				}
			}
		}
	}
	for _, w := range p.graph.Readers(table) {
		switch o := w.Output; {
		case o.Mode == api.WriteDeadLetters:
		case w.Resource.Kind == api.TableResource:
			p.followers[o.Dataset] = true
		case o.Dataset.Kind == api.TableDataset:
			p.add(o.Dataset)
		case slices.ContainsFunc(o.Inputs, func(in api.Input) bool { return in.Dataset == table && in.AppendsOnly }):
			if IsKeyedInsert(w) {
				p.tables[o.Dataset] = true
				continue
			}
			p.refusals = append(p.refusals, CannotFollow(w.Resource.Name, o.Dataset.String(), table.String()))
		default:
			p.followers[o.Dataset] = true
		}
	}
}

// IsKeyedInsert reports whether an output is a sink outside the lake that an SQL job can bring up to date by its key.
func IsKeyedInsert(w lineage.Writer) bool {
	return w.Output.Dataset.Kind != api.TableDataset && w.Output.Mode == api.WriteChange &&
		w.Resource.Kind == api.JobResource && slices.Contains([]string{".sql", ".py"}, strings.ToLower(path.Ext(w.Resource.File)))
}

// secondWriter returns nil unless several resources write a table.
func (p *planner) secondWriter(table api.Dataset) *api.Resource {
	writers := p.graph.Writers(table)
	for _, w := range writers {
		if w.Resource != writers[0].Resource {
			return w.Resource
		}
	}
	return nil
}

const newRowsCure = "give its source the option new_rows_by with the columns that identify a row, and apply that, " +
	"so that it takes only new rows"

// CannotFollow returns the refusal for an output outside the lake that a job computes from the appends of a table.
func CannotFollow(job, output, table string) error {
	return fmt.Errorf("the job %s computes %s from the appends of %s, so it cannot follow a replacement, and that output is not a Delta table, "+
		"so it cannot be rebuilt: "+newRowsCure+"; or read the table with its changes, or take that output out of the "+
		"project first", job, output, table)
}

// CheckTask returns why the task of an output cannot run again, or nil.
func CheckTask(dag string, o *api.Output) error {
	switch o.Mode {
	case api.WriteReplace, api.WritePartitions, api.WriteView:
		return nil
	case api.WriteAppend, api.WriteChange:
		return fmt.Errorf("the task %s of the DAG %s appends to or merges into %s, so the rows of its earlier runs would stay: let it overwrite the table or its partitions; "+
			"or empty the table, which loses the rows whose input is gone, and run weir dag backfill %[2]s --rerun",
			o.Task, dag, o.Dataset)
	}
	return fmt.Errorf("the task %s of the DAG %s writes %s in the mode %q, which this weir cannot rebuild: upgrade it", o.Task, dag, o.Dataset, o.Mode)
}

// order returns the steps. A job or a DAG has one, unless it reads a table that is computed from one of its own.
func (p *planner) order(resources []api.Resource) (steps []api.Rebuild, err error) {
	left := map[*api.Output]bool{}
	for _, r := range resources {
		for i := range r.Outputs {
			if p.tables[r.Outputs[i].Dataset] {
				left[&r.Outputs[i]] = true
			}
		}
	}
	for whole := true; len(left) > 0; {
		before := len(steps)
		for i := range resources {
			ready, all := p.ready(&resources[i], left)
			if len(ready) == 0 || whole && !all {
				continue
			}
			step := api.Rebuild{Kind: resources[i].Kind, Name: resources[i].Name}
			for _, o := range ready {
				delete(left, o)
				if !slices.Contains(step.Tables, o.Dataset.String()) {
					step.Tables = append(step.Tables, o.Dataset.String())
				}
			}
			if steps = append(steps, step); !whole {
				break
			}
		}
		if len(steps) == before && !whole {
			o := slices.MinFunc(slices.Collect(maps.Keys(left)), func(a, b *api.Output) int { return a.Dataset.Compare(b.Dataset) })
			return nil, fmt.Errorf("%s depends on tables that are computed from each other, so they have no order in which to be rebuilt: remove the cycle", o.Dataset)
		}
		whole = len(steps) > before
	}
	return steps, nil
}

// ready returns those outputs of a resource that are left and wait for no other resource, and whether no more are left.
func (p *planner) ready(r *api.Resource, left map[*api.Output]bool) (ready []*api.Output, all bool) {
	for i := range r.Outputs {
		if left[&r.Outputs[i]] {
			ready = append(ready, &r.Outputs[i])
		}
	}
	waits := func(o *api.Output) bool {
		return slices.ContainsFunc(o.Inputs, func(in api.Input) bool {
			return slices.ContainsFunc(p.graph.Writers(in.Dataset), func(w lineage.Writer) bool {
				return left[w.Output] && !slices.Contains(ready, w.Output)
			})
		})
	}
	for all = true; ; all = false {
		i := slices.IndexFunc(ready, waits)
		if i < 0 {
			return ready, all
		}
		ready = slices.Delete(ready, i, i+1)
	}
}
