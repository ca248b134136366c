package node

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/agg"
	"github.com/weirstream/weir/stream/pattern"
	"github.com/weirstream/weir/stream/streamtest"
)

// An order comes out of order, and one in ten comes twice.
type order struct {
	ID    int64
	User  int64
	Cents int64
	Note  string
	At    time.Time
}

type payment struct {
	Order, User int64
	At          time.Time
}

const (
	buyers    = 97
	orderGap  = 50 * time.Millisecond
	orderLag  = 3 * time.Second
	duplicate = 10 // each so manieth is one that came before
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// scatter is a number below n that looks like chance and follows from i.
func scatter(i, n int64) int64 { return int64(uint64(i+1) * 0x9E3779B97F4A7C15 >> 33 % uint64(n)) }

func orderOf(i int64) order {
	if i%duplicate == duplicate-1 {
		i -= 1 + scatter(i, duplicate-1)
	}
	at := noon.Add(time.Duration(i)*orderGap - time.Duration(scatter(i, 2000))*time.Millisecond)
	return order{i, scatter(i, buyers), 100 + scatter(i+7, 9900), strings.Repeat(strconv.FormatInt(i, 10), 100), at}
}

// paymentOf pays for three orders in four, from a second before the order to ten behind it.
func paymentOf(i int64) payment {
	o := orderOf(i * duplicate / (duplicate - 1))
	at := o.At.Add(time.Duration(scatter(i, 11_000)-1000) * time.Millisecond)
	if i%4 == 0 {
		return payment{-1, o.User, at}
	}
	return payment{o.ID, o.User, at}
}

// A fact is a row of any sink. Of those that are equal up to Rank the one with the highest
// Change is the last word; where that is 0, each row is.
type fact struct {
	Key        int64
	Start, End time.Time
	Rank       int64
	Change     int64
	N, Sum     int64
	Text       string
}

type orderStats struct {
	Orders agg.Count
	Cents  agg.Sum[int64]
	Dear   agg.Max[int64]
	Notes  agg.Distinct[int64]
}

func (s *orderStats) add(o order) {
	s.Orders.Add()
	s.Cents.Add(o.Cents)
	s.Dear.Add(o.Cents)
	s.Notes.Add(o.Cents % 100)
}

func (s *orderStats) fact(p stream.Pane[int64]) fact {
	return fact{Key: p.Key, Start: p.Start, End: p.End, Change: s.Orders.Value(), N: s.Notes.Value(), Sum: s.Cents.Value(), Text: fmt.Sprint(s.Dear.Value())}
}

type runningSum struct{ N, Sum int64 }

func (r *runningSum) Receive(ctx stream.Context[fact], o order) {
	r.N++
	r.Sum += o.Cents
	ctx.Emit(fact{Key: o.User, Change: r.N, Sum: r.Sum})
}

// manyJob has an operator of each kind. Its parameters change how it runs and what it says
// on the way, not what it says in the end.
func manyJob(g *stream.Graph) error {
	dir, orders := stream.Param(g, "dir", "out"), stream.Param(g, "orders", int64(0))
	apart, early := stream.Param(g, "apart", false), stream.Param(g, "early", time.Duration(0))
	write := func(s stream.Stream[fact], name string) {
		if apart {
			s = s.NoChain()
		}
		stream.Write(s, name+" out", files.Sink(filepath.Join(dir, name), "json"))
	}
	window := func(w stream.Window) stream.Window {
		if early > 0 {
			return w.Early(early)
		}
		return w
	}
	all := stream.Read(g, "orders", gen.Sequence(orders, orderOf, gen.Splits(3)), stream.EventTime(func(o order) time.Time { return o.At }, orderLag))
	paid := stream.Read(g, "payments", gen.Sequence(orders*(duplicate-1)/duplicate, paymentOf, gen.Splits(2)), stream.EventTime(func(p payment) time.Time { return p.At }, 15*time.Second))
	if apart {
		all = all.NoChain()
	}
	once := stream.First(stream.KeyBy(all, func(o order) int64 { return o.ID }), "once", time.Minute)
	if apart {
		once = once.NoChain()
	}
	byUser := stream.KeyBy(once, func(o order) int64 { return o.User })

	for name, w := range map[string]stream.Window{"tumbling": window(stream.Tumbling(time.Minute)), "sliding": window(stream.Sliding(20*time.Second, 5*time.Second)), "session": stream.Session(4 * time.Second)} {
		write(stream.Windowed(byUser, name, w, (*orderStats).add, agg.Merge[orderStats], func(p stream.Pane[int64], s orderStats) fact { return s.fact(p) }), name)
	}
	write(stream.Actors(byUser, "sum", func() *runningSum { return new(runningSum) }), "sum")

	settled := stream.Join(stream.KeyBy(once, func(o order) int64 { return o.ID }), stream.KeyBy(paid, func(p payment) int64 { return p.Order }), "settled",
		stream.Between(-time.Second, 8*time.Second).Left(), func(o *order, p *payment) fact {
			if p == nil {
				return fact{Key: o.User, Sum: o.Cents, Text: "open"}
			}
			return fact{Key: o.User, Sum: o.Cents, Text: "paid"}
		})
	// Windows over the join see the event times that it gives its rows.
	write(stream.Windowed(stream.KeyBy(settled, func(f fact) string { return f.Text }), "by state", stream.Tumbling(10*time.Second),
		func(s *runningSum, f fact) { s.N++; s.Sum += f.Sum }, func(s *runningSum, o runningSum) { s.N += o.N; s.Sum += o.Sum },
		func(p stream.Pane[string], s runningSum) fact {
			return fact{Start: p.Start, End: p.End, N: s.N, Sum: s.Sum, Text: p.Key}
		}), "by state")
	write(stream.JoinAsOf(byUser, stream.KeyBy(paid, func(p payment) int64 { return p.User }), "last paid", func(o order, p *payment) fact {
		if p == nil {
			return fact{Key: o.ID, Text: "none"}
		}
		return fact{Key: o.ID, End: p.At}
	}), "last paid")

	dearer := pattern.Begin("first", func(o order) bool { return o.Cents < 2000 }).Next("second", func(o order) bool { return o.Cents > 5000 }).
		NotFollowedBy("cheap", func(o order) bool { return o.Cents < 1000 }).Within(30 * time.Second)
	write(pattern.Find(byUser, "dearer", dearer, func(m pattern.Match[order]) fact {
		return fact{Key: m.First("first").User, Start: m.First("first").At, End: m.First("second").At, Sum: m.First("second").ID}
	}, pattern.OrderBy(func(a, b order) int { return cmp.Compare(a.ID, b.ID) })), "dearer")

	write(stream.Top(byUser, "best", stream.Best(3, func(a, b order) int { return cmp.Or(cmp.Compare(b.Cents, a.Cents), cmp.Compare(a.ID, b.ID)) }).In(stream.Tumbling(2*time.Minute)),
		func(p stream.Place[int64], o order) fact {
			return fact{Key: p.Key, Start: p.Start, End: p.End, Rank: int64(p.Rank), Change: p.Change, Sum: o.ID}
		}), "best")
	return nil
}

// final are the last words among facts, with how many say the same.
func final(rows []fact) map[fact]int {
	last, n := map[fact]fact{}, map[fact]int{}
	for _, f := range rows {
		f.Start, f.End = f.Start.UTC(), f.End.UTC()
		if f.Change == 0 {
			n[f]++
			continue
		}
		if k := (fact{Key: f.Key, Start: f.Start, End: f.End, Rank: f.Rank}); f.Change > last[k].Change {
			last[k] = f
		}
	}
	for _, f := range last {
		f.Change = 0 // ranks change as often as the order of rows has it
		n[f]++
	}
	return n
}

var manySinks = []string{"tumbling", "sliding", "session", "sum", "by state", "last paid", "dearer", "best"}

// A way to run a job.
type way struct {
	batch       int
	budget      int64
	parallelism int
	interval    time.Duration
	apart       bool
	early       time.Duration
}

func wayOf(seed uint64) way {
	rng := rand.New(rand.NewPCG(seed, 5))
	return way{
		batch: []int{1, 7, 100, 1024, 5000}[rng.IntN(5)], budget: []int64{1, 512 << 20}[rng.IntN(2)], parallelism: 1 + rng.IntN(4),
		interval: []time.Duration{10 * time.Millisecond, 100 * time.Millisecond, time.Minute}[rng.IntN(3)],
		apart:    rng.IntN(2) == 0, early: []time.Duration{0, time.Second, 7 * time.Second}[rng.IntN(3)],
	}
}

// However a job is run, it says the same in the end, and that is what the simple executor of
// package streamtest says. WEIR_WAYS tells in how many ways it is run; 4, with fewer orders.
func TestEveryWaySaysTheSame(t *testing.T) {
	t.Parallel()
	ways, orders := 4, 3000
	if n, err := strconv.Atoi(os.Getenv("WEIR_WAYS")); err == nil {
		ways, orders = n, 12_000
	}
	params := map[string]string{"orders": strconv.Itoa(orders)}
	want := map[string]map[fact]int{}
	h := streamtest.New(t, manyJob, params)
	for left := orders; left > 0; left -= 100 {
		h.Generate("orders", 100)
		h.Generate("payments", 90)
	}
	h.Drain()
	for _, sink := range manySinks {
		if want[sink] = final(streamtest.Rows[fact](h, sink+" out")); len(want[sink]) < 10 {
			t.Fatalf("sink %s has %d rows: too few to say something", sink, len(want[sink]))
		}
	}
	for seed := range testenv.Seeds(ways) {
		w := wayOf(seed)
		t.Run(fmt.Sprintf("%d %+v", seed, w), func(t *testing.T) {
			got := runWay(t, w, maps.Clone(params))
			for _, sink := range manySinks {
				if got := final(got[sink]); !maps.Equal(got, want[sink]) {
					t.Errorf("sink %s has %d facts, want %d: %s", sink, len(got), len(want[sink]), firstDifference(got, want[sink]))
				}
			}
		})
	}
}

func firstDifference(got, want map[fact]int) string {
	for f, n := range want {
		if got[f] != n {
			return fmt.Sprintf("%+v is there %d times, want %d", f, got[f], n)
		}
	}
	for f, n := range got {
		if want[f] != n {
			return fmt.Sprintf("%+v is there %d times, want %d", f, n, want[f])
		}
	}
	return ""
}

// runWay runs manyJob to its end and returns what its sinks have.
func runWay(t *testing.T, w way, params map[string]string) map[string][]fact {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// The limit is for each checkpoint, because batches of one row take minutes under the race detector.
	const limit = 4 * time.Minute
	stalled := time.AfterFunc(limit, cancel)
	defer stalled.Stop()
	out := t.TempDir()
	c, err := Start(ctx, Options{Dir: t.TempDir(), Log: testLog(t), Slots: 4, StateBudget: w.budget, batchRows: w.batch, Jobs: map[string]Build{"many": manyJob}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	maps.Copy(params, map[string]string{"dir": out, "apart": strconv.FormatBool(w.apart), "early": w.early.String()})
	if _, err := c.Run(ctx, RunRequest{Pack: "many", Params: params, Parallelism: w.parallelism, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: w.interval}}}); err != nil {
		t.Fatal(err)
	}
	var last jobmanager.Info
	var newest dataflow.Epoch
	err = c.Wait(ctx, 50*time.Millisecond, func(all []jobmanager.Info) {
		last = all[0]
		if n := len(last.Epochs); n > 0 && last.Epochs[n-1].Epoch > newest {
			newest = last.Epochs[n-1].Epoch
			stalled.Reset(limit)
		}
	})
	if err != nil || last.Phase != fsm.Finished || last.Restarts > 0 {
		t.Fatalf("the job is %s after %d restarts (%s): %v", last.Phase, last.Restarts, last.Reason, err)
	}
	got := map[string][]fact{}
	for _, sink := range manySinks {
		names, err := filepath.Glob(filepath.Join(out, sink, "[^.]*"))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			got[sink] = append(got[sink], factsIn(t, name)...)
		}
	}
	return got
}

func factsIn(t *testing.T, name string) (all []fact) {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		var row fact
		if err := json.Unmarshal(lines.Bytes(), &row); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		all = append(all, row)
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
	return all
}
