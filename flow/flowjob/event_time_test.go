package flowjob_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/stream/streamtest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// timedFlow counts by minute what some steps leave of a source with some more settings.
func timedFlow(settings, steps, errors string) (*flow.Flow, error) {
	return flow.Parse("f.yaml", fmt.Appendf(nil, `flow: f
source:
  kafka: {topic: t, fields: {id: long, n: string, at: "timestamp?"}, time: at, out_of_order: 30s%s}
steps:
%s
  - {name: minute, window: {every: 1m, select: {rows: count(), sum: sum(cast(n as long))}}}
sink: {kafka: out}
errors: %s
`, settings, steps, errors))
}

// A timedRun feeds such a flow record by record.
type timedRun struct {
	t *testing.T
	*streamtest.Harness
}

func startTimed(t *testing.T, settings, steps string) timedRun {
	t.Helper()
	f, err := timedFlow(settings, steps, "{kafka: bad}")
	if err != nil {
		t.Fatal(err)
	}
	job, err := f.TestJob(nil)
	if err != nil {
		t.Fatal(err)
	}
	return timedRun{t, streamtest.Run(t, job, streamtest.StartAt(noon))}
}

// put gives a split a record with some fields, so many seconds after noon.
func (r timedRun) put(split string, seconds int, fields string) {
	r.PushSplit("source", split, fmt.Appendf(nil, `{%s,"at":%q}`, fields, noon.Add(time.Duration(seconds)*time.Second).Format(time.RFC3339)))
}

// want checks the number of rows in each window so far, and returns the dead letters.
func (r timedRun) want(counts ...string) []flow.Row {
	r.t.Helper()
	var got []string
	for _, row := range streamtest.Rows[flow.Row](r.Harness, "sink") {
		got = append(got, row.Value(2).Text())
	}
	refused := streamtest.Rows[flow.Row](r.Harness, flow.Refused)
	if !slices.Equal(got, counts) {
		r.t.Fatalf("windows have %q rows, want %q; dead letters: %v", got, counts, refused)
	}
	return refused
}

const goodFields = `"id":1,"n":"1","tags":[1]`

