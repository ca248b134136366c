package syntax

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

var dialects = []Dialect{Spark, DuckDB, Flink}

// shape writes a tree without what printing need not keep: positions, and the kind of quotes.
func shape(n Node) string {
	var b strings.Builder
	var write func(v reflect.Value)
	write = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Interface, reflect.Pointer:
			if !v.IsNil() {
				write(v.Elem())
			}
		case reflect.Slice:
			for i := range v.Len() {
				write(v.Index(i))
			}
		case reflect.Struct:
			b.WriteString(v.Type().Name() + "{")
			for i := range v.NumField() {
				name := v.Type().Field(i).Name
				if name != "Span" && name != "Quoted" && name != "DoubleQuoted" && name != "Err" && name != "ValueAt" && !v.Field(i).IsZero() {
					b.WriteString(name + ":")
					write(v.Field(i))
				}
			}
			b.WriteString("}")
		default:
			fmt.Fprintf(&b, "%#v ", v.Interface())
		}
	}
	write(reflect.ValueOf(n))
	return b.String()
}

func hasRaw(n Node) (found bool) {
	Walk(n, func(n Node) bool {
		_, raw := n.(*Raw)
		found = found || raw
		return !found
	})
	return found
}

// roundTrip checks that printing a tree and parsing it again gives the same tree.
func roundTrip[N Node](t *testing.T, n N, d Dialect, parse func(string, Dialect) (N, error)) {
	t.Helper()
	text := Print(n, d)
	again, err := parse(text, d)
	if err != nil {
		t.Fatalf("dialect %d: %s\n%v", d, text, err)
	}
	if want, got := shape(n), shape(again); got != want {
		t.Fatalf("dialect %d: %s\nis read as %s\n got %s\nwant %s", d, text, Print(again, d), got, want)
	}
}

// goldenStatements returns the statements of package sql's golden corpus, and the logic tests of UPDATE.
func goldenStatements(t testing.TB) (all []string) {
	t.Helper()
	files, err := filepath.Glob("../../sql/testdata/golden/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range append(files, "../../test/logic/testdata/update.logic") {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(string(data), "\n") {
			if line == "" || line[0] == ' ' || line[0] == '#' {
				continue
			}
			if value, ok := strings.CutPrefix(line, "expr "); ok {
				line = "update f set r = " + value
			} else if filepath.Ext(file) == ".logic" {
				continue
			}
			line = strings.ReplaceAll(strings.TrimLeft(line, "?@"), "↵", "\n")
			for _, span := range Split(line, DuckDB) {
				all = append(all, span.Of(line))
			}
		}
	}
	return all
}

func TestGoldenStatementsRoundTrip(t *testing.T) {
	all, parsed := goldenStatements(t), 0
	for _, text := range all {
		n, err := Parse(text, DuckDB)
		if err != nil || hasRaw(n) { // the corpus has mistakes too
			t.Logf("not parsed: %s: %v", text, err)
			continue
		}
		parsed++
		roundTrip(t, n, DuckDB, Parse)
	}
	if parsed < 500 || parsed < len(all)*95/100 {
		t.Errorf("%d of %d statements were parsed", parsed, len(all))
	}
}

func TestGeneratedTreesRoundTrip(t *testing.T) {
	for seed := range testenv.Seeds(600) {
		for _, d := range dialects {
			g := generator{rand.New(rand.NewPCG(seed, 1)), d}
			roundTrip(t, g.expr(4), d, ParseExpr)
			roundTrip(t, g.query(2), d, ParseQuery)
			roundTrip(t, g.dataType(3), d, ParseType)
		}
	}
}

// A generator makes random trees of what a dialect can write.
type generator struct {
	*rand.Rand
	dialect Dialect
}

func choose[T any](g generator, from ...T) T { return from[g.IntN(len(from))] }

func several[T any](g generator, least int, one func() T) (all []T) {
	for range least + g.IntN(3) {
		all = append(all, one())
	}
	return all
}

func (g generator) flag() bool { return g.IntN(2) == 0 }

