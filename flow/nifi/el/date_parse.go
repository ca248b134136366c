package el

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

var (
	millisText = regexp.MustCompile(`^\d+$`)
	slashDate  = regexp.MustCompile(`^\d{4}/\d\d/\d\d \d\d:\d\d:\d\d(\.\d{3})?$`)
	dateNumber = regexp.MustCompile(`^-?\d+`)
	// offsetTexts match the zones of z and Z, and of one to three letters X.
	offsetTexts = []*regexp.Regexp{
		regexp.MustCompile(`^(?:GMT[-+]\d\d?:[0-5]\d|[-+]\d\d[0-5]\d|GMT|UTC)`),
		regexp.MustCompile(`^(?:Z|[-+]\d\d)`), regexp.MustCompile(`^(?:Z|[-+]\d\d[0-5]\d)`), regexp.MustCompile(`^(?:Z|[-+]\d\d:[0-5]\d)`),
	}
	dateNames = map[byte][]string{
		'M': strings.Fields("January February March April May June July August September October November December"),
		'E': strings.Fields("Sunday Monday Tuesday Wednesday Thursday Friday Saturday"),
		'a': {"AM", "PM"},
	}
)

// dateOf converts the subject of format.
func dateOf(value any) (any, error) {
	text, ok := value.(string)
	switch text = trim(text); {
	case !ok, millisText.MatchString(text):
		return toDate(values{value})
	case slashDate.MatchString(text):
		return toDate(values{text, "yyyy/MM/dd HH:mm:ss.SSS"[:len(text)]})
	}
	return toDate(values{text, "EEE MMM dd HH:mm:ss zzz yyyy"})
}

// toDate is as lenient as SimpleDateFormat: a field that is out of range carries over, and trailing text is ignored.
func toDate(a values) (any, error) {
	text, isText := a[0].(string)
	if !isText || len(a) == 1 {
		number, err := integerOf(a[0])
		if millis, ok := number.(int64); ok {
			t := time.UnixMilli(millis).UTC()
			return t, checkRange(t)
		}
		return number, err
	}
	fields, zone, err := dateArguments(a, true)
	if err != nil || a[1] == nil {
		return nil, err
	}
	r := dateReader{rest: text, zone: zone, numbers: map[byte]int{'y': 1970, 'M': 1, 'd': 1}}
	ok := len(fields) > 0
	for i, f := range fields {
		ok = ok && r.read(f, i+1 < len(fields) && fields[i+1].numeric())
	}
	if !ok {
		return nil, fmt.Errorf("%.60q is not a date of the form %s", text, a.text(1))
	}
	if r.shortYear { // it is within the last 80 years or the next 20
		start := clock.Wall().Now().AddDate(-80, 0, 0)
		r.numbers['y'] += start.Year() / 100 * 100
		if r.time().Before(start) {
			r.numbers['y'] += 100
		}
	}
	return r.time(), checkRange(r.time())
}

type dateReader struct {
	rest      string
	numbers   map[byte]int // by letter
	zone      *time.Location
	shortYear bool
}

// read reads a field. A number that another follows directly has at most as many digits as letters.
func (r *dateReader) read(f dateField, adjacent bool) (ok bool) {
	if f.letter == 0 {
		r.rest, ok = strings.CutPrefix(r.rest, f.text)
		return ok
	}
	if dateNames[f.letter] != nil && !f.numeric() {
		return r.readName(f.letter)
	}
	text := r.rest
	r.rest = strings.TrimLeft(text, " \t")
	if !f.numeric() {
		return r.readZone(f)
	}
	if adjacent {
		text = text[:min(f.count, len(text))]
	}
	digits := dateNumber.FindString(strings.TrimLeft(text, " \t"))
	number, err := strconv.ParseInt(digits, 10, 32)
	r.rest = r.rest[len(digits):]
	switch f.letter {
	case 'y':
		r.shortYear = f.count <= 2 && len(digits) == 2 && digits[0] != '-'
	case 'h', 'k':
		if f.letter == 'h' && number == 12 || f.letter == 'k' && number == 24 {
			number = 0
		}
		f.letter = map[byte]byte{'h': 'K', 'k': 'H'}[f.letter]
	}
	r.numbers[f.letter] = int(number)
	return err == nil
}

func (r *dateReader) readName(letter byte) bool {
	for i, name := range dateNames[letter] {
		for _, size := range []int{len(name), min(3, len(name))} {
			if size <= len(r.rest) && strings.EqualFold(r.rest[:size], name[:size]) {
				r.numbers[letter], r.rest = i+1, r.rest[size:]
				return true
			}
		}
	}
	return false
}

func (r *dateReader) readZone(f dateField) bool {
	form := 0
	if f.letter == 'X' {
		form = f.count
	}
	text := offsetTexts[form].FindString(r.rest)
	r.rest = r.rest[len(text):]
	offset, _ := strconv.Atoi(strings.ReplaceAll(strings.TrimPrefix(text, "GMT"), ":", "")) //nolint:errcheck // a name means 0
	if form == 1 {
		offset *= 100
	}
	r.zone = time.FixedZone(text, offset/100*3600+offset%100*60)
	return text != "" && max(offset, -offset) < 2400 && (text != "GMT" || strings.IndexAny(r.rest, "+-") != 0)
}

// time returns the instant. A local time that occurs twice is the later one, and one in a gap has the earlier offset.
func (r *dateReader) time() time.Time {
	n := r.numbers
	hour, ok := n['H']
	if !ok {
		hour = n['K'] + 12*max(0, n['a']-1)
	}
	wall := time.Date(n['y'], time.Month(n['M']), n['d'], hour, n['m'], n['s'], n['S']*1e6, time.UTC)
	offsetAt := func(distance time.Duration) time.Duration {
		_, seconds := wall.Add(distance).In(r.zone).Zone()
		return time.Duration(seconds) * time.Second
	}
	offset := offsetAt(24 * time.Hour)
	if offsetAt(-offset) != offset {
		offset = offsetAt(-24 * time.Hour)
	}
	return wall.Add(-offset).In(r.zone)
}
