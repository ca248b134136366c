package el

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf16"

	"github.com/weirstream/weir/internal/regex"
)

// length counts UTF-16 units, as all lengths and positions of the language do.
func length(text string) (units int) {
	for _, c := range text {
		units += utf16.RuneLen(c)
	}
	return units
}

// Slice returns the UTF-16 units of a text between two positions. Half of a character becomes a question mark.
func Slice(text string, from, to int) string {
	var out strings.Builder
	at := 0
	for _, c := range text {
		size := utf16.RuneLen(c)
		switch inside := min(at+size, to) - max(at, from); {
		case at >= to:
			return out.String()
		case inside == size:
			out.WriteRune(c)
		case inside > 0:
			out.WriteByte('?')
		}
		at += size
	}
	return out.String()
}

// Replace is strings.ReplaceAll, unless that would add more than MaxText.
func Replace(text, old, replacement string) (string, error) {
	if strings.Count(text, old)*(len(replacement)-len(old)) > MaxText {
		return "", ErrLongText
	}
	return strings.ReplaceAll(text, old, replacement), nil
}

func mapping(ifNull any, f func(string) string) *function {
	return &function{takes: "s", ifNull: ifNull, run: pure(func(a values) any { return f(a.text(0)) })}
}

func predicate(holds func(text, other string) bool) *function {
	return &function{takes: "sS", ifNull: false, run: pure(func(a values) any { return a[1] != nil && holds(a.text(0), a.text(1)) })}
}

func position(index func(text, part string) int) *function {
	return &function{takes: "ss", ifNull: int64(-1), run: pure(func(a values) any {
		at := index(a.text(0), a.text(1))
		if at > 0 {
			at = length(a.text(0)[:at])
		}
		return int64(at)
	})}
}

func cut(takes string, index func(text, part string) int, before bool) *function {
	return &function{takes: takes, ifNull: "", run: pure(func(a values) any {
		text, separator := a.text(0), a.text(1)
		switch at := index(text, separator); {
		case at < 0, separator == "":
			return text
		case before:
			return text[:at]
		default:
			return text[at+len(separator):]
		}
	})}
}

// int32 returns an argument that NiFi truncates to 32 bits.
func (a values) int32(i int) int { return int(int32(as[int64](a, i))) }

func substring(a values) any {
	size := length(a.text(0))
	from, to := a.int32(1), size
	if len(a) > 2 {
		to = a.int32(2)
	}
	if from < 0 || to > size {
		return ""
	}
	return Slice(a.text(0), from, to)
}

func pad(left bool) *function {
	return &function{takes: "sIS", optional: 1, run: func(a values) (any, error) {
		text, wanted, fill := a.text(0), as[int64](a, 1), a.text(2)
		switch {
		case wanted <= int64(length(text)), wanted > math.MaxInt32:
			return text, nil
		case wanted > MaxText:
			return nil, ErrLongText
		case fill == "":
			fill = "_"
		}
		missing := int(wanted) - length(text)
		fill = Slice(strings.Repeat(fill, missing/length(fill)+1), 0, missing)
		if left {
			return fill + text, nil
		}
		return text + fill, nil
	}}
}

func repeat(a values) (any, error) {
	switch count := a.int32(1); {
	case count < 1:
		return nil, errors.New("the count must be positive")
	case count*len(a.text(0)) > MaxText:
		return nil, ErrLongText
	default:
		return strings.Repeat(a.text(0), count), nil
	}
}

func search(format string) *function {
	return &function{takes: "sS", ifNull: false, check: compiles(regex.CompileJava), run: func(a values) (any, error) {
		r, err := regex.CompileJava(fmt.Sprintf(format, a.text(1)))
		if err != nil || a[1] == nil {
			return false, err
		}
		found, err := r.Matches(a.text(0), 1)
		return found != nil, err
	}}
}

func replaceMatches(count int) *function {
	return &function{takes: "ssS", check: compiles(regex.CompileJava), run: func(a values) (any, error) {
		r, err := regex.CompileJava(a.text(1))
		if err != nil {
			return nil, err
		}
		added := 0
		return r.Replace(a.text(0), count, func([]int) (string, error) {
			switch added += len(a.text(2)); {
			case a[2] == nil:
				return "", errors.New("the replacement is null")
			case added > MaxText:
				return "", ErrLongText
			}
			return a.text(2), nil
		})
	}}
}

func hasNoField(a values) bool { return a[0] == "" || len(a) > 1 && as[int64](a, 1) < 1 }

func delimitedField(a values) (any, error) {
	if hasNoField(a) {
		return "", nil
	}
	marks := []rune(`,"\`)
	for i := 2; i < min(len(a), 5); i++ {
		if length(a.text(i)) != 1 {
			return nil, fmt.Errorf("%q must be one character", a.text(i))
		}
		marks[i-2] = []rune(a.text(i))[0]
	}
	delimiter, quote, escape := marks[0], marks[1], marks[2]
	if delimiter == quote || delimiter == escape || quote == escape {
		return nil, errors.New("the delimiter, the quote and the escape character must differ")
	}
	var out strings.Builder
	ahead, strips, quoted, escaped := a.int32(1)-1, as[bool](a, 5), false, false
	for _, c := range a.text(0) {
		isQuote := c == quote && !escaped
		if c == delimiter && !escaped && !quoted {
			ahead--
		} else if ahead == 0 && (!strips || !isQuote && c != escape) {
			out.WriteRune(c)
		}
		quoted, escaped = quoted != isQuote, c == escape && !escaped
	}
	return out.String(), nil
}
