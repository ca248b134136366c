package jobmanager

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// An operator that does not let go of its turn is named as the slowest, though it says
// nothing, and rows counted before a restart stay counted.
func TestSlowest(t *testing.T) {
	bubble(t, func(b *bench) {
		id := b.submit(b.submission())
		b.phase(id, 10*time.Second, fsm.Running)
		sub := func(c dataflow.OperatorID) dataflow.SubtaskID { return dataflow.SubtaskID{Chain: c} }
		report := func(rows int64, ops ...dataflow.OperatorID) Info {
			r := control.Report{To: control.To{Job: id, Attempt: b.machine.job(id).Attempt}, At: time.Now()}
			for _, op := range ops {
				r.Operators = append(r.Operators, control.OperatorReport{Operator: op, Subtask: sub(op), In: rows, Busy: 0.1, Held: 0.9})
			}
			b.node.up.Send(r)
			b.after(time.Second)
			i, err := b.Job(string(id))
			if err != nil {
				t.Fatal(err)
			}
			return i
		}
		rows := func(i Info) (n int64) {
			for _, o := range i.Operators {
				if o.Operator == "count" {
					n = o.In
				}
			}
			return n
		}
		if i := report(10, "in", "count"); len(i.Slowest) > 0 || rows(i) != 10 {
			t.Errorf("slowest %v, %d rows", i.Slowest, rows(i))
		}
		if i := report(20, "in"); !slices.Contains(i.Slowest, "count") || rows(i) != 10 {
			t.Errorf("slowest %v, %d rows; want count, 10", i.Slowest, rows(i))
		}
		b.node.up.Send(control.Failed{To: control.To{Job: id, Attempt: 1}, Reason: "panic: no shop\ngoroutine 7"})
		b.until(id, time.Minute, "it runs again", func(i Info) bool { return i.Phase == fsm.Running && i.Restarts == 1 })
		if i := report(3, "in", "count"); rows(i) != 13 {
			t.Errorf("%d rows after a restart, want 13", rows(i))
		}
		to := control.To{Job: id, Attempt: b.machine.job(id).Attempt, Node: "other"}
		b.node.up.Send(control.Report{To: to, At: time.Now(), Operators: []control.OperatorReport{{Operator: "count", Subtask: dataflow.SubtaskID{Chain: "count", Index: 1}, In: 5}}})
		if i := report(4, "in", "count"); rows(i) != 19 || len(i.Slowest) > 0 {
			t.Errorf("%d rows on two nodes, want 19; slowest %v", rows(i), i.Slowest)
		}
	})
}

// The last failures are remembered with their times, equal ones in a row once.
func TestFailuresAreRemembered(t *testing.T) {
	m := fsm.New()
	r := m.Apply(fsm.Command{At: 1, Submit: &fsm.Submit{Job: fsm.Job{Pipeline: "p", Plan: dataflow.Plan{KeyGroups: 8}}}})
	for at, reason := range []string{"a\ngoroutine 1", "a\ngoroutine 2", "b", "c", "d", "e", "f", "f"} {
		m.Apply(fsm.Command{At: int64(at), Phase: &fsm.SetPhase{Job: r.Job, Phase: fsm.Restarting, Reason: reason}})
	}
	got := ""
	for _, f := range m.Job(r.Job).Failures {
		got += fmt.Sprintf("%s %d-%d %d, ", f.Reason, f.Since, f.Last, f.Times)
	}
	if want := "b 2-2 1, c 3-3 1, d 4-4 1, e 5-5 1, f 6-7 2, "; got != want {
		t.Errorf("failures %s, want %s", got, want)
	}
}
