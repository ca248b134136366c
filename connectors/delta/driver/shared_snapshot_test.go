package driver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
)

// A queryJob plays the engine for the subtasks of a source that follows changes. It runs in a synctest bubble.
type queryJob struct {
	*stage
	rng     *rand.Rand
	table   *deltalake.Table
	attempt dataflow.Attempt
	readers []*reader

	onDemand bool
	readOnly func(subtask int) bool
	hasty    bool // the planted bug: subtasks are told of checkpoints that have not completed

	// Rows by id. Only a complete checkpoint orders the rows of different subtasks.
	state     map[int64]int
	inFlight  []map[int64]int // by subtask
	positions []dataflow.SplitState
	helped    int // rows of other subtasks than the reader of the log
	fault     error
}

type unwritableStore struct{ deltalake.Store }

func (unwritableStore) PutIfAbsent(context.Context, string, []byte) error { return fs.ErrPermission }

func newQueryJob(s *stage, table *deltalake.Table, seed uint64) *queryJob {
	j := &queryJob{stage: s, table: table, rng: rand.New(rand.NewPCG(seed, 66)), state: map[int64]int{}}
	s.t.Cleanup(func() { j.restart(0) })
	return j
}

// restart continues from the last complete checkpoint.
func (j *queryJob) restart(parallelism int) {
	for _, r := range j.readers {
		must(0, r.Close())
	}
	j.attempt++
	j.readers, j.inFlight = make([]*reader, parallelism), nil
	var opening sync.WaitGroup
	for i := range parallelism {
		e, store := env[record.Row](j.stage, i, parallelism, "rows", "json", "follow", "changes"), j.table.Store()
		e.Attempt, e.PeriodicCheckpoints = j.attempt, !j.onDemand
		if j.readOnly != nil && j.readOnly(i) {
			store = unwritableStore{store}
		}
		source := Source{Store: func(context.Context, string) (deltalake.Store, error) { return store, nil }, sharedRows: 10}
		j.inFlight = append(j.inFlight, map[int64]int{})
		opening.Go(func() { j.readers[i] = must(source.Open(j.t.Context(), e, j.positions, maker[record.Row]{})).(*reader) })
	}
	opening.Wait()
}

func (j *queryJob) poll(i, most int) {
	synctest.Wait()
	b := batchOf[record.Row]()
	_, n, err := j.readers[i].Poll(b, most, nil)
	must(0, err)
	if j.readers[i].log == nil {
		j.helped += n
	}
	for _, row := range b.values {
		id, sign := row.Batch.Column("id").Longs[row.At], 1
		if row.Change == dataflow.Delete {
			sign = -1
		}
		j.inFlight[i][id] += sign
		if j.state[id]+j.inFlight[i][id] < 0 {
			j.fault = fmt.Errorf("the retraction of row %d may overtake it", id)
		}
	}
}

// checkpoint returns the version that a view would publish, or -1, and compares it with a scan.
func (j *queryJob) checkpoint(completes bool) (version int64) {
	var parts [][]dataflow.SplitState
	for i, r := range j.readers {
		for r.Within() {
			j.poll(i, 100)
		}
		parts = append(parts, r.Snapshot())
		if completes || j.hasty {
			r.Completed(1, parts[i])
		}
		if r.log != nil {
			version = r.log.Version - 1
		}
	}
	if !completes {
		return -1
	}
	j.positions = slices.Concat(parts...)
	for _, rows := range j.inFlight {
		for id, n := range rows {
			j.state[id] += n
		}
		clear(rows)
	}
	maps.DeleteFunc(j.state, func(_ int64, n int) bool { return n == 0 })
	if slices.ContainsFunc(j.readers, (*reader).Partial) {
		return -1
	}
	want := map[int64]int{}
	for b, err := range must(j.table.At(j.t.Context(), version)).Scan(j.t.Context(), deltalake.ScanOptions{}) {
		for _, id := range must(b, err).Column("id").Longs {
			want[id]++
		}
	}
	if !maps.Equal(j.state, want) {
		j.fault = fmt.Errorf("version %d was read as %v, and is %v", version, j.state, want)
	}
	return version
}

