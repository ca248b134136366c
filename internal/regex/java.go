package regex

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	resyntax "regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/dlclark/regexp2"
)

// Java is a regular expression with Java's meaning. Package regexp, which needs linear time, matches it
// wherever that gives the same result. A backtracking engine does the rest.
type Java struct {
	source string
	groups []string // the name of each, from group 1 on

	linear       *Searcher       // nil with lookaround, backreferences and atomic groups
	backtracking *regexp2.Regexp // nil if only RE2 has the syntax

	hasEnd, hasBoundary, multiline, ignoresCase bool
	mayBeEmpty                                  bool
}

const (
	lineEnds     = "\n\r\u0085\u2028\u2029"
	matchTimeout = 10 * time.Second
)

func compileJava(source string) (*Java, error) {
	r := &Java{source: source}
	linear, err := r.translate(false)
	if err != nil {
		return nil, fmt.Errorf("the regular expression %q is not supported: %w", source, err)
	}
	if tree, err := resyntax.Parse(linear, resyntax.Perl); err == nil {
		r.mayBeEmpty = mayBeEmpty(tree)
		r.linear, _ = NewSearcher(linear) //nolint:errcheck // it has been parsed
	}
	full, _ := r.translate(true) //nolint:errcheck // as above
	r.backtracking, err = regexp2.Compile(full, regexp2.RE2)
	switch {
	case err == nil:
		r.backtracking.MatchTimeout = matchTimeout
	case r.linear == nil:
		return nil, fmt.Errorf("%q is no regular expression: %w", source, err)
	}
	return r, nil
}

func mayBeEmpty(r *resyntax.Regexp) bool {
	switch r.Op {
	case resyntax.OpLiteral, resyntax.OpCharClass, resyntax.OpAnyChar, resyntax.OpAnyCharNotNL:
		return false
	case resyntax.OpStar, resyntax.OpQuest:
		return true
	case resyntax.OpAlternate:
		return slices.ContainsFunc(r.Sub, mayBeEmpty)
	default:
		return r.Op == resyntax.OpRepeat && r.Min == 0 || !slices.ContainsFunc(r.Sub, func(sub *resyntax.Regexp) bool {
			return !mayBeEmpty(sub)
		})
	}
}

var (
	javaToken = Lazy(`(?s)^(?:\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\[pP]\w|` +
		`\\u(?i:d[89ab][[:xdigit:]]{2})\\u(?i:d[c-f][[:xdigit:]]{2})|\\u[[:xdigit:]]{4}|\\0(?:[0-3]?[0-7])?[0-7]|` +
		`\\k<\w+>|\\.|\[:\^?[a-z]+:\]|&&|.)`)
	// Outside of a class, these come first.
	javaOperator = Lazy(`^(?:\(\?P?<\w+>|\(\?[a-zA-Z-]*[:)]|\(\?(?:<?[=!]|>)|(?:[*+?]|\{\d+,?\d*\})[?+]?|\[\^?\]?|&)`)

	// javaClasses are the contents of the classes that the engines lack, or define otherwise.
	javaClasses = map[string]string{
		`\s`: `\t-\r `, `\S`: `\x00-\x08\x0e-\x1f!-\x{10ffff}`, `\v`: "\v\f" + lineEnds,
		`\h`: " \t\u00a0\u1680\u180e\u2000-\u200a\u202f\u205f\u3000", `\p{Lower}`: "a-z", `\p{Upper}`: "A-Z",
		`\H`: `\x00-\x08\x0a-\x1f!-\x9f\xa1-\x{167f}\x{1681}-\x{180d}\x{180f}-\x{1fff}\x{200b}-\x{202e}` +
			`\x{2030}-\x{205e}\x{2060}-\x{2fff}\x{3001}-\x{10ffff}`,
		`\V`: `\x00-\t\x0e-\x84\x86-\x{2027}\x{202a}-\x{10ffff}`, `\p{Alpha}`: "a-zA-Z",
		`\p{Digit}`: "0-9", `\p{Alnum}`: "a-zA-Z0-9", `\p{Punct}`: "!-/:-@\\x5b-`{-~", `\p{Graph}`: "!-~",
		`\p{Print}`: " -~", `\p{Blank}`: ` \t`,
		`\p{Cntrl}`: `\x00-\x1f\x7f`, `\p{XDigit}`: "0-9a-fA-F", `\p{Space}`: `\t-\r `, `\p{ASCII}`: `\x00-\x7f`,
	}
)

