package jobs

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// blockableLake moves the lake to an S3 server that refuses to write below a path while it is blocked.
func blockableLake(t *testing.T, b *rebuildBench, path string) (blocked, refused *atomic.Bool, await func(string, int)) {
	folder, err := objstore.OpenFolder(b.dir+"/lake", objstore.FolderOptions{NoSync: true})
	rig.Check(t, err)
	t.Cleanup(func() { folder.Close() })
	blocked, refused = new(atomic.Bool), new(atomic.Bool)
	server := meter.Server(folder)
	endpoint := rig.ServeS3(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if blocked.Load() && r.Method == http.MethodPut && strings.Contains(r.URL.Path, path) {
			refused.Store(true)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		server.ServeHTTP(w, r)
	}))
	b.cluster.Options.Lake = "s3://lake?endpoint=" + endpoint
	b.cluster.Restart()
	return blocked, refused, func(view string, n int) {
		t.Helper()
		want, store := fmt.Sprintf(`[{"n": %d}]`, n), deltalake.NewFolderStore(b.dir+"/lake/"+view)
		b.cluster.Eventually(view+" is "+want, func() bool {
			table, err := deltalake.Open(t.Context(), store, deltalake.TableOptions{})
			return err == nil && fmt.Sprint(cluster.Rows(t, table.Latest())) == want
		})
	}
}

// The old query fails while its sink has not committed a complete checkpoint.
func TestAFailedQueryIsReplacedWithPendingRows(t *testing.T) {
	testenv.QuickPart(t, "projects")
	b := newRebuildBench(t, "topic")
	blocked, refused, await := blockableLake(t, b, "/changed/_delta_log/")
	defer b.cluster.Stop()

	r := b.pack(b.sums("v + 0 / (v - 7)"))
	r.Options = restartModes["failed"]
	b.cluster.Submit(r)
	await("changed", b.total())
	blocked.Store(true)
	b.send(2)
	b.cluster.Eventually("a commit", refused.Load)
	b.send(2)
	b.cluster.Eventually("the failure", func() bool { return b.job().Phase.Terminal() })
	b.upgrade(b.sums("2 * v"))
	blocked.Store(false)
	await("changed", 2*b.total())
	await("kept", b.total())
}

// The new query fails while its sink has not committed a complete checkpoint.
func TestARebuildIsAbandonedWithPendingRows(t *testing.T) {
	testenv.QuickPart(t, "projects")
	b := newRebuildBench(t, "topic")
	blocked, refused, await := blockableLake(t, b, "/staging/")
	defer b.cluster.Stop()

	r := b.pack(b.sums("v"))
	r.Options = restartModes["failed"]
	b.cluster.Submit(r)
	await("changed", b.total())
	await("kept", b.total()) // its first commit is staged too, and an upgrade would wait for it
	blocked.Store(true)
	r = b.pack(b.sums("v + 0 / (v - 5)"))
	r.Options.Checkpoint.Interval = time.Second // so that the first checkpoint has rows
	_, err := b.cluster.Upgrade(t.Context(), r, "views")
	rig.Check(t, err)
	b.cluster.Eventually("a commit of the rebuild", refused.Load)
	b.send(2)
	b.cluster.Eventually("the old plan", func() bool { return b.job().Abandoned != "" })
	await("changed", b.total())
	await("kept", b.total())

	blocked.Store(false)
	b.upgrade(b.sums("2 * v"))
	await("changed", 2*b.total())
}

// The first upgrade to the old plan fails because its pack cannot be stored. The next one does not wait for three
// more restarts.
func TestAbandoningARebuildIsRetried(t *testing.T) {
	testenv.QuickPart(t, "projects")
	b := newRebuildBench(t, "topic")
	var pausedAt atomic.Value // the message in which the leader waits
	resume := make(chan struct{})
	const tries, fails = "the job goes back to its old views", "a rebuild was not finished; this is retried"
	pause := func(_ []string, a slog.Attr) slog.Attr {
		if text := a.Value.String(); text == tries || text == fails {
			pausedAt.Store(text)
			<-resume
		}
		return a
	}
	await := func(text string) { b.cluster.Eventually(text, func() bool { return pausedAt.Load() == text }) }
	b.cluster.Options.Log = slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: pause}))
	b.cluster.Restart()

	r := b.pack(b.sums("v"))
	r.Options.Restart.Delay = 500 * time.Millisecond
	b.cluster.Submit(r)
	b.await("changed", b.total())
	func() {
		defer close(resume)
		b.upgrade(b.sums("v / (v - 1)"))
		await(tries)
		b.cluster.Eventually("a long delay, in which no attempt reads its pack", func() bool {
			n := 0
			for _, f := range b.job().Failures {
				n += f.Times
			}
			return n > 3
		})
		restarts, packs := b.job().Restarts, b.dir+"/packs"
		rig.Check(t, errors.Join(os.Rename(packs, packs+".away"), os.WriteFile(packs, nil, 0o600)))
		resume <- struct{}{}
		await(fails)
		rig.Check(t, errors.Join(os.Remove(packs), os.Rename(packs+".away", packs)))
		resume <- struct{}{}
		await(tries)
		if n := b.job().Restarts - restarts; n >= 3 {
			t.Errorf("the upgrade was retried after %d more restarts", n)
		}
	}()
	b.cluster.Eventually("the old plan", func() bool { return b.job().Abandoned != "" })
	b.send(2)
	b.await("changed", b.total())
}
