package change

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A derivation connects the upper nodes of a new query to the state of the previous plan. With a looser HAVING and
// without one of its aggregates,
//
//	Filter(n > 5, Aggregate(count, sum))  =>  Filter(n > 1, Project(count, Seed(Aggregate(count, sum))))
//
// The new nodes join the generation of the old ones. Once the view is published, it runs with the nodes of its own
// text wherever these have the same state.
type derivation struct {
	*planner
	donors   []Output     // whose state may be used
	tables   []Output     // the donors whose stored rows may be read
	used     []string     // the tables of those whose state is
	seeds    []*plan.Node // the old nodes whose state or rows are
	computed []*plan.Node // the nodes of the new plan that get all their rows again
	made     map[*plan.Node]*plan.Node
}

// derive places an output whose rows can be computed from retained state, and reports whether it did. old is its
// previous version, or nil. tables allows reading the stored rows of the views that its query names.
func (p *planner) derive(o Output, old *Output, tables bool) bool {
	if ContinuationOf(old) != nil { // only continueOutput knows which of its nodes have its history
		return false
	}
	input, used := p.fromRetained(o, old, tables)
	if input == nil {
		return false
	}
	p.take(model.WayDerive, "it is computed from what the job has retained for "+strings.Join(used, " and "))
	p.change.DerivedFrom = used
	for _, n := range Only(p.next, input).Nodes {
		if op, ok := n.Op.(plan.ViewSeed); ok {
			p.change.Reads = append(p.change.Reads, model.InputRead{Input: op.Table})
		}
	}
	at := placed(o, p.Generation, true)
	at.input, at.stored = input, true
	if view, ok := at.op.(plan.Materialize); ok {
		view.Continued = p.inheritedBelow(input)
		at.op = view
	}
	p.outputs, p.derived[at.name] = append(p.outputs, at), true
	if old != nil && !old.Staged {
		p.runBeside(old)
	}
	return true
}

// inheritedBelow returns what a derived view must remember of the continued views whose state it shares, or nil.
func (p *planPair) inheritedBelow(input *plan.Node) (memory *plan.Continuation) {
	nodes := Only(p.next, input).Nodes
	for _, o := range OutputsOf(p.previous.Plan) {
		c := ContinuationOf(&o)
		if c != nil && slices.ContainsFunc(nodes, func(n *plan.Node) bool {
			return slices.Contains(c.Inherited, edge(n, 0)) || slices.Contains(c.Inherited, edge(n, 1))
		}) {
			memory = cmp.Or(memory, new(plan.Continuation))
			memory.Inputs, memory.Inherited = append(memory.Inputs, c.Inputs...), append(memory.Inherited, c.Inherited...)
		}
	}
	return memory
}

// readsView reports whether the query of a new output reads a view that the previous plan has.
func (p *planPair) readsView(o, was Output) bool {
	reads := func(now Output) bool { return now.Table == was.Table && builtOn(o, now) }
	return slices.ContainsFunc(OutputsOf(p.next), reads)
}

// donors returns the outputs that a new version of an old one, which may be nil, can be derived from. Another view of
// the same input may know less of its history, so it counts only if the old query was built on it.
func (p *planPair) donors(old *Output) (all []Output) {
	var own []*plan.Node
	if old != nil {
		all, own = append(all, *old), Only(p.previous.Plan, old.Node).Nodes
	}
	sameInput := func(n *plan.Node) bool { return p.twinAmong(own, n) != nil }
	for _, o := range OutputsOf(p.previous.Plan) {
		overlaps := slices.ContainsFunc(Only(p.previous.Plan, o.Node).Nodes, sameInput)
		frozen := ContinuationOf(&o) != nil && ContinuationOf(&o).Frozen && o.Mode != plan.Append
		if o.View && !o.Staged && !frozen && (!overlaps || builtOn(*old, o)) {
			all = append(all, o)
		}
	}
	return all
}

