package change

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A view whose inputs cannot be replayed continues in the first of these ways that is possible:
//
//  1. All its state stays in place, and so do its stored rows.
//  2. New nodes inherit the old state, and compute all rows from it.
//  3. The stored rows stay, and the state that does not fit the new query starts empty.
//
// In each, the new nodes read the old scans, and the old query does not run any more.

// The values of model.OutputChange.Carries.
const (
	carriesRows  = "rows"
	carriesState = "state"
)

// ContinuationOf returns what an output, which may be nil, remembers of having continued, or nil.
func ContinuationOf(o *Output) *plan.Continuation {
	if o == nil {
		return nil
	}
	if !o.View {
		return plan.SwitchOf(o.Node).Continued
	}
	return o.Op.(plan.Materialize).Continued
}

// rememberGap adds to a replay the history of which an old view is known to be the only copy. Its source may no longer
// be able to tell, as after it was given another topic.
func (r *replay) rememberGap(old *Output) {
	c := ContinuationOf(old)
	if c == nil {
		return
	}
	const why = "it has rows from before an earlier change, whose records cannot be replayed"
	r.gap = cmp.Or(r.gap, why)
	for i, in := range r.reads {
		if slices.Contains(c.Inputs, in.Input) {
			r.reads[i].Missing = cmp.Or(in.Missing, why)
		}
	}
}

// addRemovedFlows adds to a replay the gap of a flow, or of a branch of a UNION, that a view no longer has. A view that
// reads a new table instead is taken to find those rows there.
func (p *planPair) addRemovedFlows(r *replay, o Output, old *Output) {
	tables := tablesOf(o.Node)
	if old == nil || shared(tables, tablesOf(old.Node)) < len(tables) {
		return
	}
	var removed []*plan.Node
	for _, n := range Only(p.previous.Plan, old.Node).Nodes {
		for _, branch := range n.Inputs {
			if _, ok := n.Op.(plan.Union); ok && shared(tablesOf(branch), tables) == 0 {
				removed = append(removed, branch)
			}
		}
	}
	for _, n := range Only(p.previous.Plan, removed...).Nodes {
		if !IsScan(n) || n.Mode != plan.Append {
			continue
		}
		table, lost := optimize.BaseName(n.Name), p.lostOf(n, false)
		if lost != "" {
			r.gap = cmp.Or(r.gap, "it has rows of "+table+", which cannot be replayed: "+lost)
			for i := range r.reads { // their records are mixed with those
				r.reads[i].Missing = cmp.Or(r.reads[i].Missing, r.gap)
			}
		}
	}
}

// notePin says what is kept of a view that loses rows, columns or state.
func (p *planReport) notePin(o Output) {
	p.change.Pinned = true
	p.note("its old rows and their state are pinned for a week: read them with SELECT * FROM %s VERSION AS OF n, "+
		"where n is a version that DESCRIBE HISTORY %[1]s lists before this change; weir info %s shows the checkpoint "+
		"that brings them back, but only while the job's inputs have all records since this change", o.Table, p.Name)
}

// continueOutput places an output whose inputs cannot be replayed. old is its visible version, or nil if it is new.
func (p *planner) continueOutput(o Output, old *Output, r replay) {
	c, top := p.newContinuation(o, old, r), o.Inputs[0]
	if old == nil {
		input := cmp.Or(c.whole(top), c.onward(top))
		p.note("it has only what the job has retained of earlier records")
		c.place(input, carriesState, nil)
		return
	}
	onward := c.onward(top)
	if o.Mode == plan.Append && old.Mode == plan.Append && onward != nil && !c.startsEmpty(onward) {
		c.place(onward, carriesRows, c.carriedColumns())
		return
	}
	whole := c.whole(top)
	complete := whole != nil && !c.memory.Frozen && !c.isBlind(whole) && c.covers(whole, old.Node)
	rewrites := complete && !p.change.View // a sink cannot convert the rows that it has
	if input := c.inPlace(top, old.Inputs[0]); input != nil && !rewrites && c.keepsLayout() && !c.startsEmpty(input) {
		c.place(input, carriesState, c.carriedColumns())
		return
	}
	switch {
	case complete:
		c.place(whole, carriesState, nil)
	case whole != nil && c.keepsKey():
		c.place(whole, carriesRows, c.carriedColumns())
	default:
		c.place(onward, carriesRows, c.carriedColumns())
	}
}

