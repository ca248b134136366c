package change

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A continuation makes the nodes with which one output goes on. Its methods take a node of the new plan, and return a
// copy with the name of the state that it is to have, or nil if there is no such copy. Only place changes the planner.
type continuation struct {
	*planner
	now        Output
	old        *Output      // nil if it is new
	before     []*plan.Node // of old
	memory     plan.Continuation
	replay     replay
	generation int

	gaps     []string                  // the tables that go on at a position and cannot be replayed
	rerouted []string                  // see reroutedInputs
	matched  map[*plan.Node]*plan.Node // the predecessors of scans and stateful nodes
	origins  origins
	formerly map[string]string // by the origin of each column of the view, that of its predecessor

	made       map[*plan.Node]copied
	belowEmpty bool  // onward is below a node that starts empty
	err        error // of the last copy that did not fit its inputs
}

// copied is what is known of such a copy.
type copied struct {
	inherits map[int]*plan.Node // the plan.Inherit to put before an input
	unknown  []string           // the columns that have no values from earlier records
	partial  []string           // the calls that do not count earlier records
	succeeds []string           // of a plan.Inherit: the origins of the columns that take the values of another origin
	narrows  []narrowing        // of a plan.Inherit
	blind    bool               // an unknown column decides which rows it has
	empty    bool               // its state lacks the earlier records
	again    bool               // it gets earlier records again
	twice    bool               // it emits records that the view has already
}

// A narrowing is a total or a column of inherited state whose new type may not hold its values.
type narrowing struct {
	name, origin string
	to           *column.Type
}

func (p *planner) newContinuation(o Output, old *Output, r replay) *continuation {
	c := &continuation{
		planner: p, now: o, old: old, replay: r, generation: p.previous.Generation + 1, origins: origins{},
		matched: map[*plan.Node]*plan.Node{}, formerly: map[string]string{}, made: map[*plan.Node]copied{},
		rerouted: p.reroutedInputs(o, old),
	}
	if memory := ContinuationOf(old); memory != nil {
		c.memory = *memory
	}
	if old != nil {
		c.before = Only(p.previous.Plan, old.Node).Nodes
		for _, now := range p.change.After.Columns {
			if now.From != "" {
				c.formerly[c.origins.column(o.Node, now.Name)] = c.origins.column(old.Node, now.From)
			}
		}
	}
	missing := map[string]bool{}
	for _, read := range r.reads {
		missing[read.Input] = missing[read.Input] || read.Missing != ""
	}
	nodes := Only(p.next, o.Inputs[0]).Nodes
	for _, n := range nodes {
		if !IsScan(n) {
			continue
		}
		table, was := optimize.BaseName(n.Name), scanAmong(c.before, n)
		// A position has one successor. A second table over the same input is new, and has its own start.
		if was != nil && optimize.BaseName(was.Name) != table && slices.Contains(tablesOf(o.Node), optimize.BaseName(was.Name)) {
			was = nil
		}
		if was == nil && missing[table] && (r.exclusive || n.Mode == plan.Upsert) {
			was = scanAmong(p.previous.Plan.Nodes, n)
		}
		if c.matched[n] = was; missing[table] && (was != nil || old != nil && slices.Contains(tablesOf(old.Node), table)) {
			c.gaps = append(c.gaps, table)
		}
	}
	c.matchNodes(nodes)
	return c
}

// edge names an input of a node.
func edge(n *plan.Node, side int) string { return fmt.Sprint(n.Name, "/", side) }

// named returns a copy of a node with a name, an operator and inputs.
func (c *continuation) named(name string, like *plan.Node, op plan.Op, m copied, inputs ...*plan.Node) *plan.Node {
	if slices.Contains(inputs, nil) {
		return nil
	}
	n, err := like.With(op, inputs...)
	if err != nil {
		c.err = err
		return nil
	}
	if n.Name = name; slices.Equal(n.Names(), like.Names()) {
		n.Key = like.Key
	}
	c.made[n] = c.withUnknown(n, m)
	return n
}

