package ducksql

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// A block is one SELECT while it is printed. With GROUP BY it becomes two: one computes the keys and the aggregates,
// and the other everything that follows.
type block struct {
	*syntax.Select
	query *syntax.Query
	items []*item

	starred map[*syntax.Column]*named // the columns that stars and generators stand for
	window  *groupWindow

	fixed   []string // the values by which the block's ranking partitions and sorts
	ranking bool     // it has one
	overs   int      // window functions, with repetitions
}

// An item is a column of the SELECT list.
type item struct {
	x       syntax.Expr
	name    string
	aliased bool
	values  map[*groups]value // before and after GROUP BY
}

// valueOf prints an item, which sees the aliases of those before it.
func (b *block) valueOf(it *item, in *scope) value {
	v, ok := it.values[in.groups]
	if !ok {
		s := *in
		s.items = b.items[:slices.Index(b.items, it)]
		v = s.value(it.x)
		it.values[in.groups] = v
	}
	return v
}

func (p *printer) selectBlock(x *syntax.Select, q *syntax.Query, from relation, outer *scope) selection {
	if x.DistinctOn != nil {
		p.unsupported(x.DistinctOn[0], "DISTINCT ON is not supported: filter on ROW_NUMBER() OVER (PARTITION BY .. ORDER BY ..) = 1")
	}
	b := &block{Select: x, query: q, starred: map[*syntax.Column]*named{}}
	s := p.scope(from, outer)
	s.block = b
	s.listItems()
	conditions := s.conjuncts(x.Where)
	s.items = b.items
	where := s.addGroupWindow(filter(conditions))
	grouped := s.isGrouped()
	if !grouped {
		s.generators()
	}
	s.items = b.items
	simple := s.from == from.from
	if grouped {
		s, simple = s.group(where), false
		where = filter(s.conjuncts(x.Having))
		s.generators()
	}

	var guards []string
	s.guards, s.windows = &guards, true
	out := selection{head: "SELECT "}
	for _, it := range b.items {
		out.columns = append(out.columns, named{name: it.name, value: b.valueOf(it, s)})
		if x.Distinct {
			out.head, simple = "SELECT DISTINCT ", false
			p.comparable(it.x, b.valueOf(it, s))
		}
	}
	for _, key := range q.DistributeBy { // There is one partition, so they are only checked.
		s.value(key)
	}
	late := s.conjuncts(x.Qualify)
	qualify, order := filter(late), s.orderBy(out.columns)
	limit := s.limit(order, &qualify)
	if b.overs > 0 {
		qualify = append(qualify, guards...)
	} else {
		where, qualify = slices.Concat(where, qualify, guards), nil
	}
	if s.groups != nil {
		s.from = s.groups.from()
	}
	if s.from != "" {
		out.tail = " FROM " + s.from
	}
	out.tail += clause(" WHERE ", where, " AND ") + clause(" QUALIFY ", qualify, " AND ") + clause(" ORDER BY ", sortTexts(order), ", ") + limit
	s.markTies(&out, simple, conditions, late)
	return out
}

// listItems lists the columns of the SELECT list, with those that stars stand for.
func (s *scope) listItems() {
	for _, it := range s.block.Items {
		name := it.Alias.Name
		switch x := it.X.(type) {
		case *syntax.Star:
			s.block.items = append(s.block.items, s.starItems(x)...)
			continue
		case *syntax.Column:
			name = cmp.Or(name, x.Name[len(x.Name)-1].Name)
		case *syntax.Cast:
			if s.isSparkBatch() {
				name = cmp.Or(name, dialect.FieldName(x.X))
			}
		case *syntax.VariantPath:
			name = cmp.Or(name, x.Last)
		case *syntax.Field:
			name = cmp.Or(name, x.Name.Name)
		case *syntax.Call:
			if _, property := resolve.GroupWindow(x); property == "STRUCT" {
				name = cmp.Or(name, nameOf(x))
			}
		}
		if name == "" {
			name = syntax.Print(it.X, syntax.Spark)
		}
		s.block.items = append(s.block.items, &item{it.X, name, it.Alias.Name != "", map[*groups]value{}})
	}
}

// itemFor returns an item that is a column, or a field of it.
func (b *block) itemFor(at syntax.Node, c *named, field ...string) *item {
	x := &syntax.Column{Span: at.Pos(), Name: syntax.NewName(append([]string{c.name}, field...)...)}
	b.starred[x] = c
	return &item{x: x, name: x.Name[len(x.Name)-1].Name, values: map[*groups]value{}}
}

