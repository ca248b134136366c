package runner

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// submitSDK submits a DAG with an SDK from its fields in JSON. Airflow runs each task that has no outlets.
func (h *house) submitSDK(name, fields string) {
	h.t.Helper()
	d := schedule.DAG{Name: name, SDK: &schedule.SDK{Python: "python3", File: "d.py"}, Schedule: schedule.Schedule{Timetable: schedule.TriggerTimetable}}
	h.check(json.Unmarshal([]byte("{"+fields+"}"), &d))
	for i, t := range d.Tasks {
		if t.Outlets == nil {
			d.Tasks[i].Process = &schedule.Process{Command: []string{schedule.SDKCommand}}
		}
	}
	h.check(d.Check())
	times, err := d.Schedule.Times()
	h.check(err)
	s := &book.Submit{DAG: d}
	h.book.Look(func(b *book.State) { s.Next = NextDue(b, &d, times, time.Now()) })
	h.do(book.Command{Submit: s})
}

func (h *house) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *house) trigger(dag string) {
	now := time.Now().UnixMicro()
	h.do(book.Command{Begin: &book.Begin{DAG: dag, Kind: book.Manual, Start: now, End: now}})
}

// hold makes processes wait for reply. The result returns the Try of the last one that started.
func (h *house) hold() func() schedule.Try {
	var last json.RawMessage
	h.answer(func(p Process) *Ended { last = p.Try; return nil })
	return func() (try schedule.Try) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.check(json.Unmarshal(last, &try))
		return try
	}
}

func (h *house) reply(key, answer string) { h.said(key, Ended{Answer: []byte(answer)}) }

// soon is the simulated time within which the runner reacts: it waits for no periodic check.
const soon = 10 * time.Millisecond

// starts checks which processes start within a time.
func (h *house) starts(within time.Duration, want string) {
	h.t.Helper()
	h.pass(within)
	if got := strings.Join(slices.Sorted(strings.FieldsSeq(h.keys())), " "); got != want {
		h.t.Fatalf("started %q, want %q", got, want)
	}
}

func (h *house) setNodes(nodes ...Node) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.nodes = nodes
}

// failOver continues with another leader, which has the state from a snapshot.
func (h *house) failOver() {
	h.r.Close()
	snapshot, err := h.book.Snapshot()
	h.check(err)
	h.check(h.book.Restore(snapshot))
	h.start()
}

func (h *house) wantStates(key, want string) {
	h.t.Helper()
	var got string
	h.book.Look(func(b *book.State) {
		run := b.Runs[key]
		for _, d := range b.Definitions[run.Definition].Tasks {
			got += InstanceState(run.Tasks[d.Name]) + string(run.Tasks[d.Name].Result) + " "
		}
		got += string(run.Phase)
	})
	if got != want {
		h.t.Fatalf("%s is %q, want %q", key, got, want)
	}
}

func TestDeferredTasksHoldNoSlotAndSurviveTheirNode(t *testing.T) {
	inHouse(t, func(h *house) {
		last := h.hold()
		h.setNodes(Node{Name: "n1", Places: 1})
		h.do(book.Command{Pool: &book.Pool{Name: "p", Places: 1}})
		h.submitSDK("d", `"max_active_tasks":1,"tasks":[{"name":"a","pool":"p"},{"name":"b","pool":"p"}]`)
		h.trigger("d")
		h.starts(soon, "d/manual-1/a/1")
		h.reply("d/manual-1/a/1", `{"result":7,"next":{"deferred":true,"state":"wait"}}`)
		h.starts(soon, "d/manual-1/a/1.1 d/manual-1/b/1")
		h.failOver()
		h.setNodes(Node{Name: "drained"})
		h.starts(time.Minute, "")
		h.wantStates("d/manual-1", "deferred7 failed running")
		h.setNodes(Node{Name: "n2", Places: 1})
		h.starts(time.Minute, "d/manual-1/a/1.2")
		if try := last(); string(try.Next.State) != `"wait"` || string(try.Result) != "7" || try.Number != 1 || try.Reschedules != 0 {
			t.Errorf("on the new node: %+v", try)
		}
		h.reply("d/manual-1/a/1.2", `{"result":7,"next":{"state":"resume"}}`)
		h.starts(soon, "d/manual-1/a/1.3")
		h.wantStates("d/manual-1", "running7 failed running")
	})
}

