package identity

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// RebuildCure is the advice for state that keeps the people. The second erasure deletes the old checkpoints.
const RebuildCure = "rebuild the job's outputs with weir rebuild, and erase again"

// A State says how the people's keys are found in the state of an operator.
type State struct {
	Operator string
	Parts    []Part         // of the key, or of Row
	Row      *column.Schema // if set, the key has one packed row with these columns in its state "row"
	KeysOf   string         // if set, the keys are those that are found in this other operator
	// Drop says that the keys are to be removed. Otherwise retractions should have removed the people's rows.
	Drop bool

	LeafWidths []int // as exec.LeafWidths
}

// A Part is the position of an identity column.
type Part struct {
	Index    int
	Identity string
}

// partsOf returns those of some columns that have the subjects, and whether they have all. If some subjects are
// appended, only those count.
func (r rows) partsOf(columns []string) (parts []Part, covered bool) {
	covered = true
	for _, s := range r.subjects {
		switch i := slices.IndexFunc(columns, s.has); {
		case s.appended != r.appended():
		case i < 0:
			covered = false
		default:
			parts = append(parts, Part{i, s.identity})
		}
	}
	return parts, covered
}

// keyOf returns the operator that has the keyed state of a node, and the columns of its key. It returns "" if there is
// no such state.
func keyOf(n *plan.Node) (operator string, key []string) {
	if n.State().Keeps == "" || len(n.Inputs) == 0 {
		return "", nil
	}
	switch op := n.Op.(type) {
	case plan.ViewSeed:
		return "", nil
	case plan.Materialize:
		if n.Mode == plan.Append || op.GroupIDs {
			return "", nil
		}
		d := view.Declaration{Continued: (*view.Continuation)(op.Continued)}
		return d.IDOperator(n.Name), n.Key
	case plan.Aggregate:
		key = op.Keys
	case plan.Deduplicate:
		key = op.Keys
	case plan.Normalize:
		key = op.Key
	case plan.Upserts:
		key = op.Key
	case plan.TopN:
		key = op.Partition
	case plan.FirstRow:
		key = op.Partition
	case plan.Over:
		key = op.Partition
	case plan.Match:
		key = op.Partition
	case plan.Windows:
		key = op.Partition
	}
	return n.Name, key
}

// findKeys notes how a node can forget the people, or why it cannot.
func (t *tracer) findKeys(n *plan.Node, in []rows) {
	out, held := t.rows[n], merge(in...)
	if why := obstacle(n, out); why != "" {
		t.keeps[n] = why
	}
	if scan, _ := n.Op.(plan.Scan); scan.TruncateKey != nil && out.appended() {
		t.report(n, "it keeps the primary key of each row, for truncations", "delete the rows in the source database")
	}
	operator, key := keyOf(n)
	if operator == "" || !held.personal {
		return
	}
	if _, isView := n.Op.(plan.Materialize); isView && key == nil && held.appended() && t.keeps[n] == "" {
		// The ids of the deleted rows do no harm, because a retraction takes the newest copy of its row.
		t.report(n, "the view has no key, so it remembers each row by a hash, and a short one by its values", RebuildCure)
		return
	}
	if _, groups := n.Op.(plan.Aggregate); groups && held.appended() {
		held = out
	}
	s := State{Operator: operator, Drop: held.appended(), LeafWidths: t.LeafWidths(t.Plan, n)}
	var covered bool
	if j, joins := joinOf(n); joins {
		s.Parts, covered = joinParts(j, in[0], in[1])
	} else {
		s.Parts, covered = held.partsOf(key)
	}
	if s.Drop && !covered {
		covered = t.findByRow(n, in[0], key, &s)
	}
	states := []State{s}
	if t.Plan.IsBalanced(n) {
		states = withFirstStages(n, s)
	}
	if ends, _ := n.Firing(); ends != nil {
		parts, all := out.partsOf(slices.Concat(ends, n.Key))
		states, covered = append(states, State{Operator: n.Name + " due", Parts: parts, Drop: s.Drop}), covered && all
	}
	for i := range states {
		if covered && t.DescribesKey(states[i].Operator) {
			continue
		}
		states[i].Parts = nil
		if s.Drop {
			t.keeps[n] = fmt.Sprintf("the state of %q is not keyed by the identity columns of its rows", n.Name)
		}
	}
	t.states[n] = states
}