// add is named for a node without old state. Its name is the same only for copies that get the same rows.
func (c *continuation) add(like *plan.Node, op plan.Op, m copied, inputs ...*plan.Node) *plan.Node {
	n := c.named("", like, op, m, inputs...)
	if n == nil {
		return nil
	}
	parts := []string{plan.Fingerprint(op), n.Schema.Struct().String()}
	for side, in := range inputs {
		parts = append(parts, in.Name, in.Schema.Struct().String())
		if from := m.inherits[side]; from != nil {
			parts = append(parts, from.Name)
		}
	}
	label := strings.ToLower(plan.StoredName(op))
	if _, expects := op.(plan.Expect); expects {
		label = optimize.BaseName(like.Name)
	}
	n.Name = optimize.InGeneration(label+"_"+optimize.Hash(parts...)[:optimize.ShortHash], c.generation)
	return n
}

// withUnknown follows the unknown columns of the inputs through a node.
func (c *continuation) withUnknown(n *plan.Node, m copied) copied {
	var unknown []string
	for side, in := range n.Inputs {
		unknown = slices.Concat(unknown, c.made[in].unknown, c.made[m.inherits[side]].unknown)
	}
	reads := func(all ...*expr.Expr) bool {
		return slices.ContainsFunc(all, func(e *expr.Expr) bool { return dependsOn(e, unknown) })
	}
	switch op := n.Op.(type) {
	case plan.Project:
		for _, col := range op.Columns {
			if reads(col.Value) {
				m.unknown = append(m.unknown, col.Name)
			}
		}
		return m
	case plan.Aggregate:
		for _, call := range op.Calls {
			if reads(call.Argument, call.Filter) && m.inherits == nil {
				m.partial = append(m.partial, call.Name)
			}
		}
		if op.Window == nil {
			unknown = append(unknown, m.partial...)
		}
	case plan.Over:
		m.blind = slices.ContainsFunc(unknown, optimize.NamedBy(plan.Over{Partition: op.Partition, Order: op.Order}))
		for _, call := range op.Calls {
			if reads(plan.Exprs(call)...) {
				unknown = append(unknown, call.Name)
			}
		}
	case plan.Filter:
		m.blind = reads(op.Condition)
	case plan.Inherit:
		return m
	default:
		m.blind = slices.ContainsFunc(unknown, optimize.NamedBy(op))
	}
	m.unknown = slices.DeleteFunc(unknown, func(name string) bool { return n.Schema.Index(name) < 0 })
	return m
}

// dependsOn reports whether an expression, which may be nil, is unknown if some columns are. A struct only has a null
// field then, so a slowly changing dimension can still compare its versions.
func dependsOn(e *expr.Expr, unknown []string) bool {
	if e == nil || e.Op == "fn:named_struct" {
		return false
	}
	return e.Op == "col" && column.ContainsFold(unknown, e.Name[0]) ||
		slices.ContainsFunc(e.Args, func(a *expr.Expr) bool { return dependsOn(a, unknown) })
}

func (c *continuation) isBlind(top *plan.Node) bool {
	return slices.ContainsFunc(Only(c.next, top).Nodes, func(n *plan.Node) bool { return c.made[n].blind })
}

func (c *continuation) startsEmpty(top *plan.Node) bool {
	return slices.ContainsFunc(Only(c.next, top).Nodes, func(n *plan.Node) bool { return c.made[n].empty })
}

func each(nodes []*plan.Node, f func(*plan.Node) *plan.Node) (all []*plan.Node) {
	for _, n := range nodes {
		all = append(all, f(n))
	}
	return all
}

// fresh returns a node that reads its inputs from their start.
func (c *continuation) fresh(n *plan.Node) *plan.Node {
	return c.named(inGeneration(n.Name, c.generation), n, n.Op, copied{again: true}, each(n.Inputs, c.fresh)...)
}