// run takes random steps while the table changes, and then reads to the end.
func (j *queryJob) run(change func()) error {
	for range 120 {
		switch n := j.rng.IntN(40); {
		case n == 0:
			j.restart(1 + j.rng.IntN(4))
		case n < 4:
			change()
		case n < 10:
			j.checkpoint(n < 6)
			<-time.After(2 * time.Second)
		default:
			j.poll(j.rng.IntN(len(j.readers)), 1+j.rng.IntN(20))
		}
	}
	for range 20 {
		for i := range 30 * len(j.readers) {
			j.poll(i%len(j.readers), 100)
		}
		if j.checkpoint(true) == must(j.table.Refresh(j.t.Context())).Version() {
			return j.fault
		}
		<-time.After(2 * time.Second)
	}
	return errors.New("the job does not catch up")
}

// randomJob runs a job over a table that changes at random. start makes its first attempt.
func randomJob(t *testing.T, seed uint64, start func(*queryJob)) (helped int, err error) {
	synctest.Test(t, func(t *testing.T) {
		s, ctx := newStage(t), t.Context()
		s.store = deltalake.NewMemoryStore(nil)
		table := s.lake(map[string]string{
			"delta.enableDeletionVectors": fmt.Sprint(seed&1 > 0), "delta.enableChangeDataFeed": fmt.Sprint(seed&2 > 0),
		})
		// The names of the first files decide who reads them, so they must not be random.
		s.add(table, items(0, 30))
		s.add(table, items(25, 60))
		renaming := deltalake.Commit{Base: table.Latest()}
		byRows := func(a, b *deltalake.AddFile) int { return strings.Compare(a.Stats, b.Stats) }
		for i, f := range slices.SortedFunc(table.Latest().AllFiles(), byRows) {
			named := *f
			named.Path = fmt.Sprintf("%d-%d.parquet", seed, i)
			must(0, s.store.Put(ctx, named.Path, must(s.store.Get(ctx, f.Path))))
			renaming.Adds = append(renaming.Adds, &named)
			renaming.Removes = append(renaming.Removes, f.Removal(time.Now(), true))
		}
		must(table.Commit(ctx, renaming))
		j := newQueryJob(s, table, seed)
		start(j)
		err = j.run(func() {
			switch some := must(deltalake.ParseExpr(fmt.Sprint("id % 7 = ", j.rng.IntN(7)))); j.rng.IntN(5) {
			case 0:
				s.add(table, items(50, 70))
			case 1:
				must(table.Optimize(ctx, deltalake.OptimizeOptions{}))
			case 2:
				must(table.Delete(ctx, some))
			default:
				must(table.Update(ctx, map[string]*deltalake.Expr{"id": must(deltalake.ParseExpr("id + 100"))}, some))
			}
		})
		helped = j.helped
	})
	return helped, err
}

// Through restarts, rescales and aborted checkpoints, each whole checkpoint is a version of the table, and no
// retraction can overtake its row.
func TestSharedSnapshot(t *testing.T) {
	start := func(j *queryJob) {
		j.restart(4)
		for i := range j.readers { // a restart may begin at a later version, whose files have random names
			j.poll(i, 1)
		}
	}
	for seed := range uint64(8) {
		if helped, err := randomJob(t, seed, start); err != nil || helped == 0 {
			t.Errorf("seed %d: other subtasks read %d rows: %v", seed, helped, err)
		}
	}
	for seed := range uint64(200) {
		_, err := randomJob(t, seed, func(j *queryJob) { j.hasty = true; j.restart(4) })
		if err != nil && strings.Contains(err.Error(), "overtake") {
			return
		}
	}
	t.Error("the negative control passes")
}

