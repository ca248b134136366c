package erase

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/identity"
)

// visitJob plans the steps of a job. Those for its views and sinks follow its state step, and run while it is held.
func (p *planner) visitJob(r *api.Resource) {
	p.jobs[r.Name] = false
	views := map[string]bool{}
	for _, o := range r.Outputs {
		views[o.Dataset.String()] = o.Mode == api.WriteView
	}
	var reads []string
	var after []int
	for i := range r.Outputs {
		for _, d := range p.graph.Inputs(lineage.Writer{Resource: r, Output: &r.Outputs[i]}) {
			if name := d.String(); !views[name] && !slices.Contains(reads, name) {
				if p.visit(d); p.personal(name) {
					reads, after = append(reads, name), append(after, p.place(name).last...)
				}
			}
		}
	}
	p.jobs[r.Name] = true
	declares := func(o api.Output) bool { return o.Mode != api.WriteView && p.personal(o.Dataset.String()) }
	if p.err != nil || reads == nil && !slices.ContainsFunc(r.Outputs, declares) {
		return
	}
	s := api.ErasureStep{Action: model.EraseState, Job: r.Name, Reads: reads}
	s.Known = slices.DeleteFunc(slices.Clone(p.Columns), func(c api.IdentityColumn) bool {
		_, writes := views[c.Dataset]
		return !writes && !slices.Contains(reads, c.Dataset)
	})
	reach, sum, err := Trace(p.ctx, p.facts, &p.Erasure, &s)
	if err != nil {
		p.err = fmt.Errorf("the job %s cannot be traced: %w", r.Name, err)
		return
	}
	s.Trace = sum
	after = append(after, p.planRebuilds(r.Name, &reach, views, reads, after)...)
	p.Report(reach.Unreached...)
	state := p.add(s, after)
	for _, o := range reach.Outputs {
		p.planOutput(r.Name, o, views[o.Dataset], state)
	}
	for _, o := range r.Outputs {
		at := p.place(o.Dataset.String())
		at.writers = append(at.writers, state...)
		if o.Mode == api.WriteDeadLetters {
			at.way, at.reads = model.ByLetters, append(at.reads, reads...)
		}
		isRead := func(in api.Input) bool { return slices.Contains(reads, in.Dataset.String()) }
		mirrored := o.Mode == api.WriteChange && o.Columns == nil // from the same database as a table of the people
		if at.way == "" && !p.personal(o.Dataset.String()) && (mirrored || slices.ContainsFunc(o.Inputs, isRead)) {
			p.miss(o.Dataset.String(), "no identity can be followed to it", "declare its column, and erase again")
		}
	}
	samples := "_origin/" + cmp.Or(r.Alias, r.Name)
	schema, _, err := p.facts.Schema(p.ctx, samples)
	if p.err = cmp.Or(p.err, err); schema != nil {
		p.add(api.ErasureStep{Action: model.EraseRows, Dataset: samples, Way: model.BySamples, Reads: reads}, state)
	}
}

// ChangedInputs returns the inputs of a state step from which the erasure deletes rows.
func ChangedInputs(e *api.Erasure, s api.ErasureStep) []string {
	return slices.DeleteFunc(e.Changed(), func(table string) bool { return !slices.Contains(s.Reads, table) })
}

// Trace traces the job of a state step. The checksum changes if its outputs need other steps.
func Trace(ctx context.Context, f Facts, e *api.Erasure, s *api.ErasureStep) (_ identity.Reach, sum string, _ error) {
	reach, err := f.Trace(ctx, s.Job, s.Known, ChangedInputs(e, *s))
	var lines []string
	for _, o := range reach.Outputs {
		type printed struct{ identity, dataset, column string }
		var columns []printed // as earlier versions print them, whose erasures this one may continue
		for _, c := range o.Columns {
			columns = append(columns, printed{c.Identity, c.Dataset, c.Column})
		}
		lines = append(lines, fmt.Sprintln(o.Dataset, o.Way, columns, o.Sink != nil, o.NeedsValues))
	}
	slices.Sort(lines)
	return reach, fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(lines, "")))), err
}

// currentBuild stands for the build of a view until its step has run.
const currentBuild = "current"

var ways = map[identity.Way]model.ErasureWay{
	identity.Follows: model.ByRetractions, identity.Direct: model.ByIdentity,
	identity.Anonymous: model.Anonymous, identity.Stuck: model.OnlyPurged,
}

