package resolve

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/syntax"
)

// maxGroupingSets bounds the sets of ROLLUP, CUBE and GROUPING SETS.
const maxGroupingSets = 1 << 16

// groups is a Group while its block is resolved.
type groups struct {
	*Group
	below *scope
	keys  []groupKey // as Keys
	// first is the id of the first column that is made after the keys, and so is not subject to the grouping.
	first ColumnID
}

// A groupKey has the forms by which an expression of GROUP BY is recognized in later clauses.
type groupKey struct {
	written  []syntax.Expr
	identity string // see scope.identity
	text     string // the path of a name, and otherwise the text of the bound expression
}

// A groupElement is an item of GROUP BY. If it stands for an item of the SELECT list, x is the expression of that.
type groupElement struct {
	x    syntax.Expr
	item *item
}

// group resolves GROUP BY, and returns the scope of the clauses after it.
func (s *scope) group(later []syntax.Node) *scope {
	g := &groups{Group: new(Group), below: s}
	elements := s.groupElements(s.block.Syntax.GroupBy)
	others := s.findGroupWindow(elements, later)
	g.Sets = g.crossSets(others)
	g.NeedsRows = g.Keys != nil && !s.Scope.Rules().TotalOfNoRows
	if len(others) < len(elements) {
		g.addWindow(s.timeWindow.TimeWindow)
	}
	g.first = ColumnID(len(s.columns) + 1)
	above := *s
	s.block.Group, above.groups = g.Group, g
	return &above
}

// groupElements resolves the ordinals, the aliases and the ALL of a list in GROUP BY.
func (s *scope) groupElements(list []syntax.Expr) (elements []groupElement) {
	for _, x := range list {
		it := s.block.numbered(x)
		if name, ok := x.(*syntax.Column); ok && len(name.Name) == 1 {
			it = s.lateralAlias(name)
		}
		switch {
		case isKeywordAll(x):
			elements = append(elements, s.groupByAll()...)
		case it != nil:
			elements = append(elements, groupElement{it.x, it})
		default:
			elements = append(elements, groupElement{x: x})
		}
	}
	return elements
}

// lateralAlias returns the item that a node names by its alias, unless FROM has that name too.
func (s *scope) lateralAlias(n syntax.Node) *item {
	if name, ok := n.(*syntax.Column); ok {
		if c, _ := s.find(name); c == nil {
			return s.aliased(s.aliases, name)
		}
	}
	return nil
}

// groupByAll returns the items that have no aggregate or window function, also through aliases.
func (s *scope) groupByAll() (elements []groupElement) {
	aggregated := map[*item]bool{}
	for _, it := range s.block.items {
		own := s.scopeOf(it)
		aggregated[it] = contains(it.x, func(n syntax.Node) bool {
			return s.isAggregate(n) || isWindowFunction(n) || aggregated[own.lateralAlias(n)]
		})
		if !aggregated[it] {
			elements = append(elements, groupElement{it.x, it})
		}
	}
	return elements
}

// crossSets returns the grouping sets of a list: each combination of those of its elements.
func (g *groups) crossSets(elements []groupElement) [][]int {
	sets := [][]int{nil}
	for _, e := range elements {
		var next [][]int
		for _, right := range g.setsOf(e) {
			for _, left := range sets {
				next = appendSets(e.x, next, slices.Concat(left, right))
			}
		}
		sets = next
	}
	return sets
}

func appendSets(at syntax.Node, sets [][]int, more ...[]int) [][]int {
	if len(sets)+len(more) > maxGroupingSets {
		fail(at, syntax.TooDeep, "GROUP BY has more than %d grouping sets: list those that you need", maxGroupingSets)
	}
	return append(sets, more...)
}

// setsOf returns the grouping sets that one element stands for.
func (g *groups) setsOf(e groupElement) (sets [][]int) {
	switch x := e.x.(type) {
	case *syntax.Row:
		if e.item == nil {
			return g.crossSets(g.below.groupElements(x.Items))
		}
	case *syntax.GroupingSets:
		g.crossSets(g.below.groupElements(x.Keys)) // for their order in grouping_id
		for _, set := range g.below.groupElements(x.Sets) {
			sets = appendSets(x, sets, g.setsOf(set)...)
		}
		return sets
	case *syntax.Call:
		if name := nameOf(x); e.item == nil && (name == "rollup" || name == "cube") {
			return g.rollupOrCube(x)
		}
	}
	return [][]int{{g.addKey(e)}}
}

func (g *groups) rollupOrCube(x *syntax.Call) [][]int {
	sets := [][]int{nil}
	for _, e := range g.below.groupElements(x.Args) {
		keys, extended := g.setsOf(e), sets
		if len(keys) != 1 {
			invalid(e.x, "%s takes expressions, or lists of them in parentheses", x.Name)
		}
		if nameOf(x) == "rollup" {
			extended = sets[len(sets)-1:]
		}
		for _, set := range extended {
			sets = appendSets(x, sets, slices.Concat(set, keys[0]))
		}
	}
	return sets
}

