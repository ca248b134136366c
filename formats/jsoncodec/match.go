package jsoncodec

import (
	"encoding/binary"

	"github.com/weirstream/weir/internal/jsonscan"
)

// A valueClass says what match knows about a value. The classes are bits, so that one byte is a set of them.
type valueClass uint8

const (
	classUnread valueClass = 1 << iota // nothing, not even that its key is there
	classText                          // an ASCII string without escapes
	classDigits                        // an integer without a sign
	classScalar                        // null, true, false, or another number without an exponent
)

// vectorBytes is the width of an AVX2 register.
const vectorBytes = 32

// A cursor stands at a value of a record.
type cursor struct {
	start, end int
	limit      int32 // match treats the record as if it ended here; see matchLimit
	class      valueClass
}

// matchPortable moves the cursor of each record past a key and the value behind it, and returns the classes that it has
// found. It passes only valid values. With classUnread, it sets only the start at which the value would be.
//
// It defines what match does.
func matchPortable(key *jsonField, records [][]byte, cursors []cursor) (found valueClass) {
	for k := range cursors {
		c := &cursors[k]
		src, end, class := records[k][:c.limit], 0, classUnread
		c.start = c.end + len(key.key)
		switch {
		case !key.precedesValue(src, c.end):
		case src[c.start] != '"':
			end, class = scalarEnd(src, c.start)
		default:
			end = jsonscan.Special(src, c.start+1) + 1
			if end < len(src) && src[end-1] == '"' {
				class = classText
			}
		}
		if class != classUnread {
			c.end = end
		}
		c.class = class
		found |= class
	}
	return found
}

// precedesValue reports whether src has the key at i, and something behind it.
func (f *jsonField) precedesValue(src []byte, i int) bool {
	switch rest := len(src) - i; {
	case rest <= len(f.key):
		return false
	case rest >= 8:
		return f.is(src, i, binary.LittleEndian.Uint64(src[i:]))
	}
	return string(src[i:i+len(f.key)]) == f.key
}

// scalarEnd returns the end of a literal, or of a number that is shorter than vectorBytes without its sign.
func scalarEnd(src []byte, i int) (int, valueClass) {
	class := classDigits
	switch rest := view(src[i:]); {
	case rest[0]-'0' <= 9:
	case rest[0] == '-':
		i, class = i+1, classScalar
	case len(rest) > 4 && (rest[:4] == "null" || rest[:4] == "true"):
		return i + 4, classScalar
	case len(rest) > 5 && rest[:5] == "false":
		return i + 5, classScalar
	}
	end := digitsEnd(src, i)
	if end == i || src[i] == '0' && end > i+1 {
		return 0, classUnread
	}
	if end < len(src) && src[end] == '.' {
		end, class = digitsEnd(src, end+1), classScalar
	}
	if end == len(src) || end-i >= vectorBytes || src[end-1] == '.' || src[end]|0x20 == 'e' {
		return 0, classUnread
	}
	return end, class
}

func digitsEnd(src []byte, i int) int {
	for i < len(src) && src[i]-'0' <= 9 {
		i++
	}
	return i
}
