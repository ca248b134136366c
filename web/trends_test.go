package web

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/trends"
	"github.com/weirstream/weir/stream"
)

func TestTrendsSurviveALeaderChange(t *testing.T) {
	testenv.Part(t, "faults")
	t.Parallel()
	jobs := map[string]node.Build{"live": func(g *stream.Graph) error {
		stream.Discard(stream.Read(g, "in", gen.Sequence(1<<40, func(n int64) int64 { return n }, gen.Rate(100))), "out")
		return nil
	}}
	dir, ctx := t.TempDir(), t.Context()
	var all []*node.JobManager
	var join []string
	for i := range 3 {
		var self atomic.Pointer[node.JobManager]
		jm, err := node.StartJobManager(ctx, node.JobManagerOptions{Join: join,
			API:     func(c *node.Cluster) http.Handler { return New(c, Options{JobManager: self.Load()}) },
			Options: node.Options{Dir: filepath.Join(dir, fmt.Sprint(i)), Checkpoints: filepath.Join(dir, "checkpoints"), Lake: filepath.Join(dir, "lake"), Slots: 1, Jobs: jobs, TaskManagers: "127.0.0.1:0"}})
		noError(t, err)
		self.Store(jm)
		if all = append(all, jm); i > 0 {
			t.Cleanup(func() { noError(t, jm.Close()) })
		}
		join = []string{all[0].Address()}
	}
	client := connectTo(t, Front(Options{JobManager: all[2]}, func() health.State { return health.Ready }), "")
	poll(t, client.JobManagers, func(list api.JobManagers) bool {
		return len(list.JobManagers) == 3 && !slices.ContainsFunc(list.JobManagers, func(j api.JobManager) bool { return j.Standby })
	})
	noError(t, errorOf(all[0].Leads().Run(ctx, node.RunRequest{Pack: "live"})))
	hour := func(ctx context.Context) (api.Trends, error) { return client.Trends(ctx, "live", api.TrendParams{}) }
	poll(t, hour, func(all api.Trends) bool { return all.RowsIn[359] != nil && *all.RowsIn[359] > 0 })

	earlier := trends.NewPoint(clock.Wall().Now().Add(-30 * time.Minute))
	earlier.Figures[trends.RowsIn] = 12345
	all[0].Leads().Trends().Add("live", earlier)
	noError(t, all[0].Close())
	poll(t, hour, func(all api.Trends) bool {
		return slices.ContainsFunc(all.RowsIn, func(v *float64) bool { return v != nil && *v == 12345 })
	})
}
