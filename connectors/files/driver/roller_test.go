package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

type visitRow struct {
	ID   int64
	Shop string
	At   time.Time
	Note string
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A sinkJob plays the engine's part for a sink.
type sinkJob struct {
	*stage
	sink      Sink
	to        stream.Sink
	elem      reflect.Type
	now       int64
	attempt   dataflow.Attempt
	epoch     dataflow.Epoch
	abandoned dataflow.Epoch
	writers   []spi.Writer
	committer spi.Committer
	handles   []dataflow.CommitHandle // of the epochs since the last commit
	states    map[int][]byte
	memory    *jobmem.Operator
}

func newSinkJob(t *testing.T, to stream.Sink) *sinkJob {
	check(t, to.Err)
	j := &sinkJob{stage: newStage(t), sink: testStores(new(atomic.Bool)), to: to, now: 1, elem: reflect.TypeFor[visitRow]()}
	t.Cleanup(j.kill)
	return j
}

func (j *sinkJob) kill() {
	for _, w := range j.writers {
		w.Close()
	}
	if j.committer != nil {
		j.committer.Close()
	}
	j.writers, j.committer = nil, nil
}

// start restores handles and states.
func (j *sinkJob) start(parallelism int) *sinkJob {
	j.kill()
	j.attempt++
	for i := range parallelism {
		env := j.env(i, parallelism)
		env.Connector.Options, env.Connector.Format, env.Attempt = j.to.Options, j.to.Format, j.attempt
		env.Elem, env.Value, env.Now = j.elem, must(sinkCodec(j.to.Format, j.elem)), func() int64 { return j.now }
		env.Abandoned = j.abandoned
		if i == 0 {
			j.committer = must(j.sink.OpenCommitter(j.t.Context(), env))
			check(j.t, j.commit())
		}
		j.writers = append(j.writers, must(j.sink.OpenWriter(jobmem.NewContext(j.t.Context(), j.memory), env, j.states)))
		check(j.t, j.writers[i].Start(j.t.Context()))
	}
	return j
}

func send[T any](j *sinkJob, subtask int, rows ...T) {
	j.t.Helper()
	for from := 0; from < len(rows); {
		n, err := j.writers[subtask].Write(&batchtest.Batch[T]{Values: rows}, from)
		check(j.t, err)
		if from += n; from < len(rows) {
			j.await()
		}
	}
}

func (j *sinkJob) prepare(last bool, watermarks ...int64) error {
	j.epoch++
	j.states = map[int][]byte{}
	for i, w := range j.writers {
		done := make(chan error)
		w.Prepare(j.epoch, last, func(p spi.Prepared, err error) {
			j.states[i] = p.Writer
			for _, h := range p.Handles {
				j.handles = append(j.handles, dataflow.CommitHandle{Subtask: i, Data: h})
			}
			done <- err
		})
		if err := <-done; err != nil {
			return err
		}
	}
	for i, at := range watermarks {
		p := spi.Progress{Operator: "op", Watermark: at, Ended: last, Writer: j.states[i]}
		j.handles = append(j.handles, dataflow.CommitHandle{Subtask: i, Seq: spi.ProgressSeq, Data: must(json.Marshal(p))})
	}
	return nil
}

func (j *sinkJob) commit() error {
	_, err := j.committer.Commit(j.t.Context(), j.epoch, j.handles)
	j.handles = nil
	return err
}

func (j *sinkJob) checkpoint(last bool, watermarks ...int64) {
	j.t.Helper()
	check(j.t, j.prepare(last, watermarks...))
	check(j.t, j.commit())
}

// filesIn returns the relative names of all files below a folder.
func filesIn(t *testing.T, dir string) (names []string) {
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	return names
}

// A crashingStore can stop between the two halves of a rename.
type crashingStore struct {
	objstore.Store
	crash *atomic.Bool
}

func (s crashingStore) Delete(ctx context.Context, key string) error {
	if s.crash.Load() {
		return errors.New("killed")
	}
	return s.Store.Delete(ctx, key)
}

type renamingStore struct{ objstore.Store }

func (renamingStore) Copy(context.Context, string, string) error { return errors.New("use Rename") }
func (s renamingStore) Rename(ctx context.Context, dst, src string) error {
	if _, err := s.Stat(ctx, dst); err == nil {
		return objstore.ErrExists
	}
	return cmp.Or(s.Store.Copy(ctx, dst, src), s.Delete(ctx, src))
}

func testStores(crash *atomic.Bool) Sink {
	folder := func(u *url.URL) objstore.Store {
		return must(objstore.OpenFolder(u.Path, objstore.FolderOptions{NoSync: true}))
	}
	all := stores.Openers()
	all["copies"] = func(_ context.Context, u *url.URL) (objstore.Store, error) {
		return crashingStore{folder(u), crash}, nil
	}
	all["renames"] = func(_ context.Context, u *url.URL) (objstore.Store, error) { return renamingStore{folder(u)}, nil }
	return Sink{Stores: all}
}

// survivesKills aborts checkpoints, interrupts commits and rescales at random. It reports whether each row is then in
// its partition once. fetch returns a local folder with the output.
func survivesKills(t *testing.T, seed uint64, location string, fetch func() string, forgetState bool, options ...filesdecl.SinkOption) bool {
	format := []string{"parquet", "json"}[seed%2]
	options = append(options, filesdecl.PartitionBy("shop"), filesdecl.MaxFileRows(25), filesdecl.BufferSize(64<<10), filesdecl.Compression("zstd"))
	if seed%4 < 2 {
		options = append(options, filesdecl.RollInterval(5*time.Second))
	}
	rnd, crash, j := rand.New(rand.NewPCG(seed, 1)), new(atomic.Bool), newSinkJob(t, filesdecl.Sink(location, format, options...))
	j.sink = testStores(crash)
	j.start(2)
	shop := func(id int64) string { return fmt.Sprint(id % 2 * (id % 41)) }
	var next, savedNext int64
	var saved sinkJob
	for range 10 {
		for range 100 {
			send(j, rnd.IntN(len(j.writers)), visitRow{ID: next, Shop: shop(next), Note: strings.Repeat("x", 3000)})
			next++
		}
		j.now += 1e6
		check(t, j.prepare(false))
		if rnd.IntN(4) > 0 {
			saved, savedNext = *j, next
			crash.Store(rnd.IntN(4) == 0)
			if err := j.commit(); !crash.Load() {
				check(t, err)
			}
		}
		if crash.Swap(false) || rnd.IntN(4) == 0 {
			j.handles, j.states, next = saved.handles, saved.states, savedNext
			if forgetState {
				j.states = nil
			}
			j.start(1 + rnd.IntN(3))
		}
	}
	j.checkpoint(true)
	dir := fetch()
	env := j.env(0, 1, "path", dir+"/**", "content", []string{"parquet", "text"}[seed%2])
	env.Elem = reflect.TypeFor[filesdecl.Line[string]]()
	seen, rows := map[int64]bool{}, int64(0)
	for r := j.open(env, nil); !r.Ended(); {
		var b batchtest.Batch[filesdecl.Line[string]]
		_, n, err := r.Poll(&b, 100, nil)
		check(t, err)
		for _, l := range b.Values {
			var row visitRow
			check(t, json.Unmarshal([]byte(l.Value), &row))
			if filepath.Dir(l.File) != dir+"/shop="+shop(row.ID) || row.Shop != "" || l.Number > 25 {
				t.Fatalf("row %d is line %d of %s", row.ID, l.Number, l.File)
			}
			seen[row.ID] = true
			rows++
		}
		if n == 0 && !r.Ended() {
			j.await()
		}
	}
	if first := filesIn(t, dir)[0]; strings.HasPrefix(first, pendingFolder) {
		t.Errorf("%s was left behind", first)
	}
	return next > 0 && rows == next && len(seen) == int(next)
}

func TestPartitionsExactlyOnce(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testenv.Size(3, 24)) {
		dir, scheme := t.TempDir(), []string{"copies://", "", "renames://"}[seed%3]
		if !survivesKills(t, seed, scheme+dir, func() string { return dir }, false) {
			t.Errorf("seed %d: rows were lost or doubled", seed)
		}
	}
	dir := t.TempDir()
	if survivesKills(t, 0, "copies://"+dir, func() string { return dir }, true) {
		t.Error("negative control: no row was lost although the writers' state was")
	}
}