// onward returns a node that emits only what the records from now on add to the result.
func (c *continuation) onward(n *plan.Node) *plan.Node {
	was := c.matched[n]
	switch n.Op.(type) {
	case plan.Scan:
		// Only a sink without a key can take the retraction of a row that it has not seen.
		safe := n.Mode != plan.Retract ||
			c.now.Key == nil && !slices.ContainsFunc(FedBy(Only(c.next, c.now.Node), n), keepsRows)
		if was != nil && safe && c.replacedInput([]Output{{Node: was}}) == "" {
			return c.named(was.Name, n, n.Op, copied{})
		}
		return c.named(inGeneration(n.Name, c.generation), n, n.Op, copied{twice: c.hasRead(n)})
	case plan.Updates: // it drops retractions, so the aggregation below it can go on
		for _, was := range c.before {
			if _, ok := was.Op.(plan.Updates); ok {
				if kept := c.named(was.Name, n, n.Op, copied{}, c.inPlace(n.Inputs[0], was.Inputs[0])); kept != nil {
					return kept
				}
			}
		}
	case plan.Values:
		for _, was := range c.before {
			if c.values[was].All == c.values[n].All && !c.belowEmpty {
				return was
			}
		}
	}
	if !keepsRows(n) {
		return c.add(n, n.Op, copied{}, each(n.Inputs, c.onward)...)
	}
	if n.Mode == plan.Append && was != nil { // any other node would retract rows that its readers have not seen
		if kept := c.adopt(n, was); kept != nil {
			return kept
		}
	}
	if c.old != nil && !c.hasRead(n) && !c.hasGap(n) {
		return c.fresh(n)
	}
	defer func(was bool) { c.belowEmpty = was }(c.belowEmpty)
	c.belowEmpty = true
	m, inputs := copied{empty: true}, each(n.Inputs, c.onward)
	switch op := n.Op.(type) {
	case plan.Join:
		side := c.dimension(n, op)
		if all := c.wholeInput(n, side, &m); all != nil {
			inputs[side], m.empty = all, was != nil
		}
	case plan.TemporalJoin, plan.LookupJoin:
		if gap := c.hasGap(n.Inputs[1]); !gap || !c.replay.exclusive {
			inputs[1], m.empty = c.fresh(n.Inputs[1]), was != nil || gap
		}
	}
	return c.add(n, n.Op, m, inputs...)
}

// hasRead reports whether the old query has had records of a table that a new node reads.
func (c *continuation) hasRead(n *plan.Node) bool {
	return c.old != nil && shared(tablesOf(n), slices.Concat(tablesOf(c.old.Node), c.rerouted)) > 0
}

// dimension returns the side of a join in which the new records of the other side look for their partners.
func (c *continuation) dimension(n *plan.Node, op plan.Join) int {
	var facts [2]int
	for side, in := range n.Inputs {
		for _, below := range Only(c.next, in).Nodes {
			if IsScan(below) && c.hasGap(below) {
				facts[side] = max(facts[side], map[bool]int{false: 1, true: 2}[below.Mode == plan.Append])
			}
		}
	}
	if op.Kind == plan.RightJoin || op.Kind == plan.InnerJoin && facts[1] > facts[0] {
		return 0
	}
	return 1
}

// whole returns a node that emits the result of the earlier records too.
func (c *continuation) whole(n *plan.Node) *plan.Node {
	if !c.hasGap(n) {
		return c.fresh(n)
	}
	switch n.Op.(type) {
	case plan.Periods, plan.During, plan.Stamp, plan.Contenders:
	case plan.Over:
		if n.Mode != plan.Retract {
			return nil
		}
	default:
		if !ignoresOrder(n) && !n.RetainsResult() {
			return nil
		}
	}
	m := copied{again: true}
	var inputs []*plan.Node
	for side := range n.Inputs {
		inputs = append(inputs, c.wholeInput(n, side, &m))
	}
	return c.add(n, n.Op, m, inputs...)
}

