package sql

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
)

// A parser reads the statements that DuckDB does not have, or has otherwise.
type parser struct {
	src  string
	toks []token // the last is of kind end
	i    int
	last int            // the token that take gave
	args map[string]any // values of parameters

	within   string            // the database of tables that say none; default
	literals map[string]string // parameters that are written out
}

// value returns a token, or the text that a parameter stands for.
func (p *parser) value(t token, as kind) token {
	if v, ok := p.args[t.text]; ok && t.kind == param && v != nil {
		t.kind, t.text = as, fmt.Sprint(v)
	}
	return t
}

func (p *parser) peek() token { return p.toks[p.i] }

func (p *parser) take() token {
	t := p.toks[p.i]
	if p.last = p.i; t.kind != end {
		p.i++
	}
	return t
}

// is takes the words if they come next.
func (p *parser) is(words string) bool {
	all := strings.Fields(words)
	for k, w := range all {
		if p.i+k >= len(p.toks) || !p.toks[p.i+k].is(w) {
			return false
		}
	}
	p.i += len(all)
	return true
}

// fault is a syntax error at the next token.
func (p *parser) fault(want string) error {
	t := p.peek()
	if t.kind == end {
		return fmt.Errorf("the statement ends where %s is expected", want)
	}
	line := 1 + strings.Count(p.src[:t.from], "\n")
	return fmt.Errorf("line %d: %q stands where %s is expected", line, p.src[t.from:t.to], want)
}

// amiss is a syntax error at the token that take gave.
func (p *parser) amiss(want string) error {
	p.i = p.last
	return p.fault(want)
}

func (p *parser) need(words string) error {
	if !p.is(words) {
		return p.fault(strings.ToUpper(words))
	}
	return nil
}

// name reads a name without points.
func (p *parser) name(what string) (string, error) {
	if !p.peek().named() {
		return "", p.fault(what)
	}
	return p.take().text, nil
}

// path reads the name of a table.
func (p *parser) path() (path []string, err error) {
	for {
		part, err := p.name("the name of a table")
		if err != nil {
			return nil, err
		}
		if path = append(path, part); !p.is(".") {
			return inLake(path), nil
		}
	}
}

// table reads the name of a table, which is one of the database in use if it says none.
func (p *parser) table() ([]string, error) {
	from := p.i
	path, err := p.path()
	if err == nil && p.i == from+1 && p.within != "" {
		path = []string{p.within, path[0]}
	}
	return path, err
}

// ref reads the name of a table with its version.
func (p *parser) ref() (r ref, err error) {
	if r.path, err = p.path(); err == nil {
		r.version, err = p.at()
	}
	return r, err
}

func twice(name string) error { return fmt.Errorf("column %s is named twice", name) }

// names reads (a, b, c).
func (p *parser) names(what string) (names []string, err error) {
	if err := p.need("("); err != nil {
		return nil, err
	}
	for {
		n, err := p.name(what)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(names, func(have string) bool { return strings.EqualFold(have, n) }) {
			return nil, twice(n)
		}
		if names = append(names, n); p.is(")") {
			return names, nil
		}
		if err := p.need(","); err != nil {
			return nil, err
		}
	}
}

// group returns what stands between the next parenthesis and its partner.
func (p *parser) group() (string, error) {
	if err := p.need("("); err != nil {
		return "", err
	}
	from := p.i
	for depth := 1; ; {
		switch t := p.take(); {
		case t.is("("):
			depth++
		case t.is(")"):
			if depth--; depth == 0 {
				return p.source(p.toks[from : p.i-1]), nil
			}
		case t.kind == end:
			return "", p.fault(")")
		}
	}
}

// until returns the text up to the next of some words outside of parentheses and CASE … END, or the end.
func (p *parser) until(words ...string) string {
	from := p.i
	for depth, cases := 0, 0; p.peek().kind != end; {
		t := p.peek()
		if depth == 0 && cases == 0 && slices.ContainsFunc(words, t.is) {
			break
		}
		switch member := p.toks[max(p.i-1, 0)].is("."); {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case t.is("case") && !member:
			cases++
		case t.is("end") && !member:
			cases = max(cases-1, 0)
		}
		p.take()
	}
	return p.source(p.toks[from:p.i])
}

