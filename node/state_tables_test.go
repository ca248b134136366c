package node_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/memory"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig/cluster"
)

type purchase struct {
	Shop  string
	Till  int16
	Price dataflow.Decimal
	At    time.Time
}

type tillKey struct {
	Shop string
	Till int16
	Size dataflow.Decimal
}

type outputLine struct{ Text string }

func lineOf(values ...any) outputLine { return outputLine{fmt.Sprintln(values...)} }

var (
	lastPrice = stream.NewValue[dataflow.Decimal]("last price", stream.TTL(time.Hour))
	byPrice   = stream.NewMap[dataflow.Decimal, int]("by price", stream.TTL(time.Hour))
	receipts  = stream.NewList[string]("receipts")
	newest    = stream.NewRules("newest", func(p purchase) string { return p.Shop })
)

// A till has every kind of state. What it emits depends on all of that, but not on when watermarks arrive.
type till struct {
	Sum  dataflow.Decimal
	Last time.Time
}

func (a *till) Receive(ctx stream.Context[outputLine], p purchase) {
	last, _ := lastPrice.Get(ctx)
	n, _ := byPrice.Get(ctx, p.Price)
	ctx.Emit(lineOf(stream.KeyOf[tillKey](ctx), a.Sum, a.Last.UnixNano(), last, n, receipts.Len(ctx)))
	if minute := p.At.Truncate(time.Minute); !minute.Equal(a.Last.Truncate(time.Minute)) {
		ctx.SetTimer(minute.Format("15:04"), minute.Add(5*time.Minute))
	}
	ctx.SetTimer("end", p.At.Add(100*time.Hour))
	ctx.SetProcessingTimer("never", time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC))
	a.Sum, _ = a.Sum.Add(p.Price)
	a.Last = p.At
	lastPrice.Set(ctx, p.Price)
	byPrice.Put(ctx, p.Price, n+1)
	receipts.Append(ctx, p.Price.String()+strings.Repeat(" ", 700))
}

func (a *till) OnTimer(ctx stream.Context[outputLine], name string, at time.Time) {
	key := stream.KeyOf[tillKey](ctx)
	ctx.Emit(lineOf(key, name, at))
	if name == "end" {
		ctx.Emit(lineOf(key, slices.Collect(receipts.All(ctx)), maps.Collect(newest.All(ctx))))
	}
}

func (*till) OnProcessingTimer(stream.Context[outputLine], string, time.Time) {}

// tillOperators are the keyed operators of tillsJob, each with a key.
var tillOperators = map[dataflow.OperatorID]string{
	"tills": `{"shop": "a", "till": -1, "size": 2.500}`, "tumbling": "a", "sliding": "-1", "sessions": "a", "changelog": "a",
}

func tillsJob(in string, out *memory.Table[outputLine]) node.Build {
	return func(g *stream.Graph) error {
		rows := stream.Read(g, "in", files.Source(in, stream.JSON[purchase](), files.Watch(5*time.Millisecond)),
			stream.EventTime(func(p purchase) time.Time { return p.At }, time.Second)).Parallelism(1)
		byTill := stream.KeyBy(rows, func(p purchase) tillKey { return tillKey{p.Shop, p.Till, dataflow.MustParseDecimal("2.50")} })
		byShop := stream.KeyBy(rows, func(p purchase) string { return p.Shop })
		changes := stream.KeyBy(stream.Map(rows, "inserts", stream.Inserted), func(c stream.Change[purchase]) string { return c.Row.Shop })
		stream.Discard(stream.RetractByKey(changes, "changelog"), "changes")
		stream.Write(stream.Union(
			stream.WithBroadcast(byTill, rows, newest, "tills", func() *till { return new(till) }, lastPrice, byPrice, receipts),
			countWindows(byShop, "tumbling", stream.Tumbling(time.Minute).Lateness(2*time.Minute)),
			countWindows(stream.KeyBy(rows, func(p purchase) int16 { return p.Till }), "sliding", stream.Sliding(5*time.Minute, time.Minute)),
			countWindows(byShop, "sessions", stream.Session(20*time.Second)),
		), "out", out.Sink())
		return nil
	}
}