// wholeInput returns an input with which a node has the earlier records. It prefers the lowest state that has them,
// because that knows the most about them.
func (c *continuation) wholeInput(n *plan.Node, side int, m *copied) *plan.Node {
	in := n.Inputs[side]
	all := c.whole(in)
	was, oldSide := c.holder(n, side)
	if was == nil || all != nil && !c.isBlind(all) && c.coversInput(all, was, oldSide) {
		return all
	}
	defer func(was bool) { c.belowEmpty = was }(c.belowEmpty)
	c.belowEmpty = false
	onward := c.onward(in)
	from := c.inherit(n, in, onward, was, oldSide)
	if from == nil || c.repeatsAll(onward) {
		return all
	}
	if m.inherits == nil {
		m.inherits = map[int]*plan.Node{}
	}
	m.inherits[side], m.partial = from, c.made[from].partial
	return onward
}

// repeatsAll reports whether a node emits the earlier rows again, so that inherited totals would count them twice.
func (c *continuation) repeatsAll(top *plan.Node) bool {
	nodes := Only(c.next, top).Nodes
	return slices.ContainsFunc(nodes, func(n *plan.Node) bool { return c.made[n].twice }) &&
		!slices.ContainsFunc(nodes, func(n *plan.Node) bool { return IsScan(n) && n.Mode == plan.Append && c.hasGap(n) })
}

// holder returns the old node, or nil, whose state has the earlier rows of an input of a new one, with its own input.
func (c *continuation) holder(n *plan.Node, side int) (was *plan.Node, oldSide int) {
	in, was := n.Inputs[side], c.matched[n]
	if _, keyed := n.Op.(plan.Normalize); keyed && was == nil {
		was = c.keyedTable(n)
	}
	if was == nil || !c.hasGap(in) || !c.isRunning(was) || c.JoinOrders.Replace(was.Name) {
		return nil, 0
	}
	sameTables := func(old *plan.Node) bool {
		return in.Mode == plan.Append && old.Mode == plan.Append && slices.Equal(tablesOf(in), tablesOf(old))
	}
	switch op := was.Op.(type) {
	case plan.Aggregate, plan.Normalize:
		return was, 0
	case plan.TopN:
		if sameTables(was.Inputs[0]) {
			return was, 0
		}
	case plan.Over:
		if was.Mode == plan.Retract && c.previous.Plan.TTL+c.next.TTL == 0 && sameTables(was.Inputs[0]) {
			return was, 0
		}
	case plan.Join:
		var pads [2]bool // such a side does not store its rows with a null key
		pads[0], pads[1] = op.Kind.Pads()
		if oldSide = side; !sameTables(was.Inputs[side]) {
			oldSide = 1 - side
		}
		if op.Kind < plan.SemiJoin && !pads[oldSide] && sameTables(was.Inputs[oldSide]) &&
			!op.Unique.Is(1-oldSide) && !c.cannotRestore(Output{Node: was}) {
			return was, oldSide
		}
	}
	return nil, 0
}

// keyedTable returns a node of any old output that keeps the rows of the same table as a new one, or nil.
func (c *continuation) keyedTable(n *plan.Node) (best *plan.Node) {
	scan := c.matched[Only(c.next, n).Nodes[0]]
	columns := func(was *plan.Node) int { return shared(c.origins.of(n), c.origins.of(was)) }
	for _, was := range FedBy(c.previous.Plan, scan) {
		_, keyed := was.Op.(plan.Normalize)
		if keyed && c.values[was].Rows == c.values[n].Rows && (best == nil || columns(was) > columns(best)) {
			best = was
		}
	}
	return best
}

