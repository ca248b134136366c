package expr

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// A likePattern is a pattern of LIKE, with % and _ as wildcards and a backslash as escape.
type likePattern struct {
	pieces [][]byte // between the % of a pattern that has no other special character
	text   []rune   // of any other pattern
}

func parseLike(pattern string) (*likePattern, error) {
	if strings.ContainsAny(pattern, `_\`) {
		return &likePattern{text: []rune(pattern)}, nil
	}
	return &likePattern{pieces: bytes.Split([]byte(pattern), []byte("%"))}, nil
}

func likeRow(c *Call) error {
	p, err := Prepare(c, 1, parseLike)
	if err != nil {
		return err
	}
	if p.pieces != nil {
		return c.SetBool(inOrder(c.Text(0), p.pieces))
	}
	return c.SetBool(like(c.Text(0), p.text))
}

// inOrder tells whether text begins with the first piece, ends with the last and has the others in between.
func inOrder(text []byte, pieces [][]byte) bool {
	first, last := pieces[0], pieces[len(pieces)-1]
	if len(pieces) == 1 {
		return bytes.Equal(text, first)
	}
	if len(text) < len(first)+len(last) || len(first) > 0 && !bytes.HasPrefix(text, first) || len(last) > 0 && !bytes.HasSuffix(text, last) {
		return false
	}
	text = text[len(first) : len(text)-len(last)]
	for _, p := range pieces[1 : len(pieces)-1] {
		i := bytes.Index(text, p)
		if i < 0 {
			return false
		}
		text = text[i+len(p):]
	}
	return true
}

// like matches any pattern. After a mismatch, the last % takes one more character.
func like(text []byte, p []rune) bool {
	i, j, star, mark := 0, 0, -1, 0
	for i < len(text) {
		r, size := utf8.DecodeRune(text[i:])
		switch {
		case j < len(p) && p[j] == '%':
			star, mark = j, i
			j++
		case j+1 < len(p) && p[j] == '\\' && p[j+1] == r:
			i, j = i+size, j+2
		case j < len(p) && p[j] != '\\' && (p[j] == '_' || p[j] == r):
			i, j = i+size, j+1
		case star >= 0:
			_, size = utf8.DecodeRune(text[mark:])
			mark += size
			i, j = mark, star+1
		default:
			return false
		}
	}
	for j < len(p) && p[j] == '%' {
		j++
	}
	return j == len(p)
}
