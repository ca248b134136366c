package jobs

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	filesink "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/examples/feed"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

type feedLine struct {
	N int `json:"n"`
}

func copyFeed(address, to string) node.Build {
	return func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "feed", feed.Lines[feedLine](address)), "copy", filesink.Sink(to, "json"))
		return nil
	}
}

// serveFeed answers like a feed whose newest line is the end-th.
func serveFeed(t *testing.T, end *atomic.Int64) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var after int64
		if _, err := fmt.Sscan(r.URL.Query().Get("after"), &after); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		for n := after + 1; n <= min(end.Load(), after+70); n++ {
			fmt.Fprintf(w, "{\"n\":%d}\n", n)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// A job with a connector of its own reads on where its checkpoint was: each line of
// the feed arrives once.
func TestFeedReadsOn(t *testing.T) {
	var end atomic.Int64
	end.Store(500)
	out := t.TempDir()
	jobs := map[string]node.Build{"copy": copyFeed(serveFeed(t, &end), out)}
	copied := func() []string { return rig.Lines(t, out+"/[^.]*") }
	c := cluster.Start(t, node.Options{Jobs: jobs, CheckpointInterval: 50 * time.Millisecond})
	c.Submit(node.RunRequest{Pack: "copy", Parallelism: 2})
	stopAtEnd := func() {
		c.Eventually("all lines", func() bool { return len(copied()) >= int(end.Load()) })
		rig.Check(t, c.Suspend(t.Context()))
		c.Stop()
	}
	stopAtEnd()
	end.Store(900)
	c.Restart()
	stopAtEnd()
	seen := map[string]int{}
	for _, l := range copied() {
		seen[l]++
	}
	for n := 1; n <= 900; n++ {
		if l := fmt.Sprintf(`{"n":%d}`, n); seen[l] != 1 {
			t.Errorf("%s came %d times, want once", l, seen[l])
		}
	}
}

// What the connector refuses fails the job at once, in the connector's words.
func TestRefusedOptionEndsJob(t *testing.T) {
	c := cluster.Start(t, node.Options{Jobs: map[string]node.Build{"copy": copyFeed("nowhere", t.TempDir())}})
	job := c.AwaitPhase(c.Submit(node.RunRequest{Pack: "copy", Parallelism: 1}), fsm.Failed)
	if !strings.Contains(job.Reason, `"nowhere" is no address of a feed`) || job.Restarts != 0 {
		t.Fatalf("got %+v", job)
	}
}
