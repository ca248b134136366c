package runner

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
)

// history returns the archived runs of d, and the number of its runs in the state.
func (h *house) history() (archived []archive.Ref, inState int) {
	h.t.Helper()
	if err := h.r.Archive().Load(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
	h.book.Look(func(s *book.State) {
		archived, _ = h.r.Archive().Runs(archive.Folder("d", s.DAGs["d"]))
		inState = len(s.Of("d"))
	})
	return archived, inState
}

func (h *house) newLeader() {
	h.r.Close()
	h.start()
}

func (h *house) backfill(from, to string, rerun bool) {
	h.t.Helper()
	var times schedule.Times
	h.book.Look(func(s *book.State) { times, _ = s.Definitions[s.DAGs["d"].Definition].Schedule.Times() })
	first, last, err := times.Backfill(from, to, time.Now())
	if err != nil {
		h.t.Fatal(err)
	}
	h.do(book.Command{Backfill: &book.Fill{DAG: "d", Fill: &book.Backfill{Next: first.UnixMicro(), To: last.UnixMicro() + 1, Rerun: rerun}}})
	h.pass(time.Second)
}

func (h *house) want(what, keys string) {
	h.t.Helper()
	if got := h.keys(); got != keys {
		h.t.Errorf("%s ran %q, want %q", what, got, keys)
	}
}

// since returns a daily DAG that catches up from a day.
func since(day string) string {
	return "{dag: d, schedule: {cron: '@daily', start: " + day + ", catchup: true}, tasks: {a: {shell: ls}}}"
}

// No submission and no backfill repeats an interval, not even when the history has lost its run.
func TestIntervalsRunOnce(t *testing.T) {
	inHouse(t, func(h *house) {
		h.keep = time.Hour
		h.newLeader()
		h.submit(since("1999-08-04"))
		h.pass(3 * time.Minute)
		if archived, inState := h.history(); len(strings.Fields(h.keys())) != 150 || len(archived) != 130 || inState != recentRuns {
			t.Errorf("%d runs are archived and %d in the state", len(archived), inState)
		}
		h.pass(2 * time.Hour)
		if archived, inState := h.history(); len(archived) != 0 || inState != 1 {
			t.Errorf("after their time, %d runs are archived and %d in the state", len(archived), inState)
		}
		h.newLeader()
		h.submit(since("1999-08-04"))
		h.backfill("1999-09-01", "1999-09-30", false)
		h.want("the same DAG", "")
		h.submit(since("1999-08-03"))
		h.pass(time.Minute)
		h.want("an earlier start", "d/1999-08-04T00:00Z/a/1")
		h.backfill("1999-07-01", "1999-07-02", false)
		h.want("a backfill before the start", "d/1999-07-02T00:00Z/a/1 d/1999-07-03T00:00Z/a/1")
		h.backfill("1999-12-30", "1999-12-31", true)
		h.want("a rerun", "d/1999-12-31T00:00Z/a/1 d/2000-01-01T00:00Z/a/1")
	})
}

// A cluster whose job managers are upgraded does not repeat what the older version has forgotten, even
// if that version had already moved the schedule back.
func TestUpgradeRepeatsNothing(t *testing.T) {
	inHouse(t, func(h *house) {
		h.old = true
		h.newLeader()
		h.submit(since("1999-08-04"))
		h.pass(3 * time.Minute)
		if archived, inState := h.history(); len(strings.Fields(h.keys())) != 150 || len(archived) != 0 || inState != 100 {
			t.Errorf("by the old rules, %d runs are archived and %d in the state", len(archived), inState)
		}
		h.r.Close()
		h.book.Apply(fmt.Appendf(nil, `{"at_us":1,"do":[{"pause":{"dag":"d","paused":false,"next_us":%d}}]}`, time.Date(1999, 8, 5, 0, 0, 0, 0, time.UTC).UnixMicro()))
		h.old = false
		h.start()
		h.pass(24 * time.Hour)
		h.want("the upgraded cluster", "d/2000-01-02T00:00Z/a/1")
	})
}

// Under a new leader, tasks still see the archived runs that they depend on, and such a run can be cleared.
func TestArchivedRunsCount(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended {
			if p.Env["WEIR_RUN_DAY"] == "1999-01-01" && p.Env["WEIR_TRY"] == "1" && p.Env["WEIR_DAG"] == "d" {
				return &Ended{Exit: 1}
			}
			return &Ended{}
		})
		h.submit("{dag: d, schedule: '@daily', tasks: {a: {shell: ls, depends_on_past: true}}}")
		h.backfill("1999-11-01", "1999-12-31", false)
		h.backfill("1999-01-01", "1999-01-01", false)
		h.pass(3 * time.Minute)
		h.newLeader()
		h.keys()
		h.submit("{dag: o, schedule: '@daily', tasks: {w: {wait: {dag: d, tasks: a, earlier: 50d}}, b: {shell: ls, after: w}}}")
		h.do(book.Command{Begin: &book.Begin{DAG: "o", Kind: book.Manual, End: time.Now().UnixMicro()}})
		h.backfill("1999-01-02", "1999-01-02", false)
		h.pass(time.Minute)
		h.want("beside an archived failure", "o/manual-1/b/1")

		archived, _ := h.history()
		record, err := h.r.Archive().Read(t.Context(), archived[len(archived)-1])
		if err != nil {
			t.Fatal(err)
		}
		restore := &book.Restore{Run: record.Run}
		h.book.Look(func(s *book.State) { restore.Instance = s.DAGs["d"].Instance })
		h.do(book.Command{Clear: &book.Clear{Run: record.Run.Key(), Tasks: []string{"a"}, Restore: restore}})
		h.pass(5 * time.Minute)
		h.want("clearing it", "d/1999-01-02T00:00Z/a/2 d/1999-01-03T00:00Z/a/1")
		h.newLeader()
		if archived, _ = h.history(); len(archived) != 43 || archived[42].Phase != book.Succeeded {
			t.Errorf("%d runs are archived, the oldest is %+v", len(archived), archived[len(archived)-1])
		}
	})
}

