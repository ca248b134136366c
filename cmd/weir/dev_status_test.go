package main

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/stream/spi"
)

func TestStatusPrintsOnlyChanges(t *testing.T) {
	var out strings.Builder
	s, started := daemon.NewStatus(&out), time.Unix(1000, 0)
	old := jobmanager.Info{ID: "old", Pipeline: "old", Phase: fsm.Failed, Changed: started.Add(-time.Hour)}
	for n, tt := range []struct {
		phase                 fsm.Phase
		epoch                 dataflow.Epoch
		reason, trouble, want string
	}{
		{fsm.Created, 0, "", "", "bank has not started yet: see weir why bank\n"},
		{fsm.Initializing, 0, "", "", ""},
		{fsm.Running, 0, "", "", "bank is running\n"},
		{fsm.Running, 1, "", "", ""},
		{fsm.Restarting, 1, "", "", ""}, // as for a rescale
		{fsm.Running, 1, "", "in: denied", "bank: in: denied\n"},
		{fsm.Running, 1, "", "in: denied", ""},
		{fsm.Running, 1, "", "in: away", "bank: in: away\n"},
		{fsm.Restarting, 1, "full", "", "bank failed and is restarting: full\n"},
		{fsm.Running, 1, "full", "", ""},
		{fsm.Restarting, 1, "full", "", ""},
		{fsm.Running, 2, "full", "", "bank is running\n"},
		{fsm.Restarting, 2, "full", "", "bank failed and is restarting: full\n"},
		{fsm.Failed, 2, "full", "", "bank has failed: full\n"},
		{fsm.Failed, 2, "full", "", ""},
	} {
		var last fsm.EpochRecord
		last.Epoch = tt.epoch
		out.Reset()
		s.ShowChanges(started, []jobmanager.Info{old, {
			ID: "j", Pipeline: "bank", Phase: tt.phase, Reason: tt.reason, Trouble: tt.trouble, Changed: started,
			Epochs: []fsm.EpochRecord{last},
		}})
		if out.String() != tt.want {
			t.Errorf("step %d prints %q, want %q", n, out.String(), tt.want)
		}
	}
}

func TestStatusReportsBadRecords(t *testing.T) {
	var out strings.Builder
	s := daemon.NewStatus(&out)
	s.QuietStarts = true
	job := jobmanager.Info{ID: "j", Pipeline: "bank", Phase: fsm.Running}
	show := func(counts ...int64) {
		for _, n := range counts {
			job.Operators = []jobmanager.OperatorInfo{{Counts: map[string]int64{spi.RejectedRecords: n}}}
			s.ShowChanges(time.Time{}, []jobmanager.Info{job})
		}
	}
	show(0, 2, 2, 3, 4, 0, 3, 4)
	job.Phase, job.Plan.Graph.Operators = fsm.Finished, []dataflow.Operator{{Elem: "stream.DeadLetter"}}
	show(4, 4)
	const want = `bank has rejected bad records (2 so far): see weir log bank
bank has rejected bad records (4 so far): see weir log bank
bank has rejected bad records (3 so far): see weir log bank
bank is finished
bank has rejected bad records (4 so far): see weir errors list bank
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}

func TestStatusReportsFailedRuns(t *testing.T) {
	var out strings.Builder
	s, state := daemon.NewStatus(&out), book.State{Runs: map[string]*book.Run{}}
	tasks := map[string]*book.Task{"after": {Phase: book.UpstreamFailed}, "load": {Phase: book.Failed, Reason: "full\nstack"}}
	for _, r := range []*book.Run{
		{ID: "before-the-start", Phase: book.Failed},
		{ID: "a", Phase: book.Succeeded},
		{ID: "b", Phase: book.Failed, Tasks: tasks},
		{ID: "c", Phase: book.Failed, Reason: "timed out"},
		{ID: "d", Phase: book.Succeeded},
		{ID: "e", Phase: book.Succeeded},
	} {
		state.Ends++
		r.DAG, r.Order, r.Ended, state.Runs[r.ID] = "night", state.Ends, int64(state.Ends), r
		s.ShowRuns(time.UnixMicro(2), func(look func(*book.State)) { look(&state) })
	}
	const want = `run b of DAG night failed in task load: full (see weir dag logs night b load)
run c of DAG night failed: timed out (see weir dag runs night c)
run d of DAG night succeeded
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