func TestOneSubtaskReadsASnapshotThatCannotBeShared(t *testing.T) {
	for name, start := range map[string]func(*queryJob){
		"a read-only table":        func(j *queryJob) { j.readOnly = func(int) bool { return true } },
		"one subtask cannot write": func(j *queryJob) { j.readOnly = func(i int) bool { return i == 1 } },
		"checkpoints on demand":    func(j *queryJob) { j.onDemand = true },
		"on demand after a stop":   func(j *queryJob) { j.restart(3); j.checkpoint(true); j.onDemand = true },
		"a position of a release": func(j *queryJob) {
			for b, err := range deltalake.ReadParquet(t.Context(), j.store, "1-0.parquet") {
				j.state[must(b, err).Column("id").Longs[0]]++
			}
			at := fmt.Appendf(nil, `{"table":%q,"version":3,"initial":true,"retract":true,"row":1}`,
				j.table.Latest().Metadata().ID)
			j.positions = []dataflow.SplitState{{Split: commits, Position: at}}
		},
	} {
		if helped, err := randomJob(t, 1, func(j *queryJob) { start(j); j.restart(3) }); err != nil || helped > 0 {
			t.Errorf("%s: other subtasks read %d rows: %v", name, helped, err)
		}
	}
}

// A region that restarts before the first checkpoint finds its own earlier decision, and must get past it.
func TestAStaleDecisionIsDiscarded(t *testing.T) {
	_, err := randomJob(t, 1, func(j *queryJob) {
		j.restart(2)
		open := func(context.Context, string) (deltalake.Store, error) { return j.store, nil }
		_, err := Source{Store: open, sharedRows: 10}.Open(j.t.Context(), j.readers[0].env, nil, maker[record.Row]{})
		expect(t, err, "an earlier start")
		j.attempt--
		j.restart(2)
	})
	if err != nil {
		t.Error(err)
	}
}

// deltaRSHistory changes a table at random, and prints its ids. The commits after the fourth are moved to a folder.
const deltaRSHistory = `
import os, random, sys
import pyarrow as pa
from deltalake import DeltaTable, write_deltalake
path, later, seed = sys.argv[1], sys.argv[2], int(sys.argv[3])
random.seed(seed)
def rows(first):
    ids = range(first, first + 30)
    return pa.table({"id": pa.array(ids, pa.int64()), "day": [f"d{i % 5}" for i in ids]})
feed = {"delta.enableChangeDataFeed": str(seed % 2 == 1).lower()}
write_deltalake(path, rows(0), partition_by=["day"], configuration=feed)
for i in range(1, 16):
    t, some = DeltaTable(path), f"id % 7 = {random.randrange(7)}"
    kind = random.randrange(5) if i > 3 else 0
    if kind == 0: write_deltalake(path, rows(25 * i), mode="append")
    if kind == 1: t.optimize.compact()
    if kind == 2: t.delete(some)
    if kind == 3: t.update({"id": "id + 1000"}, predicate=some)
    if kind == 4:
        t.merge(rows(5 * i), "s.id = t.id", "s", "t").when_matched_delete().when_not_matched_insert_all().execute()
t = DeltaTable(path)
print(*sorted(t.to_pyarrow_table()["id"].to_pylist()), flush=True)
for v in range(4, t.version() + 1):
    os.rename(f"{path}/_delta_log/{v:020}.json", f"{later}/{v:020}.json")
os._exit(0)
`

func TestSharedSnapshotOfDeltaRS(t *testing.T) {
	testenv.QuickPart(t, "tables")
	for seed := range uint64(4) {
		dir, later := t.TempDir(), t.TempDir()
		cmd := exec.Command(testenv.Python(t), "-c", deltaRSHistory, dir, later, fmt.Sprint(seed))
		cmd.Stderr = t.Output()
		want := strings.Fields(string(must(cmd.Output())))
		entries := must(filepath.Glob(filepath.Join(later, "*.json")))
		synctest.Test(t, func(t *testing.T) {
			table := must(deltalake.Open(t.Context(), deltalake.NewFolderStore(dir), deltalake.TableOptions{}))
			j := newQueryJob(newStage(t), table, seed)
			j.restart(4)
			for len(entries) > 0 {
				must(0, j.run(func() {
					if len(entries) > 0 {
						must(0, os.Rename(entries[0], filepath.Join(dir, logFolder, filepath.Base(entries[0]))))
						entries = entries[1:]
					}
				}))
			}
			var got []string
			for _, id := range slices.Sorted(maps.Keys(j.state)) {
				got = append(got, slices.Repeat([]string{fmt.Sprint(id)}, j.state[id])...)
			}
			if !slices.Equal(got, want) {
				t.Errorf("seed %d: got %v, and delta-rs reads %v", seed, got, want)
			}
		})
	}
}