// withFirstStages returns the states of a balanced aggregate. Each first stage has one of its trees, and a key that
// begins with the same columns.
func withFirstStages(n *plan.Node, s State) []State {
	widths := s.LeafWidths
	s.LeafWidths = nil
	states := []State{s}
	for i, name := range n.BalancingOperators() {
		if s.Operator = name; i < len(widths) {
			s.LeafWidths = widths[i : i+1]
		}
		states = append(states, s)
	}
	return states
}

// findByRow handles a changelog whose key is not the person, such as that of orders by their ids.
func (t *tracer) findByRow(n *plan.Node, in rows, key []string, s *State) (covered bool) {
	switch n.Op.(type) {
	case plan.Normalize:
		s.Row = n.Schema
		s.Parts, covered = in.partsOf(n.Names())
		in.owner, in.ownerKey = n, key
		t.rows[n] = in
	case plan.Materialize, plan.Upserts:
		if in.owner != nil && slices.EqualFunc(in.ownerKey, key, strings.EqualFold) {
			s.Parts, s.KeysOf, covered = nil, in.owner.Name, true
		}
	}
	return covered
}

// joinParts is partsOf for a join. A key has the rows of both inputs, so it must identify the person in both.
func joinParts(j plan.Join, left, right rows) (parts []Part, covered bool) {
	l, coversLeft := left.partsOf(j.LeftKeys)
	r, coversRight := right.partsOf(j.RightKeys)
	parts = slices.Concat(l, r)
	return parts, coversLeft && coversRight && !slices.ContainsFunc(parts, func(p Part) bool {
		return !slices.Contains(l, p) || !slices.Contains(r, p)
	})
}

// obstacle returns why the appended rows of a node must stay whatever its key is, or "".
func obstacle(n *plan.Node, r rows) string {
	if !r.appended() {
		return ""
	}
	switch n.Op.(type) {
	case plan.Scan:
		if n.Mode == plan.Retract {
			return fmt.Sprintf("the source %q may still retract the people's rows", n.Name)
		}
	case plan.Union:
		if slices.ContainsFunc(r.subjects, func(s subject) bool { return !s.appended }) {
			return fmt.Sprintf("%q merges rows that the erasure retracts with others", n.Name)
		}
	case plan.Materialize, plan.Write:
		for _, s := range r.subjects {
			dropped := func(o subject) bool { return o.appended && slices.ContainsFunc(o.columns, s.has) }
			switch found := len(storedColumns(n, s)) > 0; {
			case s.appended && !found:
				return fmt.Sprintf("no column of %q says which rows belong to a %s alone", n.Name, s.identity)
			case found && !slices.ContainsFunc(r.subjects, dropped):
				return fmt.Sprintf("%q has one identity column that follows retractions, and another that does not", n.Name)
			}
		}
		return r.missed
	}
	return ""
}

// spreadKeeps makes both ends of each edge with retractions agree. If only the receiver forgot a row, its retraction
// would find nothing. If only the sender did, a person who returns would be there twice.
func (t *tracer) spreadKeeps() {
	for spread := true; spread; {
		spread = false
		for _, n := range t.Plan.Nodes {
			for _, in := range n.Inputs {
				_, upserts := in.Op.(plan.Upserts)
				if (in.Mode == plan.Retract || upserts) && t.rows[in].appended() && (t.keeps[n] == "") != (t.keeps[in] == "") {
					why := t.keeps[n] + t.keeps[in]
					t.keeps[n], t.keeps[in], spread = why, why, true
				}
			}
		}
	}
}

// remembers reports whether the state of a node still has the people's rows after the erasure.
func (t *tracer) remembers(n *plan.Node) bool {
	return len(t.states[n]) > 0 && t.states[n][0].Drop && t.keeps[n] != ""
}

func (t *tracer) addStates(n *plan.Node) {
	if t.remembers(n) {
		t.report(n, t.keeps[n], RebuildCure)
	} else {
		t.reach.States = append(t.reach.States, t.states[n]...)
	}
}
