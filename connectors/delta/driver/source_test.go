package driver

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// maker is the part of a source's runner that a reader uses.
type maker[T any] struct{ spi.SourceRunner }

func (maker[T]) NewBatch(int) spi.Batch { return batchOf[T]() }

func openReader[T any](s *stage, e spi.Env, restored []dataflow.SplitState) spi.Reader {
	s.t.Helper()
	source := Source{Clock: s.clock}
	if s.store != nil {
		source.Store = func(context.Context, string) (deltalake.Store, error) { return s.store, nil }
	}
	r, err := source.Open(context.Background(), e, restored, maker[T]{})
	if err != nil {
		s.t.Fatal(err)
	}
	return r
}

// take polls until want rows came or, with want < 0, the reader has ended.
func take[T any](s *stage, r spi.Reader, want int) (out []T) {
	s.t.Helper()
	for b := batchOf[T](); (want < 0 || len(out) < want) && !r.Ended(); b.Reset() {
		most := 700
		if want >= 0 {
			most = min(most, want-len(out))
		}
		_, n, err := r.Poll(b, most, nil)
		if err != nil {
			s.t.Fatal(err)
		}
		out = append(out, b.values...)
		if n == 0 && !r.Ended() {
			select {
			case <-s.wake:
			case <-time.After(time.Minute):
				s.t.Fatal("no wake-up for a minute")
			}
		}
	}
	return out
}

type item struct {
	ID  int64
	Day string
}

func items(from, to int) (out []item) {
	for i := from; i < to; i++ {
		out = append(out, item{int64(i), fmt.Sprint("d", i%3)})
	}
	return out
}

func one(b *deltalake.Batch) iter.Seq2[*deltalake.Batch, error] {
	return func(yield func(*deltalake.Batch, error) bool) { yield(b, nil) }
}

// lake opens the table of a stage, which is made if need be.
func (s *stage) lake(properties map[string]string) *deltalake.Table {
	s.t.Helper()
	schema, err := deltalake.SchemaOf[item]()
	if err != nil {
		s.t.Fatal(err)
	}
	store := s.store
	if store == nil {
		store = deltalake.NewFolderStore(filepath.Join(s.folder, "gold/t"))
	}
	t, err := deltalake.Create(context.Background(), store, deltalake.CreateOptions{Schema: schema, PartitionColumns: []string{"day"}, IfNotExists: true, Properties: properties})
	if err != nil {
		s.t.Fatal(err)
	}
	return t
}