func countWindows[K comparable](rows stream.Keyed[K, purchase], name string, w stream.Window) stream.Stream[outputLine] {
	return stream.Windowed(rows, name, w, func(n *int, _ purchase) { *n++ }, func(n *int, m int) { *n += m },
		func(p stream.Pane[K], n int) outputLine { return lineOf(name, p, n) })
}

// A tillsRun is one job of tillsJob in a cluster of its own.
type tillsRun struct {
	*cluster.Cluster
	t   *testing.T
	in  string
	out memory.Table[outputLine]
}

func (r *tillsRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func startTills(t *testing.T, dir, in string, req node.RunRequest) *tillsRun {
	t.Helper()
	r := &tillsRun{t: t, in: in}
	jobs := map[string]node.Build{"tills": tillsJob(in, &r.out)}
	r.Cluster = cluster.Start(t, node.Options{Dir: dir, CheckpointInterval: time.Hour, Jobs: jobs})
	req.Pack = "tills"
	r.Submit(req)
	r.Eventually("the job runs", func() bool {
		i, _ := r.Jobs.Job("tills")
		if i.Restarts > 0 || i.Phase.Terminal() {
			t.Fatal(i.Reason)
		}
		return i.Phase == fsm.Running
	})
	return r
}

// finish lets the job read purchases and stops it. It returns the savepoint's epoch.
func (r *tillsRun) finish(all []purchase, drain bool) dataflow.Epoch {
	r.t.Helper()
	var b []byte
	for _, p := range all {
		b = fmt.Appendf(b, `{"shop":%q,"till":%d,"price":%s,"at":%q}`+"\n", p.Shop, p.Till, p.Price, p.At.Format(time.RFC3339Nano))
	}
	next, old := filepath.Join(r.t.TempDir(), "next"), time.Now().Add(-time.Minute)
	r.must(errors.Join(os.WriteFile(next, b, 0o644), os.Chtimes(next, old, old), os.Rename(next, filepath.Join(r.in, fmt.Sprint(all[0].At.UnixNano(), ".jsonl")))))
	i, _ := r.Jobs.Job("tills")
	last := lineOf(tillKey{all[len(all)-1].Shop, 0, dataflow.MustParseDecimal("2.5")}).Text
	r.Eventually("the last purchase", func() bool {
		_, err := r.Jobs.Checkpoint(r.t.Context(), i.ID, false)
		r.must(err)
		return slices.ContainsFunc(r.out.Rows(), func(l outputLine) bool { return strings.HasPrefix(l.Text, strings.TrimSpace(last)) })
	})
	ref, err := r.Jobs.Stop(r.t.Context(), i.ID, drain)
	r.must(err)
	return ref.Epoch
}

// states returns the state of one key of each operator, and the broadcast state.
func (r *tillsRun) states() (all []string) {
	r.t.Helper()
	requests := []api.StateRequest{{Operator: "tills"}}
	for _, op := range slices.Sorted(maps.Keys(tillOperators)) {
		requests = append(requests, api.StateRequest{Operator: op, Key: new(tillOperators[op])})
	}
	for _, req := range requests {
		got, err := r.State().Get(r.t.Context(), "tills", req)
		r.must(err)
		if !got.Found {
			r.t.Errorf("operator %s has no state of key %s", req.Operator, got.Key)
		}
		got.Checkpoint = api.StateCheckpoint{}
		text, err := json.Marshal(got)
		r.must(err)
		all = append(all, string(text))
	}
	return all
}

func sortedLines(runs ...*tillsRun) (lines []outputLine) {
	for _, r := range runs {
		lines = append(lines, r.out.Rows()...)
	}
	slices.SortFunc(lines, func(a, b outputLine) int { return cmp.Compare(a.Text, b.Text) })
	return lines
}

// purchases returns two lists that follow each other. Each ends with a shop of its own.
func purchases(random *rand.Rand) (lists [2][]purchase) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for i := range lists {
		add := func(shop string, till int) {
			at = at.Add(time.Millisecond + time.Duration(random.Int64N(int64(8*time.Second))))
			price, _ := dataflow.DecimalFromParts(0, random.Uint64N(5)*10, random.IntN(3))
			lists[i] = append(lists[i], purchase{shop, int16(till), price, at})
		}
		for range 100 + random.IntN(200) {
			add(string(rune('a'+random.IntN(5))), random.IntN(4)-2)
		}
		add("a", -1)
		add(fmt.Sprint("last of ", i), 0)
	}
	return lists
}