func (p *planner) planOutput(job string, o identity.Output, isView bool, state []int) {
	at := p.place(o.Dataset)
	if at.writers = append(at.writers, state...); at.way != model.ByRetractions {
		at.way = ways[o.Way]
	}
	p.addColumns(o.Columns...)
	s := api.ErasureStep{Action: model.EraseRows, Dataset: o.Dataset, Job: job, Way: ways[o.Way]}
	cure := "delete the rows there"
	if isView {
		// The erasure would have rebuilt it, had that been harmless.
		cure = fmt.Sprintf("if its other rows may change or be lost, run weir rebuild %s --lose-history %[1]s, "+
			"and erase again", o.Dataset)
	}
	if isView && o.Counts {
		s.Build = currentBuild
	}
	switch {
	case o.Way == identity.Stuck && isView:
		p.leaveView(o.Dataset, o.Why, cure)
	case o.Way == identity.Anonymous && isView && p.personal(o.Dataset):
		p.leaveView(o.Dataset, "its identity is no copy of an input's", "declare the column that it comes from")
	case o.Way == identity.Stuck || o.Why != "":
		p.miss(o.Dataset, o.Why, cure)
	}
	if o.Way == identity.Direct && o.Sink != nil {
		at.handled = true
		if s.Action = model.EraseSink; o.NeedsValues {
			s.Way = model.ByValues
		}
		p.add(s, state)
	}
	if isView {
		at.handled, at.last = true, p.add(s, state)
	}
}

func isScript(w lineage.Writer) bool { return w.Resource.Kind == api.ScriptResource }

// visitTask follows the identities that a task or a script copies.
func (p *planner) visitTask(w lineage.Writer) {
	name, at := w.Output.Dataset.String(), p.place(w.Output.Dataset.String())
	task := "the task " + w.Resource.Name + "." + w.Output.Task
	cure := "run weir rebuild " + name + ", and erase again"
	if isScript(w) {
		task, cure = "the script "+w.Resource.Name, "let the script overwrite it, and erase again"
	} else if w.Resource.Kind == api.TableResource {
		task, cure = "dbt", "run dbt build --full-refresh for its model, and erase again"
	}
	reached := false
	for _, d := range p.graph.Inputs(w) {
		if p.visit(d); !p.personal(d.String()) {
			continue
		}
		reached, at.writers = true, append(at.writers, p.place(d.String()).last...)
		if d.Kind != api.TableDataset {
			p.Report(api.Unreached{Kind: "task", Name: name, Cure: "delete the records there",
				Reason: fmt.Sprintf("%s may load the people from %s again", task, d)})
		}
	}
	if !reached {
		return
	}
	at.way = cmp.Or(at.way, model.OnlyPurged)
	if w.Output.Dataset.Kind != api.TableDataset {
		p.miss(name, task+" has written it", "delete what it has written")
		return
	}
	schema, _, err := p.facts.Schema(p.ctx, name)
	p.err = cmp.Or(p.err, err)
	for _, c := range p.copies(w.Output) {
		if _, err := TypeOf(schema, name, c.Column); schema == nil || err == nil {
			p.addColumns(c)
		}
	}
	if !p.personal(name) {
		p.miss(name, task+" computes it from the people's rows, and copies no identity to it",
			"if it has their data, "+cure+"; if a column has their values unchanged, declare that instead")
	}
	// A declaration does not make upper(customer) a copy, so it must not silence the report.
	for _, c := range p.columnsOf(name) {
		if from, copied := Origins(w.Output, c); !copied && slices.ContainsFunc(from, p.isKnown) {
			p.miss(name, task+" computes its column "+c.Column+", which may spell the people differently", cure)
		}
	}
}

// isKnown reports whether a column is an identity column of the plan.
func (p *planner) isKnown(c api.IdentityColumn) bool {
	return slices.ContainsFunc(p.columnsOf(c.Dataset), func(k api.IdentityColumn) bool {
		return strings.EqualFold(k.Column, c.Column)
	})
}

// copies returns the columns of a task's output that have nothing but the values of one identity.
func (p *planner) copies(o *api.Output) (found []api.IdentityColumn) {
	for _, c := range o.Columns {
		if !c.Copy || c.From == nil {
			continue
		}
		for _, first := range p.columnsOf(c.From[0].Dataset.String()) {
			top, _, _ := strings.Cut(first.Column, ".")
			name, below, open := c.Name, first.Column[len(top):], c.Name == lineage.AnyColumn
			if open {
				name = top
			}
			isOther := func(from api.ColumnRef) bool {
				if open {
					from.Column = top
				}
				return !slices.ContainsFunc(p.columnsOf(from.Dataset.String()), func(k api.IdentityColumn) bool {
					return k.Identity == first.Identity && strings.EqualFold(k.Column, from.Column+below)
				})
			}
			replaces := func(other api.ColumnLineage) bool { return open && strings.EqualFold(other.Name, name) }
			if !slices.ContainsFunc(c.From, isOther) && !slices.ContainsFunc(o.Columns, replaces) {
				first.Dataset, first.Column = o.Dataset.String(), name+below
				found = append(found, first)
			}
		}
	}
	return found
}