// Whichever step rejects a record, its time makes no other record late.
func TestRejectedRecordsDoNotAdvanceTime(t *testing.T) {
	known := filepath.Join(t.TempDir(), "known.csv")
	if err := os.WriteFile(known, []byte("id,name\n1,one\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	enrich := fmt.Sprintf("  - {name: names, enrich: {by: id, file: %q, add: {name: string}}}", known)
	for _, tt := range []struct {
		name, steps, bad string
		perSplit         bool
	}{
		{"source", "", `"id":"x","n":"1"`, true},
		{"where", "  - where: cast(n as long) > 0", `"id":1,"n":"x"`, true},
		{"select with origin", `  - select: {n: "cast(cast(n as long) as string)", from: origin()}`, `"id":1,"n":"x"`, true},
		{"each", `  - each: {tag: "$.tags[*]"}`, `"id":1,"n":"1","tags":3`, true},
		{"aggregate", "", `"id":1,"n":"x"`, true},
		{"aggregate behind dedupe", "  - {name: once, dedupe: {by: at, within: 1h}}", `"id":1,"n":"x"`, true},
		{"enrich", enrich, `"id":2,"n":"1"`, false},
		{"aggregate behind enrich", enrich, `"id":1,"n":"x"`, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := startTimed(t, "", tt.steps)
			r.put("0", 10, goodFields)
			if tt.perSplit {
				r.put("1", 1800, goodFields)
			}
			r.put("0", 3600, tt.bad)
			r.Checkpoint()
			r.Restart()
			r.put("0", 20, goodFields)
			r.want()
			r.put("0", 100, goodFields)
			if refused := r.want("2"); len(refused) != 1 {
				t.Errorf("dead letters are %v, want one", refused)
			}
		})
	}
}

func TestFilteredRecordsAdvanceTime(t *testing.T) {
	r := startTimed(t, "", "  - where: id = 1")
	r.put("0", 10, goodFields)
	r.put("0", 100, `"id":2,"n":"x"`)
	r.want("1")
}

// A late record is a dead letter as its step got it, and so is one without a time.
func TestLateRecordsAreDeadLetters(t *testing.T) {
	r := startTimed(t, "", "")
	r.put("0", 10, goodFields)
	r.put("0", 300, goodFields)
	r.put("0", 20, `"id":7,"n":"8"`)
	r.Push("source", []byte(`{"id":9,"n":"1","at":null}`))
	refused := r.want("1")
	if len(refused) != 2 {
		t.Fatalf("dead letters are %v, want two", refused)
	}
	for i, want := range [][]string{
		{"minute", "event time is 2026-03-01T12:00:20Z, and the watermark 2026-03-01T12:04:29.999999Z", `"id":7,"n":"8","at":"2026-03-01T12:00:20`},
		{"minute", "time field is missing or null", `"id":9`},
	} {
		for column, text := range want {
			if got := refused[i].Value(column).Text(); !strings.Contains(got, text) {
				t.Errorf("dead letter %d has %q, want %q", i, got, text)
			}
		}
	}
	if n := r.Counter("minute", "late_records_dropped_total"); n != 1 {
		t.Errorf("%d late rows were counted, want 1", n)
	}
}

func TestSettingsOfEventTime(t *testing.T) {
	t.Run("a pause keeps out_of_order", func(t *testing.T) {
		r := startTimed(t, "", "")
		r.put("0", 10, goodFields)
		r.put("0", 70, goodFields)
		r.Wait(time.Hour)
		r.put("0", 45, goodFields)
		r.put("0", 91, goodFields)
		r.want("2")
	})
	t.Run("idle_timeout", func(t *testing.T) {
		r := startTimed(t, ", idle_timeout: 10m", "")
		r.put("0", 10, goodFields)
		r.put("1", 300, goodFields)
		r.Wait(9 * time.Minute)
		r.want()
		r.Wait(time.Minute)
		r.want("1")
	})
	t.Run("follow_clock", func(t *testing.T) {
		r := startTimed(t, ", follow_clock: 20s", "")
		r.put("0", 0, goodFields)
		r.Wait(110 * time.Second)
		r.want()
		r.Wait(time.Second)
		r.want("1")
	})
	t.Run("max_ahead", func(t *testing.T) {
		r := startTimed(t, ", max_ahead: 5m", "")
		r.put("0", 7200, goodFields)
		r.put("0", 10, goodFields)
		r.put("0", 100, goodFields)
		r.want("1")
	})
	for settings, want := range map[string]string{
		", follow_clock: 1m, idle_timeout: 1m": "leave idle_timeout out",
		", idle_timeout: 0s":                   "want a duration",
		", follow_clock: true":                 "want a duration",
		", idle_timout: 1m":                    `"idle_timeout"`,
	} {
		f, err := timedFlow(settings, "", "drop")
		if err == nil {
			_, err = f.Build(nil)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
	}
}

// Without a dead-letter queue a late record is counted, and does not fail the flow.
func TestLateRecordsAreCounted(t *testing.T) {
	f, err := flow.Parse("f.yaml", []byte(`flow: f
source: {files: {path: in, fields: {at: timestamp}, time: at}}
steps: [{name: minute, window: {every: 1m, select: {n: count()}}}]
sink: {kafka: out}
errors: drop
`))
	if err != nil {
		t.Fatal(err)
	}
	job, err := f.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	h := streamtest.Run(t, job)
	h.Push("source", []byte(`{"at":"2026-03-01T12:05:00Z"}`))
	h.Push("source", []byte(`{"at":"2026-03-01T12:00:00Z"}`))
	if n := h.Counter("minute", "late_records_dropped_total"); n != 1 {
		t.Errorf("%d late rows were counted, want 1", n)
	}
}
