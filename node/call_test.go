package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// Rows whose calls are under way when the cluster stops are called for again by the
// next one: each answer arrives once.
func TestCallsUnderWayAtStop(t *testing.T) {
	t.Parallel()
	const n, first = 3000, 1000
	out := t.TempDir()
	var may atomic.Int64 // calls for numbers below it return
	job := func(g *stream.Graph) error {
		numbers := stream.Read(g, "numbers", gen.Sequence(n, func(i int64) int64 { return i }))
		doubled := stream.Call(numbers, "double", func(ctx context.Context, i int64) (string, error) {
			for i >= may.Load() {
				select {
				case <-time.After(time.Millisecond):
				case <-ctx.Done():
					return "", ctx.Err()
				}
			}
			return strconv.FormatInt(2*i, 10), nil
		}, stream.Capacity(20))
		stream.Write(doubled, "out", files.Sink(out, "raw"))
		return nil
	}
	lines := func() (got []string) {
		names, err := filepath.Glob(filepath.Join(out, "[^.]*"))
		for _, name := range names {
			b, e := os.ReadFile(name)
			got, err = append(got, strings.Fields(string(b))...), errors.Join(err, e)
		}
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	dir := t.TempDir()
	for _, until := range []int64{first, n} {
		may.Store(until)
		c, err := Start(t.Context(), Options{Dir: dir, Log: testLog(t), Jobs: map[string]Build{"double": job}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		if until == first {
			_, err = c.Run(ctx, RunRequest{Pack: "double", Parallelism: 2, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}})
			if err != nil {
				t.Fatal(err)
			}
			testenv.Eventually(t, "100 lines", func() bool { return len(lines()) >= 100 })
			err = c.Suspend(ctx)
		} else {
			err = c.Wait(ctx, 5*time.Millisecond, nil)
		}
		cancel()
		if err := errors.Join(err, c.Close()); err != nil {
			t.Fatal(err)
		}
	}
	seen := map[string]int{}
	for _, l := range lines() {
		seen[l]++
	}
	for i := range n {
		if l := strconv.Itoa(2 * i); seen[l] != 1 {
			t.Errorf("the answer %s came %d times, want once", l, seen[l])
		}
	}
}
