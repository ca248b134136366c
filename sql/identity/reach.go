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
	Anonymous            // an aggregate that names nobody, and still counts the rows
	Stuck                // only a rebuild removes the rows
)

func (w Way) String() string { return [...]string{"follows", "direct", "anonymous", "stuck"}[w] }

// An Output is a dataset that gets data of the people.
type Output struct {
	Dataset string
	Columns []model.IdentityColumn
	Way     Way
	Why     string // it is Stuck

	// Sink is set if deletes must be sent to an outside system. It is a Write after an Upserts.
	Sink *plan.Node
	// NeedsValues says that no state has the keys of that sink. They are the erased values of Columns.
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
	// Datasets returns those of a source, a lookup, a sink or a view. For a Mirror, it returns what that writes.
	Datasets func(*plan.Node) []Dataset
	// DescribesKey reports whether the job's graph has an operator, and says which columns its keys have.
	DescribesKey func(operator string) bool
}

type tracer struct {
	Job
	known   []model.IdentityColumn
	changed []string
	rows    map[*plan.Node]rows
	states  map[*plan.Node][]State
	keeps   map[*plan.Node]string // why a node must remember the people's appended rows
	reach   Reach
}

// Trace follows identity columns through a job. changed are the tables whose rows the erasure deletes. Which keys are
// dropped does not depend on them.
func Trace(j Job, known []model.IdentityColumn, changed []string) Reach {
	t := &tracer{
		Job: j, known: known, changed: changed,
		rows: map[*plan.Node]rows{}, states: map[*plan.Node][]State{}, keeps: map[*plan.Node]string{},
	}
	for _, n := range j.Plan.Nodes {
		in := t.inputs(n)
		t.rows[n] = t.follow(n, in)
		t.findKeys(n, in)
	}
	t.spreadKeeps()
	for _, n := range j.Plan.Nodes {
		t.addStates(n)
		switch n.Op.(type) {
		case plan.Materialize, plan.Write:
			t.addOutputs(n)
		case plan.Mirror:
			t.addMirrored(n)
		}
	}
	return t.reach
}

func (t *tracer) report(n *plan.Node, reason, cure string) {
	u := model.Unreached{Kind: "state", Name: t.Name + "/" + n.Name, Reason: reason, Cure: cure}
	t.reach.Unreached = append(t.reach.Unreached, u)
}

func (t *tracer) columnsOf(dataset string) []model.IdentityColumn {
	return slices.DeleteFunc(slices.Clone(t.known), func(c model.IdentityColumn) bool { return c.Dataset != dataset })
}

func (t *tracer) addMirrored(n *plan.Node) {
	for _, d := range t.Datasets(n) {
		if columns := t.columnsOf(d.Name); len(columns) > 0 && d.Table {
			t.reach.Outputs = append(t.reach.Outputs, Output{Dataset: d.Name, Columns: columns, Way: Direct})
		}
	}
}

func (t *tracer) addOutputs(n *plan.Node) {
	r := t.rows[n]
	for _, d := range t.Datasets(n) {
		if !r.personal {
			continue
		}
		o := Output{Dataset: d.Name, Why: cmp.Or(t.keeps[n], r.missed)}
		for _, s := range r.subjects {
			for _, path := range storedColumns(n, s) {
				c := model.IdentityColumn{Identity: s.identity, Dataset: d.Name, Column: path}
				if !slices.Contains(o.Columns, c) {
					o.Columns = append(o.Columns, c)
				}
			}
		}
		write, _ := n.Op.(plan.Write)
		if o.Why == "" && r.appended() && write.Changes && !d.Table {
			t.planDeletes(n, &o)
		}
		switch {
		case o.Why != "":
			o.Way = Stuck
		case r.appended():
			o.Way = Direct
		case r.counted:
			o.Way = Anonymous
		}
		t.reach.Outputs = append(t.reach.Outputs, o)
	}
}

// storedColumns returns the columns by which the rows of a subject can be found in what a node writes.
func storedColumns(n *plan.Node, s subject) (paths []string) {
	for _, path := range s.columns {
		if field, undeclared := strings.CutPrefix(path, plan.Rest+"."); undeclared {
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
	case ok && len(t.states[in]) > 0:
		o.Sink = n
	case ok && covered && len(upserts.Key) == 1:
		o.Sink, o.NeedsValues = n, true
	default:
		o.Why = fmt.Sprintf("no state says which keys of %s are the people's", o.Dataset)
	}
}
