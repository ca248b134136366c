package spark

import (
	"errors"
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
func (p Pattern) HasFraction() bool { return p.has('S') }

func (p Pattern) has(letter byte) bool {
	return slices.ContainsFunc(p, func(s sign) bool { return s.letter == letter })
}

// CheckZone refuses a pattern by which Spark does not write a zone, or writes a name that is not known here.
func (p Pattern) CheckZone(zone *time.Location) error {
	for _, s := range p {
		switch {
		case s.letter == 'V' && s.n == 1:
			return errors.New("the pattern letter V must be doubled: write VV")
		case s.letter == 'z' && zoneText(time.Unix(0, 0).In(zone), s.n == 4) == "":
			return fmt.Errorf("the pattern letter z has no name for the zone %s: write VV or XXX", zone)
		}
	}
	return nil
}

// signLengths are the letters that patterns know, with the most of each.
var signLengths = map[byte]int{
	'y': 6, 'M': 4, 'd': 2, 'H': 2, 'h': 2, 'm': 2, 's': 2, 'S': 9, 'a': 1, 'E': 4, 'X': 5, 'D': 3, 'Q': 4,
	'L': 4, 'q': 4, 'k': 2, 'K': 2, 'F': 1, 'G': 4, 'x': 5, 'Z': 5, 'z': 4, 'V': 2, 'O': 4,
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
			if n > signLengths[c] && strings.IndexByte(more, c) < 0 || c == 'O' && n != 1 && n != 4 {
				cure := "text stands in quotes, 'T'"
				if c == 'Y' {
					cure = "write yyyy for the year"
				}
				return nil, fmt.Errorf("date pattern %q: %s is not known; %s", p, p[i:i+n], cure)
			}
			s := sign{letter: c, n: n}
			switch c {
			case 'L':
				s.letter = 'M'
			case 'Z':
				s = [...]sign{3: {letter: 'x', n: 2}, 4: {letter: 'O', n: 4}, 5: {letter: 'X', n: 5}}[max(n, 3)]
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

// AppendTime writes a time by a pattern, in its own zone.
func AppendTime(b []byte, t time.Time, signs Pattern) []byte {
	year, month, day := t.Date()
	for _, s := range signs {
		switch s.letter {
		case 0:
			b = append(b, s.text...)
		case 'y':
			if year < 1 && signs.has('G') {
				year = 1 - year
			}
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

// appendRareField writes the fields that AppendTime leaves out.
func appendRareField(b []byte, t time.Time, s sign) []byte {
	_, offset := t.Zone()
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
		return append(b, eras[s.n/4][min(max(t.Year(), 0), 1)]...)
	case 'X', 'x':
		if offset == 0 && s.letter == 'X' {
			return append(b, 'Z')
		}
		return appendOffset(b, offset, s.n)
	case 'V':
		return append(b, t.Location().String()...)
	case 'z':
		return append(b, zoneText(t, s.n == 4)...)
	case 'O':
		text := string(appendOffset(nil, offset, 5))
		switch {
		case offset == 0:
			text = ""
		case s.n == 1:
			text = text[:1] + strings.TrimPrefix(strings.TrimSuffix(text[1:], ":00"), "0")
		}
		return append(append(b, "GMT"...), text...)
	}
	return b // a bracket
}

// eras has the short and the long names of the time before year 1, and of the time since.
var eras = [2][2]string{{"BC", "AD"}, {"Before Christ", "Anno Domini"}}

// appendOffset writes seconds as so many letters x do: +01[30], +0130, +01:30, +0130[15] or +01:30[:15].
func appendOffset(b []byte, offset, letters int) []byte {
	sign, separator := byte('+'), ""
	if offset < 0 {
		sign, offset = '-', -offset
	}
	if letters == 3 || letters == 5 {
		separator = ":"
	}
	b = appendPadded(append(b, sign), offset/3600, 2)
	if letters > 1 || offset/60%60 != 0 {
		b = appendPadded(append(b, separator...), offset/60%60, 2)
	}
	if letters > 3 && offset%60 != 0 {
		b = appendPadded(append(b, separator...), offset%60, 2)
	}
	return b
}

// zoneText returns the name of a time's zone, or nothing if the zone data lacks it. Like Java, it uses the present
// names for all times.
func zoneText(t time.Time, long bool) string {
	present := time.Date(2025, time.January, 15, 0, 0, 0, 0, t.Location())
	if present.IsDST() != t.IsDST() {
		present = present.AddDate(0, 6, 0)
	}
	if present.IsDST() != t.IsDST() {
		present = t
	}
	name, _ := present.Zone()
	switch {
	case name == "Z" || strings.Contains(name, ":"): // an offset
		return name
	case long:
		return map[string]string{"UTC": "Coordinated Universal Time"}[name]
	case strings.ContainsAny(name, "+-"):
		return ""
	}
	return name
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

// AppendTime writes an instant by a pattern, in this zone.
func (z *LocalTime) AppendTime(b []byte, instant int64, signs Pattern) []byte {
	if slices.ContainsFunc(signs, func(s sign) bool { return strings.IndexByte("XxVzO", s.letter) >= 0 }) {
		return AppendTime(b, time.UnixMicro(instant).In(z.zone), signs)
	}
	return AppendTime(b, z.wallClock(instant), signs)
}
