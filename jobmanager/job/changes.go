package job

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file checks whether a new version of a job can restore a checkpoint, like Flink's state compatibility check.
// Operators and states are matched by name, and the fields of a state by its Avro schema. The functions are pure.
//
// Invariant: a restore never reinterprets or drops state silently.
//   - A change that would give state another meaning is refused regardless of consent: the number of key groups, or an
//     operator's key type, windows, join bounds, connector or all of its topics.
//   - Removing an operator with state, a state or a field needs the user's consent (--allow-non-restored-state).
//   - Additions are allowed, and so is renaming a field if its old name is an alias.

// Coming returns a stand-in for the manifest of a running job's next checkpoint. An upgrade is checked against it,
// because the newest existing checkpoint may have been written by an earlier version of the job.
func Coming(j *fsm.Job, p *fsm.Pipeline) *checkpoint.Manifest {
	all := dataflow.Part{Operators: map[dataflow.OperatorID]dataflow.OpState{}}
	for _, op := range j.Plan.Graph.Operators {
		all.Operators[op.Name] = dataflow.OpState{}
	}
	return &checkpoint.Manifest{Pipeline: j.Pipeline, Plan: j.Plan, States: p.States, Parts: []dataflow.Part{all}}
}

// CheckRestore returns an error if a plan cannot restore the state of m. With skip, the user has agreed to drop the
// state that the plan no longer has.
func CheckRestore(m *checkpoint.Manifest, plan *dataflow.Plan, skip bool) error {
	if m.Plan.KeyGroups != plan.KeyGroups {
		return fmt.Errorf("epoch %d has %d key groups, the job %d: max-parallelism is fixed for a pipeline",
			m.Epoch, m.Plan.KeyGroups, plan.KeyGroups)
	}
	var errs []error
	for i := range m.Plan.Graph.Operators {
		was := &m.Plan.Graph.Operators[i]
		now := plan.Graph.Operator(was.Name)
		if now != nil {
			errs = append(errs, checkOperator(was, now))
		}
	}
	if err := errors.Join(errs...); err != nil || skip {
		return err
	}
	removed := checkpoint.Match(m, &plan.Graph)
	if len(removed) > 0 {
		return &checkpoint.RemovedError{Epoch: m.Epoch, Operators: removed}
	}
	for _, f := range Fates(m, &plan.Graph) {
		if f.Fate == Dropped && f.State != "" {
			errs = append(errs, fmt.Errorf("operator %q has no state %q any more: give it back its name, or drop what it holds with --allow-non-restored-state", f.Operator, f.State))
		}
	}
	for _, c := range Changes(m, &plan.Graph) {
		if len(c.Dropped) > 0 {
			errs = append(errs, fmt.Errorf("state %q of operator %q has no field %s any more: if it has another name now, tag it `weir:\"NAME,was=%s\"`; to drop what it holds, say --allow-non-restored-state", c.State, c.Operator, strings.Join(c.Dropped, ", "), c.Dropped[0][strings.LastIndex(c.Dropped[0], ".")+1:]))
		}
	}
	return errors.Join(errs...)
}

// checkOperator refuses a change of an operator that would give its state another meaning.
func checkOperator(was, now *dataflow.Operator) error {
	refuse := func(both, after, before string) error {
		if before == "" || after == "" || before == after { // an older release may not have described it
			return nil
		}
		return fmt.Errorf("operator %q cannot go on from its state: "+both+"; keep that as it was, or give the operator another name, which begins anew", was.Name, after, before)
	}
	errs := []error{
		refuse("its keys are %s and were %s", now.Key, was.Key),
		refuse("its windows are %s and were %s", now.Window, was.Window),
		refuse("its bounds are %s and were %s", now.Bounds, was.Bounds),
	}
	a, b := was.Connector, now.Connector
	if a != nil && b != nil {
		// A sink that wraps another one names it in this option if it can commit what that one has prepared.
		if !b.Own || b.Options["continues"] != a.Kind {
			errs = append(errs, refuse("its connector is %s and was %s", b.Kind, a.Kind))
		}
		before, after := a.Options["topics"], b.Options["topics"]
		wasRead := func(topic string) bool { return slices.Contains(strings.Split(before, ","), topic) }
		if was.Kind == dataflow.KindSource && !slices.ContainsFunc(strings.Split(after, ","), wasRead) {
			errs = append(errs, refuse("it reads %s and read %s", after, before))
		}
	}
	return errors.Join(errs...)
}

