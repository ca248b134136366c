package sqltext

import (
	"errors"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// Lex returns the tokens of a text. The last is the end.
func Lex(text string) []syntax.Token { return syntax.Lex(text, syntax.DuckDB) }

// Ident writes a name so that DuckDB takes it letter by letter.
func Ident(s string) string { return syntax.QuoteName(s, syntax.DuckDB) }

// Literal writes a text so that DuckDB takes it letter by letter.
func Literal(s string) string { return syntax.QuoteString(s, syntax.DuckDB) }

// Backticks writes a name as both DuckDB's and Spark's dialect read it.
func Backticks(s string) string { return syntax.QuoteName(s, syntax.Spark) }

// ParamNames returns the names of the parameters among some tokens, each once.
func ParamNames(toks []syntax.Token) (names []string) {
	seen := map[string]bool{}
	for _, t := range toks {
		if t.Kind == syntax.ParamToken && !seen[t.Text] {
			names, seen[t.Text] = append(names, t.Text), true
		}
	}
	return names
}

// Rewrite returns a text with each token replaced by what as returns for it and for the way it is written.
func Rewrite(src string, as func(t syntax.Token, written string) string) string {
	return RewriteIn(syntax.DuckDB, src, as)
}

// RewriteIn is Rewrite for a text in any dialect.
func RewriteIn(d syntax.Dialect, src string, as func(t syntax.Token, written string) string) string {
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

// Literals writes texts as a list.
func Literals(texts []string) string {
	out := make([]string, len(texts))
	for i, t := range texts {
		out[i] = Literal(t)
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// PlainName writes a name in backticks where it needs them.
func PlainName(name string) string {
	if first := Lex(name)[0]; first.Kind == syntax.WordToken && first.Text == name {
		return name
	}
	return Backticks(name)
}

// NameOf writes the path of a table as statements take it.
func NameOf(path []string) string {
	parts := make([]string, len(path))
	for i, p := range path {
		parts[i] = PlainName(p)
	}
	return strings.Join(parts, ".")
}

// NameKey returns a name in the form in which names are compared.
func NameKey(name syntax.Name) string { return strings.ToLower(name.String()) }

// WithoutPosition returns the message of an error in a text that the user has not written in this statement.
func WithoutPosition(err error) string {
	if mistake, ok := errors.AsType[*syntax.Error](err); ok {
		return mistake.Message
	}
	return err.Error()
}
