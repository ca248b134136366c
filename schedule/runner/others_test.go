package runner

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// A task waits for tasks of another DAG: in the run of the same moment if that has several a day,
// else in the one of the same day, or of days before.
func TestOtherTasks(t *testing.T) {
	for _, tt := range []struct{ other, wait, want string }{
		{"0 * * * *", "{dag: o, tasks: [a]}", "d/2000-01-01T02:00Z/b/1"},
		{"0 5 * * *", "{dag: o, tasks: [a]}", ""}, // not yet on that day
		{"0 1 * * *", "{dag: o, tasks: [a]}", "d/2000-01-01T02:00Z/b/1"},
		{"0 1 * * *", "{dag: o}", ""}, // its last task fails
		{"0 1 * * *", "{dag: o, tasks: [a, c]}", ""},
		{"0 1 * * *", "{dag: o, tasks: a, earlier: 1d}", ""},
	} {
		inHouse(t, func(h *house) {
			h.answer(func(p Process) *Ended {
				if p.Env["WEIR_TASK"] == "c" || tt.other == "0 * * * *" && p.Env["WEIR_RUN"] != "2000-01-01T02:00Z" && p.Env["WEIR_DAG"] == "o" {
					return &Ended{Exit: 1}
				}
				return &Ended{}
			})
			h.submit("{dag: o, schedule: '" + tt.other + "', tasks: {a: {shell: ls}, c: {shell: ls, after: a}}}")
			h.submit("{dag: d, schedule: '0 2 * * *', max_active_runs: 2, tasks: {w: {wait: " + tt.wait + "}, b: {shell: ls, after: w}}}")
			h.pass(2*time.Hour + time.Minute)
			got := slices.DeleteFunc(strings.Fields(h.keys()), func(k string) bool { return k[0] == 'o' })
			if strings.Join(got, " ") != tt.want {
				t.Errorf("%s beside %s: %v, want %s", tt.wait, tt.other, got, tt.want)
			}
			if strings.Contains(tt.wait, "earlier") {
				h.pass(24 * time.Hour)
				if got := h.keys(); !strings.Contains(got, "d/2000-01-02T02:00Z/b/1") {
					t.Errorf("a day later: %s", got)
				}
			}
		})
	}
}

// A day has 23 hours when the clocks go forward, as they do in Berlin on 2000-03-26.
func TestEarlierDayAfterClockChange(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended {
			if p.Env["WEIR_DAG"] == "o" && time.Now().UTC().Day() == 25 { // the run of March 26, 00:00 in Berlin
				return &Ended{Exit: 1}
			}
			return &Ended{}
		})
		h.r.Close() // a running one would take seconds to get through these months
		h.pass(time.Until(time.Date(2000, 3, 24, 12, 0, 0, 0, time.UTC)))
		h.start()
		const daily = "schedule: {cron: '@daily', zone: Europe/Berlin}"
		h.submit("{dag: o, " + daily + ", tasks: {a: {shell: ls}}}")
		h.pass(24 * time.Hour)
		h.submit("{dag: d, " + daily + ", max_active_runs: 3, tasks: {w: {wait: {dag: o, earlier: 1d}}, b: {shell: ls, after: w}}}")
		h.pass(3 * 24 * time.Hour)
		got := slices.DeleteFunc(strings.Fields(h.keys()), func(k string) bool { return k[0] == 'o' })
		// The run of March 27 keeps waiting for the failed run, although that of March 25 has succeeded.
		if want := []string{"d/2000-03-25T23:00Z/b/1", "d/2000-03-27T22:00Z/b/1"}; !slices.Equal(got, want) {
			t.Errorf("these tasks have run: %v, want %v", got, want)
		}
	})
}
