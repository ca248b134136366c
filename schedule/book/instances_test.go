package book

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/schedule"
)

const firstRun = "d/manual-1"

// sdkRun starts firstRun of a DAG with an SDK.
func sdkRun(t *testing.T, d schedule.DAG) *Book {
	b := New()
	d.Name, d.SDK = "d", &schedule.SDK{Python: "python3", File: "d.py"}
	do(t, b, 1, Command{Upgrade: &Upgrade{}})
	submit(t, b, d)
	do(t, b, 2, Command{Begin: &Begin{DAG: "d", Kind: Manual}})
	return b
}

func wantRun(t *testing.T, b *Book, want string) {
	t.Helper()
	if got := phases(b, firstRun); got != want {
		t.Fatalf("got  %s\nwant %s", got, want)
	}
}

func withCluster() []schedule.Task {
	return []schedule.Task{
		{Name: "up", Setup: true}, shell("a", "up"), shell("b", "a"),
		{Name: "down", After: []string{"up", "b"}, Teardown: true, When: schedule.AfterSetup}, shell("report", "b"),
	}
}

func TestClearingIncludesSetupsAndTeardowns(t *testing.T) {
	b := sdkRun(t, schedule.DAG{Tasks: withCluster()})
	for _, task := range withCluster() {
		end(t, b, firstRun, task.Name, End{Phase: Succeeded})
	}
	if got := fmt.Sprint(do(t, b, 5, Command{Clear: &Clear{Run: firstRun, Tasks: []string{"report"}}})); got != "[report]" {
		t.Errorf("a task outside the setup's scope clears %s", got)
	}
	do(t, b, 5, Command{Clear: &Clear{Run: firstRun, Tasks: []string{"b"}}})
	wantRun(t, b, "up=ready a=success b=waiting down=waiting report=waiting running")
	end(t, b, firstRun, "up", End{Phase: Failed})
	wantRun(t, b, "up=failed a=success b=upstream_failed down=upstream_failed report=upstream_failed failed")
}

func TestTeardownsOutliveMarksAndFailFast(t *testing.T) {
	b := sdkRun(t, schedule.DAG{Tasks: withCluster()})
	end(t, b, firstRun, "up", End{Phase: Succeeded})
	do(t, b, 5, Command{Mark: &Mark{Run: firstRun, Phase: Failed}})
	end(t, b, firstRun, "down", End{Phase: Succeeded})
	wantRun(t, b, "up=success a=skipped b=skipped down=success report=skipped failed")

	b = sdkRun(t, schedule.DAG{FailFast: true, Tasks: append(withCluster(), shell("slow"))})
	do(t, b, 3, Command{Start: &Start{Of: Of{Run: firstRun, Task: "slow", Try: 1}, Node: "n"}})
	end(t, b, firstRun, "up", End{Phase: Succeeded})
	end(t, b, firstRun, "a", End{Phase: Failed})
	end(t, b, firstRun, "down", End{Phase: Succeeded})
	wantRun(t, b, "up=success a=failed b=skipped down=success report=skipped slow=failed failed")
	if len(b.s.Stopping) != 1 {
		t.Errorf("to be stopped: %v", b.s.Stopping)
	}
}

func TestAClearedBranchStaysSkipped(t *testing.T) {
	b := sdkRun(t, schedule.DAG{Tasks: []schedule.Task{shell("choose"), shell("a", "choose")}})
	end(t, b, firstRun, "choose", End{Phase: Succeeded, Report: Report{Skips: []string{"a"}}})
	do(t, b, 5, Command{Clear: &Clear{Run: firstRun, Tasks: []string{"a"}}})
	wantRun(t, b, "choose=success a=skipped success")
}

// Each element of a mapped group advances, branches and fails by itself, and a mark repeats only what has failed.
func TestMappedGroupAtItsLimit(t *testing.T) {
	group := func(length int) *Book {
		b := sdkRun(t, schedule.DAG{Groups: []schedule.MappedGroup{{Name: "g", Expand: schedule.Length{Of: "list"}}}, Tasks: []schedule.Task{
			shell("list"), {Name: "a", After: []string{"list"}, Group: "g"}, {Name: "b", After: []string{"a"}, Group: "g"},
		}})
		end(t, b, firstRun, "list", End{Phase: Succeeded, Report: Report{Length: &length}})
		return b
	}
	wantRun(t, group(schedule.MaxInstances+1), "list=success a=failed b=upstream_failed failed")
	b := group(schedule.MaxInstances)
	run := func(task string, item int, e End) {
		e.Of = Of{Run: firstRun, Task: task, Item: item, Try: 1}
		do(t, b, 5, Command{Start: &Start{Of: e.Of}})
		do(t, b, 6, Command{End: &e})
	}
	run("a", 1, End{Phase: Failed})
	run("a", 2, End{Phase: Succeeded, Report: Report{Skips: []string{"b"}}})
	for item := 3; item <= schedule.MaxInstances; item++ {
		run("a", item, End{Phase: Succeeded})
		run("b", item, End{Phase: Succeeded})
	}
	wantRun(t, b, "list=success a=failed b=upstream_failed failed")
	do(t, b, 7, Command{Mark: &Mark{Run: firstRun, Tasks: []string{"a"}, Phase: Succeeded}})
	run("b", 1, End{Phase: Succeeded})
	wantRun(t, b, "list=success a=success b=success success")
}

func TestTasksOutsideTheirDates(t *testing.T) {
	later := schedule.Task{Name: "later", Start: time.Unix(100, 0)}
	wantRun(t, sdkRun(t, schedule.DAG{Tasks: []schedule.Task{later}}), "later=skipped success")
	tasks := []schedule.Task{later, shell("next", "later")}
	wantRun(t, sdkRun(t, schedule.DAG{Tasks: tasks}), "later=skipped next=waiting failed")
	for date, want := range map[int64]string{99e6: "later=skipped next=waiting failed", 100e6: "later=ready next=waiting running"} {
		b := New()
		submit(t, b, schedule.DAG{Name: "d", Airflow: true, Tasks: tasks})
		do(t, b, 2, Command{Begin: &Begin{DAG: "d", Kind: Manual, Start: date, End: date}})
		wantRun(t, b, want)
	}
}

func TestABusyAssetDoesNotDisplaceOthers(t *testing.T) {
	events := []schedule.AssetEvent{{Asset: schedule.Asset{Name: "rare"}}}
	for id := range int64(1000) {
		events = trimEvents(append(events, schedule.AssetEvent{ID: id + 1, Asset: schedule.Asset{Name: "busy"}}), 100)
	}
	old := func(e schedule.AssetEvent) bool { return e.ID < 900 }
	if len(events) > 100 || events[0].Asset.Name != "rare" || slices.ContainsFunc(events[1:], old) {
		t.Errorf("kept %v", events)
	}
}
