package regex

import (
	"bytes"
	resyntax "regexp/syntax"
	"slices"
	"unicode"
	"unicode/utf8"
)

// A simplePattern is a regular expression that needs no backtracking, as most that cut a field out of a text are. It
// lists its alternatives in their order of preference, each as a plain sequence of steps.
type simplePattern [][]patternStep

// A patternStep is a literal, the bound of a group, an anchor, a character of a class, or a run of them (OpStar).
type patternStep struct {
	op      resyntax.Op
	literal []byte
	class   []rune // pairs of the first and the last character of a range
	bound   int    // twice the group at its start, and one more at its end
}

const (
	maxAlternatives = 8
	// maxSimpleText bounds the texts for a simplePattern, whose time can grow with the square of their length.
	maxSimpleText = 256
)

// simplify returns nil for an expression that is not simple.
func simplify(r *resyntax.Regexp) simplePattern {
	p := expand(&resyntax.Regexp{Op: resyntax.OpCapture, Sub: []*resyntax.Regexp{r}})
	for _, steps := range p {
		for i, run := range steps {
			if run.op != resyntax.OpStar {
				continue
			}
			// A run must not have to give back characters to what follows it.
			rest := steps[i+1:]
			next := slices.IndexFunc(rest, func(s patternStep) bool { return s.op != resyntax.OpCapture })
			if next < 0 || rest[next].op == resyntax.OpEndText {
				continue
			}
			if first, _ := utf8.DecodeRune(rest[next].literal); rest[next].op != resyntax.OpLiteral || run.has(first) {
				return nil
			}
		}
	}
	return p
}

func expand(r *resyntax.Regexp) (p simplePattern) {
	one := func(steps ...patternStep) simplePattern { return simplePattern{steps} }
	switch class := classOf(r); {
	case r.Flags&resyntax.NonGreedy != 0:
	case r.Op == resyntax.OpLiteral && r.Flags&resyntax.FoldCase == 0 && !slices.Contains(r.Rune, utf8.RuneError):
		return one(patternStep{op: r.Op, literal: []byte(string(r.Rune))})
	case class != nil:
		return one(patternStep{op: resyntax.OpCharClass, class: class})
	case r.Op == resyntax.OpBeginText || r.Op == resyntax.OpEndText:
		return one(patternStep{op: r.Op})
	case r.Op == resyntax.OpStar && classOf(r.Sub[0]) != nil:
		return one(patternStep{op: r.Op, class: classOf(r.Sub[0])})
	case r.Op == resyntax.OpPlus && classOf(r.Sub[0]) != nil:
		return followed(expand(r.Sub[0]), one(patternStep{op: resyntax.OpStar, class: classOf(r.Sub[0])}))
	case r.Op == resyntax.OpCapture:
		start, end := patternStep{op: r.Op, bound: 2 * r.Cap}, patternStep{op: r.Op, bound: 2*r.Cap + 1}
		return followed(followed(one(start), expand(r.Sub[0])), one(end))
	case r.Op == resyntax.OpConcat:
		p = one()
		for _, sub := range r.Sub {
			p = followed(p, expand(sub))
		}
	case r.Op == resyntax.OpAlternate:
		for _, sub := range r.Sub {
			more := expand(sub)
			if more == nil {
				return nil
			}
			p = append(p, more...)
		}
	}
	return p
}

// followed returns each alternative of a with each of b after it, or nil if one is nil or they are too many.
func followed(a, b simplePattern) (p simplePattern) {
	if len(a)*len(b) > maxAlternatives {
		return nil
	}
	for _, first := range a {
		for _, second := range b {
			p = append(p, slices.Concat(first, second))
		}
	}
	return p
}

func classOf(r *resyntax.Regexp) []rune {
	switch r.Op {
	case resyntax.OpCharClass:
		return r.Rune
	case resyntax.OpAnyCharNotNL:
		return []rune{0, '\n' - 1, '\n' + 1, unicode.MaxRune}
	default:
		return nil
	}
}

func (s *patternStep) has(r rune) bool {
	for i := 0; i < len(s.class) && s.class[i] <= r; i += 2 {
		if r <= s.class[i+1] {
			return true
		}
	}
	return false
}

// group returns the bounds of a group in the first match from a position on. They are -1 if there is none.
func (p simplePattern) group(text []byte, from, g int) (start, end int) {
	for {
		for _, steps := range p {
			if bounds, ok := matchSteps(steps, text, from, g); ok {
				return bounds[0], bounds[1]
			}
		}
		if from == len(text) {
			return -1, -1
		}
		_, size := utf8.DecodeRune(text[from:])
		from += size
	}
}

func matchSteps(steps []patternStep, text []byte, at, g int) (bounds [2]int, ok bool) {
	bounds, ok = [2]int{-1, -1}, true
	for i := 0; i < len(steps) && ok; i++ {
		switch s := &steps[i]; s.op {
		case resyntax.OpCapture:
			if s.bound/2 == g {
				bounds[s.bound%2] = at
			}
		case resyntax.OpLiteral:
			ok = bytes.HasPrefix(text[at:], s.literal)
			at += len(s.literal)
		case resyntax.OpBeginText:
			ok = at == 0
		case resyntax.OpEndText:
			ok = at == len(text)
		case resyntax.OpCharClass:
			r, size := utf8.DecodeRune(text[at:])
			ok, at = size > 0 && s.has(r), at+size
		default: // a run
			for r, size := utf8.DecodeRune(text[at:]); size > 0 && s.has(r); r, size = utf8.DecodeRune(text[at:]) {
				at += size
			}
		}
	}
	return bounds, ok
}