func TestRetriesOfTheSDK(t *testing.T) {
	inHouse(t, func(h *house) {
		last := h.hold()
		h.submitSDK("d", `"max_failed_runs":1,"tasks":[{"name":"a","retries":2,"retry_backoff":3}]`)
		h.trigger("d")
		h.starts(soon, "d/manual-1/a/1")
		h.reply("d/manual-1/a/1", `{"result":1,"retry":"no","retry_in_s":100}`)
		h.starts(99*time.Second, "")
		h.wantStates("d/manual-1", "up_for_retry1 running")
		h.starts(2*time.Second, "d/manual-1/a/2")
		h.wantStates("d/manual-1", "running running")
		h.reply("d/manual-1/a/2", `{"retry":"no"}`)
		h.starts(29*time.Second, "")
		h.starts(2*time.Second, "d/manual-1/a/3")
		h.reply("d/manual-1/a/3", `{"again_in_s":1}`)
		h.starts(2*time.Second, "d/manual-1/a/3.1")
		if try := last(); try.Reschedules != 1 || try.Retries != 0 || try.MapIndex != -1 {
			t.Errorf("rescheduled: %+v", try)
		}
		h.reply("d/manual-1/a/3.1", `{"result":3,"retry":"no"}`)
		h.starts(time.Hour, "")
		h.wantStates("d/manual-1", "failed3 failed")
		h.book.Look(func(b *book.State) {
			if !b.DAGs["d"].Paused {
				t.Error("the failure has not paused the DAG")
			}
		})
	})
}

// A time-out does not count the time in the queue. Callbacks run once, and their end does not change the run.
func TestRunTimeOutAndCallbacks(t *testing.T) {
	inHouse(t, func(h *house) {
		last := h.hold()
		h.setNodes(Node{Name: "n1", Places: 1})
		h.submitSDK("d", `"run_timeout_ns":60000000000,"callbacks":{"success":true,"failure":true},"tasks":[{"name":"a"},{"name":"b","after":["a"]}]`)
		h.trigger("d")
		h.trigger("d")
		h.starts(59*time.Second, "d/manual-1/a/1")
		h.starts(2*time.Second, "d/manual-1/@callback/1")
		if try := last(); try.Callback != "failure" || try.Reason != "timed_out" || try.Task != "a" || !slices.Contains(h.stopped, "d/manual-1/a/1") {
			t.Errorf("after the time-out: %+v, stopped %v", try, h.stopped)
		}
		h.failOver()
		h.starts(30*time.Second, "")
		h.reply("d/manual-1/@callback/1", `{}`)
		h.starts(soon, "d/manual-2/a/1")
		h.reply("d/manual-2/a/1", `{"skip":true}`)
		h.starts(soon, "d/manual-2/@callback/1")
		h.said("d/manual-2/@callback/1", Ended{Exit: 1})
		h.starts(time.Hour, "")
		h.wantStates("d/manual-1", "skipped skipped failed")
		h.wantStates("d/manual-2", "skipped skipped success")
		h.answer(nil)
		h.do(book.Command{Clear: &book.Clear{Run: "d/manual-1", Reset: true}})
		h.starts(time.Second, "d/manual-1/@callback/2 d/manual-1/a/2 d/manual-1/b/1")
	})
}

func TestConcurrencyLimits(t *testing.T) {
	for limit, want := range map[string]int{
		`"priority":0`: 8, `"max_active":3`: 3, `"max_active_per_run":3`: 6, `"pool":"p","pool_slots":2`: 2, `"pool":"p","pool_slots":6`: 0,
	} {
		inHouse(t, func(h *house) {
			h.hold()
			h.setNodes(Node{Name: "n1", Places: 100})
			h.do(book.Command{Pool: &book.Pool{Name: "p", Places: 5}})
			h.submitSDK("d", `"max_active_runs":2,"max_active_tasks":4,"tasks":[{"name":"a","expand":{"fixed":9},`+limit+`}]`)
			h.trigger("d")
			h.trigger("d")
			h.pass(time.Minute)
			if got := strings.Fields(h.keys()); len(got) != want {
				t.Errorf("%s: started %v, want %d", limit, got, want)
			}
		})
	}
}

