package from

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/calendar"
)

var period = regexp.MustCompile(`^(\d+(?:\.\d+)?)\s*([a-z]+)$`)

// timeUnits lists NiFi's names for each unit of time.
var timeUnits = map[time.Duration]string{
	time.Nanosecond: "ns nano nanos nanosecond nanoseconds", time.Millisecond: "ms milli millis millisecond milliseconds",
	time.Second: "s sec secs second seconds", time.Minute: "m min mins minute minutes", time.Hour: "h hr hrs hour hours",
	24 * time.Hour: "d day days", 7 * 24 * time.Hour: "w wk wks week weeks",
}

// parsePeriod reads a duration as NiFi writes it.
func parsePeriod(text string) (time.Duration, bool) {
	m := period.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	if m == nil {
		return 0, false
	}
	count, err := strconv.ParseFloat(m[1], 64)
	for unit, names := range timeUnits {
		if slices.Contains(strings.Fields(names), m[2]) {
			return time.Duration(count * float64(unit)), err == nil && count*float64(unit) < math.MaxInt64
		}
	}
	return 0, false
}

// span returns the schedule of a processor as the polling interval of a source.
func (n *nifi) span(p *processor) string {
	p.polled = !p.cron
	every, ok := parsePeriod(p.every)
	switch {
	case p.cron: // checkSchedule refuses it
	case !ok:
		p.fault("", "it runs %q: want a time such as 10 sec", p.every)
	case every < time.Second:
		n.note(p.at, "%s runs every %s: a flow polls at most once a second", p.name, p.every)
	case every%time.Hour == 0:
		return fmt.Sprintf("%dh", every/time.Hour)
	case every%time.Minute == 0:
		return fmt.Sprintf("%dm", every/time.Minute)
	default:
		return strconv.FormatFloat(every.Seconds(), 'f', -1, 64) + "s"
	}
	return "1s"
}

// schedule is span for a source that also takes a cron expression. It returns the whole option.
func (n *nifi) schedule(p *processor, interval string) string {
	if !p.cron {
		return interval + ": " + n.span(p)
	}
	p.polled = true
	rule, err := cronRule(p.every, p.major)
	if err == nil {
		_, err = calendar.Parse(rule, nil)
	}
	if err != nil {
		p.fault("", "its CRON schedule %s cannot be translated: %v", p.every, err)
		return interval + ": 1h"
	}
	n.note(p.at, "%s: the flow reads its CRON schedule in UTC: set time_zone if the NiFi server has another zone", p.name)
	return "cron: " + quoted(rule)
}

var (
	everySeconds  = regexp.MustCompile(`^(?:\*|[*0]/(1|2|3|4|5|6|10|12|15|20|30))$`)
	weekdayNumber = regexp.MustCompile(`(^|[,-])\d+`)
	steppedName   = regexp.MustCompile(`[A-Z]/`)
)

// cronRule turns NiFi's six or seven fields into a rule of package calendar. NiFi 1 reads them with Quartz, where
// Sunday is 1, and NiFi 2 with Spring, where Monday is.
func cronRule(expression, major string) (string, error) {
	f := strings.Fields(strings.ToUpper(strings.ReplaceAll(expression, "?", "*")))
	if len(f) != 6 && (len(f) != 7 || f[6] != "*") {
		return "", errors.New("want six fields from the second to the weekday, and no year")
	}
	quartz := major == "0" || major == "1" || len(f) == 7
	if m := everySeconds.FindStringSubmatch(f[0]); m != nil && strings.Join(f[1:6], "") == "*****" {
		return "every " + cmp.Or(m[1], "1") + "s", nil
	}
	switch {
	case strings.Trim(f[0], "0") != "":
		return "", errors.New("a flow's schedule has whole minutes: set the second to 0")
	case f[3] != "*" && f[5] != "*":
		return "", errors.New("name either days of the month or weekdays")
	case steppedName.MatchString(f[4]), strings.Contains(f[5], "/"):
		return "", errors.New("list the months or weekdays in place of a step")
	case quartz:
		f[5] = weekdayNumber.ReplaceAllStringFunc(f[5], func(text string) string {
			digits := strings.TrimLeft(text, ",-")
			day, _ := strconv.Atoi(digits) // one that is out of range stays so
			return strings.TrimSuffix(text, digits) + strconv.Itoa(day-1)
		})
	case major == "" && weekdayNumber.MatchString(f[5]):
		return "", errors.New("the numbers of weekdays depend on NiFi's version, which the file lacks: write names such as MON")
	}
	return strings.Join(f[1:6], " "), nil
}
