package faults

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// Checkpoints and the lake are on HDFS. Weir is killed 50 times, and in between the NameNode and the DataNode once.
func TestExactlyOnceOnHDFS(t *testing.T) {
	testenv.Part(t, "stores")
	testenv.Server(t, "spark", "WEIR_SPARK")
	const port = "17828" // a server of its own, because other tests must not see the kill
	d := &deployment{t: t}
	t.Cleanup(func() { d.script("hdfs.sh", "wipe", port) })
	root := d.script("hdfs.sh", "start", port) + "/" + strings.ToLower(rand.Text())
	w := newWorld(t, 997)
	w.env = []string{failpoint.EnvSpoil + "=3"}
	w.flags, w.patient = []string{"--checkpoints", root + "/checkpoints", "--lake", root + "/lake"}, 6*time.Minute

	var restarted atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	wg.Go(func() {
		defer restarted.Store(true)
		for w.sink.distinct() < 3000 {
			if clock.Sleep(ctx, clock.Wall(), 100*time.Millisecond) != nil {
				return
			}
		}
		for _, command := range []string{"kill9", "start"} {
			if _, err := scriptOutput("hdfs.sh", command, port); err != nil {
				t.Error(err)
			}
			t.Log("HDFS:", command)
		}
	})
	w.settled = restarted.Load
	n := w.torture(plan{kills: 50, rate: 200, seed: 1, points: failpoint.Points()})
	if v := w.sink.judge(n); !v.clean() || v.Rows != n {
		t.Errorf("%s; want %d rows", v, n)
	}
	w.judgeSpark(root+"/lake/gold/out", n, w.keys)
}
