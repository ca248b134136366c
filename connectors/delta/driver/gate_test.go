package driver

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/internal/tablewatch"
)

// A governed source hands out exactly the versions up to its target, without waiting for a poll, and holds the barrier
// back until it has.
func TestASourceObeysItsTargets(t *testing.T) {
	for name, options := range map[string][]string{
		"changes":       {"follow", "changes"},
		"appends":       {"follow", "appends"},
		"look_interval": {"follow", "changes", "look_interval", "1h"},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { obeyTargets(t, options) }) })
	}
}

func obeyTargets(t *testing.T, options []string) {
	s := newStage(t)
	s.store = deltalake.NewMemoryStore(time.Now)
	table := s.lake(nil)
	s.add(table, items(0, 3))
	e := env[record.Row](s, 0, 1, append(options, "path", "s3://lake/t", "rows", "json", "columns", `["id"]`)...)
	client := tablewatch.New(clock.Wall()).NewClient()
	client.SetTargets(0, progress.Targets{string(e.Operator): {}})
	ctx := tablewatch.NewContext(t.Context(), client)
	r := must(Source{Store: s.sink().Store}.Open(ctx, e, nil, maker[record.Row]{})).(*reader)
	defer r.Close()
	newest := func() progress.Version {
		return progress.Version{Table: table.Latest().Metadata().ID, Number: table.Latest().Version()}
	}
	read := func(want int, at progress.Version, partial bool) {
		t.Helper()
		rows := 0
		for range 20 { // a Poll ends with each file and each commit
			synctest.Wait()
			_, n, err := r.Poll(batchOf[record.Row](), 100, nil)
			rows += must(n, err)
		}
		in, _ := wholeVersion(r.Snapshot())
		if rows != want || in.Version-1 != at.Number || r.Partial() != partial || r.Within() {
			t.Fatalf("%d rows up to %v, partial %t, within %t; want %d up to %v", rows, in, r.Partial(), r.Within(), want, at)
		}
	}
	read(3, newest(), true)
	if gate := client.Report().Reads[0].Gate; gate.Limit != newest() {
		t.Errorf("after the snapshot, it reports %+v", gate)
	}

	s.add(table, items(3, 5))
	s.add(table, items(5, 9))
	target := progress.Target{Version: newest(), Reflects: map[string]int64{"upstream": 7}}
	must(table.Optimize(ctx, deltalake.OptimizeOptions{})) // a version without rows must wait too
	s.add(table, items(9, 10))
	client.SetTargets(2, progress.Targets{string(e.Operator): target})
	client.SetTargets(1, nil) // a late trigger
	if !r.Within() {
		t.Error("the barrier does not wait for the target")
	}
	read(6, target.Version, false)
	if p, _ := wholeVersion(r.Snapshot()); p.Reflects["upstream"].Min != 7 || r.Lag() != 1 || !r.CaughtUp() {
		t.Errorf("in the round, it reflects %v, has a lag of %d, and has caught up: %t", p.Reflects, r.Lag(), r.CaughtUp())
	}
	if gate := client.Report().Reads[0].Gate; gate.Limit != target.Version || gate.Newest != newest().Number {
		t.Errorf("in the round, it reports %+v", gate)
	}

	client.SetTargets(3, nil)
	read(1, newest(), false)
	if client.Report().Reads[0].Governed() {
		t.Error("it still reports a gate")
	}
}
