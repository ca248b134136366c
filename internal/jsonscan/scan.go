// Package jsonscan is Weir's scanner for strict JSON (RFC 8259). It is for code that is too hot for encoding/json, or
// that needs the text of values: the codecs of formats/jsoncodec, the Delta log, and the JSON functions of SQL.
//
// A Scanner keeps no position. Each method takes the index of a value's first byte, and returns the index after the
// value, or -1 after it has recorded an error. So callers can mix it with their own fast paths.
//
// Concurrency: a Scanner belongs to one goroutine.
//
// Durability: none.
package jsonscan

import "strconv"

// MaxDepth limits the nesting of arrays and objects, so that a hostile text cannot overflow the stack.
const MaxDepth = 1000

// A Scanner reads the text Src.
type Scanner struct {
	Src   []byte
	Depth int // the number of open arrays and objects; it is not restored after an error

	// Offset, Message and Path describe the last error. Path leads to the value, as in ".items[2]".
	Offset  int
	Message string
	Path    string

	scratch []byte // holds the last string that had escapes
}

// Fail records an error at i, and returns -1.
func (r *Scanner) Fail(i int, msg string) int {
	r.Offset, r.Message, r.Path = i, msg, ""
	return -1
}

// Want is Fail for a value of another kind than the expected one.
func (r *Scanner) Want(i int, what string) int {
	return r.Fail(i, "want "+what+", found "+r.Describe(i))
}

// FailIn puts a step before the path of the recorded error, and returns -1.
func (r *Scanner) FailIn(step string) int {
	if len(r.Path) < 200 {
		r.Path = step + r.Path
	}
	return -1
}

// Describe names the kind of the value at i, for messages.
func (r *Scanner) Describe(i int) string {
	if i >= len(r.Src) {
		return "the end"
	}
	switch c := r.Src[i]; c {
	case '"':
		return "a string"
	case '{':
		return "an object"
	case '[':
		return "an array"
	case 't', 'f':
		return "a boolean"
	case 'n':
		return "null"
	default:
		if c == '-' || c-'0' <= 9 {
			return "a number"
		}
		return strconv.QuoteRune(rune(c))
	}
}

// Enter counts the array or object at i, and fails if it is nested too deeply. The caller decrements Depth at its end.
func (r *Scanner) Enter(i int) bool {
	if r.Depth++; r.Depth > MaxDepth {
		r.Fail(i, "nested more than "+strconv.Itoa(MaxDepth)+" deep")
		return false
	}
	return true
}

// SkipSpace returns the index of the first byte from i on that is not white
// space.
func SkipSpace(src []byte, i int) int {
	for i < len(src) && (src[i] == ' ' || src[i] == '\n' || src[i] == '\t' || src[i] == '\r') {
		i++
	}
	return i
}

// Elements calls each for the index of every element of the array at i.
func (r *Scanner) Elements(i int, each func(i int) int) int {
	src := r.Src
	if i >= len(src) || src[i] != '[' {
		return r.Want(i, "an array")
	}
	if !r.Enter(i) {
		return -1
	}
	if i = SkipSpace(src, i+1); i < len(src) && src[i] == ']' {
		r.Depth--
		return i + 1
	}
	for k := 0; ; k++ {
		if i = each(i); i < 0 {
			return r.FailIn("[" + strconv.Itoa(k) + "]")
		}
		if i = SkipSpace(src, i); i >= len(src) {
			return r.Fail(i, "the array does not end")
		}
		if src[i] == ']' {
			r.Depth--
			return i + 1
		}
		if src[i] != ',' {
			return r.Fail(i, "want a comma or the end of the array, found "+r.Describe(i))
		}
		i = SkipSpace(src, i+1)
	}
}

// Members calls each for every member of the object at i, with its name, where that begins, and where its value begins.
// The function returns the end of the value, or -1. The name is valid until the next string is read.
func (r *Scanner) Members(i int, each func(name []byte, at, value int) int) int {
	src := r.Src
	if i >= len(src) || src[i] != '{' {
		return r.Want(i, "an object")
	}
	if i = SkipSpace(src, i+1); i < len(src) && src[i] == '}' {
		return i + 1
	}
	for {
		name, end := r.String(i, "a field name")
		if end < 0 {
			return -1
		}
		if end = SkipSpace(src, end); end >= len(src) || src[end] != ':' {
			return r.Want(end, "a colon")
		}
		if i = each(name, i, SkipSpace(src, end+1)); i < 0 {
			return -1
		}
		switch i = SkipSpace(src, i); {
		case i < len(src) && src[i] == '}':
			return i + 1
		case i >= len(src) || src[i] != ',':
			return r.Want(i, "a comma or the end of the object")
		}
		i = SkipSpace(src, i+1)
	}
}

