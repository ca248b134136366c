package syntax

import (
	"fmt"
	"slices"
	"strings"
)

// Limits that keep the recursion over a tree bounded.
const (
	MaxDepth = 1000    // expressions, queries and types within each other
	MaxChain = 100_000 // the height of a tree, to which each operator of a OR b OR c adds one
)

// Parse reads one statement, which may end with a semicolon. Errors of this and the other parsing functions are of
// type *Error.
func Parse(text string, d Dialect) (Statement, error) {
	return parse(text, d, func(p *parser) Statement {
		s := p.statement()
		for p.accept(";") {
		}
		return s
	})
}

// ParseQuery reads a query.
func ParseQuery(text string, d Dialect) (*Query, error) { return parse(text, d, (*parser).queryOrRaw) }

// ParseExpr reads an expression. Outside of subqueries a column may be named like a keyword. The result is never Raw.
func ParseExpr(text string, d Dialect) (Expr, error) { return parse(text, d, (*parser).expr) }

// ParseType reads a type.
func ParseType(text string, d Dialect) (*Type, error) { return parse(text, d, (*parser).dataType) }

// ParseColumns reads column definitions separated by commas, as CREATE TABLE has them in parentheses.
func ParseColumns(text string, d Dialect) ([]*ColumnDef, error) {
	var defs []*ColumnDef
	_, err := parse(text, d, func(p *parser) *Type {
		defs = commaList(p, p.columnDef)
		return &Type{Fields: defs}
	})
	if err != nil {
		return nil, err
	}
	return defs, nil
}

// ParseAsOf reads the version or time that may start at toks[i], after the name of a table, and returns it with the
// index of the next token. It is for text that has no tree, such as that of a Raw node. toks is Lex(text, d).
func ParseAsOf(text string, d Dialect, toks []Token, i int) (*AsOf, int, error) {
	p := &parser{src: text, dialect: d, toks: toks, i: i}
	asOf := p.asOf()
	if p.err != nil {
		return nil, i, p.err.In(text)
	}
	return asOf, p.i, nil
}

func parse[N Node](text string, d Dialect, rule func(*parser) N) (N, error) {
	return parseAll(newParser(text, d, Lex(text, d)), rule)
}

// parseAll applies a rule that must take all tokens.
func parseAll[N Node](p *parser, rule func(*parser) N) (N, error) {
	n := rule(p)
	if p.peek().Kind != EndToken {
		p.unexpected()
	}
	if p.err == nil && len(p.toks) > MaxChain {
		if deep := deeperThan(n, MaxChain); deep != nil {
			p.fail(TooDeep, deep.Pos().From, "more than %d operators or joins are chained: use IN, or group them with parentheses", MaxChain)
		}
	}
	if p.err != nil {
		var none N
		return none, p.err.In(p.src)
	}
	return n, nil
}

// A parser reads tokens by recursive descent, in one pass. Its first error sticks and moves it to the end of the
// text, where every loop stops, so rules need not check for errors. What they return after an error is discarded.
type parser struct {
	src      string
	dialect  Dialect
	toks     []Token
	brackets map[int]bracket // by the index of the opening token; only those that are closed
	unclosed bool            // some bracket is not closed
	i        int
	depth    int
	inQuery  bool         // reserved words are not names of columns
	inMatch  bool         // RUNNING and FINAL are operators
	arrows   int          // how many right sides of DuckDB's -> are being read
	hinted   map[int]bool // the tokens before which hints were read
	pipeline *Pipeline    // nil outside of ParsePipeline
	err      *Error

	beforeKeys bool // in the source of AUTO CDC, where KEYS is no alias

	variables []Ident // the parameters of the enclosing lambdas of Spark
}

type bracket struct {
	close int  // the index of the closing token
	query bool // it holds a query, not an expression or a join
}

func newParser(text string, d Dialect, toks []Token) *parser {
	p := &parser{src: text, dialect: d, toks: toks, hinted: map[int]bool{}, brackets: map[int]bracket{}}
	var open []int
	for i, t := range p.toks {
		switch {
		case t.Kind == UnclosedToken && strings.HasPrefix(t.Text, "/*"):
			p.fail(Unterminated, t.From, "the comment is not closed")
		case t.Kind == UnclosedToken:
			p.fail(Unterminated, t.From, "the quote is not closed: add the closing quote")
		case t.Kind != SymbolToken:
		case t.Is("("), t.Is("["), t.Is("{"):
			open = append(open, i)
		case len(open) > 0 && closes(p.toks[open[len(open)-1]], t):
			from := open[len(open)-1]
			open = open[:len(open)-1]
			p.brackets[from] = bracket{close: i, query: t.Is(")") && p.startsQuery(from+1)}
		}
	}
	p.unclosed = len(open) > 0
	return p
}

