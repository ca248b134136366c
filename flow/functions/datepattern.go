package functions

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A sign is a run of one letter of a date pattern, or text that stands for itself.
type sign struct {
	letter byte // 0: text
	n      int
	text   string
}

// signLengths are the letters that patterns know, with the most of each.
var signLengths = map[byte]int{'y': 4, 'M': 4, 'd': 2, 'H': 2, 'h': 2, 'm': 2, 's': 2, 'S': 9, 'a': 1, 'E': 4, 'X': 3, 'D': 3, 'Q': 1}

// datePattern reads a pattern such as yyyy-MM-dd'T'HH:mm.
func datePattern(p string) ([]sign, error) { return patternOf(p, "") }

// patternOf is datePattern with further letters, of any length.
func patternOf(p, more string) (signs []sign, err error) {
	literal := func(t string) {
		if k := len(signs) - 1; k >= 0 && signs[k].letter == 0 {
			signs[k].text += t
		} else {
			signs = append(signs, sign{text: t})
		}
	}
	for i := 0; i < len(p); {
		c := p[i]
		switch {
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
		case c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z':
			n := 1
			for i+n < len(p) && p[i+n] == c {
				n++
			}
			if n > signLengths[c] && strings.IndexByte(more, c) < 0 {
				return nil, fmt.Errorf("date pattern %q: %s is not known; text stands in quotes, 'T'", p, p[i:i+n])
			}
			signs = append(signs, sign{letter: c, n: n})
			i += n
		default:
			literal(p[i : i+1])
			i++
		}
	}
	return signs, nil
}

// appendTime writes a time by a pattern.
func appendTime(b []byte, t time.Time, signs []sign) []byte {
	year, month, day := t.Date()
	for _, s := range signs {
		switch s.letter {
		case 0:
			b = append(b, s.text...)
		case 'y':
			if s.n == 2 {
				b = appendPadded(b, year%100, s.n)
			} else {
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
		case 'Q':
			b = appendPadded(b, (int(month)+2)/3, s.n)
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
		case 'X':
			b = append(b, 'Z') // times are in UTC
		}
	}
	return b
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

var errPattern = errors.New("it is of another form")

// parseTime reads a time by a pattern, all of the text.
func parseTime(text, pattern string) (time.Time, error) {
	signs, err := datePattern(pattern)
	if err != nil {
		return time.Time{}, err
	}
	return parseSigns(text, pattern, signs)
}

func parseSigns(text, pattern string, signs []sign) (time.Time, error) {
	part := map[byte]int{'y': 1970, 'M': 1, 'd': 1}
	rest, zone, afternoon := text, 0, -1
	wrong := func(why error) (time.Time, error) {
		return time.Time{}, fmt.Errorf("%q cannot be read by %q: %w", text, pattern, why)
	}
	for i, s := range signs {
		switch {
		case s.letter == 0:
			var ok bool
			if rest, ok = strings.CutPrefix(rest, s.text); !ok {
				return wrong(errPattern)
			}
		case s.letter == 'a':
			if len(rest) < 2 || !strings.EqualFold(rest[:2], "am") && !strings.EqualFold(rest[:2], "pm") {
				return wrong(errPattern)
			}
			afternoon = strings.Index("ap", strings.ToLower(rest[:1]))
			rest = rest[2:]
		case s.letter == 'M' && s.n > 2:
			m := 1
			name := func() string { return time.Month(m).String() }
			if s.n == 3 {
				name = func() string { return time.Month(m).String()[:3] }
			}
			for m <= 12 && !strings.HasPrefix(rest, name()) {
				m++
			}
			if m > 12 {
				return wrong(errPattern)
			}
			part['M'], rest = m, rest[len(name()):]
		case s.letter == 'X':
			n := min(len(rest), []int{0, 3, 5, 6}[s.n])
			if strings.HasPrefix(rest, "Z") {
				n = 1
			}
			t, err := time.Parse([]string{"", "Z07", "Z0700", "Z07:00"}[s.n], rest[:n])
			if err != nil {
				return wrong(errPattern)
			}
			_, zone = t.Zone()
			rest = rest[n:]
		case strings.IndexByte("EDQ", s.letter) >= 0:
			return wrong(fmt.Errorf("%c is only for writing", s.letter))
		default:
			n := 0
			for n < len(rest) && rest[n] >= '0' && rest[n] <= '9' {
				n++
			}
			next := i+1 < len(signs) && signs[i+1].letter != 0
			if n < s.n || n > s.n && !next && (s.n > 1 || n > 4) {
				return wrong(errPattern)
			}
			if next {
				n = s.n
			}
			part[s.letter], _ = strconv.Atoi(rest[:n]) //nolint:errcheck // digits
			if rest = rest[n:]; s.letter == 'S' {
				for ; n < 9; n++ {
					part['S'] *= 10
				}
			} else if s.letter == 'y' && s.n == 2 {
				part['y'] += 2000
			}
		}
	}
	if rest != "" {
		return wrong(errPattern)
	}
	if h, ok := part['h']; ok {
		if h < 1 || h > 12 {
			return wrong(fmt.Errorf("there is no hour %d of 12", h))
		}
		part['H'] = h%12 + 12*max(0, afternoon)
	}
	t := time.Date(part['y'], time.Month(part['M']), part['d'], part['H'], part['m'], part['s'], part['S'], time.UTC)
	if t.Month() != time.Month(part['M']) || t.Day() != part['d'] || t.Hour() != part['H'] || t.Minute() != part['m'] || t.Second() != part['s'] {
		return wrong(errors.New("there is no such day or time"))
	}
	return t.Add(-time.Duration(zone) * time.Second), nil
}
