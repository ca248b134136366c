package sql

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

func lex(text string) []syntax.Token { return syntax.Lex(text, syntax.DuckDB) }

// ident writes a name so that DuckDB takes it letter by letter.
func ident(s string) string { return syntax.QuoteName(s, syntax.DuckDB) }

// literal writes a text so that DuckDB takes it letter by letter.
func literal(s string) string { return syntax.QuoteString(s, syntax.DuckDB) }

// backticks writes a name as both DuckDB's and Spark's dialect read it.
func backticks(s string) string { return syntax.QuoteName(s, syntax.Spark) }

// Split returns the statements of a text.
func Split(src string) (out []string) {
	for _, span := range syntax.Split(src, syntax.DuckDB) {
		out = append(out, span.Of(src))
	}
	return out
}

// paramNames returns the names of the parameters among some tokens, each once.
func paramNames(toks []syntax.Token) (names []string) {
	seen := map[string]bool{}
	for _, t := range toks {
		if t.Kind == syntax.ParamToken && !seen[t.Text] {
			names, seen[t.Text] = append(names, t.Text), true
		}
	}
	return names
}

// Unused returns which of some parameters no statement of a text has.
func Unused(src string, params map[string]string) []string {
	used := paramNames(lex(src))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(params)), func(name string) bool { return slices.Contains(used, name) })
}

// rewritten returns a text with each token replaced by what as returns for it and for the way it is written.
func rewritten(src string, as func(t syntax.Token, written string) string) string {
	return rewrittenIn(syntax.DuckDB, src, as)
}

func rewrittenIn(d syntax.Dialect, src string, as func(t syntax.Token, written string) string) string {
	var b strings.Builder
	at := 0
	for _, t := range syntax.Lex(src, d) {
		b.WriteString(src[at:t.From])
		if t.Kind != syntax.EndToken {
			b.WriteString(as(t, t.Of(src)))
		}
		at = t.To
	}
	return b.String()
}
