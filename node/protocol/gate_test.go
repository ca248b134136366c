package protocol

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
)

// A request to a new cluster waits for the first raise of its log's level, but not for an older job manager.
func TestAwaitLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raised := clock.Wall().Monotonic() + time.Second
		g := Gate{Patience: 3 * time.Second, Level: func() int {
			if clock.Wall().Monotonic() < raised {
				return 1
			}
			return control.Previous
		}}
		g.Await(t.Context(), control.Previous)
		if g.Level() != control.Previous {
			t.Error("it did not wait for the level")
		}
		g.Await(t.Context(), control.Previous+1) // it returns although the level never comes
	})
}

func gateOf(level, taskManager int) Gate {
	return Gate{Level: func() int { return level }, Members: func() []remote.Member {
		return []remote.Member{{Name: "tm", Speaks: control.Versions{Least: 1, Most: taskManager}}}
	}}
}

// The oldest node decides, and the refusal names it.
func TestRequire(t *testing.T) {
	for _, tt := range []struct {
		level, taskManager, common int
		want                       string
	}{
		{5, 6, 5, "<nil>"},
		{4, 6, 4, "not all job managers can fly yet"},
		{6, 3, 3, "task manager tm runs an older weir, which cannot fly"},
	} {
		g := gateOf(tt.level, tt.taskManager)
		if err := g.Require(t.Context(), 5, "fly"); !strings.HasPrefix(fmt.Sprint(err), tt.want) || g.Common() != tt.common {
			t.Errorf("%+v: got %v and the version %d", tt, err, g.Common())
		}
		if err := g.RequireLevel(t.Context(), 5, "fly"); (err == nil) != (tt.level >= 5) {
			t.Errorf("%+v: the job managers alone: %v", tt, err)
		}
	}
}
