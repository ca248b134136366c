package node

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/node/protocol"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// An older job manager would stop following the log at a mark.
func TestMarkNeedsAllJobManagers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Scheduler{versions: protocol.Gate{Level: func() int { return control.Marks - 1 }}}
		if _, err := c.MarkTasks(t.Context(), book.Mark{}, false); err == nil || !strings.Contains(err.Error(), "not all job managers can mark tasks") {
			t.Error(err)
		}
	})
}

// An older job manager would ignore the new fields, and its state would differ from the leader's.
func TestAirflowFeaturesNeedAllJobManagers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Scheduler{versions: protocol.Gate{Level: func() int { return control.Airflow - 1 }}, access: noGrants{}}
		_, start := c.StartRun(t.Context(), &book.Begin{Trigger: &book.Trigger{RunID: "x"}})
		_, reset := c.ClearRun(t.Context(), "d", book.Clear{Reset: true}, false)
		submit := c.SubmitDAG(t.Context(), schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "a", PoolSlots: 2}}}, "ann")
		for i, err := range []error{start, reset, submit} {
			if err == nil || !strings.Contains(err.Error(), "not all job managers can") {
				t.Errorf("request %d: %v", i, err)
			}
		}
	})
}

// noGrants lets everybody refer to every secret.
type noGrants struct{}

func (noGrants) MayRefer(context.Context, ...map[string]string) error { return nil }