// continueBatches places a view whose versions are micro-batches. As in Spark, it goes on with its state or not at all.
// During a rebuild, its script would get the batches of the old query.
func (p *planner) continueBatches(o Output, old *Output, why string, usable bool) {
	p.take(model.WayContinue, why+", and it has an output mode")
	c := p.newContinuation(o, old, p.replayOf(o))
	input := c.inPlace(o.Inputs[0], old.Inputs[0])
	if !usable || input == nil || !c.keepsLayout() || c.startsEmpty(input) {
		p.refuse("in the output mode complete, the inputs, the aggregation and what follows it cannot change")
		return
	}
	c.place(input, carriesState, c.carriedColumns())
}

// keepsKey reports whether both versions of the view find their rows by the same key.
func (c *continuation) keepsKey() bool {
	now, old := c.now, c.old
	if now.Mode != plan.Retract || old.Mode != plan.Retract || now.Key == nil || old.Key == nil {
		return false
	}
	return slices.EqualFunc(now.Key, old.Key, func(key, was string) bool {
		i := now.Schema.Index(key)
		return c.change.After.Columns[i].From == was && plan.SameKeys(typeOf(now.Node, key), typeOf(old.Node, was))
	})
}

// keepsLayout reports whether a view that retracts has its columns in the same places, and the same key if it has one.
func (c *continuation) keepsLayout() bool {
	same := slices.EqualFunc(c.change.After.Columns, c.change.Before.Columns, func(now, was model.OutputColumn) bool {
		return now.From == was.Name && now.Type == was.Type
	})
	return same && c.now.Mode == plan.Retract && (c.keepsKey() || c.now.Key == nil && c.old.Key == nil)
}

// carriedColumns gives each column the stored values of its predecessor.
func (c *continuation) carriedColumns() []plan.CarriedColumn {
	all := make([]plan.CarriedColumn, len(c.now.Schema.Fields))
	for i, f := range c.now.Schema.Fields {
		if from := c.change.After.Columns[i].From; converted(c.old.Node, from, f.Type) != nil {
			all[i].From = from
		}
	}
	return all
}

// place adds the output with its new input. columns is nil if the result replaces the stored rows.
func (c *continuation) place(input *plan.Node, carries string, columns []plan.CarriedColumn) {
	if input == nil {
		c.refuse("%s cannot continue with its new query: %w", c.now.Table, c.err)
		return
	}
	memory := c.memory
	memory.Inputs = slices.Compact(slices.Sorted(slices.Values(slices.Concat(memory.Inputs, c.gaps))))
	memory.Inherited = nil
	nodes := Only(c.next, input).Nodes
	for _, n := range nodes {
		for side := range n.Inputs {
			from, at := c.made[n].inherits[side], edge(n, side)
			if from != nil {
				c.inherits[at] = from
			}
			if from != nil || slices.Contains(c.memory.Inherited, at) {
				memory.Inherited = append(memory.Inherited, at)
			}
		}
	}
	switch {
	case columns == nil:
		memory.IDs = 0
	case carries == carriesRows && !c.keepsKey():
		memory.IDs++
	}
	memory.Frozen = memory.Frozen || carries == carriesRows
	c.change.Carries = carries
	c.report(nodes, columns)
	c.carried = c.carriedBy(nodes, carries)
	c.placeWith(input, &memory, columns)
}

// carriedBy returns how far the nodes with which an output goes on, and its stored rows, reflect the earlier records.
func (c *continuation) carriedBy(nodes []*plan.Node, carries string) *carried {
	differs := func(n *plan.Node) bool { return c.made[n].empty || c.made[n].blind || c.made[n].twice }
	updated := carries == carriesState || c.old.Mode == plan.Append // else its rows are frozen
	return &carried{rows: updated && !slices.ContainsFunc(nodes, differs), lacks: c.made[nodes[len(nodes)-1]].unknown}
}

