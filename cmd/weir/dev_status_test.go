package main

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// What a job waits for is told once, until it is something else.
func TestStatusTellsTrouble(t *testing.T) {
	var out strings.Builder
	s := daemon.NewStatus(&out)
	for _, trouble := range []string{"in: the server does not let ann in", "in: the server does not let ann in", "in: away"} {
		s.ShowJobs(time.Now(), []jobmanager.Info{{ID: "j", Pipeline: dataflow.Pipeline("bank"), Phase: fsm.Running, Trouble: trouble}}, nil)
	}
	if got := out.String(); strings.Count(got, "bank: in: the server does not let ann in\n") != 1 || !strings.Contains(got, "bank: in: away\n") {
		t.Errorf("got %q", got)
	}
}
