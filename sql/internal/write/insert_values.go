package write

import (
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// withTypedValues casts each value of INSERT .. VALUES to the type of its column. Otherwise DuckDB would first bring
// the rows to a common type, and a value would depend on its neighbours. A query that is changed has no span.
//
//	VALUES (7), ('007')  =>  VALUES (CAST(7 AS VARCHAR)), (CAST('007' AS VARCHAR))
//
// It works on tokens, because a value may have syntax that only DuckDB parses.
func (to *target) withTypedValues(f *stmt.Fragment, q *syntax.Query) *syntax.Query {
	var body syntax.QueryBody
	switch inner := q.Body.(type) {
	case *syntax.Query:
		if typed := to.withTypedValues(f, inner); typed != inner {
			body = typed
		}
	case *syntax.Values, *syntax.Raw:
		text := inner.Pos().Of(f.Src)
		if q.Span == (syntax.Span{}) { // DEFAULT was replaced
			text = sqltext.Print(inner)
		}
		if typed := to.castValues(text); typed != text {
			body = &syntax.Raw{Text: typed}
		}
	}
	if body == nil || to.byName || q.OrderBy != nil {
		return q
	}
	typed := *q
	typed.Span, typed.Body = syntax.Span{}, body
	return &typed
}

// castValues returns the text of a query with the casts, if it is VALUES with several rows.
func (to *target) castValues(text string) string {
	rows := valueRows(sqltext.Lex(text))
	if len(rows) < 2 {
		return text
	}
	types := map[int]*deltalake.Type{}
	for i, name := range to.columns {
		c, err := coldef.Find(to.fields, name) // shaped reports an unknown column
		if err == nil && !to.mayWiden(c.Type) && !alike(rows, i) {
			types[i] = c.Type
		}
	}
	var b strings.Builder
	copied := 0
	for _, row := range rows {
		for i, value := range row {
			if types[i] != nil {
				from, end := value[0].From, value[len(value)-1].To
				b.WriteString(text[copied:from] + storedAs(text[from:end], types[i]))
				copied = end
			}
		}
	}
	return b.String() + text[copied:]
}

// mayWiden reports whether schema evolution can replace a column's type by that of the values.
func (to *target) mayWiden(t *deltalake.Type) bool {
	if to.metadata == nil {
		return false
	}
	widest := t.Kind == deltalake.KindString || t.Kind == deltalake.KindDouble
	widening := strings.EqualFold(to.metadata.Configuration["delta.enableTypeWidening"], "true")
	return to.evolves && (!t.Primitive() || widening && !widest)
}

// alike reports whether the i-th values of all rows are literals of one form. Their common type changes none of them,
// and a long list is faster without casts.
func alike(rows [][][]syntax.Token, i int) bool {
	forms := map[string]bool{}
	for _, row := range rows {
		if i < len(row) {
			forms[literalForm(row[i])] = true
		}
	}
	delete(forms, "null")
	return len(forms) <= 1 && !forms[""]
}

// literalForm names the form of a plain literal, and returns "" for any other value.
func literalForm(value []syntax.Token) string {
	if len(value) == 2 && value[0].Is("-") && value[1].Kind == syntax.NumberToken {
		value = value[1:]
	}
	switch t := value[0]; {
	case len(value) > 1:
	case t.Is("null"):
		return "null"
	case t.Is("true"), t.Is("false"):
		return "boolean"
	case t.Kind == syntax.StringToken:
		return "string"
	case t.Kind == syntax.NumberToken && len(t.Text) < 16 && !strings.ContainsAny(t.Text, "eE_"):
		_, fraction, _ := strings.Cut(t.Text, ".")
		return "scale " + strconv.Itoa(len(fraction))
	}
	return ""
}

// valueRows returns the tokens of each value in each row of VALUES (..), (..). It returns nil for any other query.
func valueRows(toks []syntax.Token) (rows [][][]syntax.Token) {
	if !toks[0].Is("values") {
		return nil
	}
	depth, start := 0, 0
	for i := 1; i < len(toks)-1; i++ {
		t := toks[i]
		switch {
		case depth == 0 && t.Is("("):
			rows, start = append(rows, nil), i+1
		case depth == 0 && !t.Is(","):
			return nil
		case depth == 1 && (t.Is(",") || t.Is(")")) && i > start:
			rows[len(rows)-1], start = append(rows[len(rows)-1], toks[start:i]), i+1
		}
		switch {
		case t.Is("("), t.Is("["), t.Is("{"):
			depth++
		case t.Is(")"), t.Is("]"), t.Is("}"):
			depth--
		}
	}
	return rows
}
