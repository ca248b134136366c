package pgwire

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// An editor replaces tokens of a statement and keeps all other text. It needs no tree, so it also serves the
// statements that only DuckDB parses.
type editor struct {
	src  string
	toks []syntax.Token
	out  []string // the new text of each token
}

func newEditor(text string, d syntax.Dialect) *editor {
	e := &editor{src: text, toks: syntax.Lex(text, d)}
	e.out = make([]string, len(e.toks))
	for i, t := range e.toks {
		e.out[i] = t.Of(text)
	}
	return e
}

// at returns the i-th token, or the end if there is none.
func (e *editor) at(i int) syntax.Token {
	if i < 0 || i >= len(e.toks) {
		i = len(e.toks) - 1
	}
	return e.toks[i]
}

// name returns the i-th token in lower case, if it is a word or has double quotes.
func (e *editor) name(i int) string {
	if t := e.at(i); t.IsName() || t.Kind == syntax.StringToken && e.src[t.From] == '"' {
		return strings.ToLower(t.Text)
	}
	return ""
}

// is reports whether the i-th token is one of some words or symbols.
func (e *editor) is(i int, words ...string) bool { return slices.ContainsFunc(words, e.at(i).Is) }

// replace puts a text in place of the tokens from first to last.
func (e *editor) replace(first, last int, text string) {
	clear(e.out[first:min(last+1, len(e.out))])
	e.out[first] = text
}

// wrap puts texts around the tokens from first to last.
func (e *editor) wrap(first, last int, before, after string) {
	e.out[first] = before + e.out[first]
	e.out[last] += after
}

func (e *editor) String() string {
	var b strings.Builder
	end := 0
	for i, t := range e.toks {
		b.WriteString(e.src[end:t.From])
		b.WriteString(e.out[i])
		end = t.To
	}
	return b.String()
}

// closing returns the index of the parenthesis that closes the i-th token, or that of the end.
func closing(toks []syntax.Token, i int) int {
	for depth := 0; i < len(toks)-1; i++ {
		if toks[i].Is("(") {
			depth++
		} else if toks[i].Is(")") {
			depth--
		}
		if depth == 0 {
			break
		}
	}
	return i
}

// opening returns the index of the parenthesis that the i-th token closes, or 0.
func (e *editor) opening(i int) int {
	for depth := 0; i > 0; i-- {
		if e.is(i, ")") {
			depth++
		} else if e.is(i, "(") {
			depth--
		}
		if depth == 0 {
			break
		}
	}
	return i
}

// operand returns the first token of the name, literal, call or cast that ends with the i-th.
func (e *editor) operand(i int) int {
	for ; ; i -= 2 {
		if e.is(i, ")") {
			i = e.opening(i)
			if e.at(i-1).IsName() && !e.is(i-1, "select", "where", "and", "or", "on", "when", "then", "else", "by", "not") {
				i--
			}
		}
		if i < 2 || !e.is(i-1, ".", "::") {
			return i
		}
	}
}

// places returns which tokens begin an item of a FROM clause, and which one of a select list.
func (e *editor) places() (table, selected []bool) {
	table, selected = make([]bool, len(e.toks)), make([]bool, len(e.toks))
	clauses := []string{""} // by the depth of brackets
	for i, t := range e.toks[:len(e.toks)-1] {
		clause := &clauses[len(clauses)-1]
		switch {
		case t.Is("(") && table[i]:
			clauses, table[i+1] = append(clauses, "from"), true
		case e.is(i, "(", "[", "{"):
			clauses = append(clauses, "")
		case e.is(i, ")", "]", "}") && len(clauses) > 1:
			clauses = clauses[:len(clauses)-1]
		case e.is(i-1, ".") || e.is(i-1, "as") && *clause != "":
		case t.Is("select"):
			*clause, selected[i+1] = "select", true
		case t.Is("from") && !e.is(i-1, "distinct") && (*clause == "select" || i == 0 || e.is(i-1, "(")), t.Is("join"), t.Is("describe"):
			*clause, table[i+1] = "from", true
		case t.Is(","):
			table[i+1], selected[i+1] = *clause == "from", *clause == "select"
		case e.is(i, "where", "order", "having", "window", "values", "set"), t.Is("group") && e.is(i+1, "by"):
			*clause = "other"
		}
	}
	return table, selected
}
