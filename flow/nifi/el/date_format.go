package el

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/regex"
)

// A dateField is a repeated letter of a pattern of Java's SimpleDateFormat, or else a fixed text.
type dateField struct {
	letter byte
	count  int
	text   string
}

func (f dateField) numeric() bool {
	return f.letter != 0 && strings.IndexByte("GEazZX", f.letter) < 0 && (f.letter != 'M' || f.count < 3)
}

var (
	fixedInPattern = regexp.MustCompile(`^(?:''|'(?:[^']|'')+'|[^A-Za-z']+)`)
	// zoneID matches the IDs of java.util.TimeZone, which takes any other, such as UTC+1, for GMT.
	zoneID = regexp.MustCompile(`^(?:GMT[-+].*|[A-Za-z]\w*(?:/.*)?)$`)

	errDateRange = errors.New("the year must be from 1583 to 9999, and after 1900 in a time zone other than UTC")
)

var datePattern = regex.Cached(func(pattern string) (fields []dateField, err error) {
	for rest := pattern; rest != ""; {
		if text := fixedInPattern.FindString(rest); text != "" {
			rest = rest[len(text):]
			if text[0] == '\'' && text != "''" {
				text = text[1 : len(text)-1]
			}
			fields = append(fields, dateField{text: strings.ReplaceAll(text, "''", "'")})
			continue
		}
		f := dateField{letter: rest[0], count: len(rest) - len(strings.TrimLeft(rest, rest[:1]))}
		if strings.IndexByte("GyYMwWDdFEuaHkKhmsSzZX", f.letter) < 0 || (f.letter == 'X' || f.letter == 'z') && f.count > 3 {
			return nil, fmt.Errorf("%s is not supported in the date pattern %s: put fixed text between single quotes", rest[:f.count], pattern)
		}
		fields, rest = append(fields, f), rest[f.count:]
	}
	return fields, nil
})

// dateArguments compiles the pattern and the zone of a call.
func dateArguments(a values, parses bool) ([]dateField, *time.Location, error) {
	fields, err := datePattern(a.text(1))
	if err != nil {
		return nil, nil, err
	}
	has := func(letters string) bool {
		return slices.ContainsFunc(fields, func(f dateField) bool { return strings.IndexByte(letters, f.letter) >= 0 })
	}
	id := cmp.Or(a.text(2), "UTC")
	switch {
	case !zoneID.MatchString(id):
		return nil, nil, fmt.Errorf("%s is not a time zone: want one such as Europe/Berlin or GMT+1", id)
	case parses && (has("GYwWDFu") || has("E") && !has("d") || has("Hk") && has("hK")):
		return nil, nil, fmt.Errorf("the pattern %s is not supported for parsing: give the day with y, M and d, and the hour once", a.text(1))
	case !parses && has("z") && id != "UTC" && id != "GMT":
		return nil, nil, fmt.Errorf("the name of the time zone %s cannot be formatted: use Z or X in place of z", id)
	}
	zone, err := spark.Zone(id)
	return fields, zone, err
}

func checkDate(parses bool) func(*Part, values) error {
	return func(p *Part, constants values) error {
		fields, _, err := dateArguments(constants, parses)
		p.LocalTime = p.LocalTime || len(constants) == 2
		shortYear := func(f dateField) bool { return f.letter == 'y' && f.count <= 2 }
		p.Volatile = p.Volatile || parses && slices.ContainsFunc(fields, shortYear) // the clock decides the century
		return err
	}
}

// checkRange refuses the dates for which Java has the Julian calendar, or other offsets.
func checkRange(t time.Time) error {
	if _, offset := t.Zone(); t.Year() < 1583 || t.Year() > 9999 || t.Year() <= 1900 && offset != 0 {
		return errDateRange
	}
	return nil
}

func formatDate(a values) (any, error) {
	fields, zone, err := dateArguments(a, false)
	if err != nil {
		return nil, err
	}
	t := as[time.Time](a, 0).In(zone)
	var out strings.Builder
	for _, f := range fields {
		if f.numeric() {
			fmt.Fprintf(&out, "%0*d", f.count, f.number(t))
		} else {
			out.WriteString(f.word(t))
		}
	}
	return out.String(), checkRange(t)
}

func (f dateField) word(t time.Time) string {
	switch f.letter {
	case 'G':
		return "AD"
	case 'M', 'E':
		name := t.Month().String()
		if f.letter == 'E' {
			name = t.Weekday().String()
		}
		if f.count < 4 {
			return name[:3]
		}
		return name
	case 'a':
		return t.Format("PM")
	case 'z':
		return t.Format("MST")
	case 'Z':
		return t.Format("-0700")
	case 'X':
		return t.Format([]string{"Z07", "Z0700", "Z07:00"}[f.count-1])
	}
	return f.text
}

func (f dateField) number(t time.Time) int {
	// Weeks are those of the United States: one belongs to the year of its Saturday.
	toSaturday := int(time.Saturday - t.Weekday())
	saturday := time.Date(t.Year(), t.Month(), t.Day()+toSaturday, 0, 0, 0, 0, time.UTC)
	numbers := [...]int{
		t.Year(), saturday.Year(), int(t.Month()), (saturday.YearDay() + 6) / 7, (t.Day() + toSaturday + 6) / 7,
		t.YearDay(), t.Day(), (t.Day() + 6) / 7, cmp.Or(int(t.Weekday()), 7),
		t.Hour(), cmp.Or(t.Hour(), 24), t.Hour() % 12, cmp.Or(t.Hour()%12, 12), t.Minute(), t.Second(), t.Nanosecond() / 1e6,
	}
	number := numbers[strings.IndexByte("yYMwW"+"DdFu"+"HkKhmsS", f.letter)]
	if f.count == 2 && (f.letter == 'y' || f.letter == 'Y') {
		return number % 100
	}
	return number
}
