package node

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/schedule/book"
)

// A request to a new cluster waits for the first raise of its log's level, but not for an older job manager.
func TestAwaitLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raised := clock.Wall().Monotonic() + announceEvery
		c := &Cluster{level: func() int {
			if clock.Wall().Monotonic() < raised {
				return 1
			}
			return control.Schedules
		}}
		c.awaitLevel(t.Context(), control.Schedules)
		if c.level() != control.Schedules {
			t.Error("it did not wait for the level")
		}
		c.awaitLevel(t.Context(), control.Schedules+1) // it returns although the level never comes
	})
}

// An older job manager would stop following the log at a mark.
func TestMarkNeedsAllJobManagers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{level: func() int { return control.Marks - 1 }}
		if _, err := c.MarkTasks(t.Context(), book.Mark{}, false); err == nil || !strings.Contains(err.Error(), "not all job managers can mark tasks") {
			t.Error(err)
		}
	})
}