func closes(open, t Token) bool {
	return open.Is("(") && t.Is(")") || open.Is("[") && t.Is("]") || open.Is("{") && t.Is("}")
}

func (p *parser) token(i int) Token { return p.toks[min(i, len(p.toks)-1)] }
func (p *parser) peek() Token       { return p.toks[p.i] }
func (p *parser) ahead(n int) Token { return p.token(p.i + n) }
func (p *parser) pos() int          { return p.toks[p.i].From }

func (p *parser) take() Token {
	t := p.peek()
	if t.Kind != EndToken {
		p.i++
	}
	return t
}

// since returns the span from an offset to the end of the last token taken.
func (p *parser) since(from int) Span { return Span{from, max(from, p.toks[max(p.i-1, 0)].To)} }

// finish gives a node its span, from an offset to the end of the last token taken.
func finish[N Node](p *parser, from int, n N) N {
	*n.span() = p.since(from)
	return n
}

// match returns the number of the blank-separated keywords and symbols if they all come next, and otherwise 0.
func (p *parser) match(words string) int {
	for n := 0; ; n++ {
		word, rest, more := strings.Cut(words, " ")
		if !p.ahead(n).Is(word) {
			return 0
		}
		if !more {
			return n + 1
		}
		words = rest
	}
}

func (p *parser) at(words string) bool { return p.match(words) > 0 }

func (p *parser) accept(words string) bool {
	n := p.match(words)
	p.i += n
	return n > 0
}

// oneOf takes the first of the choices that comes next and returns it, or else "".
func (p *parser) oneOf(choices ...string) string {
	for _, c := range choices {
		if p.accept(c) {
			return c
		}
	}
	return ""
}

func (p *parser) expect(words string) {
	if p.accept(words) {
		return
	}
	if len(words) == 1 {
		words = `"` + words + `"`
	}
	p.expected(words)
}

func (p *parser) expected(what string) {
	t := p.peek()
	if t.Kind == EndToken {
		p.fail(Unexpected, t.From, "%s is missing", what)
		return
	}
	p.fail(Unexpected, t.From, "expected %s, found %.40q%s", what, t.Of(p.src), p.advice(what))
}

func (p *parser) unexpected() {
	p.fail(Unexpected, p.pos(), "%.40q is not expected here%s", p.peek().Of(p.src), p.advice(""))
}

func (p *parser) fail(code Code, at int, format string, args ...any) {
	if p.err == nil {
		p.err = &Error{Code: code, Pos: at, Message: fmt.Sprintf(format, args...)}
	}
	p.i = len(p.toks) - 1
}

// descend starts a rule that can contain itself; ascend ends it.
func (p *parser) descend() {
	p.depth++
	if p.depth > MaxDepth {
		p.fail(TooDeep, p.pos(), "the text nests too deep: the limit is %d levels", MaxDepth)
	}
}

func (p *parser) ascend() { p.depth-- }

// orRaw applies a rule that must end at the end of the statement, at a closing bracket or at one of the stop words.
// If it does not in DuckDB's dialect, orRaw returns the text up to there.
func (p *parser) orRaw(rule func(), stops ...string) *Raw {
	if p.err != nil {
		rule()
		return nil
	}
	start := p.i
	stopped := func() bool {
		t := p.peek()
		return t.Kind == EndToken || t.Is(";") || t.Is(")") || slices.ContainsFunc(stops, t.Is) && !p.token(max(p.i-1, 0)).Is(".")
	}
	rule()
	if !stopped() {
		p.unexpected()
	}
	if p.err == nil || p.err.Code == TooDeep || p.dialect != DuckDB {
		return nil
	}
	cases := 0
	for p.i = start; !stopped() || cases > 0 && (p.at("WHEN") || p.at("THEN")); p.i++ {
		switch b, closed := p.brackets[p.i]; {
		case closed:
			p.i = b.close
		case p.at("("), p.at("["), p.at("{"), p.at("]"), p.at("}"):
			p.i = len(p.toks) - 1
			return nil
		case p.at("CASE"):
			cases++
		case p.at("END"):
			cases--
		}
	}
	if p.i == start {
		p.i = len(p.toks) - 1
		return nil
	}
	span := p.since(p.toks[start].From)
	raw := &Raw{Span: span, Text: span.Of(p.src), Err: p.err}
	p.err = nil
	return raw
}