// source returns the text of consecutive tokens with a space in place of each comment. The
// parsers of expressions and column lists, which read it next, know no comments.
func (p *parser) source(toks []token) string {
	var b strings.Builder
	for i, t := range toks {
		if i > 0 {
			gap := p.src[toks[i-1].to:t.from]
			if strings.TrimSpace(gap) != "" {
				gap = " "
			}
			b.WriteString(gap)
		}
		b.WriteString(p.src[t.from:t.to])
	}
	return b.String()
}

// some is until for what must not be left out.
func (p *parser) some(what string, words ...string) (string, error) {
	text := p.until(words...)
	if text == "" {
		return "", p.fault(what)
	}
	return text, nil
}

// end refuses what is left of the statement.
func (p *parser) end() error {
	if p.peek().kind != end {
		return p.fault("the end of the statement")
	}
	return nil
}

// at reads the version or time that follows a table's name; "" where there is none.
func (p *parser) at() (string, error) {
	was := p.i
	p.is("for")
	switch {
	case p.is("version as of"):
		t := p.value(p.take(), number)
		if _, err := strconv.ParseUint(t.text, 10, 63); t.kind != number || err != nil {
			return "", p.amiss("the number of a version")
		}
		return "v" + t.text, nil
	case p.is("timestamp as of"):
		if next := p.toks[min(p.i+1, len(p.toks)-1)]; next.kind == text && (p.peek().is("timestamp") || p.peek().is("date")) {
			p.take()
		}
		t := p.value(p.take(), text)
		when, err := moment(t.text)
		if t.kind != text || err != nil {
			return "", p.amiss("a time such as '2026-01-31 12:00:00'")
		}
		return "t" + strconv.FormatInt(when.UnixMicro(), 10), nil
	case p.peek().is("@") && p.peek().from == p.toks[max(p.i-1, 0)].to:
		p.take()
		t := p.take()
		if n, ok := strings.CutPrefix(strings.ToLower(t.text), "v"); ok && t.kind == word {
			if _, err := strconv.ParseUint(n, 10, 63); err == nil {
				return "v" + n, nil
			}
		}
		return "", p.amiss("a version such as v12")
	}
	p.i = was
	return "", nil
}

// moment reads a time; without a zone it is UTC.
func moment(s string) (t time.Time, err error) {
	s = strings.Replace(strings.TrimSpace(s), " ", "T", 1)
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999", "2006-01-02T15:04", "2006-01-02"} {
		if t, err = time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	return t, err
}

