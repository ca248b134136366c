package runner

import (
	"strings"
	"testing"
	"time"
)

// After a change of the schedule, no time and no day is repeated or lost.
func TestChangedSchedule(t *testing.T) {
	for _, tt := range []struct{ before, after, want string }{
		{"0 2", "0 3", "01T02-02T03 02T03-03T03"},
		{"0 3", "0 2", "01T03-02T02 02T02-03T02"},
		{"0 23", "0 1", "31T23-01T01 01T01-02T01 02T01-03T01"},
		{"0 1", "0 23", "01T01-02T23"},
		{"0 *", "0 0", "01T05-02T00 02T00-03T00"},
	} {
		inHouse(t, func(h *house) {
			submit := func(at string) {
				h.submit("{dag: d, schedule: {cron: '" + at + " * * *', start: 1999-12-30, catchup: true}, tasks: {a: {shell: ls}}}")
			}
			submit(tt.before)
			h.pass(5*time.Hour + time.Minute)
			var ran []string
			h.answer(func(p Process) *Ended {
				ran = append(ran, p.Env["WEIR_RUN_START"][8:13]+"-"+p.Env["WEIR_RUN_END"][8:13])
				return &Ended{}
			})
			submit(tt.after)
			h.pass(48 * time.Hour)
			if got := strings.Join(ran, " "); got != tt.want {
				t.Errorf("from %q to %q: ran %s, want %s", tt.before, tt.after, got, tt.want)
			}
		})
	}
}
