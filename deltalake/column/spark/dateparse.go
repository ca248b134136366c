package spark

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

var errPattern = errors.New("it is of another form")

// ParseTime reads a time by a pattern, all of the text.
func ParseTime(text, pattern string) (time.Time, error) {
	signs, err := ParsePattern(pattern)
	if err != nil {
		return time.Time{}, err
	}
	return ParseTimeWith(text, pattern, signs)
}

// CheckParsePattern refuses a date pattern that is invalid, or that only serves for writing.
func CheckParsePattern(pattern string) error {
	signs, err := ParsePattern(pattern)
	for _, s := range signs {
		if strings.IndexByte(onlyWritten, s.letter) >= 0 {
			return fmt.Errorf("date pattern %q: %c is only for writing", pattern, s.letter)
		}
	}
	return err
}

const onlyWritten = "EFQq"

// ParseTimeWith returns a time with the offset that the text has.
func ParseTimeWith(text, pattern string, signs Pattern) (time.Time, error) {
	return UTC.ParseTime(text, pattern, signs)
}

// ParseTime is ParseTimeWith for a text that is in this zone unless it names one.
func (z *LocalTime) ParseTime(text, pattern string, signs Pattern) (t time.Time, err error) {
	r := timeReader{rest: text, zone: z, fields: map[byte]int{}}
	err = r.read(signs)
	if err == nil {
		t, err = r.time()
	}
	if err != nil {
		return t, fmt.Errorf("%q cannot be read by %q: %w", text, pattern, err)
	}
	return t, nil
}

// A timeReader collects the fields of a time by the letters of a pattern.
type timeReader struct {
	rest   string
	fields map[byte]int
	zone   *LocalTime
}

func (r *timeReader) read(signs Pattern) error {
	for i := 0; i < len(signs); i++ {
		switch s := signs[i]; {
		case strings.IndexByte(onlyWritten, s.letter) >= 0:
			return fmt.Errorf("%c is only for writing", s.letter)
		case s.letter == '[':
			optional := timeReader{r.rest, maps.Clone(r.fields), r.zone}
			if optional.read(signs[i+1:][:s.n]) == nil {
				*r = optional
			}
			i += s.n
		case !r.field(s, signs[i+1:]):
			return errPattern
		}
	}
	return nil
}

func (r *timeReader) accept(word string) bool {
	ok := len(r.rest) >= len(word) && strings.EqualFold(r.rest[:len(word)], word)
	if ok {
		r.rest = r.rest[len(word):]
	}
	return ok
}

var (
	zoneName    = regexp.MustCompile(`^(?:(?:UTC|GMT)?[+-]\d\d:\d\d|[A-Za-z_/]+)`)
	offsetForms = [...]*regexp.Regexp{
		regexp.MustCompile(`^[+-]\d\d(?:\d\d)?`), regexp.MustCompile(`^[+-]\d{4}`), regexp.MustCompile(`^[+-]\d\d:\d\d`),
		regexp.MustCompile(`^[+-]\d{4}(?:\d\d)?`), regexp.MustCompile(`^[+-]\d\d(?::\d\d){1,2}`),
	}
	gmtForms = [...]*regexp.Regexp{
		regexp.MustCompile(`^GMT(?:[+-]\d\d?(?::\d\d){0,2})?`), regexp.MustCompile(`^GMT(?:[+-]\d\d(?::\d\d){1,2})?`),
	}
)

func (r *timeReader) field(s sign, following Pattern) bool {
	switch {
	case s.letter == 0:
		return r.accept(s.text)
	case s.letter == ']':
		return true
	case s.isNumber():
		return r.number(s, following)
	case s.letter == 'a':
		r.fields['a'] = 0
		if r.accept("AM") {
			return true
		}
		r.fields['a'] = 12
		return r.accept("PM")
	case s.letter == 'M':
		for m := time.January; m <= time.December; m++ {
			if s.n == 3 && r.accept(m.String()[:3]) || s.n == 4 && r.accept(m.String()) {
				r.fields['M'] = int(m)
				return true
			}
		}
		return false
	case s.letter == 'G':
		era := slices.IndexFunc(eras[s.n/4][:], r.accept)
		return era >= 0 && r.set('G', era)
	case s.letter == 'X' && r.accept("Z"):
		r.zone = UTC
		return true
	}
	form := zoneName
	switch s.letter {
	case 'X', 'x':
		form = offsetForms[s.n-1]
	case 'O':
		form = gmtForms[s.n/4]
	}
	name := form.FindString(r.rest)
	z, err := LocalTimeOf(name)
	r.zone, r.rest = z, r.rest[len(name):]
	return err == nil
}

// number reads a field. One of variable width leaves the digits that the numbers directly after it need.
func (r *timeReader) number(s sign, following Pattern) bool {
	least, most, factor := s.n, s.n, 1
	switch {
	case s.letter == 'S':
		least = 1
	case s.letter == 'y' && s.n != 2 && r.accept("-"):
		most, factor = 6, -1
	case s.letter == 'y' && s.n == 4 && r.accept("+"):
		least, most = 5, 6
	case s.n == 1, s.letter == 'y' && s.n == 3, s.letter == 'D' && s.n == 2:
		most = 6
	}
	digits, _ := LeadingDigits(r.rest)
	n := len(digits)
	for k := 0; least < most && s.letter != 'S' && k < len(following) && following[k].isNumber(); k++ {
		n -= following[k].n
	}
	if n < least {
		return false
	}
	digits = digits[:min(n, most)]
	r.rest = r.rest[len(digits):]
	switch {
	case s.letter == 'S':
		digits = (digits + "00000000")[:9]
	case s.letter == 'y' && s.n == 2:
		digits = "20" + digits
	}
	return r.set(s.letter, factor*DigitsValue(digits))
}

// set reports whether the field had no other value before.
func (r *timeReader) set(letter byte, n int) bool {
	before, known := r.fields[letter]
	r.fields[letter] = n
	return !known || before == n
}

func (r *timeReader) time() (time.Time, error) {
	if r.rest != "" {
		return time.Time{}, errPattern
	}
	parts, valid := TimeParts{1970, 1, 1, r.fields['a']}, true
	for i, letter := range []byte("yMdHmsS") {
		if n, ok := r.fields[letter]; ok {
			parts[i] = n
		}
	}
	if era, ok := r.fields['G']; ok && era == 0 {
		parts[0] = 1 - parts[0]
	}
	if h, ok := r.fields['h']; ok {
		if h < 1 || h > 12 {
			return time.Time{}, fmt.Errorf("there is no hour %d of 12", h)
		}
		parts[3] = h%12 + r.fields['a']
	}
	if h, ok := r.fields['K']; ok {
		parts[3], valid = h+r.fields['a'], h < 12
	}
	if h, ok := r.fields['k']; ok {
		parts[3], valid = h%24, h >= 1 && h <= 24
	}
	if n, ok := r.fields['D']; ok {
		year, month, day := TimeParts{parts[0], 1, n}.Time().Date()
		parts[1], parts[2], valid = int(month), day, valid && year == parts[0] && r.set('M', int(month)) && r.set('d', day)
	}
	if half, ok := r.fields['a']; !valid || !parts.Valid() || ok && parts[3]/12 != half/12 {
		return time.Time{}, errors.New("there is no such day or time")
	}
	local := parts.Time().UnixMicro()
	offset := (local - r.zone.Instant(local)) / second
	return parts.Time().Add(-time.Duration(offset) * time.Second).In(time.FixedZone("", int(offset))), nil
}
