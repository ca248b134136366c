package regex

import (
	"bytes"
	"fmt"
	"regexp"
	resyntax "regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

// Template translates one of Java's replacements for ReplaceAll. $1 ends before the digit that would name no group,
// and a backslash escapes any character.
func Template(r *regexp.Regexp, to string) (string, error) {
	var b strings.Builder
	for i := 0; i < len(to); i++ {
		switch {
		case to[i] == '\\' && i+1 < len(to):
			if i++; to[i] == '$' {
				b.WriteByte('$')
			}
			b.WriteByte(to[i])
		case to[i] == '$' && i+1 < len(to) && to[i+1] >= '0' && to[i+1] <= '9':
			i++
			g := int(to[i] - '0')
			if g > r.NumSubexp() {
				return "", fmt.Errorf("%q has %d groups, and no group %d", r, r.NumSubexp(), g)
			}
			for i+1 < len(to) && to[i+1] >= '0' && to[i+1] <= '9' && g*10+int(to[i+1]-'0') <= r.NumSubexp() {
				i++
				g = g*10 + int(to[i]-'0')
			}
			fmt.Fprintf(&b, "${%d}", g)
		default:
			b.WriteByte(to[i])
		}
	}
	return b.String(), nil
}

// A Searcher finds the first match of a regular expression. Where every match has a literal near its start, it looks
// for that first, which is many times faster than to try the expression at each position.
type Searcher struct {
	*regexp.Regexp
	literal []byte
	lead    int // the most characters of a match that precede the literal
	simple  simplePattern
}

// NewSearcher compiles an expression of package regexp.
func NewSearcher(text string) (*Searcher, error) {
	r, err := CompileRE2(text)
	if err != nil {
		return nil, err
	}
	tree, err := resyntax.Parse(text, resyntax.Perl)
	if err != nil {
		return nil, err
	}
	s, lead := &Searcher{Regexp: r, simple: simplify(tree)}, 0
	for _, part := range sequence(tree) {
		if part.Op == resyntax.OpLiteral && part.Flags&resyntax.FoldCase == 0 && len(part.Rune) > len(s.literal) &&
			!slices.Contains(part.Rune, utf8.RuneError) {
			s.literal, s.lead = []byte(string(part.Rune)), lead
		}
		n, bounded := longestMatch(part)
		if !bounded {
			break
		}
		lead += n
	}
	return s, nil
}

// sequence returns the parts that every match has, in their order.
func sequence(r *resyntax.Regexp) (parts []*resyntax.Regexp) {
	if r.Op != resyntax.OpConcat && r.Op != resyntax.OpCapture {
		return []*resyntax.Regexp{r}
	}
	for _, sub := range r.Sub {
		parts = append(parts, sequence(sub)...)
	}
	return parts
}

// longestMatch returns a limit on the characters of a match.
func longestMatch(r *resyntax.Regexp) (n int, bounded bool) {
	switch r.Op {
	case resyntax.OpStar, resyntax.OpPlus, resyntax.OpRepeat:
		return 0, false
	case resyntax.OpLiteral:
		return len(r.Rune), true
	case resyntax.OpCharClass, resyntax.OpAnyChar, resyntax.OpAnyCharNotNL:
		return 1, true
	default: // an anchor, or a combination that is no longer than all its parts
		for _, sub := range r.Sub {
			more, ok := longestMatch(sub)
			if !ok {
				return 0, false
			}
			n += more
		}
		return n, true
	}
}

// Group returns a group of the first match.
func (s *Searcher) Group(text []byte, g int) (found []byte, ok bool) {
	from := bytes.Index(text, s.literal)
	if from < 0 {
		return nil, false
	}
	// The character before the earliest possible start stays, so that ^ and \b see what precedes a match.
	for n := 0; n <= s.lead && from > 0; n++ {
		_, size := utf8.DecodeLastRune(text[:from])
		from -= size
	}
	start, end := -1, -1
	if s.simple != nil && len(text)-from <= maxSimpleText {
		start, end = s.simple.group(text, from, g)
	} else if at := s.FindSubmatchIndex(text[from:]); at != nil && at[2*g] >= 0 {
		start, end = from+at[2*g], from+at[2*g+1]
	}
	if start < 0 {
		return nil, false
	}
	return text[start:end], true
}

// ReplaceAll replaces each match by a template. Java, unlike package regexp, also finds an empty match directly after
// another match. A pattern that matches the empty text in every context has one there.
func ReplaceAll(r *regexp.Regexp, text, template string) string {
	empty := r.FindStringSubmatchIndex("")
	if empty == nil || hasAnchor(r) {
		return r.ReplaceAllString(text, template)
	}
	var out []byte
	done, matches := 0, r.FindAllStringSubmatchIndex(text, -1)
	for i, m := range matches {
		out = r.ExpandString(append(out, text[done:m[0]]...), template, text, m)
		done = m[1]
		if m[1] > m[0] && (i+1 == len(matches) || matches[i+1][0] > done) {
			out = r.ExpandString(out, template, "", empty)
		}
	}
	return string(append(out, text[done:]...))
}

func hasAnchor(r *regexp.Regexp) bool {
	var anchored func(r *resyntax.Regexp) bool
	anchored = func(r *resyntax.Regexp) bool {
		return r.Op >= resyntax.OpBeginLine && r.Op <= resyntax.OpNoWordBoundary || slices.ContainsFunc(r.Sub, anchored)
	}
	tree, err := resyntax.Parse(r.String(), resyntax.Perl)
	return err != nil || anchored(tree)
}