// The oldest runs go with their logs when the history is too large.
func TestHistoryBytes(t *testing.T) {
	inHouse(t, func(h *house) {
		h.bytes = 55_000
		h.newLeader()
		h.answer(func(p Process) *Ended {
			if err := objstore.PutBytes(t.Context(), h.store, p.Log+"/000000", make([]byte, 10_000)); err != nil {
				t.Error(err)
			}
			return &Ended{}
		})
		h.submit(since("1999-12-01"))
		h.pass(5 * time.Minute)
		logs, err := h.store.List(t.Context(), archive.LogFolders, "", 0)
		archived, inState := h.history()
		if err != nil || len(archived) != 5 || archived[4].Day != "1999-12-07" || len(logs) != len(archived)+inState {
			t.Errorf("%d logs are left beside %+v, %v", len(logs), archived, err)
		}
	})
}

// A DAG that is removed and submitted again shares no process, job, write or log with the old one.
func TestRemovedDAG(t *testing.T) {
	inHouse(t, func(h *house) {
		names := map[string]bool{}
		h.answer(func(p Process) *Ended {
			names[p.Env["WEIR_ONCE"]], names[p.Log] = true, true
			return &Ended{}
		})
		for range 2 {
			h.submit("{dag: d, tasks: {a: {shell: ls}, j: {job: x.wj, after: a}}}")
			h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual}})
			h.pass(time.Minute)
			h.want("the DAG", "d/manual-1/a/1 job d/manual-1/j/1 d-j map[]")
			h.do(book.Command{Remove: &book.Remove{DAG: "d"}})
		}
		if len(names) != 4 {
			t.Errorf("the two runs had %v", names)
		}
	})
}

// Manual and cleared runs wait for max_active_runs, in the order in which they began.
func TestQueuedRuns(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(Process) *Ended { return nil })
		h.submit("{dag: d, tasks: {a: {shell: ls}}}")
		for range 3 {
			h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual}})
		}
		h.pass(time.Minute)
		h.want("three requests", "d/manual-1/a/1")
		h.said("d/manual-1/a/1", Ended{Exit: 1})
		h.pass(time.Minute)
		h.do(book.Command{Clear: &book.Clear{Run: "d/manual-1", Tasks: []string{"a"}}})
		h.pass(time.Minute)
		h.want("after the first", "d/manual-2/a/1")
		h.do(book.Command{Cancel: &book.Cancel{Run: "d/manual-2"}})
		h.pass(time.Minute)
		h.want("after the second", "d/manual-1/a/2")
	})
}

// An answer that cannot mean what it says fails its task.
func TestWrongAnswers(t *testing.T) {
	for answer, want := range map[string]string{
		`{"results": [1]}`:     `unknown field "results"`,
		`{"follow": ["lfet"]}`: `follows "lfet", which is not one of its downstream tasks: left`,
		`{"again_in_s": -5}`:   "want a positive number of seconds",
		`[1]`:                  "is no answer",
	} {
		inHouse(t, func(h *house) {
			h.answer(func(Process) *Ended { return &Ended{Answer: json.RawMessage(answer)} })
			h.submit("{dag: d, tasks: {a: {shell: ls}, left: {shell: ls, after: a}}}")
			h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual}})
			h.pass(time.Second)
			h.book.Look(func(s *book.State) {
				if a := s.Runs["d/manual-1"].Tasks["a"]; a.Phase != book.Failed || !strings.Contains(a.Reason, want) {
					t.Errorf("%s: the task is %s: %s", answer, a.Phase, a.Reason)
				}
			})
		})
	}
}
