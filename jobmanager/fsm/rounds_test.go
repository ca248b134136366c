package fsm

import (
	"testing"

	"github.com/weirstream/weir/internal/progress"
)

// The log keeps what a new leader needs for rounds: the targets of an attempt, and the ended jobs of a diamond.
func TestRoundsOutliveTheLeader(t *testing.T) {
	m := New()
	do := func(c Command) Result {
		t.Helper()
		r := m.Apply(c)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		return r
	}
	id := do(Command{Submit: &Submit{Job: Job{Pipeline: "p", Plan: plan(t, 8)}}}).Job
	open := func(version, want int64) {
		t.Helper()
		targets := progress.Targets{"s": {Version: progress.Version{Table: "t", Number: version}}}
		do(Command{Open: &OpenEpoch{Job: id, Targets: targets}})
		if got, governed := m.Job(id).Targets["s"]; !governed || got.Number != want {
			t.Errorf("after the target %d, the job has %v, want %d", version, m.Job(id).Targets, want)
		}
	}
	do(Command{Attempt: &NewAttempt{Job: id}})
	do(Command{Phase: &SetPhase{Job: id, Phase: Running}})
	open(3, 3)
	do(Command{Drain: &Drain{Job: id}})
	open(4, 3)
	do(Command{Attempt: &NewAttempt{Job: id}})
	open(5, 0)

	do(Command{Phase: &SetPhase{Job: id, Phase: Finished}})
	for _, spared := range []bool{true, false} {
		other := do(Command{Submit: &Submit{Job: Job{Pipeline: "q", Plan: plan(t, 8)}}}).Job
		end := &SetPhase{Job: other, Phase: Finished, Keep: 1}
		if spared {
			end.Spare = append(end.Spare, id)
		}
		do(Command{Phase: end})
		if remembered := m.Job(id) != nil; remembered != spared {
			t.Errorf("spared: %t, remembered: %t", spared, remembered)
		}
	}
}
