package sql

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A kind is what a token is.
type kind uint8

const (
	end    kind = iota
	word        // a keyword or a name without quotes
	name        // a name in double quotes or backticks
	text        // a string
	number      // digits, and what belongs to them
	param       // :name, not right behind a value, or $name
	symbol      // one character, or ::
)

// A token is a piece of a statement. Comments and spaces are none.
type token struct {
	kind kind
	from int    // offset in the statement
	to   int    // offset behind it
	text string // without quotes; words as they were written
}

// is tells whether the token is a keyword or symbol, in any letter case.
func (t token) is(s string) bool {
	return (t.kind == word || t.kind == symbol) && strings.EqualFold(t.text, s)
}

// named tells whether the token can be a name.
func (t token) named() bool { return t.kind == word || t.kind == name }

// A scanner cuts SQL into tokens, as DuckDB does; backticks are Spark's.
type scanner struct {
	src   string
	at    int
	spark bool // texts stand in either quotes, and a backslash escapes
}

func letter(c byte) bool { return c == '_' || c|0x20 >= 'a' && c|0x20 <= 'z' || c >= utf8.RuneSelf }
func digit(c byte) bool  { return c >= '0' && c <= '9' }

// space passes over spaces and comments.
func (s *scanner) space() {
	for s.at < len(s.src) {
		rest := s.src[s.at:]
		switch {
		case strings.IndexByte(" \t\r\n\f\v", rest[0]) >= 0:
			s.at++
		case strings.HasPrefix(rest, "--"):
			s.at += upTo(rest, "\n", 0)
		case strings.HasPrefix(rest, "/*"):
			s.at += comment(rest)
		default:
			return
		}
	}
}

// comment returns the length of a comment, which may hold others.
func comment(s string) int {
	for i, depth := 2, 1; i+1 < len(s); {
		switch s[i : i+2] {
		case "/*":
			depth, i = depth+1, i+2
		case "*/":
			if depth, i = depth-1, i+2; depth == 0 {
				return i
			}
		default:
			i++
		}
	}
	return len(s)
}

// upTo returns the offset behind the first end after from, or that of the end of s.
func upTo(s, end string, from int) int {
	if from > len(s) {
		return len(s)
	}
	if i := strings.Index(s[from:], end); i >= 0 {
		return from + i + len(end)
	}
	return len(s)
}

// next returns the next token; of kind end behind the last one.
func (s *scanner) next() token {
	s.space()
	t := token{from: s.at, kind: symbol}
	if s.at == len(s.src) {
		t.kind, t.to = end, s.at
		return t
	}
	rest := s.src[s.at:]
	n := 1
	switch c := rest[0]; {
	case c == '\'', s.spark && c == '"':
		t.kind = text
		n, t.text = quoted(rest, c, s.spark && !s.raw())
	case (c == 'e' || c == 'E') && len(rest) > 1 && rest[1] == '\'':
		t.kind = text
		n, t.text = quoted(rest[1:], '\'', true)
		n++
	case c == '"' || c == '`':
		t.kind = name
		n, t.text = quoted(rest, c, false)
	case letter(c):
		for t.kind = word; n < len(rest) && (letter(rest[n]) || digit(rest[n]) || rest[n] == '$'); n++ {
		}
	case digit(c) || c == '.' && len(rest) > 1 && digit(rest[1]):
		for t.kind = number; n < len(rest) && (letter(rest[n]) || digit(rest[n]) || rest[n] == '.' || rest[n-1]|0x20 == 'e' && (rest[n] == '-' || rest[n] == '+')); n++ {
		}
	case c == '$' && !s.spark:
		n, t = dollar(rest, t)
	case c == ':' && strings.HasPrefix(rest, "::"):
		n = 2
	case c == ':' && len(rest) > 1 && letter(rest[1]) && !s.valued():
		for t.kind = param; n < len(rest) && (letter(rest[n]) || digit(rest[n])); n++ {
		}
		t.text = rest[1:n]
	}
	s.at += n
	if t.to = s.at; t.text == "" && t.kind != text && t.kind != name {
		t.text = rest[:n]
	}
	return t
}