// builtOn reports whether the query of a view reads another view of its plan.
func builtOn(o, other Output) bool {
	view, _ := o.Op.(plan.Materialize)
	below, ok := other.Op.(plan.Materialize)
	last := statementAt(below.Definition, strings.LastIndex(below.Definition, ";"))
	return ok && o.Table != other.Table && strings.Contains(view.Definition, last)
}

// fromState returns a node for a stored placement that emits all rows of an output without reading an input again, and
// the donors that it needs. It returns nil if their state is not enough.
func (p *planner) fromState(o Output, old *Output) (input *plan.Node, used []string) {
	return p.fromRetained(o, old, false)
}

func (p *planner) fromRetained(o Output, old *Output, tables bool) (input *plan.Node, used []string) {
	query, err := optimize.Trim(o.Inputs[0], false)
	if err != nil {
		return nil, nil
	}
	maps.Copy(p.values, optimize.Values(Only(p.next, query).Nodes))
	d := &derivation{planner: p, donors: p.donors(old), made: map[*plan.Node]*plan.Node{}}
	for _, donor := range d.donors {
		view, _ := donor.Op.(plan.Materialize)
		if tables && view.Carry == nil && donor.Mode == plan.Append && p.readsView(o, donor) {
			d.tables = append(d.tables, donor)
		}
	}
	if input = d.node(query); input == nil || d.used == nil || p.mustReplay(o, d.seeds...) {
		return nil, nil
	}
	p.Generation = max(p.Generation, p.previous.Generation+1)
	p.noteRewrites(d.computed)
	slices.Sort(d.used)
	return input, slices.Compact(d.used)
}

// node returns a node with all rows of one of the new plan, or nil.
func (d *derivation) node(n *plan.Node) *plan.Node {
	made, known := d.made[n]
	if !known {
		if made = d.seed(n); made == nil {
			made = d.storedRows(n)
		}
		if made == nil {
			made = d.compute(n)
		}
		d.made[n] = made
	}
	return made
}

// seed returns the result of an old node that has the rows and all columns of a new one, or nil.
func (d *derivation) seed(n *plan.Node) *plan.Node {
	for _, donor := range d.donors {
		for _, was := range Only(d.previous.Plan, donor.Node).Nodes {
			if !was.RetainsResult() {
				continue
			}
			columns, ok := d.columnsFrom(was, n)
			if !ok {
				continue
			}
			if old := d.reusable(was, n); old != nil {
				d.used, d.seeds = append(d.used, donor.Table), append(d.seeds, was)
				return d.add("columns", columns, n, d.add("seed", plan.Seed{}, old, old))
			}
		}
	}
	return nil
}

// storedRows returns the stored and the coming rows of a view that has the rows and all columns of a new node, or nil.
func (d *derivation) storedRows(n *plan.Node) *plan.Node {
	for _, donor := range d.tables {
		was := donor.Inputs[0]
		columns, ok := d.columnsFrom(was, n)
		if !ok {
			continue
		}
		read := plan.Reads(plan.Exprs(columns)...)
		names := slices.DeleteFunc(was.Names(), func(name string) bool { return !read[strings.ToLower(name)] })
		coming := d.add("columns", plan.Pick(names), &plan.Node{}, was)
		if coming = d.reusable(coming, n); coming != nil && d.shows(donor) {
			d.used, d.seeds = append(d.used, donor.Table), append(d.seeds, was)
			return d.add("columns", columns, n, d.add("rows", plan.ViewSeed{Table: donor.Table}, coming, coming))
		}
	}
	return nil
}

func (d *derivation) shows(view Output) bool {
	answer := d.ask(Question{Kind: IsShown, Name: view.Name})
	if answer.Err != nil {
		d.refuse("the table of %s cannot be examined: %w", view.Table, answer.Err)
	}
	return answer.Yes
}

// columnsFrom returns the projection that makes the rows of a new node of those of an old one, if there is one.
func (p *planPair) columnsFrom(was, n *plan.Node) (columns plan.Project, ok bool) {
	if p.values[was].Rows != p.values[n].Rows {
		return columns, false
	}
	for i, f := range n.Schema.Fields {
		from := p.sameColumn(n, i, was)
		if from == "" {
			return columns, false
		}
		columns.Columns = append(columns.Columns, plan.Column{Name: f.Name, Value: plan.Col(from)})
	}
	return columns, true
}

