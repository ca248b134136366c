package jobmanager

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/stream/spi"
)

// Each case gives the report of every second. want has the seconds at which the condition changes.
func TestConditions(t *testing.T) {
	type report = control.OperatorReport
	const source, step, sink = dataflow.KindSource, dataflow.KindOp, dataflow.KindSink
	bad := func(in, n int64) report { return report{In: in, Counts: map[string]int64{spi.RejectedRecords: n}} }
	unmatched := func(n, early int64) report {
		return report{Counts: map[string]int64{spi.UnmatchedRetractions: n, spi.EarlyRetractions: early}}
	}
	for _, tt := range []struct {
		name string
		kind dataflow.OpKind
		at   func(s int64) report
		want string
	}{
		{"slow", source, func(s int64) report { return report{In: 500 * s, Lag: 20_000 - 500*s} }, "10:behind 30:"},
		{"stuck before a few rows", source, func(int64) report { return report{Lag: 7} }, "60:behind"},
		{"fast with a large buffer", source, func(s int64) report { return report{In: 90_000 * s, Lag: 200_000} }, ""},
		{"aligning watermarks", source, func(int64) report { return report{Lag: 1e6, Early: true} }, ""},
		{"an archive waits for its commit", source, func(s int64) report {
			return report{Lag: 200 * (s % 60), Tallies: map[string]int64{spi.BufferedRecords: 200 * (s % 60)}}
		}, ""},
		{"an archive falls behind", source, func(s int64) report {
			return report{Lag: 1200 * s, Tallies: map[string]int64{spi.BufferedRecords: 200 * (s % 60)}}
		}, "11:behind"},
		{"refused", step, func(int64) report { return report{Outside: "401"} }, "0:job_blocked"},

		{"undecodable for a while", source, func(s int64) report { return bad(s/20, min(s, 5)) }, "6:records_rejected 20:"},
		{"a new format", step, func(s int64) report { return bad(5*s, 5*max(0, s-30)) }, "35:records_rejected"},
		{"counters restart", step, func(s int64) report { return bad(40*(1-s/50), 40*(1-s/50)) }, "3:records_rejected"},
		{"one bad record", step, func(int64) report { return bad(1, 1) }, ""},
		{"half are bad", step, func(s int64) report { return bad(100*s, 50*s) }, ""},
		{"a commit rejects all", sink, func(s int64) report { return bad(80, 80*min(1, s/5)) }, "8:records_rejected"},
		{"a commit rejects some", sink, func(s int64) report { return bad(80, 30*min(1, s/5)) }, ""},
		{"a constraint drops all", step, func(int64) report {
			return report{In: 12, Counts: map[string]int64{"expectation_violations_total": 12}}
		}, "3:records_rejected"},
		{"a constraint counts at the checkpoint", step, func(s int64) report {
			return report{In: 70, Out: 36, Counts: map[string]int64{"expectation_violations_total": 4 * min(1, s/5)}}
		}, ""},
		{"a constraint only counts", step, func(int64) report {
			return report{In: 12, Out: 12, Counts: map[string]int64{"expectation_violations_total": 12}}
		}, ""},

		{"expired state", step, func(s int64) report { return unmatched(min(1, s/7), 0) }, "10:retractions_dropped"},
		{"rows follow their retractions", step, func(s int64) report { return unmatched(s+2, s) }, ""},
	} {
		g := &dataflow.Graph{Operators: []dataflow.Operator{{Name: "op", Kind: tt.kind, Connector: &dataflow.Connector{}}}}
		v, last, changes := new(statusView), "", []string(nil)
		for s := range int64(90) {
			now, r := time.Unix(1e9+s, 0), tt.at(s)
			r.Operator = "op"
			v.stats = []checkpoint.Stat{{Epoch: dataflow.Epoch(s / 5), Status: "finished"}}
			v.handleMessage(control.Report{Operators: []report{r}}, now)
			v.updateConditions(g, "", now)
			kinds := ""
			for _, c := range v.conditions(g, true, now) {
				kinds += string(c.Kind)
			}
			if kinds != last {
				last, changes = kinds, append(changes, fmt.Sprint(s, ":", kinds))
			}
		}
		if got := strings.Join(changes, " "); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// A condition is marked if the job's trouble was made from it, or from the same report.
func TestConditionsInTrouble(t *testing.T) {
	for name, tt := range map[string]struct {
		hints model.Hints
		want  [3]bool
	}{
		"a silent node":      {model.Hints{}, [3]bool{}},
		"commits":            {model.Hints{OfCommits: true}, [3]bool{true, false, false}},
		"an external system": {model.Hints{OfSources: true}, [3]bool{false, true, false}},
		"the conditions":     {model.Hints{OfSources: true, OfConditions: true}, [3]bool{true, true, true}},
	} {
		all := []Condition{{Kind: Blocked}, {Kind: Blocked, Operator: "in"}, {Kind: Behind, Operator: "in"}}
		markConditions(&Info{Hints: tt.hints, Conditions: all})
		if got := [3]bool{all[0].InTrouble, all[1].InTrouble, all[2].InTrouble}; got != tt.want {
			t.Errorf("trouble from %s marks %v, want %v", name, got, tt.want)
		}
	}
}

// A sink that accepts rows again, and then gets no more, loses its condition without another checkpoint. Its node is
// not quiet during the silence that it has announced.
func TestConditionsOfAnIdleJob(t *testing.T) {
	g := &dataflow.Graph{Operators: []dataflow.Operator{{Name: "out", Kind: dataflow.KindSink}}}
	v, now := new(statusView), time.Unix(1e9, 0)
	for _, in := range []int64{20, 25} {
		r := control.OperatorReport{Operator: "out", In: in, Counts: map[string]int64{spi.RejectedRecords: 20}}
		v.handleMessage(control.Report{Operators: []control.OperatorReport{r}, Next: 20 * time.Second}, now)
		v.updateConditions(g, "", now)
	}
	for skips, want := range []int{1, 1, 0} {
		now = now.Add(10 * time.Second)
		if got, stale := v.conditions(g, true, now), v.reports[""].stale(now); len(got) != want || stale != (skips == 2) {
			t.Errorf("after %d skipped checkpoints: conditions %v, and the report is stale: %v", skips, got, stale)
		}
		v.noteSkippedCheckpoint(now, now)
	}
}
