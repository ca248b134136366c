// Package identity follows the columns that identify people through a plan. It decides how an erasure reaches each
// output, and which keys may be dropped from state. See docs/rfc/20270102-erasure.md.
//
// It does no I/O, keeps no state and is safe for concurrent use.
package identity

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/plan"
)

// A Way is how an erasure reaches an output.
type Way int

// The ways.
const (
	Follows   Way = iota // retractions delete the people's rows
	Direct               // the rows can be deleted by their identity columns while the job is held
	Anonymous            // an aggregate that has no identity column, and still counts the rows
	Stuck                // only a rebuild removes the rows
)

func (w Way) String() string { return [...]string{"follows", "direct", "anonymous", "stuck"}[w] }

// An Output is a dataset that gets data of the people.
type Output struct {
	Dataset string
	Columns []model.IdentityColumn
	Way     Way
	Why     string // data of the people may stay in it, or come back; empty if its Way removes all
	Counts  bool   // the rows of others still depend on the erased ones
	// Upstream is the part of Reach.Unreached that a rebuild replaces, if all outputs that have it are rebuilt.
	Upstream []model.Unreached

	// Sink is set if deletes must be sent to an outside system. It is a Write after an Upserts.
	Sink *plan.Node
	// NeedsValues says that the keys of that sink are the erased values themselves. Otherwise its state has them.
	NeedsValues bool
}

// Reach is what an erasure can do in one job.
type Reach struct {
	Outputs   []Output
	States    []State // each after the one that its KeysOf names
	Unreached []model.Unreached
}

// A Dataset is what a node reads or writes.
type Dataset struct {
	Name  string
	Table bool // it is a Delta table
}

// A Job is a plan with its surroundings.
type Job struct {
	Name string
	Plan *plan.Plan
	// Datasets returns those of a source, a lookup, a sink or a view.
	Datasets func(*plan.Node) []Dataset
	// DescribesKey reports whether the job's graph has an operator, and says which columns its keys have.
	DescribesKey func(operator string) bool
	// LeafWidths is that of sql/exec, which the users of a Reach need not link.
	LeafWidths func(*plan.Plan, *plan.Node) []int
}

type tracer struct {
	Job
	known   []model.IdentityColumn
	changed []string
	masked  bool // it follows the masked columns, and not the others
	masks   *maskTracer
	rows    map[*plan.Node]rows
	states  map[*plan.Node][]State
	keeps   map[*plan.Node]string // why a node must remember the people's appended rows
	reports map[*plan.Node][]model.Unreached
	reach   Reach
}

// Trace follows identity columns through a job. changed are the tables whose rows the erasure deletes.
func Trace(j Job, known []model.IdentityColumn, changed []string) Reach {
	t := &tracer{
		Job: j, known: known, changed: changed, reports: map[*plan.Node][]model.Unreached{},
		rows: map[*plan.Node]rows{}, states: map[*plan.Node][]State{}, keeps: map[*plan.Node]string{},
	}
	for _, n := range j.Plan.Nodes {
		in := t.inputs(n)
		t.rows[n] = t.follow(n, in)
		t.findKeys(n, in)
	}
	t.spreadKeeps()
	t.masks = traceMasks(t)
	for _, n := range j.Plan.Nodes {
		t.addStates(n)
		if operator, _ := keyOf(n); operator != "" && t.masks.needsRebuild[n] != "" {
			t.report(n, t.masks.needsRebuild[n], RebuildCure)
		}
		switch n.Op.(type) {
		case plan.Materialize, plan.Write:
			t.addOutputs(n)
		}
	}
	return t.reach
}

func (t *tracer) report(n *plan.Node, reason, cure string) {
	u := model.Unreached{Kind: "state", Name: t.Name + "/" + n.Name, Reason: reason, Cure: cure}
	t.reach.Unreached = append(t.reach.Unreached, u)
	if cure == RebuildCure {
		t.reports[n] = append(t.reports[n], u)
	}
}

func (t *tracer) columnsOf(dataset string) []model.IdentityColumn {
	return slices.DeleteFunc(slices.Clone(t.known), func(c model.IdentityColumn) bool {
		return c.Dataset != dataset || c.Mask != t.masked
	})
}

