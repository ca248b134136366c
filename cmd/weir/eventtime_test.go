package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/test/rig"
)

// A user sees where event time stands, what holds it back, and that rows were late.
func TestInfoShowsEventTime(t *testing.T) {
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC).UnixMicro()
	out, _, err := weir(t, "info", "shop", serveJob(t, jobmanager.Info{Operators: []jobmanager.OperatorInfo{
		{Operator: "events", Watermark: noon, HeldBy: "orders-3"},
		{Operator: "sums", Watermark: dataflow.MinTime, HeldBy: "events/1", Counts: map[string]int64{"late_records_dropped_total": 7, "bad_records_total": 2}},
		{Operator: "out", Watermark: dataflow.MaxTime},
	}}))
	rig.Check(t, err)
	out = regexp.MustCompile(`  +`).ReplaceAllString(out, "\t")
	for _, want := range []string{
		"events\t2026-01-01T12:00:00Z\torders-3\t-\n",
		"sums\t-\tevents/1\t2 bad records, 7 late records dropped\n",
		"out\tend\t-\t-\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("weir info says %s, without %q", out, want)
		}
	}
}
