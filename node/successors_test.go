package node

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// arrivals knows how often the state of each key came into a memory, and how many rows it had last.
type arrivals struct {
	mu    sync.Mutex
	times map[int64]int
	rows  map[int64]int64
}

// A lodger counts the rows of its key.
type lodger struct {
	N       int64
	settled bool      `state:"-"`
	book    *arrivals `state:"-"`
}

func (l *lodger) Receive(ctx stream.Context[string], key int64) {
	l.N++
	ctx.Emit(fmt.Sprint(key, ":", l.N))
	l.book.mu.Lock()
	defer l.book.mu.Unlock()
	if l.book.rows[key] = l.N; !l.settled {
		l.settled = true
		l.book.times[key]++
	}
}

// since waits until each of so many keys has had two more rows, and returns how many came into another memory since the last call.
func (a *arrivals) since(t *testing.T, keys int) (moved int) {
	t.Helper()
	a.mu.Lock()
	before := make([]int64, keys)
	for k := range before {
		before[k] = a.rows[int64(k)]
	}
	a.mu.Unlock()
	testenv.Eventually(t, "rows of all keys", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		for k, n := range before {
			if a.rows[int64(k)] < n+2 {
				return false
			}
		}
		moved = len(a.times)
		clear(a.times)
		return true
	})
	return moved
}

// When a job is rescaled, leaves a task manager or spreads over one, about as many keys change their memory as have to change their
// subtask. Each row is counted once, and nothing restarts.
func TestKeysThatStayKeepTheirMemory(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	t.Parallel()
	const keys = 400
	out, book := t.TempDir(), &arrivals{times: map[int64]int{}, rows: map[int64]int64{}}
	job := func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(gen.Forever, func(i int64) int64 { return i % keys }, gen.Rate(8000), gen.Splits(1)))
		counts := stream.Actors(stream.KeyBy(rows, func(k int64) int64 { return k }), "count", func() *lodger { return &lodger{book: book} })
		stream.Write(counts, "lines", files.Sink(out, "raw"))
		return nil
	}
	c := twoFor(t, t.TempDir(), job, nil)
	id, err := c.Run(t.Context(), RunRequest{Pack: "job", Parallelism: 2, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 100 * time.Millisecond}}})
	if err != nil {
		t.Fatal(err)
	}
	to := func(parallelism int) func() error {
		return func() error { _, err := c.Jobs.Rescale(t.Context(), id, parallelism); return err }
	}
	testenv.Eventually(t, "the job to run", func() bool { return c.Jobs.Jobs()[0].Phase == fsm.Running })
	book.since(t, keys)
	for _, tt := range []struct {
		name  string
		do    func() error
		moves float64 // of all key groups
	}{
		{"2 to 4", to(4), 0.5}, {"4 to 3", to(3), 0.33}, {"3 to 2", to(2), 0.33},
		{"a leaves", func() error { return c.Jobs.DrainNode("a", false) }, 0.5},
		{"c joins", func() error { taskManager(t, c, "c", 2); return nil }, 0.5},
	} {
		before := c.Jobs.Jobs()[0].Attempt
		if err := tt.do(); err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, "the next attempt", func() bool { i := c.Jobs.Jobs()[0]; return i.Attempt > before && i.Phase == fsm.Running })
		if moved := float64(book.since(t, keys)) / keys; moved < tt.moves-0.1 || moved > tt.moves+0.1 {
			t.Errorf("%s: %.2f of the keys came into another memory, want about %.2f", tt.name, moved, tt.moves)
		}
	}
	if _, err := c.Jobs.Stop(t.Context(), id, false); err != nil || c.Jobs.Jobs()[0].Restarts > 0 {
		t.Fatalf("%v after %d restarts", err, c.Jobs.Jobs()[0].Restarts)
	}
	got := linesIn(t, out)
	var want []string
	for i := range got {
		want = append(want, fmt.Sprint(i%keys, ":", i/keys+1))
	}
	if len(got) < 10*keys || !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("the %d counts that were written are not the first ones, each once", len(got))
	}
}
