package gen

import (
	"cmp"
	"strconv"
	"time"

	"github.com/weirstream/weir/stream"
)

// TimerKind is the name under which the implementation of Timer is linked.
const TimerKind = "timer"

// A TimerOption changes a Timer.
type TimerOption func(d *declaration)

// Timer declares a source that emits a record when the job first starts, and again after each interval. The record is
// empty by default. Option every.
func Timer(every time.Duration, options ...TimerOption) stream.Source[string] {
	return timer(map[string]string{"every": every.String()}, options)
}

// Cron declares a Timer that emits at the times of a cron expression. An empty zone means UTC. Options cron and
// time_zone.
func Cron(expression, zone string, options ...TimerOption) stream.Source[string] {
	return timer(map[string]string{"cron": expression, "time_zone": cmp.Or(zone, "UTC")}, options)
}

func timer(schedule map[string]string, options []TimerOption) stream.Source[string] {
	d := &declaration{options: schedule}
	for _, o := range options {
		o(d)
	}
	return stream.Source[string]{Kind: TimerKind, Options: d.options, Codec: stream.Text()}
}

// Text sets the text of a timer's records. Option text.
func Text(text string) TimerOption {
	return func(d *declaration) { d.options["text"] = text }
}

// RandomText gives each record of a timer so many random letters and digits. Option random_size.
func RandomText(size int) TimerOption {
	return func(d *declaration) { d.options["random_size"] = strconv.Itoa(size) }
}

// Records sets how many records a timer emits each time; 1 by default. Option records.
func Records(n int) TimerOption {
	return func(d *declaration) { d.options["records"] = strconv.Itoa(n) }
}
