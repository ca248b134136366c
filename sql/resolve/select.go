package resolve

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// A block is a Select while it is resolved.
type block struct {
	*Select
	items []*item
	calls map[*syntax.Call]*Column // of aggregate and window functions
}

// An item is a column of the SELECT list.
type item struct {
	x       syntax.Expr
	name    string
	aliased bool

	columns   [2]*Column // before and after GROUP BY, once they are needed
	resolving bool
}

// selectFrom resolves a block. It calls from once the block is open, and reads the other clauses of x only afterwards.
func (r *resolver) selectFrom(q *syntax.Query, x *syntax.Select, outer *scope, from func() source) *Select {
	defer func(before environment) { r.environment = before }(r.environment)
	r.applySettings(x.Hints)
	b := &block{Select: &Select{Query: q, Syntax: x, Limit: NoLimit}, calls: map[*syntax.Call]*Column{}}
	r.blocks = append(slices.Clip(r.blocks), b.Select)
	b.With = r.with(q.With, outer)
	rows := from()
	s := r.scope(rows.names, outer)
	b.From, s.block = rows.Relation, b
	b.items = s.listItems(x.Items)
	if r.Partial != nil {
		s.followClauses()
	} else {
		s.clauses()
	}
	return b.Select
}

// clauses resolves all that follows FROM.
func (s *scope) clauses() {
	b, x := s.block, s.block.Syntax
	if x.DistinctOn != nil {
		unsupported(x.DistinctOn[0],
			"DISTINCT ON is not supported: filter on ROW_NUMBER() OVER (PARTITION BY .. ORDER BY ..) = 1")
	}
	for _, part := range splitAnd(x.Where) {
		outer := s.watchOuter()
		c := s.conjuncts(part)[0]
		c.Outer, b.Where = outer(), append(b.Where, c)
	}
	s.aliases = b.items
	later := b.afterGroupBy()
	outer := s.watchOuter()
	aggregates := search(s.isAggregate, later...)
	if x.GroupBy == nil && x.Having == nil && aggregates == nil {
		s.extractGenerators()
		s.findGroupWindow(nil, later)
	} else {
		s = s.group(later)
		for _, call := range aggregates {
			s.aggregate(call.(*syntax.Call))
		}
		b.Having = s.conjuncts(x.Having)
		s.extractGenerators()
	}
	s.allowsWindow = true
	s.selectItems()
	b.Distinct, b.Qualify = x.Distinct, s.conjuncts(x.Qualify)
	s.row(b.Query.DistributeBy) // There is one partition, so they are only checked.
	s.orderBy()
	s.limit()
	b.OuterAfterWhere = outer()
	if len(b.Windows) > 1 {
		written := search(isWindowFunction, later...)
		place := func(c *Column) int { return slices.Index(written, syntax.Node(c.Def.(*WindowCall).Syntax)) }
		slices.SortStableFunc(b.Windows, func(x, y *Column) int { return cmp.Compare(place(x), place(y)) })
	}
}

func (s *scope) selectItems() {
	b, first := s.block, map[*Column]*Column{}
	for _, it := range b.items {
		c := s.itemColumn(it.x, it)
		if b.Syntax.Distinct {
			checkComparable(it.x, c.Type)
		}
		switch read := c.Def.(*Expr).Column; {
		case it.aliased:
		case !is[*syntax.Column](it.x):
			c.unnamed = func() string { return s.Scope.ColumnName(it.x, s.unqualified) }
		case read != nil:
			read = cmp.Or(read.twin, read)
			c.unnamed, c.twin, first[read] = read.unnamed, first[read], cmp.Or(first[read], c)
		}
		b.Items = append(b.Items, c)
	}
}

// afterGroupBy returns the syntax of what is computed after GROUP BY.
func (b *block) afterGroupBy() []syntax.Node {
	all := []syntax.Node{b.Syntax.Having, b.Syntax.Qualify}
	for _, it := range b.items {
		all = append(all, it.x)
	}
	for _, w := range b.Syntax.Windows {
		all = append(all, w)
	}
	for _, o := range b.Query.OrderBy {
		all = append(all, o)
	}
	return all
}

// scopeOf returns the scope of an item's expression, which sees the aliases of the items before it.
func (s *scope) scopeOf(it *item) *scope {
	own := *s
	own.aliases, own.itemsFirst, own.anyAlias = s.block.items[:slices.Index(s.block.items, it)], false, false
	return &own
}

// itemColumn returns the column of an item, for its own place or for a use of its alias.
func (s *scope) itemColumn(at syntax.Node, it *item) *Column {
	c := &it.columns[0]
	if s.groups != nil {
		c = &it.columns[1]
	}
	switch {
	case it.resolving:
		invalid(at, "%s is defined in terms of itself: rename it", it.name)
	case *c == nil:
		it.resolving = true
		defer func() { it.resolving = false }()
		*c = s.compute(it.name, s.scopeOf(it).value(it.x))
		(*c).windowed = slices.ContainsFunc((*c).From, func(from *Column) bool { return from.windowed })
	case (*c).windowed && !s.allowsWindow:
		invalid(at, "%s has a window function, which is not allowed here: compute it in a subquery", it.name)
	}
	return *c
}

// numbered returns the item that a number in GROUP BY or ORDER BY stands for, or nil for another expression.
func (b *block) numbered(x syntax.Expr) *item {
	number, ok := x.(*syntax.Literal)
	if !ok || number.Kind != syntax.Number {
		return nil
	}
	n, err := strconv.Atoi(number.Value)
	if err != nil {
		return nil
	}
	if n < 1 || n > len(b.items) {
		invalid(x, "the SELECT list has no column %d: it has %d", n, len(b.items))
	}
	return b.items[n-1]
}

