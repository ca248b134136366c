package faults

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
)

// A thing is something of a cluster that users make, end and look at.
type thing struct {
	kind kind
	name string
}

type kind string

const (
	aDrain kind = "drain" // of the task manager of that name
	aToken kind = "token"
	aJob   kind = "job" // the live one of the pipeline of that name
)

// A question is what a user asked about a thing.
type question struct {
	thing
	verb verb
	// as tells one life of the thing from another: the role of a token, a parameter of a job. Who ends a job names the
	// life, others end whichever there is.
	as string
}

type verb string

const (
	look   verb = "look"
	create verb = "create"
	end    verb = "end"
)

// What comes of questions that change something. The answer to a look is the life that the thing has, "" for none.
const (
	done    = "done"
	refused = "refused" // there is one already, or none to end
	unheard = "unheard" // it may have been done, be done later, or never
)

// oneManager is what a job manager that never fails would answer. Its state is the life of one thing.
var oneManager = porcupine.Model{
	Partition: func(ops []porcupine.Operation) [][]porcupine.Operation {
		parts := map[thing][]porcupine.Operation{}
		for _, op := range ops {
			of := op.Input.(question).thing
			parts[of] = append(parts[of], op)
		}
		return slices.Collect(maps.Values(parts))
	},
	Init: func() any { return "" },
	Step: func(state, in, out any) (bool, any) {
		q := in.(question)
		can, next := state == "", q.as
		switch q.verb {
		case look:
			return out == state, state
		case end:
			can, next = state != "" && (q.as == "" || state == q.as), ""
		}
		if can || q.kind == aDrain {
			return out != refused, next
		}
		return out != done || q.verb == end, state // two who end it at a time may both hear that it is done
	},
	DescribeOperation: func(in, out any) string { return fmt.Sprintf("%v: %q", in, out) },
}

// The model takes what one job manager could have answered, and nothing else.
func TestModel(t *testing.T) {
	type step struct {
		verb    verb
		as, out string
	}
	for _, tt := range []struct {
		name  string
		steps []step
		want  bool
	}{
		{"a life", []step{{create, "1", done}, {create, "2", refused}, {look, "", "1"}, {end, "1", done}, {look, "", ""}}, true},
		{"a stale look", []step{{create, "1", done}, {look, "", ""}}, false},
		{"two live jobs", []step{{create, "1", done}, {create, "2", done}}, false},
		{"a live one is not found", []step{{create, "1", done}, {end, "1", refused}}, false},
		{"another one is ended", []step{{create, "2", done}, {end, "1", done}, {look, "", ""}}, false},
		{"unheard and late", []step{{create, "1", unheard}, {look, "", ""}, {look, "", "1"}}, true},
		{"unheard and twice", []step{{create, "1", unheard}, {look, "", "1"}, {end, "1", done}, {look, "", "1"}}, false},
	} {
		var ops []porcupine.Operation
		for i, s := range tt.steps {
			ops = append(ops, porcupine.Operation{Input: question{thing{aJob, "x"}, s.verb, s.as}, Output: s.out, Call: int64(2 * i), Return: int64(2*i + 1)})
			if s.out == unheard {
				ops[i].Return = math.MaxInt64
			}
		}
		if got := porcupine.CheckOperations(oneManager, ops); got != tt.want {
			t.Errorf("%s: taken for right: %v", tt.name, got)
		}
	}
}