// Number returns the end of the number that begins at i, by JSON's grammar.
func (r *Scanner) Number(i int) int {
	src, start := r.Src, i
	digits := func() bool {
		at := i
		for i < len(src) && src[i]-'0' <= 9 {
			i++
		}
		return i > at
	}
	if i < len(src) && src[i] == '-' {
		i++
	}
	if i < len(src) && src[i] == '0' {
		i++
	} else if !digits() {
		return r.Want(start, "a number")
	}
	if i < len(src) && src[i] == '.' {
		if i++; !digits() {
			return r.Fail(start, "a number has no digits behind its point")
		}
	}
	if i < len(src) && src[i]|0x20 == 'e' {
		if i++; i < len(src) && (src[i] == '-' || src[i] == '+') {
			i++
		}
		if !digits() {
			return r.Fail(start, "a number has no digits in its exponent")
		}
	}
	return i
}

// Literal returns the end of lit at i.
func (r *Scanner) Literal(i int, lit string) int {
	if len(r.Src)-i < len(lit) || string(r.Src[i:i+len(lit)]) != lit {
		return r.Fail(i, "unexpected "+r.Describe(i)+", is it "+lit+"?")
	}
	return i + len(lit)
}

// Skip checks the value at i and returns its end. Like encoding/json, it accepts strings that are not UTF-8.
func (r *Scanner) Skip(i int) int {
	src := r.Src
	if i >= len(src) {
		return r.Want(i, "a value")
	}
	switch src[i] {
	case '"':
		return r.skipString(i + 1)
	case 't':
		return r.Literal(i, "true")
	case 'f':
		return r.Literal(i, "false")
	case 'n':
		return r.Literal(i, "null")
	case '{', '[':
		return r.skipMembers(i)
	}
	return r.Number(i)
}

func (r *Scanner) skipString(i int) int {
	src := r.Src
	for {
		if i = Special(src, i); i >= len(src) {
			return r.Fail(i, "the string does not end")
		}
		switch c := src[i]; {
		case c == '"':
			return i + 1
		case c == '\\':
			_, size := unescape(src[i:])
			if size == 0 {
				return r.Fail(i, "bad escape in a string")
			}
			i += size
		case c < ' ':
			return r.Fail(i, "control character "+strconv.QuoteRune(rune(c))+" in a string")
		default:
			i++
		}
	}
}

// skipMembers passes over an object or array.
func (r *Scanner) skipMembers(i int) int {
	src := r.Src
	if !r.Enter(i) {
		return -1
	}
	object, end := src[i] == '{', src[i]+2 // '{' and '}', '[' and ']' are 2 apart
	if i = SkipSpace(src, i+1); i < len(src) && src[i] == end {
		r.Depth--
		return i + 1
	}
	for {
		if object {
			if i >= len(src) || src[i] != '"' {
				return r.Want(i, "a field name")
			}
			if i = r.skipString(i + 1); i < 0 {
				return -1
			}
			if i = SkipSpace(src, i); i >= len(src) || src[i] != ':' {
				return r.Fail(i, "want a colon, found "+r.Describe(i))
			}
			i = SkipSpace(src, i+1)
		}
		if i = r.Skip(i); i < 0 {
			return -1
		}
		if i = SkipSpace(src, i); i >= len(src) {
			return r.Fail(i, "the value does not end")
		}
		if src[i] == end {
			r.Depth--
			return i + 1
		}
		if src[i] != ',' {
			return r.Fail(i, "want a comma, found "+r.Describe(i))
		}
		i = SkipSpace(src, i+1)
	}
}

// Start returns the index at which the value of a JSON text begins. Messages can have a byte order mark, as .NET writes
// them, and so can the lines of files that were joined.
func Start(src []byte) int {
	if len(src) > 2 && string(src[:3]) == "\ufeff" {
		return SkipSpace(src, 3)
	}
	return SkipSpace(src, 0)
}
