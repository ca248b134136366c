package expr

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// Parsing, binding and compiling say with a code, a name and a position what is wrong.
func TestErrorValues(t *testing.T) {
	schema := &column.Schema{Fields: []column.Field{{Name: "a", Type: column.Of(column.KindLong)}}}
	for text, want := range map[string]syntax.Error{
		"a + ":                    {Code: syntax.Unexpected, Pos: 4},
		"a + (Nope(1))":           {Code: UnknownFunction, Pos: 5, Name: "nope"},
		"1 + upper(a, a)":         {Code: WrongArguments, Pos: 4, Name: "upper"},
		"':p' = :p":               {Code: MissingParameter, Pos: 7, Name: "p"},
		"a = b":                   {Code: UnknownColumn, Pos: 4, Name: "b"},
		"cast(a as lon)":          {Code: UnknownType, Pos: 10, Name: "lon"},
		"cast(a as text)":         {Code: UnknownType, Pos: 10, Name: "text"},
		"a > date 'soon'":         {Code: BadLiteral, Pos: 4},
		"a::int":                  {Code: Unsupported, Pos: 1, Name: "::"},
		"true or a in (select 1)": {Code: Unsupported, Pos: 8},
		"abs(a) over ()":          {Code: Unsupported},
		"a" + strings.Repeat(" between 1 and 2", 40): {Code: syntax.TooDeep},
	} {
		e, err := Parse(text)
		if err == nil {
			_, err = e.Compile(schema, ANSI)
		}
		got, ok := errors.AsType[*syntax.Error](err)
		if !ok || got.Code != want.Code || got.Pos != want.Pos || got.Name != want.Name {
			t.Errorf("%.40s: %#v (%v), want %#v", text, got, err, want)
		}
	}
}

func TestBindEitherDialect(t *testing.T) {
	for d, text := range map[syntax.Dialect]string{
		syntax.Spark:  `case 1 --1` + "\n" + `when 0 then "a" when 1 then 'b\\' end`,
		syntax.DuckDB: `case '1'::int /* one */ when 0 then 'a' when 1 then 'b\'::text end`,
	} {
		x, err := syntax.ParseExpr(text, d)
		if err != nil {
			t.Fatal(err)
		}
		e, err := Builtin().Bind(x)
		if err != nil {
			t.Fatal(err)
		}
		p, err := e.Compile(&column.Schema{}, ANSI)
		if err != nil {
			t.Fatal(err)
		}
		if v, err := p.Value(); err != nil || v.Text() != `b\` {
			t.Errorf("%s is %q, %v", text, v.Text(), err)
		}
	}
}