// placeWith is the part of place that a derivation from the stored rows needs too.
func (c *continuation) placeWith(input *plan.Node, memory *plan.Continuation, columns []plan.CarriedColumn) {
	c.Generation = max(c.Generation, c.generation)
	at := placed(c.now, c.generation, false)
	at.input, at.stored = input, true
	if view, ok := at.op.(plan.Materialize); ok {
		view.Continued, view.Carry = memory, &plan.Carry{Columns: columns}
		c.change.ReplacesRows = c.old != nil
		if columns != nil {
			was := c.old.Op.(plan.Materialize)
			at.name, view.Carry.From = c.old.Name, was.Fingerprint
			if c.keepsKey() {
				view.FormerKey = c.old.Key
			}
			if c.keepsKey() && was.FormerKey != nil {
				view.FormerKey = was.FormerKey
			}
			c.change.ReplacesRows = exec.DeclareCarry(view.Carry).ChangesValues(c.old.Schema, c.now.Schema) ||
				!slices.Equal(c.old.Schema.Spelled(was.PartitionBy), c.now.Schema.Spelled(view.PartitionBy))
		}
		at.op = view
	}
	if c.old != nil && c.old.Op.(plan.Materialize).Carry != nil {
		c.refuse("the last change of %s is not committed yet: try again after the job's next checkpoint", c.now.Table)
	}
	if c.change.View && c.old != nil && c.change.Loses != nil {
		c.notePin(c.now)
	}
	// It comes first, because the first output decides the types of a shared scan and the inputs of a shared node.
	c.outputs, c.continued[at.name] = slices.Insert(c.outputs, 0, at), true
}

// lose records a loss once.
func (c *continuation) lose(format string, args ...any) {
	if !slices.Contains(c.change.Loses, fmt.Sprintf(format, args...)) {
		c.refuseUnlessForced(format, args...)
	}
}

// report records what the nodes of the output read and lose.
func (c *continuation) report(nodes []*plan.Node, columns []plan.CarriedColumn) {
	table := c.now.Table
	kept := map[string]bool{} // the old nodes that run on or hand over their state, and the kinds that start empty
	for _, n := range nodes {
		m := c.made[n]
		kept[n.Name] = true
		for _, from := range m.inherits {
			kept[from.Predecessor().Name] = true
		}
		for side := range n.Inputs {
			c.reportNarrowed(c.made[m.inherits[side]].narrows)
		}
		if m.again {
			c.noteRewrites([]*plan.Node{n})
		}
		if IsScan(n) && c.stored[n.Name] == nil {
			c.reportScan(n)
		}
		switch {
		case m.empty && hasWindows(n):
			c.lose("the open windows of %s count only the records from now on", table)
		case m.empty:
			c.lose("the state of %s in %s starts empty, as if there had been no records before", operatorOf(n), table)
		case m.blind:
			c.lose("%s in %s reads a column that earlier records lack, and takes it as null", operatorOf(n), table)
		}
		kept[operatorOf(n)] = kept[operatorOf(n)] || m.empty
		for _, call := range m.partial {
			c.lose("%s in %s counts only the records from now on", call, table)
		}
	}
	if c.old == nil {
		return
	}
	for _, was := range c.before {
		waits := was.Mode == plan.Append && !was.RetainsResult()
		if keepsRows(was) && !kept[was.Name] && !kept[operatorOf(was)] && c.hasGap(was) && (waits || columns != nil) {
			c.lose("the state of %s in %s is dropped", operatorOf(was), table)
		}
	}
	if !c.change.View && columns != nil { // no stored row of a sink is changed
		return
	}
	if c.change.Carries == carriesRows && c.keepsKey() {
		c.lose("a row that %s has now stays as it is until the new query has a row with its key", table)
	} else if c.change.Carries == carriesRows && c.old.Mode == plan.Retract {
		c.lose("the rows that %s has now are no longer updated or deleted", table)
	}
	c.reportColumns(nodes[len(nodes)-1], columns)
}