// addKey returns the position of an expression among the keys, to which it adds a new one.
func (g *groups) addKey(e groupElement) int {
	s := g.below
	if e.item != nil {
		s = s.scopeOf(e.item)
	}
	value, text := s.keyText(e.x)
	checkComparable(e.x, value.Type)
	identity := s.identity(e.x)
	i := slices.IndexFunc(g.keys, func(k groupKey) bool { return k.text == text || k.identity == identity })
	if i < 0 {
		i = g.appendKey(value, groupKey{identity: identity, text: text})
	}
	g.keys[i].written = append(g.keys[i].written, e.x)
	return i
}

func (g *groups) appendKey(value *Expr, k groupKey) int {
	c := g.below.compute(textOf(value.Syntax), value)
	c.Def = &Key{value}
	c.Nullable = c.Nullable || slices.ContainsFunc(g.below.block.Syntax.GroupBy, isGroupingSets)
	g.Keys, g.keys = append(g.Keys, c), append(g.keys, k)
	return len(g.keys) - 1
}

func isGroupingSets(x syntax.Expr) bool {
	if call, ok := x.(*syntax.Call); ok {
		return nameOf(call) == "rollup" || nameOf(call) == "cube"
	}
	return is[*syntax.GroupingSets](x)
}

// keyText resolves an expression, and returns its groupKey.text too.
func (s *scope) keyText(x syntax.Expr) (*Expr, string) {
	pinned := s.pinNames(x)
	value := s.bind(x, pinned)
	if name, ok := pinned.(*syntax.Column); ok && s.pinned(name).inline == nil {
		return value, pathOf(s.pinned(name), name.Name[1:])
	}
	return value, value.Bound.Format()
}

// identity returns a text that is the same for expressions that differ only in how they spell names.
func (s *scope) identity(x syntax.Expr) string {
	return textOf(syntax.Replace(x, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Query:
			return n
		case *syntax.Column:
			if c, fields := s.find(n); c != nil {
				return &syntax.Column{Name: syntax.NewName(pathOf(c.Column, fields))}
			}
		case *syntax.Call:
			if name := nameOf(n); name != n.Name.String() {
				lower := *n
				lower.Name = syntax.Name{{Name: name}}
				return &syntax.Raw{Text: s.identity(&lower)}
			}
		}
		return nil
	}))
}

// position returns that of the key that an expression is, or -1.
func (g *groups) position(x syntax.Expr) int {
	if i := slices.IndexFunc(g.keys, func(k groupKey) bool { return slices.Contains(k.written, x) }); i >= 0 {
		return i
	}
	s := g.below
	sameForm := func(k groupKey) bool { return k.written != nil && reflect.TypeOf(k.written[0]) == reflect.TypeOf(x) }
	computedLater := func(n syntax.Node) bool {
		return s.isAggregate(n) || isWindowFunction(n) || s.lateralAlias(n) != nil
	}
	found := -1
	// A literal is no key, because it may be an argument that has to be a literal.
	if is[*syntax.Literal](x) || !slices.ContainsFunc(g.keys, sameForm) || s.try(func() {
		if contains(x, computedLater) {
			return
		}
		identity := s.identity(x)
		found = slices.IndexFunc(g.keys, func(k groupKey) bool { return k.identity == identity })
		if found < 0 && !contains(x, is[*syntax.Query]) {
			_, text := s.keyText(x)
			found = g.withText(text)
		}
	}) != nil {
		return -1 // A mistake is found again when the parts are resolved.
	}
	return found
}

func (g *groups) withText(text string) int {
	return slices.IndexFunc(g.keys, func(k groupKey) bool { return k.text == text })
}

// matchKey returns the key that an expression after GROUP BY is, or nil.
func (s *scope) matchKey(x syntax.Expr) *named {
	if s.groups == nil {
		return nil
	}
	i := s.groups.position(x)
	if i < 0 || contains(x, func(n syntax.Node) bool { it, _ := s.shadowingItem(n); return it != nil }) {
		return nil
	}
	key := &named{Column: s.groups.Keys[i], name: s.groups.Keys[i].Name}
	if name, ok := x.(*syntax.Column); ok {
		key.name = name.Name[len(name.Name)-1].Name
	}
	return key
}

// afterGrouping returns the syntax by which the scope's clause reads a column of FROM, or nil if it is in no key.
func (s *scope) afterGrouping(at syntax.Node, c named, fields []syntax.Ident) syntax.Expr {
	g := s.groups
	if g == nil || c.ID >= g.first || c.Type.IsVoid() {
		return c.pin(at, fields...)
	}
	for n := len(fields); n >= 0; n-- { // the key may be a field of the column
		if i := g.withText(pathOf(c.Column, fields[:n])); i >= 0 {
			return named{Column: g.Keys[i], name: c.name}.pin(at, fields[n:]...)
		}
	}
	return nil
}