// sameColumn returns the column of an old node that is computed like column i of a new one, or "". It prefers the one
// with the same name.
func (p *planPair) sameColumn(n *plan.Node, i int, was *plan.Node) (name string) {
	f, value := n.Schema.Fields[i], p.values[n].Columns()[i]
	for k, old := range was.Schema.Fields {
		if p.values[was].Columns()[k] == value && (name == "" || old.Name == f.Name) {
			name = old.Name
		}
	}
	return name
}

// compute returns a copy of a new node over derived inputs, or nil.
func (d *derivation) compute(n *plan.Node) *plan.Node {
	if !ignoresOrder(n) {
		return nil
	}
	var inputs []*plan.Node
	for _, in := range n.Inputs {
		inputs = append(inputs, d.node(in))
	}
	d.computed = append(d.computed, n)
	made := d.add(optimize.BaseName(n.Name), n.Op, n, inputs...)
	if made == nil || n.State().Keeps == "" || inputs == nil {
		return made
	}
	generation := optimize.GenerationOf(made.Name)
	mixed := slices.ContainsFunc(Only(d.next, made).Nodes, func(below *plan.Node) bool {
		return IsScan(below) && optimize.GenerationOf(below.Name) != generation
	})
	untrimmed := d.next.Nodes[slices.IndexFunc(d.next.Nodes, func(own *plan.Node) bool { return own.Name == n.Name })]
	shared := len(OutputsOf(&plan.Plan{Nodes: FedBy(d.next, untrimmed)})) > 1 // another output may start it empty
	if own := inGeneration(n.Name, generation); d.stored[own] == nil && !mixed && !shared {
		made.Name = own
	}
	return made
}

// add returns a node with the key and the position of another, under a name that no earlier plan has used. It returns
// nil if an input is nil or does not fit.
func (d *derivation) add(label string, op plan.Op, like *plan.Node, inputs ...*plan.Node) *plan.Node {
	if slices.Contains(inputs, nil) {
		return nil
	}
	n, err := like.With(op, inputs...)
	if err != nil || n.Mode != like.Mode {
		return nil
	}
	generation, parts := 0, []string{fmt.Sprint(d.previous.Generation), plan.Fingerprint(op)}
	for _, in := range inputs {
		generation, parts = max(generation, optimize.GenerationOf(in.Name)), append(parts, in.Name)
	}
	n.Name = optimize.InGeneration(label+"_"+optimize.Hash(parts...)[:optimize.ShortHash], generation)
	n.Key = like.Key
	return n
}

// ignoresOrder reports whether the result of a node depends only on which rows its inputs have, and not on when or in
// which order these arrived. State does not remember that.
func ignoresOrder(n *plan.Node) bool {
	switch op := n.Op.(type) {
	case plan.Filter, plan.Project, plan.Union, plan.Explode, plan.Repeat, plan.Expect, plan.Values, plan.Join:
		return true
	case plan.Aggregate:
		return op.Window == nil && !slices.ContainsFunc(op.Calls, func(c plan.Call) bool {
			byArrival := []string{"first", "last", "earliest", "latest", "collect_list", "listagg", "values"}
			return slices.Contains(byArrival, c.Function)
		})
	case plan.TopN:
		return op.Window == nil && op.Ties == plan.ByValues
	case plan.Over, plan.Upserts:
		return n.Inputs[0].Mode == plan.Retract
	}
	return false
}

// hasSeed reports whether an output of the previous plan is being derived.
func (p *planPair) hasSeed(was Output) bool {
	return slices.ContainsFunc(Only(p.previous.Plan, was.Node).Nodes, isSeed)
}

func isSeed(n *plan.Node) bool {
	switch n.Op.(type) {
	case plan.Seed, plan.ViewSeed:
		return true
	}
	return false
}
