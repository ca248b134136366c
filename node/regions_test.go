package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// A witness counts how often rows pass it, and lets some of them panic the first time.
type witness struct {
	breaks []int64

	mu   sync.Mutex
	seen map[int64]int
}

func (w *witness) on(s stream.Stream[event], name string) stream.Stream[event] {
	return stream.Map(s, name, func(e event) event {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.seen == nil {
			w.seen = map[int64]int{}
		}
		if w.seen[e.Price]++; w.seen[e.Price] == 1 && slices.Contains(w.breaks, e.Price) {
			panic("bad luck")
		}
		return e
	})
}

// again returns the remainders by n of the rows that passed more than once.
func (w *witness) again(n int64) (rest []int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for price, times := range w.seen {
		if times > 1 && !slices.Contains(rest, price%n) {
			rest = append(rest, price%n)
		}
	}
	slices.Sort(rest)
	return rest
}

func someEvents(g *stream.Graph, name string, n int64) stream.Stream[event] {
	return stream.Read(g, name, gen.Sequence(n, func(i int64) event { return event{User: fmt.Sprint("u", i%7), Price: i} }, gen.Rate(4000), gen.Splits(4)))
}

// twoFor returns a cluster that has a job, and two task managers with two slots each.
func twoFor(t *testing.T, dir string, job Build, settings map[string]string) *Cluster {
	t.Helper()
	c, err := Start(t.Context(), Options{Dir: dir, Log: testLog(t), Slots: -1, TaskManagers: "127.0.0.1:0",
		Lease: time.Minute, Jobs: map[string]Build{"job": job}, Settings: settings})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	taskManager(t, c, "a", 2)
	taskManager(t, c, "b", 2)
	testenv.Eventually(t, "two task managers", func() bool { _, all := c.Members(); return len(all) == 2 })
	return c
}

// runOnTwo runs a job at parallelism 4 on these to its end.
func runOnTwo(t *testing.T, dir string, job Build, settings map[string]string) jobmanager.Info {
	t.Helper()
	c := twoFor(t, dir, job, settings)
	options := fsm.Options{Checkpoint: checkpoint.Options{Interval: 100 * time.Millisecond}, Restart: fsm.Restart{Strategy: fsm.FixedDelay, Delay: 20 * time.Millisecond}}
	if _, err := c.Run(t.Context(), RunRequest{Pack: "job", Parallelism: 4, Options: options}); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the end", func() bool { return c.Jobs.Jobs()[0].Phase.Terminal() })
	i := c.Jobs.Jobs()[0]
	if i.Phase != fsm.Finished {
		t.Fatalf("the job is %s: %s", i.Phase, i.Reason)
	}
	return i
}

// linesIn returns what a sink has committed to a folder.
func linesIn(t *testing.T, dir string) (lines []string) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, "[^.]*")) // the pattern is well-formed
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, strings.Fields(string(b))...)
	}
	return lines
}

// Of two parts of a job that share no rows, the one that fails restarts alone, over both task managers and
// with its state. The other reads no row twice.
func TestRegionRestartsAlone(t *testing.T) {
	t.Parallel()
	const n = 8000
	dir, out, frail, sound := t.TempDir(), t.TempDir(), &witness{breaks: []int64{1001, 4001}}, &witness{} // in one split, so each causes a restart
	info := runOnTwo(t, dir, func(g *stream.Graph) error {
		byUser := stream.KeyBy(frail.on(someEvents(g, "frail", n), "breaks"), func(e event) string { return e.User })
		totals := stream.Actors(byUser, "sum", func() *counter { return new(counter) })
		stream.Write(stream.Map(totals, "text", func(t total) string { return fmt.Sprint(t.User, ":", t.N) }), "lines", files.Sink(out, "raw"))
		return counts(sound.on(someEvents(g, "sound", n), "holds"))
	}, nil)
	if info.Attempt != 1 || info.Restarts != 2 || !strings.HasPrefix(info.Reason, "8 of 16 subtasks restart: ") || !strings.Contains(info.Reason, "bad luck") {
		t.Errorf("attempt %d after %d restarts: %s", info.Attempt, info.Restarts, info.Reason)
	}
	if len(frail.again(1)) == 0 || len(sound.again(1)) > 0 || tableRows(t, dir) != n {
		t.Errorf("rows were read again: %v by the part that failed, %v by the other, whose table has %d of %d", frail.again(1), sound.again(1), tableRows(t, dir), n)
	}
	var want []string
	got := linesIn(t, out)
	for i := range n {
		want = append(want, fmt.Sprint("u", i%7, ":", i/7+1))
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("%d counts were written, want each of %d once", len(got), n)
	}
}

// Without an exchange each subtask is a region, also the one with the committer, and the topic has every row once.
func TestSubtaskRestartsAlone(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	t.Parallel()
	const n = 8000
	addr, w := broker(t, 0), &witness{breaks: []int64{1000, 2001, 3002, 4003}}
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics("events"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	info := runOnTwo(t, t.TempDir(), func(g *stream.Graph) error {
		stream.Write(stream.Map(w.on(someEvents(g, "events", n), "breaks"), "price", func(e event) int64 { return e.Price }), "out", kafka.To("events"))
		return nil
	}, map[string]string{"connections.kafka.default.bootstrap.servers": addr})
	if info.Attempt != 1 || info.Restarts == 0 || !strings.Contains(info.Reason, " of 4 subtasks restart: ") {
		t.Errorf("attempt %d after %d restarts: %s", info.Attempt, info.Restarts, info.Reason)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, "events")
	if err != nil {
		t.Fatal(err)
	}
	left, rows, seen := ends["events"], 0, map[string]bool{}
	for p, end := range left {
		if end.Offset == 0 {
			delete(left, p)
		}
	}
	for len(left) > 0 && ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				rows, seen[string(r.Value)] = rows+1, true
			}
			if r.Offset+1 == left[r.Partition].Offset {
				delete(left, r.Partition)
			}
		})
	}
	if rows != n || len(seen) != n {
		t.Errorf("the topic has %d rows, %d different ones, want %d", rows, len(seen), n)
	}
}

// A sink that ties its subtasks together makes one region of them, as a table with its one log does.
func TestTableTiesSubtasks(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	t.Parallel()
	for name, sink := range map[string]stream.Sink{"files": files.Sink(t.TempDir(), "json"), "table": delta.Table("gold/totals")} {
		w := &witness{breaks: []int64{2001}}
		info := runOnTwo(t, t.TempDir(), func(g *stream.Graph) error {
			stream.Write(w.on(someEvents(g, "events", 4000), "breaks"), "out", sink)
			return nil
		}, nil)
		if alone := info.Attempt == 1; info.Restarts != 1 || alone != (name == "files") || alone && !slices.Equal(w.again(4), []int64{1}) {
			t.Errorf("%s: attempt %d after %d restarts, which read the splits %v again", name, info.Attempt, info.Restarts, w.again(4))
		}
	}
}
