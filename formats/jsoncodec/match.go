package jsoncodec

import "encoding/binary"

// A valueClass says what match knows about a value.
type valueClass uint8

const (
	classUnread valueClass = iota // only its start is known
	classText                     // an ASCII string without escapes
	classDigits                   // an integer without a sign
	classScalar                   // null, true, false, or another number without an exponent
)

// vectorBytes is the width of an AVX2 register.
const vectorBytes = 32

// matchPortable compares src from i on with some members of a template, and notes in them where their values are.
// It returns how many members it has passed, all of which have valid values. If one is left, its start is set and its
// value is for the general scanner. The result is -1 if the text between the values differs.
//
// It defines what match does.
func matchPortable(members []templateMember, src []byte, i int) int {
	for k := range members {
		m := &members[k]
		n := len(m.before.key)
		switch rest := len(src) - i; {
		case rest <= n:
			return -1
		case rest >= 8:
			if !m.before.is(src, i, binary.LittleEndian.Uint64(src[i:])) {
				return -1
			}
		case string(src[i:i+n]) != m.before.key:
			return -1
		}
		m.start = i + n
		if src[m.start] == '"' {
			i, m.class = special(src, m.start+1)+1, classText
			if i > len(src) || src[i-1] != '"' {
				return k
			}
		} else {
			i, m.class = scalarEnd(src, m.start)
		}
		if m.class == classUnread || i >= len(src) {
			return k
		}
		m.end = i
	}
	return len(members)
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
