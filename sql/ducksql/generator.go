package ducksql

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// A generator is printed in the SELECT list of a subquery where it can be, because DuckDB then keeps the order of the
// elements. Elsewhere it is a lateral join.

// generate applies generators to the rows that meet the conditions so far.
func (b *block) generate(generators []*resolve.Generator) {
	for _, g := range generators {
		list := b.step(g.At, &b.rows, clause(" WHERE ", b.where, " AND "), b.listOf(g))[0]
		positions := "range(len(" + list + "))"
		if g.Outer { // DuckDB pads the shorter list with nulls.
			positions = "CASE WHEN len(" + list + ") > 0 THEN " + positions + " ELSE [NULL] END"
		}
		made := b.step(g.At, &b.rows, "", "unnest("+list+")", "unnest("+positions+")")
		b.addGenerated(&b.rows, g, made[0], made[1])
		b.where = nil
	}
}

// splitGenerators returns FROM without the generators at its end, and those.
func splitGenerators(from resolve.Relation) (resolve.Relation, []*resolve.Generator) {
	if j, ok := from.(*resolve.Join); ok && j.Kind == plan.InnerJoin && j.On == nil {
		if g, ok := j.Right.(*resolve.Generator); ok {
			rest, before := splitGenerators(j.Left)
			return rest, append(before, g)
		}
	}
	return from, nil
}

// filterEarly applies the conjuncts of WHERE that can come before the generators of FROM, where they let a session skip
// files. It returns the others.
func (b *block) filterEarly() (rest []*resolve.Conjunct) {
	later := func(c *resolve.Column) bool { return !slices.Contains(b.rows.columns, c.ID) }
	var early []conjunct
	for i, c := range b.Where {
		if !slices.ContainsFunc(c.Reads, later) {
			if printed := b.conjuncts(b.Where[i : i+1])[0]; !printed.has(isRandom | when(rest != nil, fails)) {
				early = append(early, printed)
				continue
			}
		}
		rest = append(rest, c)
	}
	b.where = filter(early)
	return rest
}

func (s *scope) listOf(g *resolve.Generator) string {
	if g.Key != nil {
		return "map_entries(" + s.expr(g.Value).text + ")"
	}
	return s.expr(g.Value).text
}

func (s *scope) addGenerated(r *relation, g *resolve.Generator, element, position string) {
	if g.Key != nil {
		s.values[g.Key.ID] = value{text: "struct_extract(" + element + ", 'key')", typ: g.Key.Type}
		element = "struct_extract(" + element + ", 'value')"
	}
	s.values[g.Element.ID] = value{text: element, typ: g.Element.Type}
	s.values[g.Position.ID] = value{text: castText(position, integer), typ: integer}
	s.include(r, g.Columns...)
}

// unnest prints a generator as an item of FROM, without regard to Outer.
func (s *scope) unnest(g *resolve.Generator) relation {
	alias := s.alias()
	r := relation{from: fmt.Sprintf("unnest(%s) WITH ORDINALITY %s(element, number)", s.listOf(g), alias)}
	s.addGenerated(&r, g, alias+".element", alias+".number - 1")
	return r
}

// attach joins a generator to the rows that it reads. With keep, a row without elements stays.
func (s *scope) attach(left relation, g *resolve.Generator, keep bool) relation {
	if left.from == "" {
		left.from = "(SELECT 1) " + s.alias()
	}
	if keep {
		return joinOn(left, plan.LeftJoin, s.unnest(g), nil)
	}
	return joinOn(left, plan.InnerJoin, s.unnest(g), nil)
}
