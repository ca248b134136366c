package spark

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A sign is a run of one letter of a date pattern, or text that stands for itself.
type sign struct {
	letter byte // 0: text
	n      int  // letters; of [, the signs of the optional section
	text   string
}

// A Pattern is a parsed date pattern.
type Pattern []sign

// HasFraction reports whether the pattern shows parts of a second.
func (p Pattern) HasFraction() bool {
	return slices.ContainsFunc(p, func(s sign) bool { return s.letter == 'S' })
}

// signLengths are the letters that patterns know, with the most of each.
var signLengths = map[byte]int{
	'y': 6, 'M': 4, 'd': 2, 'H': 2, 'h': 2, 'm': 2, 's': 2, 'S': 9, 'a': 1, 'E': 4, 'X': 3, 'D': 3, 'Q': 4,
	'L': 4, 'q': 4, 'k': 2, 'K': 2, 'F': 1, 'G': 3, 'x': 3, 'Z': 3, 'z': 3, 'V': 2, 'O': 1,
}

func (s sign) isNumber() bool {
	return strings.IndexByte("ydDHhkKmsS", s.letter) >= 0 || s.letter == 'M' && s.n <= 2
}

// ParsePattern reads a pattern such as yyyy-MM-dd'T'HH:mm.
func ParsePattern(p string) (Pattern, error) { return ParsePatternWith(p, "") }

// ParsePatternWith is ParsePattern with further letters, of any length.
func ParsePatternWith(p, more string) (signs Pattern, err error) {
	literal := func(t string) {
		if k := len(signs) - 1; k >= 0 && signs[k].letter == 0 {
			signs[k].text += t
		} else {
			signs = append(signs, sign{text: t})
		}
	}
	var open []int // the optional sections
	for i := 0; i < len(p); {
		c := p[i]
		switch {
		case c == '[':
			open, signs = append(open, len(signs)), append(signs, sign{letter: c})
			i++
		case c == ']' && len(open) > 0:
			start := open[len(open)-1]
			signs[start].n = len(signs) - start
			open, signs = open[:len(open)-1], append(signs, sign{letter: c})
			i++
		case c == '\'':
			end := strings.IndexByte(p[i+1:], '\'')
			switch {
			case end < 0:
				return nil, fmt.Errorf("date pattern %q: a quote is not closed", p)
			case end == 0:
				literal("'")
			default:
				literal(p[i+1 : i+1+end])
			}
			i += end + 2
			if end > 0 && strings.HasPrefix(p[i:], "'") { // a doubled quote within quotes
				literal("'")
			}
		case c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z':
			n := 1
			for i+n < len(p) && p[i+n] == c {
				n++
			}
			if n > signLengths[c] && strings.IndexByte(more, c) < 0 {
				return nil, fmt.Errorf("date pattern %q: %s is not known; text stands in quotes, 'T'", p, p[i:i+n])
			}
			s := sign{letter: c, n: n}
			switch c {
			case 'L':
				s.letter = 'M'
			case 'Z':
				s = sign{letter: 'x', n: 2}
			}
			signs = append(signs, s)
			i += n
		default:
			literal(p[i : i+1])
			i++
		}
	}
	return signs, nil
}

// AppendTime writes a time by a pattern.
func AppendTime(b []byte, t time.Time, signs Pattern) []byte {
	year, month, day := t.Date()
	for _, s := range signs {
		switch s.letter {
		case 0:
			b = append(b, s.text...)
		case 'y':
			switch {
			case s.n == 2:
				b = appendPadded(b, max(year, -year)%100, s.n)
			case year < 0:
				b = appendPadded(append(b, '-'), -year, s.n)
			case year > 9999 && s.n == 4:
				b = appendPadded(append(b, '+'), year, s.n)
			default:
				b = appendPadded(b, year, s.n)
			}
		case 'M':
			if s.n > 2 {
				b = t.AppendFormat(b, []string{"Jan", "January"}[s.n-3])
			} else {
				b = appendPadded(b, int(month), s.n)
			}
		case 'd':
			b = appendPadded(b, day, s.n)
		case 'D':
			b = appendPadded(b, t.YearDay(), s.n)
		case 'Y': // Weeks start on Sunday, and each belongs to the year of its Saturday.
			weekYear := t.AddDate(0, 0, int(time.Saturday-t.Weekday())).Year()
			if s.n == 2 {
				weekYear %= 100
			}
			b = appendPadded(b, weekYear, s.n)
		case 'w':
			b = appendPadded(b, (t.AddDate(0, 0, int(time.Saturday-t.Weekday())).YearDay()+6)/7, s.n)
		case 'H':
			b = appendPadded(b, t.Hour(), s.n)
		case 'h':
			b = appendPadded(b, (t.Hour()+11)%12+1, s.n)
		case 'm':
			b = appendPadded(b, t.Minute(), s.n)
		case 's':
			b = appendPadded(b, t.Second(), s.n)
		case 'S':
			b = appendPadded(b, t.Nanosecond(), 9)[:len(b)+s.n]
		case 'a':
			b = t.AppendFormat(b, "PM")
		case 'E':
			if s.n == 4 {
				b = t.AppendFormat(b, "Monday")
			} else {
				b = t.AppendFormat(b, "Mon")
			}
		default:
			b = appendRareField(b, t, s)
		}
	}
	return b
}

// appendRareField writes the fields that AppendTime leaves out. Times are in UTC.
func appendRareField(b []byte, t time.Time, s sign) []byte {
	switch s.letter {
	case 'Q', 'q':
		quarter := (int(t.Month()) + 2) / 3
		switch s.n {
		case 3:
			return appendPadded(append(b, 'Q'), quarter, 1)
		case 4:
			return append(b, [...]string{"1st", "2nd", "3rd", "4th"}[quarter-1]+" quarter"...)
		}
		return appendPadded(b, quarter, s.n)
	case 'k':
		return appendPadded(b, (t.Hour()+23)%24+1, s.n)
	case 'K':
		return appendPadded(b, t.Hour()%12, s.n)
	case 'F':
		return appendPadded(b, (t.Day()-1)%7+1, s.n)
	case 'G':
		if t.Year() < 1 {
			return append(b, "BC"...)
		}
		return append(b, "AD"...)
	case 'X':
		return append(b, 'Z')
	case 'x':
		return append(b, [...]string{"+00", "+0000", "+00:00"}[s.n-1]...)
	case 'z', 'V':
		return append(b, "UTC"...)
	case 'O':
		return append(b, "GMT"...)
	}
	return b // a bracket
}

// appendPadded writes a number with leading zeros, so that it has at least width characters.
func appendPadded(b []byte, x, width int) []byte {
	if x < 0 {
		b, x, width = append(b, '-'), -x, width-1
	}
	for limit := 10; width > 1; limit, width = limit*10, width-1 {
		if x < limit {
			b = append(b, '0')
		}
	}
	return strconv.AppendInt(b, int64(x), 10)
}
