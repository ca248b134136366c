package syntax

import (
	"slices"
	"strings"
)

// The keywords that advice knows.
var (
	clauseKeywords    = []string{"FROM", "WHERE", "GROUP", "HAVING", "QUALIFY", "ORDER", "LIMIT"}
	statementKeywords = []string{"CREATE", "INSERT", "UPDATE", "DELETE", "DROP"}
	commonKeywords    = slices.Concat(clauseKeywords, statementKeywords, []string{"SELECT", "JOIN", "MATERIALIZED"})
)

// advice returns a colon and the likely cure for a next token that does not fit, or "" if it knows none. wanted is what
// the grammar needs there, or "" if the text could have ended.
func (p *parser) advice(wanted string) string {
	if p.err != nil {
		return ""
	}
	next, last := p.peek(), Token{}
	if p.i > 0 {
		last = p.token(p.i - 1)
	}
	for _, t := range []Token{last, next} { // a misspelled keyword may have been taken for an alias
		if keyword := meantKeyword(t); keyword != "" {
			return ": did you mean " + keyword + " instead of " + t.Text + "?"
		}
	}
	beginsClause := slices.ContainsFunc(clauseKeywords, next.Is)
	switch {
	case last.Is(",") && (beginsClause || next.Is(")")):
		return ": remove the comma before it"
	case wanted == `")"` && p.unclosed:
		return ": add the missing closing parenthesis"
	case wanted != "" || last.Is(";"):
	case slices.ContainsFunc(statementKeywords, next.Is):
		return ": end the statement before it with a semicolon"
	case beginsClause:
		return ": check the order of the clauses"
	case last.IsName() && next.IsName() && !reserved.has(next):
		return ": check for a missing comma or operator before it"
	}
	return ""
}

// meantKeyword returns the common keyword from which a word differs in one letter or in the order of two, or "".
// Words that begin with the keyword, such as orders and created, are likelier to be names.
func meantKeyword(t Token) string {
	if t.Kind != WordToken || len(t.Text) < 3 {
		return ""
	}
	word := strings.ToUpper(t.Text)
	for _, keyword := range commonKeywords {
		a, b := word, keyword
		if a[0] != b[0] || strings.HasPrefix(a, b) {
			continue
		}
		for a != "" && b != "" && a[0] == b[0] {
			a, b = a[1:], b[1:]
		}
		for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
			a, b = a[:len(a)-1], b[:len(b)-1]
		}
		if len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0] {
			return keyword
		}
	}
	return ""
}