// A Change lists the fields that were added to or dropped from the rows of one state since a checkpoint.
type Change struct {
	Operator       dataflow.OperatorID `json:"operator"`
	State          string              `json:"state"`
	Added, Dropped []string            // paths of fields
}

// String formats the change for the report of a restore.
func (c Change) String() string {
	text := fmt.Sprintf("%s/%s:", c.Operator, c.State)
	if len(c.Added) > 0 {
		text += " added " + strings.Join(c.Added, ", ")
	}
	if len(c.Dropped) > 0 {
		text += " dropped " + strings.Join(c.Dropped, ", ")
	}
	return text
}

// Changes compares the fields of each state that exists both in the checkpoint m and in the graph g.
func Changes(m *checkpoint.Manifest, g *dataflow.Graph) (out []Change) {
	for _, op := range m.Plan.Graph.Operators {
		for _, was := range op.States {
			now := stateOf(g, op.Name, was.Name)
			if now != nil && len(was.Schemas) > 0 && len(now.Schemas) > 0 {
				before, after := newSchema(was.Schemas[0]), newSchema(now.Schemas[0])
				c := Change{Operator: op.Name, State: was.Name}
				c.compare(before, after, before.root, after.root, "", map[string]bool{})
				if len(c.Added)+len(c.Dropped) > 0 {
					out = append(out, c)
				}
			}
		}
	}
	return out
}

func stateOf(g *dataflow.Graph, name dataflow.OperatorID, state string) *dataflow.StateInfo {
	op := g.Operator(name)
	if op != nil {
		i := slices.IndexFunc(op.States, func(s dataflow.StateInfo) bool { return s.Name == state })
		if i >= 0 {
			return &op.States[i]
		}
	}
	return nil
}

// A schema is an Avro schema with its records by name.
type schema struct {
	root    any
	records map[string]*record
}

type record struct {
	Name   string  `json:"name"`
	Fields []field `json:"fields"`
}

type field struct {
	Name    string   `json:"name"`
	Type    any      `json:"type"`
	Aliases []string `json:"aliases"`
}

func newSchema(text string) *schema {
	s := &schema{records: map[string]*record{}}
	if json.Unmarshal([]byte(text), &s.root) != nil {
		s.root = nil // the state codec reports an invalid schema
	}
	return s
}

// record returns the record that a value of type t is or contains, or nil. It remembers each definition, because
// later occurrences refer to it by name.
func (s *schema) record(t any) *record {
	switch t := t.(type) {
	case string:
		return s.records[t]
	case []any: // a union
		for _, o := range t {
			r := s.record(o)
			if r != nil {
				return r
			}
		}
	case map[string]any:
		switch t["type"] {
		case "record":
			var r record
			if b, err := json.Marshal(t); err != nil || json.Unmarshal(b, &r) != nil {
				return nil
			}
			s.records[r.Name] = &r
			return &r
		case "array":
			return s.record(t["items"])
		case "map":
			return s.record(t["values"])
		}
	}
	return nil
}

// compare collects the fields that only one of two types has. A renamed field matches by its alias. seen ends the
// recursion for recursive types.
func (c *Change) compare(before, after *schema, was, now any, path string, seen map[string]bool) {
	a, b := before.record(was), after.record(now)
	if a == nil || b == nil || seen[a.Name+" "+b.Name] {
		return
	}
	seen[a.Name+" "+b.Name] = true
	kept := map[string]bool{}
	for _, f := range b.Fields {
		i := slices.IndexFunc(a.Fields, func(o field) bool { return o.Name == f.Name })
		if i < 0 {
			i = slices.IndexFunc(a.Fields, func(o field) bool { return slices.Contains(f.Aliases, o.Name) })
		}
		if i < 0 {
			c.Added = append(c.Added, path+f.Name)
			continue
		}
		kept[a.Fields[i].Name] = true
		c.compare(before, after, a.Fields[i].Type, f.Type, path+f.Name+".", seen)
	}
	for _, f := range a.Fields {
		if !kept[f.Name] {
			c.Dropped = append(c.Dropped, path+f.Name)
		}
	}
}