func TestRolling(t *testing.T) {
	for want, option := range map[string]filesdecl.SinkOption{
		"0123456 789":   filesdecl.RollInterval(6 * time.Second),
		"0123 4567 89":  filesdecl.MaxFileRows(4),
		"012 345 678 9": filesdecl.TargetFileSize(6),
	} {
		dir := t.TempDir()
		j := newSinkJob(t, filesdecl.Sink(dir, "raw", filesdecl.TextColumn("id"), filesdecl.RollInterval(time.Hour), option)).start(1)
		for i := range int64(10) {
			send(j, 0, visitRow{ID: i})
			j.checkpoint(i == 9)
			j.now += 1e6
		}
		var got []string
		for _, name := range filesIn(t, dir) {
			got = append(got, strings.ReplaceAll(must(readFile(local{}, dir+"/"+name)), "\n", ""))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}

// Spooled rows keep their format in an upgrade, and a checkpoint whose spool is gone is refused.
func TestRestoreOfSpool(t *testing.T) {
	dir := t.TempDir()
	j := newSinkJob(t, filesdecl.Sink(dir, "json", filesdecl.RollInterval(time.Hour))).start(1)
	send(j, 0, visitRow{ID: 7})
	j.checkpoint(false)
	old := j.states
	j.to = filesdecl.Sink(dir, "parquet")
	j.start(2).checkpoint(false)
	if got := visible(t, dir); len(got) != 1 || !json.Valid([]byte(got[0])) {
		t.Errorf("got %q", got)
	}
	j.states = old
	if err := j.start(1).prepare(false); !errors.Is(err, spi.ErrStop) {
		t.Errorf("an outdated checkpoint: %v", err)
	}
}

func TestReleasedHandleCommits(t *testing.T) {
	dir := t.TempDir()
	j := newSinkJob(t, filesdecl.Sink(dir, "json")).start(1)
	put(t, dir+"/.pending/pipe~op~0~abc.tmp", "row\n")
	j.states = map[int][]byte{0: nil}
	j.handles = []dataflow.CommitHandle{{Data: []byte(`{"from":".pending/pipe~op~0~abc.tmp","to":"part-1.jsonl","rows":1}`)}}
	j.start(2)
	if got := filesIn(t, dir); !slices.Equal(got, []string{"part-1.jsonl"}) {
		t.Errorf("got %q", got)
	}
}

// Up to 200 MB of rows go round 10,000 partitions with a buffer of 4 MiB.
func TestMemoryWithManyPartitions(t *testing.T) {
	const partitions, limit = 10_000, 32 << 20
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	run := func(buffer int64, rounds int) (j *sinkJob, peak int64) {
		j = newSinkJob(t, filesdecl.Sink("file://"+t.TempDir()+"?sync=off", "parquet", filesdecl.PartitionBy("shop"), filesdecl.BufferSize(buffer))).start(1)
		before, note, rows := heap(), strings.Repeat("x", 4000), make([]visitRow, 100)
		for n := range rounds * partitions {
			rows[n%len(rows)] = visitRow{ID: int64(n), Shop: strconv.Itoa(n % partitions), Note: note}
			if (n+1)%len(rows) == 0 {
				send(j, 0, rows...)
			}
			if (n+1)%2500 == 0 {
				peak = max(peak, heap()-before)
			}
		}
		return j, peak
	}
	j, peak := run(4<<20, testenv.Size(2, 5))
	if !testing.Short() {
		check(t, j.prepare(true))
		if len(j.handles) != partitions {
			t.Errorf("%d files for %d partitions", len(j.handles), partitions)
		}
	}
	_, unbounded := run(maxBufferSize, 1)
	t.Logf("%d MiB of live heap; %d MiB for one round without spilling", peak>>20, unbounded>>20)
	if peak > limit || unbounded <= limit {
		t.Errorf("want only the second above %d MiB", limit>>20)
	}
}