// isRunning reports whether an old node has an input that does not end.
func (c *continuation) isRunning(was *plan.Node) bool {
	return slices.ContainsFunc(Only(c.next, was).Nodes, func(n *plan.Node) bool {
		return IsScan(n) && (c.facts.Ends == nil || !c.facts.Ends(n.Name))
	})
}

// inherit returns the plan.Inherit by which a new node gets the state of an old one for its input in, or nil.
//
//	Inherit(onward, Project(the new columns, Seed(was)))
func (c *continuation) inherit(n, in, onward, was *plan.Node, oldSide int) *plan.Node {
	var op plan.Inherit
	var m copied
	old := was.Inputs[oldSide]
	seed, columns, among := plan.Seed{Part: plan.SeedRows}, in.Names(), old.Names()
	succeed := func(name, from string) {
		if origin := c.origins.column(in, name); from != "" && origin != c.origins.column(old, from) {
			m.succeeds = append(m.succeeds, origin)
		}
	}
	narrow := func(name string, to *column.Type) {
		m.narrows = append(m.narrows, narrowing{name, c.origins.column(in, name), to})
	}
	switch now := n.Op.(type) {
	case plan.Join, plan.Over:
		seed.Part = [...]string{plan.SeedLeft, plan.SeedRight}[oldSide]
	case plan.Aggregate:
		seed.Part, columns, among = plan.SeedAccumulators, now.Keys, was.Op.(plan.Aggregate).Keys
		in, old, op.Calls = n, was, c.oldCalls(n, was)
		for i, call := range now.Calls {
			succeed(call.Name, op.Calls[i])
			if op.Calls[i] == "" {
				m.partial = append(m.partial, call.Name)
			} else if to := totalType(n, call.Name); !holdsAll(to, totalType(was, op.Calls[i])) {
				narrow(call.Name, to)
			}
		}
	case plan.Normalize:
		if !slices.EqualFunc(now.Key, was.Key, func(key, oldKey string) bool {
			return c.predecessor(in, key, old, among) == oldKey
		}) {
			return nil
		}
	}
	var project plan.Project
	for _, name := range columns {
		t, from := typeOf(in, name), c.predecessor(in, name, old, among)
		succeed(name, from)
		value := converted(old, from, t)
		if value == nil {
			m.unknown = append(m.unknown, name)
		} else if !holdsAll(t, typeOf(old, from)) {
			narrow(name, t)
		}
		project.Columns = append(project.Columns, plan.Column{Name: name, Value: cmp.Or(value, plan.Null(t))})
	}
	if seed.Part == plan.SeedAccumulators {
		project.Columns = append(project.Columns, plan.Pick([]string{plan.AccumulatorColumn}).Columns...)
	}
	return c.add(n, op, m, onward, c.add(n, project, copied{}, c.add(n, seed, copied{}, was)))
}

// covers reports whether some new nodes get all that an old node knows of the records that cannot be replayed.
func (c *continuation) covers(top, was *plan.Node) bool {
	if IsScan(was) {
		return shared(tablesOf(was), slices.Concat(c.gaps, c.memory.Inputs)) == 0
	}
	previous := c.previous.Plan
	if previous.TTL > 0 && previous.StateOf(was).Expires && c.hasGap(was) ||
		ContinuationOf(c.old) == nil && slices.Contains(c.previous.Partial, was.Name) {
		return false
	}
	for side := range was.Inputs {
		if !c.coversInput(top, was, side) {
			return false
		}
	}
	return true
}

func (c *continuation) coversInput(top, was *plan.Node, side int) bool {
	for _, n := range Only(c.next, top).Nodes {
		for _, from := range c.made[n].inherits {
			right := from.Inputs[1].Inputs[0].Op.(plan.Seed).Part == plan.SeedRight
			if from.Predecessor() == was && right == (side == 1) {
				return true
			}
		}
	}
	return !slices.Contains(c.memory.Inherited, edge(was, side)) && c.covers(top, was.Inputs[side])
}