func TestWaitForDownstream(t *testing.T) {
	inHouse(t, func(h *house) {
		h.hold()
		h.submitSDK("d", `"max_active_runs":2,"tasks":[{"name":"a","depends_on_past":true,"wait_for_downstream":true},{"name":"b","after":["a"]}]`)
		h.trigger("d")
		h.starts(soon, "d/manual-1/a/1")
		h.trigger("d")
		h.reply("d/manual-1/a/1", `{}`)
		h.starts(time.Minute, "d/manual-1/b/1")
		h.reply("d/manual-1/b/1", `{}`)
		h.starts(soon, "d/manual-2/a/1")
	})
}

func TestAssetConditions(t *testing.T) {
	inHouse(t, func(h *house) {
		last := h.hold()
		h.submitSDK("orders", `"tasks":[{"name":"a","outlets":[{"name":"orders","uri":"file:///orders"}]}]`)
		h.submitSDK("dynamic", `"tasks":[{"name":"a"}]`)
		const consumer = `"schedule":{"assets":{"all":[{"asset":{"name":"orders"}},{"any":[{"alias":"files"},{"asset":{"uri":"weir://t"}}]}]}},"tasks":[{"name":"a"}]`
		h.submitSDK("d", consumer)
		h.submitSDK("paused", consumer+`,"start_paused":true`)
		h.trigger("orders")
		h.trigger("orders")
		h.trigger("dynamic")
		h.starts(time.Minute, "dynamic/manual-1/a/1")
		h.failOver()
		h.pass(soon)
		h.reply("dynamic/manual-1/a/1", `{"events":[{"asset":{"name":"x","uri":"x"},"aliases":["files"],"extra":{"n":1}}]}`)
		h.starts(soon, "d/asset-1/a/1")
		if run := last().Run; len(run.Events) != 3 || run.Events[2].DAG != "dynamic" || !run.LogicalDate.IsZero() || run.Type != "asset_triggered" {
			t.Errorf("the run is %+v", run)
		}
		h.do(book.Command{Pause: &book.Pause{DAG: "paused"}})
		h.reply("d/asset-1/a/1", `{}`)
		h.trigger("orders")
		h.starts(time.Minute, "")
		h.mu.Lock()
		h.version, h.table = 4, time.Now()
		h.mu.Unlock()
		h.answer(nil)
		h.starts(time.Minute, "d/asset-2/a/1 paused/asset-1/a/1")
		h.trigger("orders")
		h.starts(time.Minute, "") // the commit counts once
	})
}

func TestContinuousOnceAndLaterRuns(t *testing.T) {
	inHouse(t, func(h *house) {
		last := h.hold()
		h.submitSDK("c", `"schedule":{"continuous":true,"end":"2000-01-01T00:01"},"tasks":[{"name":"a"}]`)
		h.starts(time.Minute, "c/2000-01-01T00:00Z/a/1")
		h.reply("c/2000-01-01T00:00Z/a/1", `{}`)
		h.starts(time.Minute, "c/2000-01-01T00:01Z/a/1")
		if run := last().Run; fmt.Sprint(run.AirflowID, " ", run.IntervalEnd.Sub(run.LogicalDate)) != "scheduled__2000-01-01T00:01:00+00:00 1m0s" {
			t.Errorf("the second run is %+v", run)
		}
		h.reply("c/2000-01-01T00:01Z/a/1", `{}`)
		h.answer(nil)
		h.submitSDK("o", `"schedule":{"once":true,"start":"1970-01-01"},"tasks":[{"name":"a"}]`)
		h.starts(time.Minute, "o/1970-01-01T00:00Z/a/1")
		h.submitSDK("o", `"schedule":{"once":true,"start":"1999-01-01"},"tasks":[{"name":"a"}]`)
		h.do(book.Command{Begin: &book.Begin{DAG: "o", Kind: book.Manual, Trigger: &book.Trigger{RunAfter: time.Now().Add(time.Hour)}}})
		h.trigger("o")
		h.starts(59*time.Minute, "o/manual-2/a/1")
		h.starts(time.Minute+soon, "o/manual-1/a/1")
	})
}