// A javaGroup is an open group during the translation.
type javaGroup struct {
	start int
	flags string // that hold outside of it
}

// translate writes the expression for one of the engines, and notes what it contains.
func (r *Java) translate(backtracking bool) (string, error) {
	var out []byte
	var open []javaGroup
	atom, flags := 0, ""
	r.groups = nil
	for rest := r.source; rest != ""; {
		token, start := cmp.Or(javaOperator().FindString(rest), javaToken().FindString(rest)), len(out)
		rest = rest[len(token):]
		switch last := token[len(token)-1]; {
		case len(token) == 2 && token[0] == '\\' && strings.IndexByte("CEFIJKLMNOTUXYgijlmoqy", last) >= 0:
			return "", fmt.Errorf("%s is not an escape", token)
		case token == `\b` && strings.HasPrefix(rest, "{g}"):
			return "", errors.New(`the grapheme boundary \b{g} is not supported`)
		case token[0] == '[':
			members, after, err := translateClass(rest)
			if err != nil {
				return "", err
			}
			token, rest = token+members, after
		case token == "(" || token[0] == '(' && last == '>' && token != "(?>":
			_, name, _ := strings.Cut(token[:len(token)-1], "<")
			token, open, r.groups = "(", append(open, javaGroup{start, flags}), append(r.groups, name)
		case token[0] == '(':
			if last != ')' {
				open = append(open, javaGroup{start, flags})
			}
			if strings.ContainsAny(token, "Uxd") {
				return "", errors.New("the flags are i, m, s and u")
			}
			on, off, _ := strings.Cut(token[2:len(token)-1], "-")
			flags = strings.Join(strings.FieldsFunc(flags+on, func(flag rune) bool {
				return strings.ContainsRune(off, flag)
			}), "")
			r.multiline, r.ignoresCase = r.multiline || strings.Contains(on, "m"), r.ignoresCase || strings.Contains(on, "i")
			token = strings.TrimSuffix(strings.ReplaceAll(token, "u", ""), "(?)")
		case token == ")" && len(open) > 0:
			g := open[len(open)-1]
			start, flags, open = g.start, g.flags, open[:len(open)-1]
		case len(token) > 1 && last == '+' && token[0] != '\\': // possessive
			out, token = slices.Insert(out, atom, []byte("(?>")...), token[:len(token)-1]+")"
		default:
			token = r.translateAtom(token, flags, backtracking)
		}
		out, atom = append(out, token...), start
	}
	return string(out), nil
}

func (r *Java) translateAtom(token, flags string, backtracking bool) string {
	const word, notInCRLF = `[\p{L}\p{Nd}_]`, `(?!(?<=\r)\n)`
	r.hasEnd, r.hasBoundary = r.hasEnd || token == "$", r.hasBoundary || token == `\b` || token == `\B`
	multiline, negated := strings.Contains(flags, "m"), javaClasses[strings.Replace(token, `\P`, `\p`, 1)]
	switch {
	case token == "." && !strings.Contains(flags, "s"):
		return "[^" + lineEnds + "]"
	case javaClasses[token] != "":
		return "[" + javaClasses[token] + "]"
	case negated != "":
		return "[^" + negated + "]"
	case token == `\R`:
		return "(?:\r\n|[\v\f" + lineEnds + "])"
	case token[0] >= utf8.RuneSelf && r.ignoresCase && !strings.Contains(flags, "u"):
		return "(?-i:" + token + ")"
	case !backtracking:
	case token == "^" && multiline:
		return `(?<![^` + lineEnds + `])(?!\z)` + notInCRLF
	case token == "$" && multiline:
		return `(?![^` + lineEnds + `])` + notInCRLF
	case token == "$" || token == `\Z`:
		return `(?=(?:\r\n|[` + lineEnds + `])?\z)` + notInCRLF
	case token == `\b`:
		return strings.ReplaceAll(`(?:(?<=w)(?!w)|(?<!w)(?=w))`, "w", word)
	case token == `\B`:
		return strings.ReplaceAll(`(?:(?<=w)(?=w)|(?<!w)(?!w))`, "w", word)
	case strings.HasPrefix(token, `\k<`):
		return fmt.Sprintf(`\k<%d>`, slices.Index(r.groups, token[3:len(token)-1])+1)
	}
	return translateEscape(token)
}

