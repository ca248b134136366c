package ducksql

import (
	"fmt"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// unnest prints a generator without regard to Outer.
func (s *scope) unnest(g *resolve.Generator) relation {
	list, alias := s.expr(g.Value).text, s.alias()
	element := alias + ".element"
	if g.Key != nil {
		s.values[g.Key.ID] = value{text: "struct_extract(" + element + ", 'key')", typ: g.Key.Type}
		list, element = "map_entries("+list+")", "struct_extract("+element+", 'value')"
	}
	s.values[g.Element.ID] = value{text: element, typ: g.Element.Type}
	s.values[g.Position.ID] = value{text: castText(alias+".number - 1", integer), typ: integer}
	r := relation{from: fmt.Sprintf("unnest(%s) WITH ORDINALITY %s(element, number)", list, alias)}
	s.include(&r, g.Columns...)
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
