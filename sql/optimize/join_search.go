package optimize

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// A join stores both its inputs, so the cost of an order is that of all rows that enter a join. A row costs its bytes.
// It also changes whenever one of the rows that it is made of does, so it costs changeBytes for each of its relations.
const (
	entryBytes  = 48
	changeBytes = 16

	// Estimates are rough. The written order stays unless another saves this share of its cost, and this many bytes.
	minSavedShare = 0.15
	minSavedBytes = 100_000
)

// A joinSearch finds the cheapest tree for a graph, by dynamic programming over the sets of its relations.
type joinSearch struct {
	*joinGraph
	keys      []*keyClass
	estimates map[*relation]*estimate // with the copied filters
	bySize    []*relation             // the largest first
	domains   map[*keyClass]float64   // the number of values
	shares    []float64               // of the rows that meet each condition
	filtered  float64                 // the cost that the copied filters save
	best      []subtree               // by relationSet
}

// A subtree is the cheapest way to join some relations. Its cost is 0 if there is none.
type subtree struct {
	cost        float64 // with that of storing its own rows
	left, right relationSet
}

// newJoinSearch returns nil if a graph has no other order, or if a relation has no estimate.
func newJoinSearch(g *joinGraph, known *estimator) *joinSearch {
	s := &joinSearch{joinGraph: g, keys: g.classes()}
	s.estimates, s.domains = map[*relation]*estimate{}, map[*keyClass]float64{}
	equatesOwnColumns := func(k *keyClass) bool { return len(k.members) > k.set.count() }
	if slices.ContainsFunc(s.keys, equatesOwnColumns) || !g.copyFilters() && len(g.joins) == 1 {
		return nil
	}
	all := newEstimate(1, 1)
	for _, r := range g.relations {
		before := known.of(r.node)
		if before == nil {
			return nil
		}
		s.estimates[r] = before.where(r.filters...).project(r.renaming())
		s.filtered += (before.rows - s.estimates[r].rows) * rowCost(r.columns, r.set)
		maps.Copy(all.columns, s.estimates[r].columns)
	}
	for _, c := range g.conditions {
		s.shares = append(s.shares, all.narrow(c.test))
	}
	for _, c := range g.columns {
		s.domains[c.class] = s.domainOf(c.class)
	}
	for _, r := range g.relations {
		s.limitToKey(r)
	}
	s.bySize = slices.SortedStableFunc(slices.Values(g.relations), func(a, b *relation) int { return s.compare(b, a) })
	return s
}

func (s *joinSearch) compare(a, b *relation) int {
	return cmp.Compare(s.estimates[a].unfiltered, s.estimates[b].unfiltered)
}

// domainOf takes the smallest relation of a class for the one that the others refer to, unless bounds show more values.
func (s *joinSearch) domainOf(k *keyClass) (values float64) {
	smallest := slices.MinFunc(k.members, func(a, b *joinColumn) int { return s.compare(a.of, b.of) })
	for _, c := range k.members {
		if d := s.estimates[c.of].column(c.Name); c == smallest || d.repeats {
			values = max(values, d.distinct)
		}
	}
	return values
}

// limitToKey lets a relation with a key, such as the groups of an aggregate, have no more rows than that has values.
func (s *joinSearch) limitToKey(r *relation) {
	e, values := s.estimates[r], 1.0
	for _, key := range r.node.Key {
		values *= s.domains[r.columns[r.node.Schema.Index(key)].class]
	}
	if r.node.Key != nil {
		e.rows, e.unfiltered = min(e.rows, values), min(e.unfiltered, values)
	}
}

// rows estimates the join of some relations, whatever its order.
func (s *joinSearch) rows(set relationSet) float64 {
	rows, seen := 1.0, map[*keyClass]*relation{}
	for _, r := range s.bySize {
		switch {
		case !set.has(r.set):
		case r.kind == plan.InnerJoin:
			rows *= s.matches(r, seen)
		case r.kind == plan.SemiJoin:
			rows *= s.shareWithMatch(r)
		default:
			rows *= max(0.5, 1-s.shareWithMatch(r))
		}
	}
	for i, c := range s.conditions {
		if set.has(c.needs) {
			rows *= s.shares[i]
		}
	}
	return max(rows, 1)
}

// matches returns how many rows of a relation match a row of the larger ones. seen has the first of those for each
// class. Several keys to one relation are a composite key, which has no more values than the smaller one has rows.
func (s *joinSearch) matches(r *relation, seen map[*keyClass]*relation) float64 {
	e := s.estimates[r]
	matches := e.rows
	for _, other := range s.bySize {
		values, limit := 1.0, e.unfiltered
		for _, k := range s.keys {
			if k.set.has(r.set) && seen[k] == other {
				values, limit = values*s.domains[k], max(limit, s.domains[k])
			}
		}
		matches /= min(values, limit)
	}
	for _, k := range s.keys {
		if k.set.has(r.set) && seen[k] == nil {
			seen[k] = r
		}
	}
	return matches
}

// shareWithMatch returns the share of rows that find a match in the right side of a semi or anti join.
func (s *joinSearch) shareWithMatch(r *relation) float64 {
	share := 1.0
	for _, key := range r.keys {
		left, right := s.domains[key[0].class], s.domains[key[1].class]
		share = min(share, min(s.estimates[r].rows, right)/max(left, right))
	}
	return share
}

