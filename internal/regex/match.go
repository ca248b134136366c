package regex

import (
	"bytes"
	"fmt"
	"slices"
)

// String returns the source of the expression.
func (r *Java) String() string { return r.source }

// Match reports whether the expression matches anywhere in a text.
func (r *Java) Match(text []byte) (bool, error) {
	if r.isLinear(text) {
		return r.linear.Match(text), nil
	}
	found, err := r.FindAll(text, 1)
	return found != nil, err
}

// Group returns a group of the first match.
func (r *Java) Group(text []byte, g int) (found []byte, ok bool, err error) {
	if r.isLinear(text) {
		found, ok = r.linear.Group(text, g)
		return found, ok, nil
	}
	all, err := r.FindAll(text, 1)
	if err != nil || all == nil {
		return nil, false, err
	}
	return GroupText(text, all[0], g), all[0][2*g] >= 0, nil
}

// Groups returns the name of each group from group 1 on. It is empty for a group without a name.
func (r *Java) Groups() []string { return r.groups }

// Matches returns the bounds of the groups of the first n matches, or of all if n is negative. It fails if a match
// backtracks for too long.
func (r *Java) Matches(text string, n int) ([][]int, error) { return r.FindAll([]byte(text), n) }

// Replace replaces the first n matches, or all if n is negative. A replacement can refer to groups, as in $1.
func (r *Java) Replace(text string, n int, replacement func(bounds []int) (string, error)) (string, error) {
	in := []byte(text)
	all, err := r.FindAll(in, n)
	if err != nil {
		return "", err
	}
	var out []byte
	done := 0
	for _, bounds := range all {
		template, err := replacement(bounds)
		if err != nil {
			return "", err
		}
		out, err = r.Expand(append(out, in[done:bounds[0]]...), []byte(template), in, bounds)
		if err != nil {
			return "", err
		}
		done = bounds[1]
	}
	return string(Mended(append(out, in[done:]...))), nil
}

// GroupText returns a group of a match, which is empty if it took no part.
func GroupText(text []byte, bounds []int, g int) []byte {
	return text[max(bounds[2*g], 0):max(bounds[2*g+1], 0)]
}

// Mended replaces each half of a character by a question mark, as Java does. See FindAll.
func Mended(text []byte) []byte { return bytes.ToValidUTF8(text, []byte("?")) }

// Expand appends a replacement. $1 ends before the digit that would name no group.
func (r *Java) Expand(out, template, text []byte, bounds []int) ([]byte, error) {
	for rest := template; len(rest) > 0; {
		first, g := rest[0], -1
		rest = rest[1:]
		switch {
		case first != '\\' && first != '$':
			out = append(out, first)
			continue
		case len(rest) == 0:
		case first == '\\':
			out, rest = append(out, rest[0]), rest[1:]
			continue
		case rest[0] == '{':
			name, after, closed := bytes.Cut(rest[1:], []byte("}"))
			if at := slices.Index(r.groups, string(name)); closed && len(name) > 0 && at >= 0 {
				g, rest = at+1, after
			}
		default:
			for len(rest) > 0 && rest[0]-'0' <= 9 && 10*max(g, 0)+int(rest[0]-'0') <= len(r.groups) {
				g, rest = 10*max(g, 0)+int(rest[0]-'0'), rest[1:]
			}
		}
		if g < 0 {
			return nil, fmt.Errorf(`the replacement %q names no group of %q: write \$ for a dollar sign and \\ for a backslash`,
				template, r.source)
		}
		out = append(out, GroupText(text, bounds, g)...)
	}
	return out, nil
}

// Split yields at most limit parts of a text, or all if that is negative.
func (r *Java) Split(text []byte, limit int, yield func([]byte)) error {
	if len(text) == 0 {
		yield(nil)
		return nil
	}
	if r.linear != nil {
		if literal, _ := r.linear.LiteralPrefix(); literal == r.source {
			for _, part := range bytes.SplitN(text, []byte(literal), limit) {
				yield(part)
			}
			return nil
		}
	}
	all, err := r.FindAll(text, -1)
	done := 0
	for _, m := range all {
		if m[1] > 0 && limit != 1 {
			yield(Mended(text[done:m[0]]))
			done, limit = m[1], limit-1
		}
	}
	yield(Mended(text[done:]))
	return err
}