// commaList reads one or more items. DuckDB allows a comma after the last.
func commaList[T any](p *parser, item func() T) []T {
	items := []T{item()}
	for p.accept(",") && !(p.dialect == DuckDB && p.endsList()) {
		items = append(items, item())
	}
	return items
}

var clauseWords = wordSet("from where group having window qualify order limit offset union except intersect")

func (p *parser) endsList() bool {
	t := p.peek()
	return t.Is(")") || t.Is("]") || t.Is("}") || p.inQuery && (t.Kind == EndToken || t.Is(";") || clauseWords.has(t))
}

// parenList reads one or more items in parentheses.
func parenList[T any](p *parser, item func() T) []T {
	p.expect("(")
	items := commaList(p, item)
	p.expect(")")
	return items
}

// ident reads a quoted name or any word.
func (p *parser) ident(what string) Ident {
	if t := p.peek(); !t.IsName() {
		p.expected(what)
	}
	t := p.take()
	return Ident{t.Span, t.Text, t.Kind == NameToken}
}

func (p *parser) name(what string) Name {
	name := Name{p.ident(what)}
	for p.accept(".") {
		name = append(name, p.ident("a name after the dot"))
	}
	return name
}

func (p *parser) columnName() Ident { return p.ident("the name of a column") }

// tableName reads the name of a table, and leaves out Spark's default catalog before it.
func (p *parser) tableName() Name {
	name := p.name("the name of a table")
	if p.dialect == Spark && len(name) == 3 && IsSessionCatalog(name[0].Name) {
		return name[1:]
	}
	return name
}

// distinctColumns reads (a, b, c), in which no column may be named twice.
func (p *parser) distinctColumns() []Ident {
	columns := parenList(p, p.columnName)
	seen := map[string]bool{}
	for _, c := range columns {
		p.once(seen, c.Name, c.From)
	}
	return columns
}

func (p *parser) once(seen map[string]bool, column string, at int) {
	key := strings.ToLower(column)
	if seen[key] {
		p.fail(Duplicate, at, "column %s is named twice", column)
	}
	seen[key] = true
}

func (p *parser) stringLiteral(what string) *Literal {
	if p.peek().Kind != StringToken {
		p.expected(what)
	}
	t := p.take()
	return &Literal{Span: t.Span, Kind: String, Value: t.Text}
}

// colon takes a colon, also where the lexer read it as the start of a parameter, as in struct<a :int>.
func (p *parser) colon() bool {
	if t := &p.toks[p.i]; t.Kind == ParamToken && p.src[t.From] == ':' {
		t.Kind, t.From = WordToken, t.From+1
		return true
	}
	return p.accept(":")
}

// adjacent reports whether nothing stands between the last token taken and the next.
func (p *parser) adjacent() bool { return p.i > 0 && p.toks[p.i-1].To == p.pos() }

type words map[string]bool

func wordSet(list string) words {
	set := words{}
	for _, w := range strings.Fields(list) {
		set[w] = true
	}
	return set
}

func (w words) has(t Token) bool { return t.Kind == WordToken && w[strings.ToLower(t.Text)] }

var (
	// reserved are the words that cannot start a name within a query.
	reserved = wordSet(`all analyse analyze and any array as asc asymmetric both case cast check collate column constraint
		create default deferrable desc describe distinct do else end except false fetch for foreign from group having in
		initially intersect into lambda lateral leading limit not null offset on only or order pivot pivot_longer pivot_wider
		placing primary qualify references returning select show some summarize symmetric table then to trailing true union
		unique unpivot using variadic when where window with`)

	// semiReserved are the further words that are an alias only after AS, and that the printer quotes.
	semiReserved = wordSet(`anti asof at authorization between binary by collation concurrently cross div escape freeze full
		generated glob ilike inner is isnull join left like minus natural notnull outer overlaps positional regexp right rlike
		semi set similar tablesample unpack verbose`)
)