func rowCost(columns []*joinColumn, set relationSet) float64 {
	bytes := entryBytes + changeBytes*set.count()
	for _, c := range columns {
		bytes += 8
		if !c.Type.Primitive() || c.Type.Kind == column.KindString || c.Type.Kind == column.KindBinary {
			bytes += 24
		}
	}
	return float64(bytes)
}

func (s *joinSearch) all() relationSet { return 1<<len(s.relations) - 1 }

// only returns the relation of a set of one, or nil.
func (s *joinSearch) only(set relationSet) *relation {
	if set.count() != 1 {
		return nil
	}
	return s.relations[bits.TrailingZeros16(uint16(set))]
}

// costOf returns the cost of the rows of a join of some relations.
func (s *joinSearch) costOf(set relationSet) float64 {
	if r := s.only(set); r != nil {
		return s.estimates[r].rows * rowCost(r.columns, set)
	}
	if set == s.all() { // they are the same in each order
		return 0
	}
	return s.rows(set) * rowCost(s.carried(set), set)
}

// run fills best, and reports whether its tree is worth replacing the written one.
func (s *joinSearch) run() bool {
	s.best = make([]subtree, s.all()+1)
	written := s.filtered
	for set := relationSet(1); set <= s.all(); set++ {
		best := &s.best[set]
		for right := (set - 1) & set; right > 0; right = (right - 1) & set {
			left := set &^ right
			l, r := s.best[left].cost, s.best[right].cost
			if l > 0 && r > 0 && (best.cost == 0 || l+r < best.cost) && s.canJoin(left, right) {
				*best = subtree{l + r, left, right}
			}
		}
		if best.cost > 0 || set.count() == 1 {
			best.cost += s.costOf(set)
		}
		if set.count() == 1 || slices.Contains(s.written, set) {
			written += s.costOf(set)
		}
	}
	cost := s.best[s.all()].cost
	return cost > 0 && written-cost > max(minSavedShare*written, minSavedBytes)
}

func (s *joinSearch) canJoin(left, right relationSet) bool {
	r := s.only(right)
	if r == nil || r.kind == plan.InnerJoin {
		return slices.ContainsFunc(s.keys, func(k *keyClass) bool { return k.set&left != 0 && k.set&right != 0 })
	}
	if left|right == s.all() && s.joins[len(s.joins)-1].RetainsResult() { // views can still be derived from it
		return false
	}
	lacksKey := func(key [2]*joinColumn) bool { return key[0].class.set&left == 0 }
	return (left | right).has(r.residual.needs) && !slices.ContainsFunc(r.keys, lacksKey)
}

// renaming gives the columns of a relation the names that they have in its graph.
func (r *relation) renaming() (op plan.Project) {
	for _, c := range r.columns {
		op.Columns = append(op.Columns, plan.Column{Name: c.Name, Value: plan.Col(c.own)})
	}
	return op
}

// build returns the nodes of the best tree of some relations. The last is a projection, unless that would do nothing
// below the top.
func (s *joinSearch) build(set relationSet) *plan.Node {
	root := s.joins[len(s.joins)-1]
	if r := s.only(set); r != nil {
		n := add(root, plan.Input{Schema: r.node.Schema, Key: r.node.Key, Mode: r.node.Mode})
		n.Name = r.edge
		n = filter(n, r.filters)
		if slices.Equal(n.Names(), namesOf(r.columns)) {
			return n
		}
		return add(root, r.renaming(), n)
	}
	left, right := s.best[set].left, s.best[set].right
	op, after := s.operator(left, right)
	n := filter(add(root, op, s.build(left), s.build(right)), after)
	if set != s.all() {
		return pick(n, namesOf(s.carried(set)))
	}
	var result plan.Project
	for i, name := range root.Names() {
		result.Columns = append(result.Columns, plan.Column{Name: name, Value: plan.Col(s.result[i].in(set).Name)})
	}
	return add(root, result, n)
}

// operator returns the join of two subtrees, and the conditions to test after it.
func (s *joinSearch) operator(left, right relationSet) (op plan.Join, after []*expr.Expr) {
	set := left | right
	for _, c := range s.conditions {
		if set.has(c.needs) && !left.has(c.needs) && !right.has(c.needs) {
			after = append(after, c.in(set))
		}
	}
	if r := s.only(right); r != nil && r.kind != plan.InnerJoin {
		op.Kind = r.kind
		for _, key := range r.keys {
			op.LeftKeys, op.RightKeys = append(op.LeftKeys, key[0].class.in(left).Name), append(op.RightKeys, key[1].Name)
		}
		if r.residual.test != nil {
			op.Residual = r.residual.in(set)
		}
		return op, after
	}
	for _, k := range s.keys {
		if l, r := k.in(left), k.in(right); l != nil && r != nil {
			op.LeftKeys, op.RightKeys = append(op.LeftKeys, l.Name), append(op.RightKeys, r.Name)
		}
	}
	op.Residual = plan.Chain("and", after...)
	return op, nil
}
