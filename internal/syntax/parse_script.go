package syntax

import (
	"errors"
	"slices"
	"strings"
)

// MaxMistakes is the number of statements with a mistake after which ParseScript stops.
const MaxMistakes = 100

// ParseScript reads the statements of a file. It returns those that it could read, and the first mistake of each of
// the others. All positions are offsets in text. A hint in a place that takes none is a mistake.
func ParseScript(text string, d Dialect) (statements []Statement, mistakes []*Error) {
	return parseStatements(text, d, Lex(text, d), nil)
}

func parseStatements(text string, d Dialect, toks []Token, in *Pipeline) (statements []Statement, mistakes []*Error) {
	for len(toks) > 1 && len(mistakes) < MaxMistakes {
		n := statementLength(toks)
		if n > 0 {
			end := Token{Span: Span{toks[n].From, toks[n].From}}
			p := newParser(text, d, append(slices.Clone(toks[:n]), end))
			p.pipeline = in
			s, err := parseAll(p, (*parser).scriptStatement)
			if e, ok := errors.AsType[*Error](err); ok {
				mistakes = append(mistakes, e)
			} else {
				statements = append(statements, s)
			}
		}
		toks = toks[n+1:]
	}
	return statements, mistakes
}

// statementLength returns the index of the semicolon or EndToken that ends the first statement. The semicolons in a
// statement set do not end it.
func statementLength(toks []Token) int {
	inSet := false
	for i, t := range toks {
		switch {
		case i > 0 && i < 6 && t.Is("SET") && toks[i-1].Is("STATEMENT") && !toks[0].Is("UPDATE"):
			inSet = true
		case inSet && t.Is("END") && (toks[i-1].Is(";") || toks[i-1].Is("BEGIN")):
			inSet = false
		case !inSet && t.Is(";"):
			return i
		}
	}
	return len(toks) - 1
}

func (p *parser) scriptStatement() Statement {
	s := p.statement()
	for i := 1; i < len(p.toks) && p.dialect != DuckDB && p.err == nil; i++ {
		if found := p.hintComments(i); len(found) > 0 && !p.hinted[i] {
			p.fail(Unexpected, found[0].From, "a hint belongs right after SELECT or after the name of a table")
		}
	}
	return s
}

// hintComments returns the comments before the i-th token that start with a plus sign.
func (p *parser) hintComments(i int) (found []Span) {
	for at, end := p.toks[i-1].To, p.toks[i].From; at < end; {
		n := 1
		switch rest := p.src[at:end]; {
		case strings.HasPrefix(rest, "--"):
			if n = strings.IndexAny(rest, "\r\n"); n < 0 {
				return found
			}
		case strings.HasPrefix(rest, "/*"):
			n = max(commentLength(rest), 1)
			if strings.HasPrefix(rest, "/*+") {
				found = append(found, Span{at, at + n})
			}
		}
		at += n
	}
	return found
}

// hints reads the hints before the next token.
func (p *parser) hints() (hints []*Hint) {
	if p.dialect == DuckDB || p.err != nil {
		return nil
	}
	p.hinted[p.i] = true
	for _, comment := range p.hintComments(p.i) {
		end := comment.To - len("*/")
		l := lexer{src: p.src[:end], at: comment.From + len("/*+"), dialect: p.dialect}
		var toks []Token
		for t := l.next(); t.Kind != EndToken; t = l.next() {
			toks = append(toks, t)
		}
		inner := newParser(p.src, p.dialect, append(toks, Token{Span: Span{end, end}}))
		for inner.peek().Kind != EndToken {
			hints = append(hints, inner.hint())
			inner.accept(",")
		}
		if e := inner.err; e != nil {
			p.fail(e.Code, e.Pos, "in the hint, %s", e.Message)
		}
	}
	return hints
}

func (p *parser) hint() *Hint {
	h := &Hint{Name: p.ident("the name of a hint")}
	if p.at("(") && !p.accept("( )") {
		h.Args = parenList(p, func() *Option {
			from := p.pos()
			first := p.optionText("an argument")
			if !p.accept("=") {
				return finish(p, from, &Option{Value: first, ValueAt: from})
			}
			return finish(p, from, &Option{Key: first, ValueAt: p.pos(), Value: p.optionText("a value in quotes")})
		})
	}
	return finish(p, h.Name.From, h)
}