func (g generator) ident() Ident {
	return Ident{Name: choose(g, "a", "b", "Order", "select", "end", "at", "left", "day", "x y", "a.b", "q\"`'", "é", "1st", `\`)}
}

func (g generator) name() Name { return append(Name{g.ident()}, several(g, 0, g.ident)...) }

func (g generator) maybe(depth int) Expr {
	if g.flag() {
		return nil
	}
	return g.expr(depth)
}

func (g generator) leaf() Expr {
	text := choose(g, "", "it's", `a\b`, `\%`, "--", "/*", "\n", `"`, ":p")
	return choose[Expr](g, &Literal{}, &Literal{Kind: Bool, Value: "TRUE"}, &Literal{Kind: String, Value: text},
		&Literal{Kind: Number, Value: choose(g, "1", "0.5", "1.", ".5", "1e-3")}, &Column{Name: g.name()}, &Column{Name: g.name()},
		&Param{Name: choose(g, "p", "1")}, &TypedLiteral{Type: &Type{Name: choose(g, "date", "x")}, Value: text},
		&Interval{Value: &Literal{Kind: choose(g, String, Number), Value: "3"}, Unit: "DAY", ToUnit: choose(g, "", "SECOND")})
}

func (g generator) expr(depth int) Expr {
	if depth <= 0 {
		return g.leaf()
	}
	sub := func() Expr { return g.expr(depth - 1 - g.IntN(2)) }
	switch n := g.IntN(22); {
	case n < 7:
		for {
			op := choose(g, "->", "OR", "AND", "=", "<>", "<", ">=", "IS DISTINCT FROM", "IS NOT DISTINCT FROM", "+", "-", "*", "/", "%", "||",
				"&", "|", "^", "<<", "DIV", "//", "**", "->>", "@>", "AT TIME ZONE")
			if g.dialect.precedence(op) > 0 {
				return &Binary{Op: op, Left: sub(), Right: sub()}
			}
		}
	case n < 9:
		return &Unary{Op: choose(g, "NOT", "-", "+", "~"), X: sub()}
	case n == 9:
		return &Is{X: sub(), Not: g.flag(), What: choose(g, "NULL", "TRUE")}
	case n == 10:
		return &Like{X: sub(), Not: g.flag(), Op: choose(g, "LIKE", "ILIKE"), Pattern: sub(), Escape: g.maybe(depth - 1)}
	case n == 11:
		return &Between{X: sub(), Not: g.flag(), Low: sub(), High: sub()}
	case n == 12:
		return &In{X: sub(), Not: g.flag(), List: append(several(g, 1, sub), g.leaf())}
	case n == 13:
		return &Cast{X: sub(), Type: g.dataType(1), Shorthand: g.flag()}
	case n == 14:
		return &Case{Operand: g.maybe(depth - 1), Whens: several(g, 1, func() *When { return &When{If: sub(), Then: sub()} }), Else: g.maybe(depth - 1)}
	case n == 15:
		return g.call(depth)
	case n == 16:
		return &Field{X: sub(), Name: g.ident()}
	case n == 17:
		return choose[Expr](g, &Index{X: sub(), Index: sub()}, &Slice{X: sub(), Low: g.maybe(depth - 1), High: g.maybe(depth - 1)})
	case n == 18:
		q := g.query(depth - 2)
		return choose[Expr](g, &Subquery{Query: q}, &Exists{Query: q}, &In{X: g.leaf(), Query: q})
	case n == 19:
		return choose[Expr](g, &Row{Items: several(g, 2, sub)}, &Collate{X: sub(), Name: g.name()}, &Extract{Part: "year", X: sub()})
	case g.dialect != DuckDB:
		return g.leaf()
	}
	return choose[Expr](g, &List{Array: g.flag(), Items: several(g, 0, sub)}, &Struct{Map: true, Entries: []*Entry{{Key: sub(), Value: sub()}}},
		&Binary{Op: "=", Left: sub(), Right: &Quantified{Quantifier: "ANY", X: g.leaf()}}, &Lambda{Params: several(g, 1, g.ident), Body: sub()})
}

func (g generator) orders(depth int) []*Order {
	return several(g, 0, func() *Order {
		return &Order{X: g.expr(depth), Direction: choose(g, "", "DESC"), Nulls: choose(g, "", "FIRST")}
	})
}

func (g generator) call(depth int) *Call {
	sub := func() Expr { return g.expr(depth - 2) }
	c := &Call{Name: Name{{Name: choose(g, "f", "left", "position")}}, Args: several(g, 1, sub), Filter: g.maybe(depth - 2), IgnoreNulls: g.flag()}
	if g.flag() {
		c.Over = &Window{PartitionBy: several(g, 0, sub), OrderBy: g.orders(depth - 2)}
		if g.flag() {
			c.Over.Unit, c.Over.Start, c.Over.End = "ROWS", &Bound{Offset: sub(), Kind: "PRECEDING"}, choose(g, nil, &Bound{Kind: "CURRENT ROW"})
		}
	}
	return c
}

func (g generator) dataType(depth int) *Type {
	switch n := g.IntN(6); {
	case depth == 0 || n < 3:
		return choose(g, &Type{Name: "int"}, &Type{Name: "decimal", Args: []string{"10", "2"}}, &Type{Name: "timestamp with time zone"})
	case n == 3:
		return &Type{Name: "array", Elem: g.dataType(depth - 1)}
	case n == 4:
		return &Type{Name: "map", Key: g.dataType(depth - 1), Elem: g.dataType(depth - 1)}
	}
	return &Type{Name: "struct", Fields: several(g, 1, func() *ColumnDef {
		return &ColumnDef{Name: g.ident(), Type: g.dataType(depth - 1), NotNull: g.flag()}
	})}
}

func (g generator) query(depth int) *Query {
	q := &Query{Body: g.body(depth), OrderBy: g.orders(depth - 1), Limit: g.maybe(0)}
	if depth > 0 && g.flag() {
		q.With = &With{Recursive: g.flag(), CTEs: []*CTE{{Name: g.ident(), Columns: several(g, 0, g.ident), Query: g.query(depth - 1)}}}
	}
	return q
}

func (g generator) body(depth int) QueryBody {
	value := func() Expr { return g.expr(depth) }
	switch n := g.IntN(6); {
	case n == 0:
		return &Values{Rows: several(g, 1, func() *Row { return &Row{Items: several(g, 1, value)} })}
	case n == 1 && depth > 0:
		return &SetOp{Op: choose(g, "UNION", "EXCEPT"), All: g.flag(), Left: choose(g, g.body(depth-1), QueryBody(g.query(0))),
			Right: &SetOp{Op: "INTERSECT", Left: g.query(0), Right: g.body(0)}}
	}
	return &Select{Distinct: g.flag(), Where: g.maybe(depth), GroupBy: several(g, 0, value), Having: g.maybe(0), Qualify: g.maybe(0),
		Items: several(g, 1, func() *SelectItem { return &SelectItem{X: value(), Alias: choose(g, Ident{}, g.ident())} }),
		From:  several(g, 0, func() Table { return g.table(depth) })}
}

func (g generator) table(depth int) Table {
	alias := choose(g, Alias{}, Alias{g.ident(), several(g, 0, g.ident)})
	switch n := g.IntN(6); {
	case n < 2 && depth > 0:
		return &Join{Left: g.table(depth - 1), Right: g.table(depth - 1), Kind: choose(g, "INNER", "LEFT", "FULL", "ANTI"), On: g.expr(1)}
	case n == 2 && depth > 0:
		return &DerivedTable{Lateral: g.flag(), Query: g.query(depth - 1), Alias: alias}
	case n == 3:
		return choose[Table](g, &TableFile{Path: "a'.csv", Alias: alias}, &TableFunc{Call: &Call{Name: Name{{Name: "range"}}}, Ordinality: g.flag(), Alias: alias})
	}
	return &TableName{Name: g.name(), AsOf: choose(g, nil, &AsOf{Kind: "VERSION", Value: &Literal{Kind: Number, Value: "3"}}), Alias: alias}
}