// reportNarrowed records the casts of inherited state, unless a column of the view shows the same cast. The old query
// may have dropped a total, or have used it only in a condition.
func (c *continuation) reportNarrowed(all []narrowing) {
	for _, n := range all {
		shows := func(now model.OutputColumn) bool {
			return c.change.View && now.From != "" && c.origins.column(c.now.Node, now.Name) == n.origin &&
				!holdsAll(typeOf(c.now.Node, now.Name), typeOf(c.old.Node, now.From))
		}
		if !slices.ContainsFunc(c.change.After.Columns, shows) {
			c.lose("the old values of %s in the state of %s are cast to %s, which may round them or make them null",
				n.name, c.now.Table, n.to)
		}
	}
}

// reportScan records that a scan starts at the beginning.
func (c *continuation) reportScan(n *plan.Node) {
	input := optimize.BaseName(n.Name)
	for _, read := range c.replay.reads {
		if read.Input == input && !slices.Contains(c.change.Reads, read) {
			c.change.Reads = append(c.change.Reads, read)
		}
	}
	if c.made[n].twice {
		c.lose("%s reads %s again from its start, so the rows that it has of that table count twice", c.now.Table, input)
	}
}

// reportColumns records what becomes of the values that the old rows have.
func (c *continuation) reportColumns(input *plan.Node, columns []plan.CarriedColumn) {
	table, after := c.now.Table, c.change.After.Columns
	unknown := func(i int) bool {
		return slices.Contains(c.made[input].unknown, after[i].Name) || columns != nil && columns[i].From == ""
	}
	for _, f := range c.old.Schema.Fields {
		i := slices.IndexFunc(after, func(now model.OutputColumn) bool { return now.From == f.Name })
		switch {
		case i < 0:
			c.lose("the column %s is dropped, and %s is the only copy of its older values", f.Name, table)
		case unknown(i):
			c.lose("the column %s of %s loses its values in the old rows", f.Name, table)
		case !holdsAll(c.now.Schema.Fields[i].Type, f.Type):
			c.lose("the old values of the column %s of %s are cast to %s, which may round them or make them null",
				f.Name, table, after[i].Type)
		}
	}
	for i, now := range after {
		if unknown(i) {
			c.change.Partial = append(c.change.Partial, now.Name)
		}
		if now.From == "" && unknown(i) {
			c.note("the column %s has no values from the earlier records", now.Name)
		} else if now.From != "" && !unknown(i) && (columns != nil || c.keepsOldValues(input, now.Name)) &&
			c.redefines(now.Name, now.From) {
			c.lose("the column %s of %s mixes two expressions: the old one for earlier records, and the new one from now on",
				now.Name, table)
			c.note("to convert the old values of %s instead, keep its old expression under another name, and compute "+
				"%[1]s from that expression, in a change of its own", now.Name)
		}
	}
}

// holdsAll reports whether a cast to a type loses nothing of the values of another.
func holdsAll(to, from *column.Type) bool {
	asText := to.Kind == column.KindString && from.Primitive() && from.Kind != column.KindBinary
	return to.Equal(from) || column.Widens(from, to) || asText
}

// keepsRows reports whether a node between the sources and the sinks has state.
func keepsRows(n *plan.Node) bool {
	_, sink := n.Op.(plan.Materialize)
	return n.State().Keeps != "" && len(n.Inputs) > 0 && !sink
}

func hasWindows(n *plan.Node) bool {
	switch op := n.Op.(type) {
	case plan.Aggregate:
		return op.Window != nil
	case plan.TopN:
		return op.Window != nil
	case plan.Windows, plan.WindowJoin:
		return true
	}
	return false
}

// operatorOf names the operator of a node for a reader of the plan.
func operatorOf(n *plan.Node) string {
	if hasWindows(n) {
		return "the open windows"
	}
	switch n.Op.(type) {
	case plan.Aggregate:
		return "the aggregation"
	case plan.Join, plan.IntervalJoin, plan.TemporalJoin, plan.LookupJoin:
		return "the join"
	case plan.Normalize:
		return "the keyed table " + tablesOf(n)[0]
	case plan.TopN, plan.Sort:
		return "the ranking"
	case plan.FirstRow, plan.Deduplicate:
		return "the deduplication"
	case plan.Over:
		return "the window function"
	case plan.Upserts:
		return "the sink's keys"
	case plan.Match:
		return "the pattern"
	}
	return "the condition"
}
