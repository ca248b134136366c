package node

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// rejectsJob writes prices as lines. One in ten has a line break and cannot be one.
func rejectsJob(folder string) Build {
	return func(g *stream.Graph) error {
		events := stream.Read(g, "events", kafka.Topic("events", stream.JSON[event]()))
		prices := stream.Map(events, "prices", func(e event) string {
			text := strconv.FormatInt(e.Price, 10)
			if e.Price%10 == 0 {
				return text + "\n"
			}
			return text
		})
		lines := stream.Write(prices, "lines", files.Sink(filepath.Join(folder, "lines"), "raw"))
		refused := stream.Map(lines.Rejects(), "refused", func(r stream.Rejected) string { return strings.TrimSpace(string(r.Value)) })
		stream.Write(refused, "letters", files.Sink(filepath.Join(folder, "letters"), "raw")).Parallelism(1)
		return nil
	}
}

// Every row is either in the sink or among what it refused, once, although the cluster
// goes away in between.
func TestSinkRejects(t *testing.T) {
	t.Parallel()
	const n = 4_000
	addr, dir, log := broker(t, n), t.TempDir(), testLog(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	for round := range 3 {
		c, err := Start(ctx, Options{Dir: dir, Log: log, Jobs: map[string]Build{"rejects": rejectsJob(dir)},
			Settings: map[string]string{"connections.kafka.default.bootstrap.servers": addr}})
		if err != nil {
			t.Fatal(err)
		}
		if round == 0 {
			if _, err := c.Run(ctx, RunRequest{Pack: "rejects", Parallelism: 2, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 20 * time.Millisecond}}}); err != nil {
				t.Fatal(err)
			}
		}
		for before := time.Now(); ; {
			i := c.Jobs.Jobs()[0]
			if committedAfter(i, before) {
				if round < 2 || len(priceCounts(t, dir)) == n { // a drain reads nothing more
					break
				}
			}
			if err := clock.Sleep(ctx, clock.Wall(), 5*time.Millisecond); err != nil {
				t.Fatalf("round %d: job is %s (%s): %v", round, i.Phase, i.Reason, err)
			}
		}
		if round == 2 {
			if _, err := c.Jobs.Stop(ctx, c.Jobs.Jobs()[0].ID, true); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	seen := priceCounts(t, dir)
	for price := range n {
		if seen[price] != 1 {
			t.Errorf("row %d is there %d times", price, seen[price])
		}
	}
}

// priceCounts returns how often each row is in the files of the sink and of its dead letters.
func priceCounts(t *testing.T, dir string) map[int]int {
	t.Helper()
	seen := map[int]int{}
	for _, folder := range []string{"lines", "letters"} {
		parts, err := filepath.Glob(filepath.Join(dir, folder, "part-*"))
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range parts {
			b, err := os.ReadFile(p)
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.FieldsSeq(string(b)) {
				price, err := strconv.Atoi(line)
				if err != nil || (price%10 == 0) != (folder == "letters") {
					t.Fatalf("%s has %q: %v", p, line, err)
				}
				seen[price]++
			}
		}
	}
	return seen
}
