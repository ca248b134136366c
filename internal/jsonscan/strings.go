package jsonscan

import (
	"encoding/binary"
	"math/bits"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// This file reads JSON strings. Most have no escapes and only ASCII, so Special looks at 16 bytes at a time for the
// first byte that needs attention, and such a string is returned without a copy.

const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// specialByWords returns the index from i on of the first byte that a string cannot just
// be copied over: a quote, a backslash, a control character, or what is not ASCII.
// It is len(src) if there is none. It is the portable form of Special.
func specialByWords(src []byte, i int) int {
	for len(src)-i >= 16 {
		w, x := binary.LittleEndian.Uint64(src[i:]), binary.LittleEndian.Uint64(src[i+8:])
		m, k := flags(w), flags(x)
		if (m|k)&highs == 0 {
			i += 16
			continue
		}
		if m &= highs; m != 0 {
			return i + bits.TrailingZeros64(m)>>3
		}
		return i + 8 + bits.TrailingZeros64(k&highs)>>3
	}
	if len(src)-i >= 8 {
		if m := flags(binary.LittleEndian.Uint64(src[i:])) & highs; m != 0 {
			return i + bits.TrailingZeros64(m)>>3
		}
		i += 8
	}
	for i < len(src) && src[i] >= ' ' && src[i] != '"' && src[i] != '\\' && src[i] < utf8.RuneSelf {
		i++
	}
	return i
}

// flags sets the high bit of every byte of w that Special looks for. In the
// lowest byte that is flagged the test is exact; borrows only reach higher ones.
func flags(w uint64) uint64 {
	return ((w ^ '"'*ones) - ones) | ((w ^ '\\'*ones) - ones) | (w - ' '*ones) | w
}

// String reads the string at i, which must be UTF-8. The result is valid until the next string is read. what names the
// expected value in the error.
func (r *Scanner) String(i int, what string) (s []byte, next int) {
	src := r.Src
	if i >= len(src) || src[i] != '"' {
		return nil, r.Want(i, what)
	}
	start := i + 1
	end := Special(src, start)
	if end < len(src) && src[end] == '"' {
		return src[start:end], end + 1
	}
	for end < len(src) && src[end] >= utf8.RuneSelf { // UTF-8 without escapes
		for end < len(src) && src[end] >= utf8.RuneSelf {
			end++
		}
		end = Special(src, end)
	}
	if end < len(src) && src[end] == '"' && utf8.Valid(src[start:end]) {
		return src[start:end], end + 1
	}
	return r.unquote(start)
}

// unquote reads a string from behind its opening quote with everything that may
// be in one.
func (r *Scanner) unquote(i int) (s []byte, next int) {
	src, out := r.Src, r.scratch[:0]
	for {
		j := Special(src, i)
		out = append(out, src[i:j]...)
		if i = j; i >= len(src) {
			return nil, r.Fail(i, "the string does not end")
		}
		switch c := src[i]; {
		case c == '"':
			r.scratch = out
			if out == nil {
				out = []byte{}
			}
			return out, i + 1
		case c < ' ':
			return nil, r.Fail(i, "control character "+strconv.QuoteRune(rune(c))+" in a string")
		case c >= utf8.RuneSelf:
			c, size := utf8.DecodeRune(src[i:])
			if c == utf8.RuneError && size == 1 {
				return nil, r.Fail(i, NotUTF8(src[i:]))
			}
			out = utf8.AppendRune(out, c)
			i += size
		default: // a backslash
			c, size := unescape(src[i:])
			if size == 0 {
				return nil, r.Fail(i, "bad escape in a string")
			}
			out = utf8.AppendRune(out, c)
			i += size
		}
	}
}

// unescape reads the escape at the beginning of b, two for a pair of surrogates;
// size is 0 if it is none.
func unescape(b []byte) (c rune, size int) {
	if len(b) < 2 {
		return 0, 0
	}
	switch b[1] {
	case '"', '\\', '/':
		return rune(b[1]), 2
	case 'b':
		return '\b', 2
	case 'f':
		return '\f', 2
	case 'n':
		return '\n', 2
	case 'r':
		return '\r', 2
	case 't':
		return '\t', 2
	case 'u':
		c, ok := hex4(b)
		if !ok {
			return 0, 0
		}
		if utf16.IsSurrogate(c) {
			if low, ok := hex4(b[6:]); ok {
				if pair := utf16.DecodeRune(c, low); pair != utf8.RuneError {
					return pair, 12
				}
			}
			return utf8.RuneError, 6
		}
		return c, 6
	}
	return 0, 0
}

// hex4 reads \u and four digits at the beginning of b.
func hex4(b []byte) (c rune, ok bool) {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0, false
	}
	for _, d := range b[2:6] {
		switch {
		case d-'0' <= 9:
			d -= '0'
		case d|0x20 >= 'a' && d|0x20 <= 'f':
			d = d | 0x20 - 'a' + 10
		default:
			return 0, false
		}
		c = c<<4 | rune(d)
	}
	return c, true
}
