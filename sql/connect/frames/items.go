package frames

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// An item is an expression of a list, with its alias.
type item struct {
	x        syntax.Expr
	names    []string // several for a generator; nil without an alias
	metadata string   // JSON
}

func as(x syntax.Expr, name string) item { return item{x: x, names: []string{name}} }

func plainItems(xs []syntax.Expr) (items []item) {
	for _, x := range xs {
		items = append(items, item{x: x})
	}
	return items
}

// items translates a list, in which a star or a pattern stands for its columns.
func (s *scope) items(list ...*wire.Expression) (items []item) {
	for _, m := range list {
		require(m != nil, "an expression")
		switch star := m.UnresolvedStar; {
		case star != nil && star.PlanID != nil:
			items = append(items, plainItems(refs(s.columnsOf(*star.PlanID)))...)
		case star != nil:
			target := nameParts(star.UnparsedTarget)
			items = append(items, plainItems(s.star(target[:len(target)-1]))...)
		case m.UnresolvedRegex != nil:
			items = append(items, plainItems(s.matching(m.UnresolvedRegex))...)
		case m.ExpressionString != nil:
			items = append(items, s.writtenItems(bindNames(s.Translator, parseItem(m.ExpressionString.Expression)))...)
		case m.UpdateFields != nil:
			changed := s.draft(m)
			items = append(items, as(changed.build(), changed.Name))
		case m.Alias != nil:
			items = append(items, item{s.expr(m), m.Alias.Name, m.Alias.Metadata})
		case m.Cast != nil && m.Cast.Expr != nil && m.Cast.Expr.Alias != nil:
			items = append(items, item{x: s.expr(m), names: m.Cast.Expr.Alias.Name})
		default:
			items = append(items, item{x: s.expr(m)})
		}
	}
	return items
}

var (
	quotedPattern = regexp.MustCompile("^(?:(.+)\\.)?`(.+)`$")
	// allBut is the usual pattern for leaving out columns. Its possessive quantifier is Java's.
	allBut = regexp.MustCompile(`^(\(.*\))\?\+\.\+$`)
)

// matching is colRegex.
func (s *scope) matching(m *wire.Regex) (all []syntax.Expr) {
	parts := quotedPattern.FindStringSubmatch(m.ColName)
	if parts == nil {
		return []syntax.Expr{s.attribute(&wire.Attribute{UnparsedIdentifier: m.ColName, PlanID: m.PlanID})}
	}
	source, except := "^(?:"+parts[2]+")$", allBut.FindStringSubmatch(parts[2])
	if except != nil {
		source = "^" + except[1]
	}
	pattern, err := regexp.Compile("(?i)" + source)
	if err != nil {
		check(wire.Unsupported("the pattern "+parts[2], "choose among df.columns in Python"))
	}
	for _, c := range s.columns {
		whole := pattern.FindString(c.name) == c.name
		if whole == (except == nil) && (parts[1] == "" || c.within(parts[1:2])) {
			all = append(all, c.ref())
		}
	}
	return all
}

// parseItem parses the text of expr, selectExpr or filter.
func parseItem(written string) *syntax.SelectItem {
	x, err := syntax.ParseExpr(written, syntax.Spark)
	if err == nil {
		return &syntax.SelectItem{X: x}
	}
	if q, failure := syntax.ParseQuery("SELECT "+written, syntax.Spark); failure == nil {
		list, ok := q.Body.(*syntax.Select)
		if ok && !list.Distinct && len(list.Items) == 1 && list.Items[0].To == q.To {
			return list.Items[0]
		}
	}
	panic(stopped{err})
}

// writtenItems is items for SQL.
func (s *scope) writtenItems(it *syntax.SelectItem) []item {
	switch x := it.X.(type) {
	case *syntax.Star:
		return plainItems(s.writtenStar(x))
	case *syntax.Aliased:
		return []item{{x: s.written(x.X), names: syntax.Names(x.Names)}}
	}
	if it.Alias.Name != "" {
		return []item{as(s.written(it.X), it.Alias.Name)}
	}
	return []item{{x: s.written(it.X)}}
}

func (s *scope) writtenStar(star *syntax.Star) []syntax.Expr {
	if star.Replace != nil {
		check(wire.Unsupported("* REPLACE in a DataFrame", "use withColumn"))
	}
	all := s.star(star.Table.Parts())
	for _, x := range star.Exclude {
		unwanted := syntax.Print(s.name(&syntax.Column{Name: slices.Concat(star.Table, x.Name)}), syntax.Spark)
		isUnwanted := func(x syntax.Expr) bool { return strings.EqualFold(syntax.Print(x, syntax.Spark), unwanted) }
		if !slices.ContainsFunc(all, isUnwanted) {
			check(wire.Unsupported("* EXCEPT ("+x.Name.String()+") in a DataFrame", "use dropFields"))
		}
		all = slices.DeleteFunc(all, isUnwanted)
	}
	return all
}

// written is expr for SQL.
func (s *scope) written(root syntax.Expr) syntax.Expr {
	return syntax.Replace(root, func(n syntax.Node) syntax.Node {
		switch x := n.(type) {
		case *syntax.Column:
			return s.name(x)
		case *syntax.Query:
			s.noteRandom(x)
			return s.correlate(x)
		case *syntax.Star:
			mistake("INVALID_USAGE_OF_STAR_OR_REGEX", "* is not allowed here: name the columns")
		case *syntax.Call:
			if name := s.fileName(x); name != nil {
				return name
			}
			if x.Args != nil {
				return s.drawSeed(s.writtenCall(*x))
			}
			if s.lacksSeed(x) {
				return s.drawSeed(new(*x))
			}
		}
		return nil
	})
}

func (s *scope) writtenCall(x syntax.Call) *syntax.Call {
	args, name := x.Args, strings.ToLower(x.Name.String())
	x.Args = nil
	c := &x
	if !s.lacksSeed(c) { // Without its arguments, rand(7) would get a seed.
		c = s.written(c).(*syntax.Call)
	}
	for _, arg := range args {
		if star, ok := arg.(*syntax.Star); ok && name == "count" && !x.Distinct && star.Table == nil {
			c.Args = append(c.Args, star)
			continue
		}
		for _, it := range s.writtenItems(&syntax.SelectItem{X: arg}) {
			if name == "struct" {
				it.x = s.structField(it)
			}
			c.Args = append(c.Args, it.x)
		}
	}
	return c
}

// correlate puts references in place of the names that a subquery does not have itself.
func (s *scope) correlate(q *syntax.Query) *syntax.Query {
	for changed := true; changed; {
		_, err := s.probe(selecting(&syntax.Exists{Query: q}))
		unknown, ok := errors.AsType[*syntax.Error](err)
		if !ok || unknown.Code != expr.UnknownColumn {
			break
		}
		changed = false
		q = syntax.Replace(q, func(n syntax.Node) syntax.Node {
			if x, ok := n.(*syntax.Column); ok && x.From == unknown.Pos {
				if m := s.find(x.Name.Parts(), nil); m != nil {
					changed = true
					return m.ref(m.fields...)
				}
			}
			return nil
		})
	}
	return q
}