// lookUpstream adds to an output what follows from the state that a node and those above it keep of the people.
func (t *tracer) lookUpstream(n *plan.Node, seen map[*plan.Node]bool, o *Output) {
	if seen[n] {
		return
	}
	seen[n], o.Upstream = true, append(o.Upstream, t.reports[n]...)
	if t.remembers(n) && o.Way == Direct {
		o.Counts = true
		if _, onlyKeys := n.Op.(plan.Deduplicate); !onlyKeys {
			o.Why = cmp.Or(o.Why, fmt.Sprintf("the state of %q may emit the people's rows again", n.Name))
		}
	}
	for _, in := range n.Inputs {
		t.lookUpstream(in, seen, o)
	}
}

// hasOlderRows reports whether an earlier query has written rows that the plan of a view or a sink does not explain.
func hasOlderRows(n *plan.Node) bool {
	view, _ := n.Op.(plan.Materialize)
	s := plan.SwitchOf(n)
	return view.Continued != nil || s.Continued != nil || s.KeepsRows || s.Former != nil
}

func (t *tracer) addOutputs(n *plan.Node) {
	r := t.rows[n]
	for _, d := range t.Datasets(n) {
		if !r.personal && t.masks.needsRebuild[n] == "" && t.masks.storedIdentities(n, d.Name) == nil {
			continue
		}
		o := Output{Dataset: d.Name, Columns: t.storedIdentities(n, d.Name)}
		o.Why, o.Counts = cmp.Or(t.keeps[n], r.missed), r.counted
		write, isSink := n.Op.(plan.Write)
		switch {
		case !r.personal && t.masks.needsRebuild[n] == "": // it only has masked columns
			o.Way = Direct
		case !isSink && n.Mode == plan.Append && r.appended() && len(o.Columns) > 0: // no state refers to its rows
			o.Way, o.Counts = Direct, o.Counts || o.Why != ""
		case o.Why != "":
			o.Way = Stuck
		case r.appended() && write.Changes && !d.Table:
			t.planDeletes(n, &o)
		case r.appended():
			o.Way = Direct
		case r.counted:
			o.Way = Anonymous
		}
		t.lookUpstream(n, map[*plan.Node]bool{}, &o)
		o.Why = cmp.Or(o.Why, r.retained)
		t.masks.addTo(&o, n)
		if hasOlderRows(n) {
			o.Why = cmp.Or(o.Why, "an earlier query has written some of its rows or its state, maybe without the identity")
		}
		t.reach.Outputs = append(t.reach.Outputs, o)
	}
}

// storedIdentities returns the identity columns of what a node writes to a dataset.
func (t *tracer) storedIdentities(n *plan.Node, dataset string) (all []model.IdentityColumn) {
	for _, s := range t.rows[n].subjects {
		for _, path := range storedColumns(n, s) {
			c := model.IdentityColumn{Identity: s.identity, Dataset: dataset, Column: path, Ignore: s.ignore, Mask: t.masked}
			if !slices.Contains(all, c) {
				all = append(all, c)
			}
		}
	}
	return all
}

// storedColumns returns the columns by which the rows of a subject can be found in what a node writes.
func storedColumns(n *plan.Node, s subject) (paths []string) {
	write, _ := n.Op.(plan.Write)
	expanded := strings.Join(write.Sink.Options["expand"], "") + model.InJSON // its fields become columns
	for _, path := range s.columns {
		if field, undeclared := strings.CutPrefix(path, plan.Rest+"."); undeclared {
			paths = append(paths, field)
		} else if field, isExpanded := strings.CutPrefix(path, expanded); isExpanded {
			paths = append(paths, field)
		} else if typ := typeAt(n.Schema.Struct(), path); typ != nil && erasure.CanIdentify(typ) {
			paths = append(paths, path)
		}
	}
	return paths
}

// planDeletes finds out where the keys of a sink outside the lake come from.
func (t *tracer) planDeletes(n *plan.Node, o *Output) {
	in := n.Inputs[0]
	upserts, ok := in.Op.(plan.Upserts)
	_, covered := t.rows[n].partsOf(upserts.Key)
	switch {
	case ok && covered && len(upserts.Key) == 1: // this also finds the keys that the state has forgotten
		o.Way, o.Sink, o.NeedsValues = Direct, n, true
	case ok && len(t.states[in]) > 0:
		o.Way, o.Sink = Direct, n
		if t.Plan.TTL > 0 {
			o.Why = "it gets no deletes for the keys that have expired from the job's state"
		}
	default:
		o.Way, o.Why = Stuck, fmt.Sprintf("no state says which keys of %s are the people's", o.Dataset)
	}
}