// sortKey returns an item of ORDER BY. Nulls are less than all values, in Spark as in Flink.
func sortKey(e *Expr, o *syntax.Order) SortKey {
	checkComparable(o, e.Type)
	descending := o.Direction == "DESC"
	return SortKey{e, column.Order{Descending: descending, NullsLast: o.Nulls == "LAST" || o.Nulls == "" && descending}}
}

func (s *scope) orderBy() {
	b := s.block
	for _, o := range b.Query.OrderBy {
		if !isKeywordAll(o.X) {
			b.OrderBy = append(b.OrderBy, sortKey(s.orderValue(o.X), o))
			continue
		}
		for _, c := range b.Items {
			b.OrderBy = append(b.OrderBy, sortKey(s.read(o, c), o))
		}
	}
}

// orderValue resolves an expression of ORDER BY, in which the names of the SELECT list come first.
func (s *scope) orderValue(x syntax.Expr) (e *Expr) {
	b := s.block
	it := cmp.Or(b.numbered(x), s.itemNamed(x))
	if it == nil && strings.EqualFold(textOf(x), "user") && s.names.positions(nil, "user") != nil && s.Scope.Warn != nil {
		s.Scope.Warn("Weir sorts by the column user, but Spark takes it for current_user(): qualify it with its table")
	}
	if c, ok := x.(*syntax.Column); ok && it == nil && b.Distinct &&
		!slices.ContainsFunc(b.items, func(it *item) bool { return column.ContainsFold(c.Name.Parts(), it.name) }) {
		s.Scope.WarnOfSpark("SELECT DISTINCT must be ordered by the names of its columns, not by " + c.Name.String())
	}
	if it == nil {
		sorting := *s
		sorting.itemsFirst = true
		unselected := func(c *Column) bool { return b.Distinct && !slices.Contains(b.Items, c) }
		if s.try(func() { e = sorting.value(x) }) == nil && !slices.ContainsFunc(e.Reads, unselected) {
			return e
		}
	}
	if it == nil && !is[*syntax.Column](x) {
		it = b.itemLike(x, func(x syntax.Expr) string { return textOf(x) })
	}
	if it == nil && b.Distinct {
		it = b.itemLike(x, s.identity)
	}
	if it != nil {
		return s.read(x, s.itemColumn(x, it))
	}
	e = s.value(x)
	if !b.Distinct {
		return e
	}
	i := slices.IndexFunc(b.Items, func(c *Column) bool { return c.Def.(*Expr).Bound.Format() == e.Bound.Format() })
	if i < 0 {
		invalid(x, "SELECT DISTINCT can be ordered only by its columns: add this one, or name it by its alias")
	}
	return s.read(x, b.Items[i])
}

// itemLike returns the last item that has the same text as an expression, or nil.
func (b *block) itemLike(x syntax.Expr, text func(syntax.Expr) string) *item {
	wanted := text(x)
	for _, it := range slices.Backward(b.items) {
		if text(it.x) == wanted {
			return it
		}
	}
	return nil
}

// itemNamed returns the item that has a name, with or without an alias. It returns nil for any other expression.
func (s *scope) itemNamed(x syntax.Node) (found *item) {
	name, ok := x.(*syntax.Column)
	if !ok || len(name.Name) > 1 || s.pinned(name) != nil {
		return nil
	}
	for _, it := range s.block.items {
		if !strings.EqualFold(it.name, name.Name[0].Name) {
			continue
		}
		if found != nil && s.identity(found.x) != s.identity(it.x) {
			fail(x, Ambiguous, "two columns of the SELECT list are named %s: rename one", it.name)
		}
		found = it
	}
	return found
}

// shadowingItem returns the item that a name stands for where items hide the columns of FROM, or nil, and the fields
// that follow. A qualified name stands for the item that selects its column.
func (s *scope) shadowingItem(n syntax.Node) (*item, []syntax.Ident) {
	x, ok := n.(*syntax.Column)
	if !ok || !s.itemsFirst {
		return nil, nil
	}
	if len(x.Name) > 1 {
		if c, fields := s.find(x); c != nil && len(fields) < len(x.Name)-1 {
			return s.block.itemLike(x, s.identity), nil
		}
	}
	return s.itemNamed(&syntax.Column{Span: x.Span, Name: x.Name[:1]}), x.Name[1:]
}

func (s *scope) limit() {
	b := s.block
	if x := b.Query.Limit; x != nil && !isKeywordAll(x) {
		b.Limit = s.rowCount(x)
	}
	if x := b.Query.Offset; x != nil {
		b.Offset = s.rowCount(x)
	}
}

func (r *resolver) rowCount(x syntax.Expr) int64 {
	n := r.constant(x)
	if digits, err := strconv.ParseUint(n.Str, 10, 63); err == nil { // a parameter is a string
		return int64(digits)
	}
	if n.Kind != column.IntScalar || n.Int < 0 {
		invalid(x, "a number of rows must be a whole number that is not negative")
	}
	return n.Int
}

// watchOuter returns a function that lists the outer columns which the block has read since.
func (s *scope) watchOuter() func() []*Column {
	b, before := s.block, Reads(s.block.Outer)
	b.Outer = nil
	return func() []*Column {
		read := b.Outer
		b.Outer = before.with(read...)
		return Reads(nil).with(read...)
	}
}