// valued tells whether a value ends right here, as before the colon of {'a':b} and x[1:n].
func (s *scanner) valued() bool {
	if s.at == 0 {
		return false
	}
	c := s.src[s.at-1]
	return letter(c) || digit(c) || strings.IndexByte("'\"`)]}", c) >= 0
}

// quoted returns the length and the content of what begins with a quote.
func quoted(s string, quote byte, escapes bool) (int, string) {
	var out strings.Builder
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == quote && i+1 < len(s) && s[i+1] == quote, escapes && s[i] == '\\' && i+1 < len(s):
			i++
		case s[i] == quote:
			return i + 1, out.String()
		}
		out.WriteByte(s[i])
	}
	return len(s), out.String()
}

// dollar reads $name, or a text between $$ or $tag$.
func dollar(s string, t token) (int, token) {
	n := 1
	for n < len(s) && (letter(s[n]) || digit(s[n])) {
		n++
	}
	if n < len(s) && s[n] == '$' && (n == 1 || letter(s[1])) {
		tag := s[:n+1]
		to := upTo(s, tag, len(tag))
		t.kind, t.text = text, strings.TrimSuffix(s[len(tag):to], tag)
		return to, t
	}
	if n > 1 {
		t.kind, t.text = param, s[1:n]
	}
	return n, t
}

// raw tells whether the text that begins here is Spark's r'…', in which nothing is escaped.
func (s *scanner) raw() bool {
	return s.at > 0 && s.src[s.at-1]|0x20 == 'r' && (s.at == 1 || !letter(s.src[s.at-2]) && !digit(s.src[s.at-2]))
}

// split cuts a text into its statements, without the semicolons between them.
func split(src string) (out [][]token) { return (&scanner{src: src}).split() }

func (s *scanner) split() (out [][]token) {
	var now []token
	for {
		t := s.next()
		if t.kind != end && !t.is(";") {
			now = append(now, t)
			continue
		}
		if len(now) > 0 {
			out = append(out, append(now, token{kind: end, from: t.from, to: t.from}))
		}
		if now = nil; t.kind == end {
			return out
		}
	}
}

// Split returns the statements of a text.
func Split(src string) (out []string) {
	for _, toks := range split(src) {
		out = append(out, src[toks[0].from:toks[len(toks)-2].to])
	}
	return out
}

// Unused returns which of some parameters no statement of a text has.
func Unused(src string, params map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if !slices.ContainsFunc(split(src), func(toks []token) bool {
			return slices.ContainsFunc(toks, func(t token) bool { return t.kind == param && t.text == name })
		}) {
			names = append(names, name)
		}
	}
	return names
}

// Positions returns how many parameters a text has that are called $1, $2 and so on.
func Positions(src string) (most int) {
	for _, toks := range split(src) {
		for _, t := range toks {
			if n, err := strconv.Atoi(t.text); err == nil && t.kind == param {
				most = max(most, n)
			}
		}
	}
	return most
}

// ident writes a name so that DuckDB takes it letter by letter.
func ident(s string) string { return `"` + strings.ReplaceAll(s, `"`, `""`) + `"` }

// literal writes a text so that DuckDB takes it letter by letter.
func literal(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// OutsideStrings applies rewrite to a text whose string literals are replaced by numbered
// stand-ins, and then puts the literals back as they were written.
func OutsideStrings(src string, rewrite func(string) string) string {
	var pairs []string
	masked := rewritten(src, func(src string, t token) string {
		if t.kind != text {
			return src[t.from:t.to]
		}
		standIn := "'\x00" + strconv.Itoa(len(pairs)) + "'" // the protocols end a statement at a NUL
		pairs = append(pairs, standIn, src[t.from:t.to])
		return standIn
	})
	return strings.NewReplacer(pairs...).Replace(rewrite(masked))
}

// WithoutComments returns the first statement of a text with a blank in place of each comment.
func WithoutComments(src string) string {
	all := split(src)
	if len(all) == 0 {
		return ""
	}
	var b strings.Builder
	toks := all[0]
	for i, t := range toks[:len(toks)-1] {
		if i > 0 && toks[i-1].to < t.from {
			b.WriteByte(' ')
		}
		b.WriteString(src[t.from:t.to])
	}
	return b.String()
}