// interruptTills runs a job, exports all its state, and lets another job continue from the tables. It reports whether
// the output is that of a job that was not interrupted. edit may change the tables that the second job gets.
func interruptTills(t *testing.T, seed uint64, edit func(tables map[dataflow.OperatorID]string)) bool {
	random := rand.New(rand.NewPCG(seed, 0))
	lists := purchases(random)
	whole := startTills(t, t.TempDir(), t.TempDir(), node.RunRequest{})
	whole.finish(slices.Concat(lists[:]...), true)
	whole.must(whole.Close())

	dir, in, kept := t.TempDir(), t.TempDir(), t.TempDir()
	first := startTills(t, dir, in, node.RunRequest{Parallelism: 1 + random.IntN(3), KeyGroups: 8 + random.IntN(20)})
	epoch := first.finish(lists[0], false)
	req := node.RunRequest{Parallelism: 1 + random.IntN(4), State: map[dataflow.OperatorID]string{}}
	for op := range tillOperators {
		req.State[op] = filepath.Join(kept, string(op))
		_, err := first.State().Export(t.Context(), "tills", api.StateRequest{Operator: op, To: req.State[op]})
		first.must(err)
	}
	switch seed % 3 {
	case 0: // from the tables alone, with an input that has only the rest
		dir, in = t.TempDir(), t.TempDir()
	case 1: // in another cluster, with a savepoint folder
		dir, req.Restore = t.TempDir(), filepath.Join(kept, "savepoint")
		_, err := first.Savepoints.CopySavepoint(t.Context(), "tills", epoch, req.Restore)
		first.must(err)
	}
	before := first.states()
	first.must(first.Close())
	if edit != nil {
		edit(req.State)
	}

	second := startTills(t, dir, in, req)
	if edit == nil {
		for i, after := range second.states() {
			if after != before[i] {
				t.Errorf("seed %d: the state was %s\nand is %s", seed, before[i], after)
			}
		}
	}
	second.finish(lists[1], true)
	second.must(second.Close())
	return slices.Equal(sortedLines(whole), sortedLines(first, second))
}

// A job that continues from its exported state writes what it would have written, at any parallelism.
func TestContinueFromTables(t *testing.T) {
	testenv.Part(t, "faults")
	for seed := range testenv.Seeds(12) {
		if !interruptTills(t, seed, nil) {
			t.Errorf("seed %d: the output differs from that of an uninterrupted job", seed)
		}
	}
}

// The control: the job's state is that of the tables, even if it also has a savepoint.
func TestContinueFromChangedTables(t *testing.T) {
	testenv.Part(t, "faults")
	for seed, op := range []dataflow.OperatorID{"sliding", "tills", "tumbling"} {
		equal := interruptTills(t, uint64(seed), func(tables map[dataflow.OperatorID]string) {
			table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(tables[op]), deltalake.TableOptions{})
			if err == nil {
				_, err = table.Delete(t.Context(), nil)
			}
			if err != nil {
				t.Fatal(err)
			}
		})
		if equal {
			t.Errorf("the output is the same without the state of %s", op)
		}
	}
}