// translate writes the tokens [from, to) as DuckDB reads them. It returns the names of
// parameters, and the tables that a version or time was asked of.
func (p *parser) translate(from, to int) (out string, params []string, asked []ref, err error) {
	if from >= to {
		return "", nil, nil, p.fault("a query")
	}
	var b strings.Builder
	at := p.toks[from].from
	put := func(upTo int, instead string, next int) {
		b.WriteString(p.src[at:upTo])
		b.WriteString(instead)
		at = next
	}
	last := p.toks[to-1].to
	var view lateral
	for p.i = from; p.i < to; {
		first := p.i
		if view.closes == first && first > from {
			put(p.toks[first].from, view.named, p.toks[view.to-1].to)
			p.i = view.to
			continue
		}
		switch t := p.take(); {
		case t.is("lateral") && p.peek().is("view"):
			if view, err = p.lateralView(to); err != nil {
				return "", nil, nil, err
			}
			put(t.from, view.begins, p.toks[p.i].from)
		case t.kind == param:
			as, err := p.listed(first)
			if err != nil {
				return "", nil, nil, err
			}
			put(t.from, as, t.to)
			if !slices.Contains(params, t.text) {
				params = append(params, t.text)
			}
		case t.is("timestamp") && p.instant(first) != "":
			behind := p.toks[first]
			if next := p.toks[first+1]; next.kind == text || next.is(")") && p.toks[first-1].is("as") {
				behind = p.take()
			}
			put(t.from, p.instant(first), behind.to)
		case t.named() && (first == from || !p.toks[first-1].is(".")):
			p.i = first
			r := ref{}
			for {
				if r.path = append(r.path, p.take().text); p.i+1 >= to || !p.peek().is(".") || !p.toks[p.i+1].named() {
					break
				}
				p.take()
			}
			behind := p.i
			if r.version, err = p.at(); err != nil {
				return "", nil, nil, err
			}
			if r.version != "" {
				if r.path = inLake(r.path); behind == first+1 && p.within != "" {
					r.path = []string{p.within, r.path[0]}
				}
				asked = append(asked, r)
				put(t.from, r.view(), p.toks[p.i-1].to)
				continue
			}
			if as := sparkCalls[strings.ToLower(t.text)]; as != "" && t.kind == word && behind == first+1 && p.peek().is("(") && !p.toks[p.i+1].is("select") && !p.toks[p.i+1].is("with") {
				put(t.from, as, t.to)
				continue
			}
			for i, t := range p.toks[first:behind] {
				if t.kind == name && p.src[t.from] == '`' || t.is(catalog.Default) && len(r.path) > 1 || p.calledAt(first+i) { // a word of SQL's
					put(t.from, ident(t.text), t.to)
				}
			}
		}
	}
	p.i = to
	b.WriteString(p.src[at:last])
	return b.String(), params, asked, nil
}

// sparkCalls are functions of Spark's that DuckDB has by another name, or with brackets. ARRAY(SELECT …) is
// DuckDB's own.
var sparkCalls = map[string]string{"array": "list_value", "explode": "unnest"}

// A lateral is what is written for LATERAL VIEW explode(items) e AS item.
type lateral struct {
	begins string // up to the parenthesis of explode
	closes int    // the token behind the partner of that
	named  string // instead of the names that follow
	to     int    // the token behind them
}

// lateralView reads the rest of a LATERAL VIEW up to the parenthesis of its function.
func (p *parser) lateralView(to int) (v lateral, err error) {
	p.is("view")
	join, on := " CROSS JOIN LATERAL (SELECT unnest", ""
	if p.is("outer") {
		join, on = " LEFT JOIN LATERAL (SELECT unnest", " ON true"
	}
	wrong := errors.New("of LATERAL VIEW there is explode(items) e AS item: write CROSS JOIN (SELECT unnest(items) AS item) otherwise")
	if !p.is("explode") || !p.peek().is("(") {
		return v, wrong
	}
	open := p.i
	if _, err := p.group(); err != nil {
		return v, err
	}
	v.closes = p.i
	names := []string{"", "col"}
	if p.i < to && !p.peek().is("as") && p.peek().named() {
		names[0] = " AS " + ident(p.take().text)
	}
	if p.is("as") {
		if names[1], err = p.name("the name of a column"); err != nil {
			return v, err
		}
	}
	if v.to = p.i; v.to == v.closes || p.peek().is(",") {
		return v, wrong
	}
	v.begins, v.named = join, " AS "+ident(names[1])+")"+names[0]+on
	p.i = open
	return v, nil
}

// calledAt tells whether the i-th token is a column's name at, and no word of AT TIME ZONE or
// AT (VERSION => 1).
func (p *parser) calledAt(i int) bool {
	next := p.toks[min(i+1, len(p.toks)-1)]
	return p.toks[i].kind == word && p.toks[i].is("at") && !next.is("time") && !next.is("(")
}

// paths returns all names in the tokens [from, to), as tables.
func (p *parser) paths(from, to int) (refs []ref) {
	for i := from; i < to; i++ {
		if !p.toks[i].named() || i > from && p.toks[i-1].is(".") {
			continue
		}
		r := ref{path: []string{p.toks[i].text}, guessed: true}
		for i+2 < to && p.toks[i+1].is(".") && p.toks[i+2].named() {
			i += 2
			r.path = append(r.path, p.toks[i].text)
		}
		refs = append(refs, r)
	}
	return refs
}
