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