func translateEscape(token string) string {
	switch {
	case strings.HasPrefix(token, `\Q`):
		return regexp.QuoteMeta(strings.TrimSuffix(token[2:], `\E`))
	case strings.HasPrefix(token, `\u`) && len(token) == len(`\uD83D\uDE00`): // two UTF-16 units of one character
		units, _ := strconv.ParseUint(token[2:6]+token[8:], 16, 32) //nolint:errcheck // javaToken has checked the digits
		return fmt.Sprintf(`\x{%x}`, utf16.DecodeRune(rune(units>>16), rune(units&0xffff)))
	case strings.HasPrefix(token, `\0`) && len(token) > 2: // the engines would count the 0 as one of three digits
		code, _ := strconv.ParseUint(token[2:], 8, 8) //nolint:errcheck // as above
		return fmt.Sprintf(`\x{%x}`, code)
	case strings.HasPrefix(token, `\u`):
		return `\x{` + token[2:] + "}"
	}
	return strings.Replace(token, "{Is", "{", 1)
}

// translateClass translates the members of a class and its closing bracket. A class within it adds its members.
func translateClass(source string) (members, rest string, err error) {
	var b strings.Builder
	for depth := 1; depth > 0; {
		token := javaToken().FindString(source)
		source = source[len(token):]
		switch {
		case token == "":
			return "", "", errors.New(`a class is not closed; write \[ for a bracket`)
		case token == "&&" || token == "[" && strings.HasPrefix(source, "^"):
			return "", "", errors.New("a class cannot have && or a negated class in it; use a lookahead")
		case token == "[":
			depth++
		case token == "]":
			depth--
		case javaClasses[token] != "" && strings.HasPrefix(source, "-"):
			b.WriteString(javaClasses[token] + `\`)
		default:
			b.WriteString(cmp.Or(javaClasses[token], translateEscape(token)))
		}
	}
	return b.String() + "]", source, nil
}

// isLinear reports whether package regexp finds Java's first match in a text.
func (r *Java) isLinear(text []byte) bool {
	if r.linear == nil || r.backtracking == nil {
		return r.linear != nil
	}
	if r.hasEnd {
		if last, _ := utf8.DecodeLastRune(text); strings.ContainsRune(lineEnds, last) {
			return false
		}
	}
	return !r.multiline && (!r.hasBoundary || utf8.RuneCount(text) == len(text))
}

// FindAll returns the bounds of the groups of the first n matches, or of all if n is negative.
func (r *Java) FindAll(text []byte, n int) (all [][]int, err error) {
	if r.isLinear(text) && (n == 1 || !r.mayBeEmpty || r.backtracking == nil) {
		return r.linear.FindAllSubmatchIndex(text, n), nil
	}
	var runes []rune
	var offsets []int
	for at, c := range string(text) {
		runes, offsets = append(runes, c), append(offsets, at)
	}
	offsets = append(offsets, len(text))
	m, err := r.backtracking.FindRunesMatch(runes)
	for ; m != nil && len(all) != n; m, err = r.backtracking.FindNextMatch(m) {
		all = append(all, groupBounds(m, offsets))
		if m.Length > 0 || m.Index == len(runes) || utf16.RuneLen(runes[m.Index]) == 1 || len(all) == n {
			continue
		}
		// After an empty match Java moves on by one UTF-16 unit, which is the middle of this character.
		high, low := utf16.EncodeRune(runes[m.Index])
		at := offsets[m.Index]
		if half, err := r.backtracking.FindRunesMatchStartingAt([]rune{high, low}, 1); err == nil && half != nil &&
			half.Index+half.Length == 1 {
			all = append(all, groupBounds(half, []int{at, at + 2, at + 4}))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%q backtracks for more than %v: remove its nested repetitions", r.source, matchTimeout)
	}
	return all, nil
}

func groupBounds(m *regexp2.Match, offsets []int) (bounds []int) {
	for _, g := range m.Groups() {
		if len(g.Captures) == 0 {
			bounds = append(bounds, -1, -1)
		} else {
			bounds = append(bounds, offsets[g.Index], offsets[g.Index+g.Length])
		}
	}
	return bounds
}
