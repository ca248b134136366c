package syntax

import (
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// A Dialect is a way of writing SQL.
type Dialect uint8

// The dialects. All quote names with backticks and write parameters as :name.
const (
	Spark  Dialect = iota // "text" is a string, and a backslash escapes
	DuckDB                // "text" is a name, only E'..' has escapes, and $name and $1 are parameters
	Flink                 // Spark's grammar, but "text" is a name, strings have no escapes and numbers no suffix
)

// A TokenKind is what a token is.
type TokenKind uint8

// The kinds of tokens.
const (
	EndToken      TokenKind = iota
	WordToken               // a keyword, or a name without quotes
	NameToken               // a quoted name
	StringToken             // a string literal
	NumberToken             // with Spark's suffix, if it has one
	ParamToken              // :name, $name or $1
	SymbolToken             // an operator, or any other character
	UnclosedToken           // a string, quoted name or comment that runs to the end of the text
)

// A Token is a piece of SQL text. Blanks and comments are not tokens.
type Token struct {
	Span
	Kind TokenKind
	Text string // without quotes, escapes and the mark of a parameter; otherwise as written
}

// Is reports whether the token is the given keyword, in any letter case, or symbol.
func (t Token) Is(s string) bool {
	return (t.Kind == WordToken || t.Kind == SymbolToken) && len(t.Text) == len(s) && strings.EqualFold(t.Text, s)
}

// IsName reports whether the token can be a name.
func (t Token) IsName() bool { return t.Kind == WordToken || t.Kind == NameToken }

// Tokens yields the tokens of a text, without an EndToken. It accepts any text.
func Tokens(text string, d Dialect) iter.Seq[Token] {
	return func(yield func(Token) bool) {
		l := lexer{src: text, dialect: d, digitNames: d != DuckDB}
		for t := l.next(); t.Kind != EndToken && yield(t); t = l.next() {
		}
	}
}

// Lex returns the tokens of a text, followed by an EndToken.
func Lex(text string, d Dialect) []Token {
	return append(slices.Collect(Tokens(text, d)), Token{Span: Span{len(text), len(text)}})
}

// Split returns the spans of the statements of a text, without semicolons and the comments around them.
func Split(text string, d Dialect) []Span {
	var spans []Span
	inside := false
	for t := range Tokens(text, d) {
		switch {
		case t.Is(";"):
			inside = false
		case inside:
			spans[len(spans)-1].To = t.To
		default:
			spans, inside = append(spans, t.Span), true
		}
	}
	return spans
}

// WithoutComments returns a text from its first token to its last, with one blank in place of each gap that
// holds a comment.
func WithoutComments(text string, d Dialect) string {
	var b strings.Builder
	toks := Lex(text, d)
	for i, t := range toks[:len(toks)-1] {
		if i > 0 {
			gap := text[toks[i-1].To:t.From]
			if strings.TrimSpace(gap) != "" {
				gap = " "
			}
			b.WriteString(gap)
		}
		b.WriteString(t.Of(text))
	}
	return b.String()
}

type lexer struct {
	src     string
	at      int
	dialect Dialect

	// The dollar sign is a letter in Spark and Flink, except after AS in a CREATE FUNCTION, where it quotes the body.
	last       Token
	inFunction bool

	digitNames bool // a name without quotes may begin with a digit
	inQuantity bool // a number may touch its unit, as in INTERVAL 5days
}

// operators are the symbols of several characters, longest first.
var operators = [...][]string{
	Flink: {"<=>", "->", "::", "=>", "<=", ">=", "<>", "!=", "==", "||", "&&", "<<", ">>"},
	Spark: {"<=>", ">>>", "->", "::", "=>", "<=", ">=", "<>", "!=", "==", "||", "&&", "<<", ">>"},
	DuckDB: {"!~~*", "!~~", "~~*", "~~~", "->>", "<=>", "<->", "~~", "!~", "->", "::", ":=", "=>", "<=", ">=", "<>",
		"!=", "==", "||", "&&", "<<", ">>", "**", "//", "^@", "@>", "<@"},
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func (d Dialect) isLetter(c byte) bool {
	return c == '_' || c|0x20 >= 'a' && c|0x20 <= 'z' || c >= utf8.RuneSelf || d != DuckDB && (c == '$' || c == '#')
}

// alphanumeric returns the offset of the first byte at or after from that is no letter or digit.
func (d Dialect) alphanumeric(s string, from int) int {
	for from < len(s) && (d.isLetter(s[from]) || isDigit(s[from])) {
		from++
	}
	return from
}

// wordLength returns the length of the word at the start of s.
func (d Dialect) wordLength(s string) int {
	if s == "" || !d.isLetter(s[0]) {
		return 0
	}
	n := d.alphanumeric(s, 1)
	for n < len(s) && s[n] == '$' {
		n = d.alphanumeric(s, n+1)
	}
	return n
}

func (l *lexer) next() Token {
	l.skipSpace()
	from := l.at
	if from == len(l.src) {
		return Token{}
	}
	kind, n, text := l.scan(l.src[from:])
	if n < 0 {
		kind, n, text = UnclosedToken, len(l.src)-from, l.src[from:]
	}
	l.at += n
	t := Token{Span{from, l.at}, kind, text}
	if t.Is("FUNCTION") {
		l.inFunction = l.last.Is("CREATE") || l.last.Is("REPLACE") || l.last.Is("TEMPORARY") || l.last.Is("TEMP") || l.last.Is("SYSTEM")
	}
	l.inQuantity = l.digitNames && l.quantityFollows(t)
	l.last, l.inFunction = t, l.inFunction && !t.Is(";")
	return t
}

func (l *lexer) skipSpace() {
	for l.at < len(l.src) {
		rest := l.src[l.at:]
		n := -1
		switch {
		case strings.IndexByte(" \t\r\n\f\v", rest[0]) >= 0:
			n = 1
		case strings.HasPrefix(rest, "--"):
			if n = strings.IndexAny(rest, "\r\n"); n < 0 {
				n = len(rest)
			}
		case strings.HasPrefix(rest, "/*"):
			n = commentLength(rest)
		}
		if n < 0 {
			return
		}
		l.at += n
	}
}

// commentLength returns the length of a block comment, which may hold others, or -1 if it is not closed.
func commentLength(s string) int {
	for i, depth := 2, 1; i+1 < len(s); i++ {
		switch s[i : i+2] {
		case "/*":
			depth, i = depth+1, i+1
		case "*/":
			depth, i = depth-1, i+1
			if depth == 0 {
				return i + 1
			}
		}
	}
	return -1
}

// scan reads the token at the start of s. Its length is negative if it is not closed.
func (l *lexer) scan(s string) (kind TokenKind, n int, text string) {
	d, c, second := l.dialect, s[0], byte(0)
	if len(s) > 1 {
		second = s[1]
	}
	switch {
	case c == '/' && second == '*':
		return UnclosedToken, -1, ""
	case c == '$' && l.inFunction && l.last.Is("AS"):
		return DuckDB.dollar(s)
	case d == Spark && (c == '\'' || c == '"'):
		return quoted(StringToken, s, 0, sparkEscape)
	case c == '\'', d == Spark && c|0x20 == 'r' && (second == '\'' || second == '"'):
		return quoted(StringToken, s, strings.IndexAny(s, `'"`), nil)
	case d == DuckDB && c|0x20 == 'e' && second == '\'':
		return quoted(StringToken, s, 1, postgresEscape)
	case c == '"' || c == '`':
		return quoted(NameToken, s, 0, nil)
	case d.isLetter(c):
		n = d.wordLength(s)
		return WordToken, n, s[:n]
	case l.atDigitName(s):
		n = d.alphanumeric(s, 0)
		return WordToken, n, s[:n]
	case c == '.' && l.afterValue() && l.atDigitName(s[1:]):
		return SymbolToken, 1, "."
	case isDigit(c) || c == '.' && isDigit(second):
		n = d.numberLength(s)
		return NumberToken, n, s[:n]
	case c == '$':
		return d.dollar(s)
	case c == ':' && (d.isLetter(second) || d != DuckDB && isDigit(second)) && !l.afterValue():
		n = d.alphanumeric(s, 1)
		return ParamToken, n, s[1:n]
	}
	for _, op := range operators[d] {
		if strings.HasPrefix(s, op) {
			return SymbolToken, len(op), op
		}
	}
	return SymbolToken, 1, s[:1]
}

// afterValue reports whether a value ends right here, as before the colons of {'a':b} and x[1:n].
func (l *lexer) afterValue() bool {
	if l.at == 0 {
		return false
	}
	c := l.src[l.at-1]
	return l.dialect.isLetter(c) || isDigit(c) || strings.IndexByte("'\"`)]}", c) >= 0
}

func (d Dialect) numberLength(s string) int {
	digits := func(i int) int {
		for i < len(s) && (isDigit(s[i]) || d == DuckDB && s[i] == '_' && isDigit(s[i-1]) && i+1 < len(s) && isDigit(s[i+1])) {
			i++
		}
		return i
	}
	n := digits(0)
	if n < len(s) && s[n] == '.' {
		n = digits(n + 1)
	}
	if n+1 < len(s) && s[n]|0x20 == 'e' {
		exponent := n + 1
		if s[exponent] == '+' || s[exponent] == '-' {
			exponent++
		}
		if end := digits(exponent); end > exponent {
			n = end
		}
	}
	if d == Spark {
		end := d.alphanumeric(s, n)
		switch strings.ToLower(s[n:end]) {
		case "l", "s", "y", "d", "f", "bd":
			return end
		}
	}
	return n
}

// dollar reads $name, or a string between $$ or $tag$.
func (d Dialect) dollar(s string) (TokenKind, int, string) {
	n := d.alphanumeric(s, 1)
	switch {
	case n < len(s) && s[n] == '$' && !isDigit(s[1]):
		tag := s[:n+1]
		text, _, closed := strings.Cut(s[len(tag):], tag)
		if !closed {
			return StringToken, -1, ""
		}
		return StringToken, len(text) + 2*len(tag), text
	case n > 1:
		return ParamToken, n, s[1:n]
	}
	return SymbolToken, 1, "$"
}

// quoted reads from the quote at s[open] to its partner. A doubled quote stands for one. escape, unless it is nil,
// gets the text after a backslash, and returns what it stands for and how many bytes that took.
func quoted(kind TokenKind, s string, open int, escape func(string) (string, int)) (TokenKind, int, string) {
	var out strings.Builder
	quote := s[open]
	for i := open + 1; i < len(s); i++ {
		switch {
		case escape != nil && s[i] == '\\' && i+1 < len(s):
			text, n := escape(s[i+1:])
			out.WriteString(text)
			i += n
		case s[i] != quote:
			out.WriteByte(s[i])
		case i+1 < len(s) && s[i+1] == quote:
			out.WriteByte(quote)
			i++
		default:
			return kind, i + 1, out.String()
		}
	}
	return kind, -1, ""
}

// codeAt reads the number in s[from:to].
func codeAt(s string, from, to, base int) (rune, bool) {
	if to > len(s) {
		return 0, false
	}
	n, err := strconv.ParseUint(s[from:to], base, 31)
	return rune(n), err == nil
}

func sparkEscape(s string) (string, int) {
	if r, ok := codeAt(s, 1, 5, 16); ok && s[0] == 'u' {
		if low, ok := codeAt(s, 7, 11, 16); ok && s[5:7] == `\u` && utf16.IsSurrogate(r) {
			return string(utf16.DecodeRune(r, low)), 11
		}
		return string(r), 5
	}
	if r, ok := codeAt(s, 1, 9, 16); ok && s[0] == 'U' {
		return string(r), 9
	}
	if r, ok := codeAt(s, 0, 3, 8); ok && r < utf8.RuneSelf {
		return string(r), 3
	}
	if i := strings.IndexByte("nrtb0Z", s[0]); i >= 0 {
		return "\n\r\t\b\x00\x1a"[i : i+1], 1
	}
	if s[0] == '%' || s[0] == '_' { // LIKE needs to see the backslash
		return `\` + s[:1], 1
	}
	return s[:1], 1
}

func postgresEscape(s string) (string, int) {
	if i := strings.IndexByte("nrtbf", s[0]); i >= 0 {
		return "\n\r\t\b\f"[i : i+1], 1
	}
	from, base := 0, 8
	if s[0] == 'x' {
		from, base = 1, 16
	}
	for to := min(3, len(s)); to > from; to-- {
		if c, err := strconv.ParseUint(s[from:to], base, 16); err == nil {
			return string([]byte{byte(c)}), to
		}
	}
	return s[:1], 1
}
