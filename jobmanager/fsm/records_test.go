package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// recordsLog is a machine with one job, which passes through a snapshot after each command.
type recordsLog struct {
	*testing.T
	*Machine
	job dataflow.JobID
}

func newRecordsLog(t *testing.T) *recordsLog {
	l := &recordsLog{T: t, Machine: New()}
	l.job = l.do("", Command{Submit: &Submit{Job: Job{Pipeline: "p", Plan: plan(t, 8)}}}).Job
	return l
}

// do applies a command, which must be refused with a message that has refusal, unless that is "".
func (l *recordsLog) do(refusal string, c Command) Result {
	l.Helper()
	c.Term = 1
	r := l.ApplyBytes(encoded(l.T, c))
	if (r.Err == nil) != (refusal == "") || r.Err != nil && !strings.Contains(r.Err.Error(), refusal) {
		l.Fatalf("%s: got %v, want %q", encoded(l.T, c), r.Err, refusal)
	}
	b, err := l.Snapshot()
	if err == nil {
		err = l.Restore(b)
	}
	if err != nil {
		l.Fatal(err)
	}
	return r
}

func TestSkipsEndAndAreBounded(t *testing.T) {
	l := newRecordsLog(t)
	skip := func(offset int64) *SetSkip {
		return &SetSkip{Job: l.job, Skip: dataflow.Skip{Source: "in", Split: "t/0", Offset: offset}}
	}
	for offset := range int64(MaxSkips) {
		l.do("", Command{Skip: skip(offset)})
	}
	l.do("", Command{Skip: skip(0)})
	l.do("the limit", Command{Skip: skip(MaxSkips)})
	passed := skip(7)
	passed.Passed = true
	l.do("", Command{Skip: passed})
	if in := l.Pipeline("p").Skipping(); len(in) != MaxSkips-1 || slices.Contains(in, passed.Skip) {
		t.Errorf("after one was passed: %v", in)
	}
	l.do("", Command{Skip: skip(MaxSkips)})
	if p := l.Pipeline("p"); len(p.Skips) != MaxSkips || len(p.Skipping()) != MaxSkips {
		t.Errorf("%d skips, of which %d are in force", len(p.Skips), len(p.Skipping()))
	}
}

func TestReplayIsDueUntilACheckpointHasIt(t *testing.T) {
	l := newRecordsLog(t)
	replay := func(request string, follows int, ids ...string) Command {
		c := &SetReplay{Job: l.job, Request: request, Follows: follows}
		for _, id := range ids {
			c.Letters = append(c.Letters, dataflow.Letter{ID: id})
		}
		return Command{Replay: c}
	}
	suspend := Command{Phase: &SetPhase{Job: l.job, Phase: Suspended}}
	takeCheckpoint := func(repeats bool) dataflow.Epoch {
		attempt := l.do("", Command{Attempt: &NewAttempt{Job: l.job}}).Attempt
		e := l.do("", Command{Open: &OpenEpoch{Job: l.job, Attempt: attempt}}).Epoch
		l.do("", Command{Complete: &CompleteEpoch{Job: l.job, Attempt: attempt, Ref: checkpoint.Ref{Epoch: e, Key: "k", Hash: "h"}, Repeats: repeats}})
		return e
	}
	takeCheckpoint(false)
	l.do("in the meantime", replay("1", 0, "a")) // an attempt runs
	l.do("", suspend)
	l.do("named twice", replay("1", 0, "a", "a"))
	l.do("", replay("1", 0, "a"))
	l.do("", replay("1", 0, "a")) // the same entry again
	l.do("another replay ran", replay("2", 0, "b"))
	l.do("not committed yet", replay("2", 1, "b"))
	l.do("", replay("2", 1)) // cancels
	l.do("", replay("3", 2, "a"))
	before := takeCheckpoint(true) // a copy of an epoch without the letters
	after := takeCheckpoint(false)
	takeCheckpoint(true)
	l.do("", suspend)
	if r := l.Job(l.job).Replay; len(r.Due(before)) != 1 || r.Due(after) != nil || !r.Pending(l.Pipeline("p")) {
		t.Errorf("the replay is %+v, between epochs %d and %d", r, before, after)
	}
	l.do("no replay to cancel", replay("4", 3))
	l.do("", Command{Finish: &FinishEpoch{Pipeline: "p", Epoch: after}})
	l.do("previous replay", replay("4", 3, "a"))
	l.do("", replay("4", 3, "b"))
}