func (s *stage) add(t *deltalake.Table, rows []item) {
	s.t.Helper()
	b, err := deltalake.BatchOf(t.Latest().Schema(), rows)
	if err == nil {
		_, err = t.Append(context.Background(), one(b), deltalake.WriteOptions{})
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// Every row is read once, whatever is appended and merged meanwhile, by however many
// subtasks, which stop and go on from their places.
func TestReadOnce(t *testing.T) {
	for seed := range uint64(3) {
		rnd := rand.New(rand.NewPCG(seed, 7))
		s := newStage(t)
		s.store = deltalake.NewMemoryStore(nil)
		table := s.lake(nil)
		total := 0
		grow := func() {
			for range rnd.IntN(4) {
				n := 1 + rnd.IntN(3000)
				s.add(table, items(total, total+n))
				if total += n; rnd.IntN(3) == 0 {
					if _, err := table.Optimize(context.Background(), deltalake.OptimizeOptions{}); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		grow()
		seen := map[int64]int{}
		var places []dataflow.SplitState
		const rounds = 5
		for round := range rounds {
			readers := make([]spi.Reader, 1+rnd.IntN(3))
			for i := range readers {
				e := env[item](s, i, len(readers), "look_interval", "1ms")
				e.Attempt = 1
				readers[i] = openReader[item](s, e, places)
				grow()
			}
			enough := total
			if round < rounds-1 {
				enough = len(seen) + rnd.IntN(1+total-len(seen))
			}
			for b := batchOf[item](); len(seen) < enough; {
				b.Reset()
				n, first := 0, rnd.IntN(len(readers))
				for i := 0; i < len(readers) && n == 0; i++ { // whichever was woken
					var err error
					if _, n, err = readers[(first+i)%len(readers)].Poll(b, 1+rnd.IntN(500), nil); err != nil {
						t.Fatal(err)
					}
				}
				for _, row := range b.values {
					seen[row.ID]++
				}
				if n == 0 {
					<-s.wake
				}
			}
			places = nil
			for _, r := range readers {
				places = append(places, r.Snapshot()...)
				if err := r.Close(); err != nil {
					t.Fatal(err)
				}
			}
		}
		if most := slices.Max(slices.Collect(maps.Values(seen))); len(seen) != total || most != 1 {
			t.Errorf("seed %d: %d rows of %d came, one of them %d times", seed, len(seen), total, most)
		}
	}
}

// Between commits one subtask holds event time, and it has read one of the files that were
// there at the start.
func TestLogHoldsTime(t *testing.T) {
	for files := range 4 {
		for p := 1; p <= 4; p++ {
			s := newStage(t)
			s.store = deltalake.NewMemoryStore(nil)
			table := s.lake(nil)
			for i := range files {
				s.add(table, []item{{int64(i), "d"}})
			}
			held := 0
			for i := range p {
				e := env[item](s, i, p)
				e.Attempt = 1
				r := openReader[item](s, e, nil)
				var ids []int64
				for b := batchOf[item](); slices.Contains(r.(spi.Supplier).Supply(nil), spi.Waiting); b.Reset() {
					if _, _, err := r.Poll(b, 10, nil); err != nil {
						t.Fatal(err)
					}
					for _, row := range b.values {
						ids = append(ids, row.ID)
					}
				}
				if supply := r.(spi.Supplier).Supply(nil); supply[0] == spi.Dry {
					held++
					if files > 0 && len(ids) == 0 {
						t.Errorf("%d files: subtask %d of %d holds time and has read none", files, i, p)
					}
				}
				if err := r.Close(); err != nil {
					t.Fatal(err)
				}
			}
			if held != 1 {
				t.Errorf("%d files: %d of %d subtasks hold time", files, held, p)
			}
		}
	}
}

type nested struct {
	Name string
	N    *int32
}

type wide struct {
	B    bool
	I8   int8
	I16  int16
	I32  int32
	I64  int64
	U8   uint8
	U32  uint32
	U64  uint64
	F32  float32
	F64  float64
	S    string
	Raw  []byte
	Four [4]byte
	At   time.Time
	D    dataflow.Decimal `weir:"d,decimal(12,2)"`
	P    *string
	In   nested
	List []nested
	Pair [2]int64
	M    map[string]int64
}

// What a sink writes, a source gives back.
func TestReadWhatSinksWrite(t *testing.T) {
	price, err := dataflow.ParseDecimal("-12345.67")
	if err != nil {
		t.Fatal(err)
	}
	text, n := "x", int32(-3)
	want := []wide{
		{At: time.UnixMicro(0).UTC(), Raw: []byte{}, In: nested{}, List: []nested{}, M: map[string]int64{}, D: must(dataflow.ParseDecimal("0.00"))},
		{true, -128, -32768, -1 << 31, -1 << 63, 255, 1<<32 - 1, 1<<64 - 1, 1.5, -2.25, "żółw", []byte{0, 255}, [4]byte{1, 2, 3, 4}, time.Date(1969, 7, 20, 20, 17, 40, 123456000, time.UTC), price, &text,
			nested{"a", &n}, []nested{{"b", nil}, {"c", &n}}, [2]int64{7, -7}, map[string]int64{"k": 1, "": 2}},
	}
	s := newStage(t)
	e := env[wide](s, 0, 1)
	w, c := s.writer(e, nil), s.committer(e)
	write(s, w, want...)
	h, _ := s.prepare(w, 0, 1)
	s.commit(c, 1, h)
	r := openReader[wide](s, env[wide](s, 0, 1, "once", "true"), nil)
	defer r.Close()
	if got := take[wide](s, r, -1); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type change struct {
	ID      int64
	Day     *string
	Kind    string `weir:"_change_type"`
	Version int64  `weir:"_commit_version"`
}

// The change feed tells what happened to each row, in order, over stops.
func TestReadChanges(t *testing.T) {
	s := newStage(t)
	table := s.lake(map[string]string{"delta.enableChangeDataFeed": "true"})
	s.add(table, items(0, 4))
	ctx := context.Background()
	where := func(text string) *deltalake.Expr { return must(deltalake.ParseExpr(text)) }
	e := env[change](s, 0, 1, "changes", "feed", "look_interval", "1ms")
	var got []string
	note := func(all []change) {
		for _, c := range all {
			got = append(got, fmt.Sprintf("%d %s %d", c.Version, c.Kind, c.ID))
		}
	}
	r := openReader[change](s, e, nil)
	note(take[change](s, r, 3))
	must(table.Delete(ctx, where("id = 1")))
	must(table.Update(ctx, map[string]*deltalake.Expr{"id": where("id + 10")}, where("id = 2")))
	s.add(table, items(20, 21))
	note(take[change](s, r, 2))
	places := r.Snapshot()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	r = openReader[change](s, e, places)
	defer r.Close()
	note(take[change](s, r, 3))
	slices.Sort(got[:4]) // files of one version are in no order
	want := []string{"1 insert 0", "1 insert 1", "1 insert 2", "1 insert 3", "2 delete 1", "3 update_preimage 2", "3 update_postimage 12", "4 insert 20"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// Files that were merged stay until who reads the table has passed them.
func TestSweepWaitsForReaders(t *testing.T) {
	ctx, s := context.Background(), newStage(t)
	table := s.lake(nil)
	for i := range 3 {
		s.add(table, items(3*i, 3*i+3))
	}
	e := env[item](s, 0, 1, "look_interval", "1ms")
	e.Attempt = 1
	r := openReader[item](s, e, nil)
	defer r.Close()
	unread := func(ctx context.Context) (int64, error) {
		return maintenance.FirstUnread(ctx, table.Store(), table.Latest().Version()+1, time.Now())
	}
	until := func(version int64) {
		t.Helper()
		testenv.Eventually(t, "the first unread version", func() bool { return must(unread(ctx)) == version })
	}
	until(3)
	if m := must(table.Compact(ctx, deltalake.CompactOptions{MinFiles: 2})); m.FilesRemoved != 9 {
		t.Fatalf("%d files were merged, want 9", m.FilesRemoved)
	}
	sweep := deltalake.SweepOptions{After: 1, Unread: unread}
	if gone := must(table.Sweep(ctx, sweep)).Files; len(gone) > 0 {
		t.Errorf("%d files are gone before they were read", len(gone))
	}
	if got := take[item](s, r, 9); len(got) != 9 {
		t.Errorf("%d rows came, want 9", len(got))
	}
	for len(r.Snapshot()) > 1 || !strings.Contains(string(r.Snapshot()[0].Position), `"version":5`) {
		if _, _, err := r.Poll(batchOf[item](), 1, nil); err != nil {
			t.Fatal(err)
		}
	}
	r.Completed(1, r.Snapshot())
	until(5)
	if gone := must(table.Sweep(ctx, sweep)).Files; len(gone) != 9 {
		t.Errorf("%d files are gone after they were read, want 9", len(gone))
	}
}

// Where a commit is not what was asked for, one sentence says so.
func TestReadRefusals(t *testing.T) {
	s := newStage(t)
	_, err := Source{}.Open(context.Background(), env[item](s, 0, 1), nil, maker[item]{})
	expect(t, err, "there is no table yet")
	table := s.lake(nil)
	s.add(table, items(0, 9))
	_, err = Source{}.Open(context.Background(), env[purchase](s, 0, 1), nil, maker[purchase]{})
	expect(t, err, `column "user" is not in the table`)
	_, err = Source{}.Open(context.Background(), env[item](s, 0, 1, "changes", "feed"), nil, maker[item]{})
	expect(t, err, `weir:"_change_type"`)
	expect(t, Source{}.Check(env[item](s, 0, 1, "start_version", "1", "start", "now").Connector, map[string]string{"lake.root": "/lake"}), "more than one start")

	_, err = Source{}.Open(context.Background(), env[item](s, 0, 1, "start_version", "99", "once", "true"), nil, maker[item]{})
	expect(t, err, "from version 99 to the newest, which is 1")

	must(table.Delete(context.Background(), must(deltalake.ParseExpr("id = 3"))))
	s.add(table, items(9, 10))
	for changes, want := range map[string]string{"fail": "version 2 changes or removes rows", "skip": "10", "added": "12"} {
		r := openReader[item](s, env[item](s, 0, 1, "start_version", "1", "once", "true", "changes", changes), nil)
		n, err := 0, error(nil)
		for b := batchOf[item](); err == nil && !r.Ended(); n += b.Len() {
			b.Reset()
			if _, _, err = r.Poll(b, 100, nil); err == nil && b.Len() == 0 && !r.Ended() {
				<-s.wake
			}
		}
		if changes == "fail" {
			expect(t, err, want)
		} else if fmt.Sprint(n) != want || err != nil {
			t.Errorf("%s: %d rows, want %s: %v", changes, n, want, err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func expect(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, want one with %q", err, want)
	}
}

// A table's rows come as JSON objects, too, by its name in SQL and with where they stand.
func TestReadJSON(t *testing.T) {
	s := newStage(t)
	table := s.lake(nil)
	s.add(table, items(7, 8))
	src := filesdecl.Lines(delta.ReadJSON("gold.t", delta.Once()))
	e := env[filesdecl.Line[[]byte]](s, 0, 1)
	e.Connector.Options, e.Settings = src.Options, map[string]string{"lake.root": s.folder}
	r := openReader[filesdecl.Line[[]byte]](s, e, nil)
	defer r.Close()
	got := take[filesdecl.Line[[]byte]](s, r, 1)[0]
	if string(got.Value) != `{"id":7,"day":"d1"}` || got.File != "gold.t@1/0" || got.Number != 1 {
		t.Errorf("got %s of %s row %d", got.Value, got.File, got.Number)
	}
}