// starItems returns the columns or fields that a star stands for.
func (s *scope) starItems(star *syntax.Star) []*item {
	if star.Replace != nil {
		s.unsupported(star, "* REPLACE is not supported: list the columns")
	}
	excluded := map[*named]bool{}
	for _, x := range star.Exclude {
		c, fields := s.find(x)
		if c == nil || len(fields) > 0 {
			s.invalid(x, "there is no column %s to leave out", x.Name)
		}
		excluded[c] = true
	}
	var items []*item
	for i := range s.columns {
		if c := &s.columns[i]; c.within(star.Table.Parts()) && !excluded[c] {
			items = append(items, s.block.itemFor(star, c))
		}
	}
	if items == nil && star.Table != nil {
		if c, fields := s.find(&syntax.Column{Span: star.Span, Name: star.Table}); c != nil {
			t := s.scope(s.relation, nil).value(&syntax.Column{Span: star.Span, Name: star.Table}).typ
			for i := 0; i < len(t.Fields) && !t.IsVariant(); i++ {
				items = append(items, s.block.itemFor(star, c, append(syntax.Names(fields), t.Fields[i].Name)...))
			}
		}
	}
	if items == nil {
		s.invalid(star, "%s stands for no columns: check the name of the table", syntax.Print(star, syntax.Spark))
	}
	return items
}

// numbered returns the item that a number in GROUP BY or ORDER BY stands for, or nil for another expression.
func (s *scope) numbered(x syntax.Expr) *item {
	number, ok := x.(*syntax.Literal)
	if !ok || number.Kind != syntax.Number {
		return nil
	}
	n, err := strconv.Atoi(number.Value)
	if err != nil {
		return nil
	}
	if n < 1 || n > len(s.block.items) {
		s.invalid(x, "there is no column %d in a SELECT list of %d", n, len(s.block.items))
	}
	return s.block.items[n-1]
}

// A sortKey is an item of ORDER BY.
type sortKey struct {
	value
	position int // in the SELECT list, from 1; 0 if it is not there
	order    *syntax.Order
}

func (s *scope) sortKey(o *syntax.Order, v value, position int) sortKey {
	if !v.typ.Primitive() {
		position = 0
	}
	return sortKey{s.sortable(o, v), position, o}
}

// sortTexts prints ORDER BY. Nulls are less than all values, in Spark as in Flink.
func sortTexts(keys []sortKey) (texts []string) {
	for _, k := range keys {
		direction, nulls := cmp.Or(k.order.Direction, "ASC"), "FIRST"
		if direction == "DESC" {
			nulls = "LAST"
		}
		if k.position > 0 {
			k.text = strconv.Itoa(k.position)
		}
		texts = append(texts, k.text+" "+direction+" NULLS "+cmp.Or(k.order.Nulls, nulls))
	}
	return texts
}

// orderBy resolves ORDER BY, in which the names of the SELECT list come first.
func (s *scope) orderBy(selected []named) (keys []sortKey) {
	for _, o := range s.block.query.OrderBy {
		if all, ok := o.X.(*syntax.Keyword); ok && all.Word == "ALL" {
			for i, c := range selected {
				keys = append(keys, s.sortKey(o, c.value, i+1))
			}
			continue
		}
		at := slices.Index(s.block.items, s.numbered(o.X))
		if name, ok := o.X.(*syntax.Column); ok && len(name.Name) == 1 {
			for i, c := range selected {
				if strings.EqualFold(c.name, name.Name[0].Name) {
					if at >= 0 && selected[at].text != c.text {
						s.invalid(o, "several columns of the SELECT list are named %s: rename one", c.name)
					}
					at = i
				}
			}
		}
		var v value
		if at >= 0 {
			v = selected[at].value
		} else {
			sorting := *s
			sorting.aliasesFirst = s.isSparkBatch()
			v = sorting.value(o.X)
			at = slices.IndexFunc(selected, func(c named) bool { return c.text == v.text })
		}
		if at < 0 && s.block.Distinct {
			s.invalid(o, "SELECT DISTINCT can be ordered only by its columns: add this one, or name it by its alias")
		}
		keys = append(keys, s.sortKey(o, v, at+1))
	}
	return keys
}

// limit prints LIMIT and OFFSET, or adds the condition that stands for them if ties are explored.
func (s *scope) limit(order []sortKey, qualify *[]string) (text string) {
	q := s.block.query
	rows := func(x syntax.Expr) int64 {
		n := s.constant(x).constant
		if digits, err := strconv.ParseUint(n.Str, 10, 63); err == nil { // a parameter is a string
			return int64(digits)
		}
		if n.Kind != column.IntScalar || n.Int < 0 {
			s.invalid(x, "a number of rows must be a whole number that is not negative")
		}
		return n.Int
	}
	if q.Offset != nil {
		text = fmt.Sprint(" OFFSET ", rows(q.Offset))
	}
	if all, ok := q.Limit.(*syntax.Keyword); q.Limit == nil || ok && all.Word == "ALL" {
		return text
	}
	if s.block.Distinct || q.Offset != nil || s.block.overs > 0 {
		return s.breakTies(order) + fmt.Sprint(" LIMIT ", rows(q.Limit)) + text
	}
	if number := s.rank(nil, order); s.Replay.Ties != AnyOrder {
		s.block.overs++
		*qualify = append(*qualify, fmt.Sprint(number.text, " <= ", rows(q.Limit)))
		return ""
	}
	return fmt.Sprint(" LIMIT ", rows(q.Limit))
}
