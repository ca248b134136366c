package deltalake

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/objstore/meter"
)

func succeed[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// wantCost fails if do takes more requests or round trips. m has a latency of a second.
func wantCost(t *testing.T, m *meter.Meter, what string, requests, trips int, do func()) {
	t.Helper()
	m.Take()
	began := time.Now()
	do()
	got, took := m.Take().Count(), int(time.Since(began)/time.Second)
	t.Logf("%s: %d requests in %d round trips", what, got, took)
	if got > requests || took > trips {
		t.Errorf("%s: want at most %d requests in %d round trips", what, requests, trips)
	}
}

// An agedLog has a commit each second since 1970, and the same Delta checkpoint at every 50th version.
type agedLog struct {
	Store
	oldest, newest int64
	checkpoint     []byte
}

func (s agedLog) Get(_ context.Context, path string) ([]byte, error) {
	switch f, ok := parseLogName(path); {
	case path == lastCheckpoint:
		return fmt.Appendf(nil, `{"version":%d}`, s.newest/50*50), nil
	case !ok || f.version < s.oldest || f.version > s.newest:
	case f.kind == logCommit:
		return fmt.Appendf(nil, `{"txn":{"appId":"a","version":%d}}`+"\n", f.version), nil
	case f.kind == logCheckpoint && f.version%50 == 0:
		return s.checkpoint, nil
	}
	return nil, ErrNotFound
}

func (s agedLog) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	data, err := s.Get(ctx, path)
	if err != nil {
		return nil, err
	}
	return data[off : off+n], nil
}

func (s agedLog) Stat(ctx context.Context, path string) (ObjectInfo, error) {
	f, _ := parseLogName(path)
	data, err := s.Get(ctx, path)
	return ObjectInfo{Path: path, Size: int64(len(data)), Modified: time.Unix(f.version, 0)}, err
}

func (s agedLog) List(ctx context.Context, _, after string) iter.Seq2[ObjectInfo, error] {
	return func(yield func(ObjectInfo, error) bool) {
		first, _ := parseLogName(after + ".json")
		for v := max(first.version, s.oldest); v <= s.newest; v++ {
			for _, kind := range []string{"checkpoint.parquet", "json"} {
				if info, err := s.Stat(ctx, fmt.Sprintf("%s%020d.%s", logDir, v, kind)); err == nil && !yield(info, nil) {
					return
				}
			}
		}
	}
}

func TestAnOldTableOpensLikeAYoungOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, m, table := t.Context(), meter.New(time.Second), movedTable(t, nil)
		succeed(0, table.WriteCheckpoint(ctx, table.Latest()))
		checkpoint := succeed(table.store.Get(ctx, fmt.Sprintf("%s%020d.checkpoint.parquet", logDir, 0)))
		store := meter.Table(m, Store(agedLog{oldest: 40_000, newest: 300_049, checkpoint: checkpoint}))
		wantVersion := func(s *Snapshot, want int64) {
			if got, _ := s.TxnVersion("a"); got != want {
				t.Errorf("got version %d, want %d", got, want)
			}
		}
		wantCost(t, m, "open", 54, 5, func() { table = succeed(Open(ctx, store, TableOptions{})) })
		wantVersion(table.Latest(), 300_049)
		for _, v := range []int64{40_001, 123_456, 300_001} {
			wantCost(t, m, "a version", 11, 5, func() { wantVersion(succeed(table.At(ctx, v)), v) })
			wantCost(t, m, "a time", 80, 10, func() { wantVersion(succeed(table.AtTime(ctx, time.Unix(v, 5e8))), v) })
		}
		wantCost(t, m, "a version that is gone", 4, 4, func() {
			_, err := table.At(ctx, 39_999)
			if gone, ok := errors.AsType[*VersionError](err); !ok || !gone.Gone {
				t.Errorf("got %v", err)
			}
		})
		if c := succeed(table.Since(ctx, time.Unix(7, 0))); c.Version != 40_000 {
			t.Errorf("the oldest version is %d", c.Version)
		}
		wantCost(t, m, "history", 202, 6, func() { succeed(table.History(ctx, 200)) })
		table = succeed(openAt(ctx, store, 299_049, TableOptions{}))
		wantCost(t, m, "refresh", 1070, 45, func() { wantVersion(succeed(table.Refresh(ctx)), 300_049) })
	})
}

func TestSmallFilesAreReadAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, m := t.Context(), meter.New(time.Second)
		table := movedTable(t, map[string]string{"delta.enableDeletionVectors": "true"}, "p")
		rows := movedRows(t, table, 1000, func(i int64) movedRow { return movedRow{i, i % 10, i / 10} })
		succeed(table.Append(ctx, rows, WriteOptions{}))
		s := succeed(Open(ctx, meter.Table(m, table.store), TableOptions{})).Latest()
		read := 0
		wantCost(t, m, "100 files", 100, 2, func() {
			succeed(0, s.ReadFiles(ctx, s.Files(), ScanOptions{}, func(b *Batch) error { read += b.Len; return nil }))
		})
		succeed(table.Delete(ctx, mustExpr(t, "b = 3")))
		x := succeed(s.Next(ctx))
		wantCost(t, m, "100 deletion vectors", 200, 4, func() {
			removed, _ := x.Rows(ctx, []string{"a", "b"})
			read -= countPairs(t, map[[2]int64]int{}, removed, 1)
		})
		if read != 900 {
			t.Errorf("%d rows are left, want 900", read)
		}
	})
}

// A large file takes one request for each row group, also for all the commits that delete some of its rows.
func TestALargeFileIsReadInFewRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, m, rng, columns := t.Context(), meter.New(time.Second), rand.New(rand.NewPCG(1, 1)), []string{"a", "b"}
		table := movedTable(t, map[string]string{"delta.enableDeletionVectors": "true"})
		rows := movedRows(t, table, 70_000, func(i int64) movedRow { return movedRow{i, rng.Int64(), rng.Int64()} })
		succeed(table.Append(ctx, rows, WriteOptions{}))
		slow := succeed(Open(ctx, meter.Table(m, table.store), TableOptions{}))
		s, got, want := slow.Latest(), map[[2]int64]int{}, map[[2]int64]int{}
		wantCost(t, m, "a scan", 2, 2, func() { countPairs(t, got, s.Scan(ctx, ScanOptions{}), 1) })
		for i := range 8 {
			if i == 5 { // the vector shrinks, and then grows in another way
				succeed(table.Restore(ctx, 3))
			}
			succeed(table.Delete(ctx, mustExpr(t, fmt.Sprint("a % 7000 = ", i))))
		}
		log := slow.NewFollower(2)
		follow := func(to int64) {
			for x, err := range succeed(log.Read(ctx, to)).Transitions(ctx, s) {
				removed, added := succeed(x, err).Rows(ctx, columns)
				countPairs(t, got, removed, -1)
				countPairs(t, got, added, 1)
				s = x.To
			}
		}
		wantCost(t, m, "four deletes", 11, 4, func() { follow(5) })
		follow(EndOfLog)
		if countPairs(t, want, table.Latest().Scan(ctx, ScanOptions{}), 1); !maps.Equal(got, want) {
			t.Errorf("the changes give %d rows, and a scan %d", len(got), len(want))
		}
	})
}

func TestReadingAheadIsBounded(t *testing.T) {
	const size = 1 << 20
	ctx, m := t.Context(), meter.New(0)
	var files []*AddFile
	for i := range 40 {
		files = append(files, &AddFile{Path: fmt.Sprintf("%s%020d.checkpoint.parquet", logDir, 50*i), Size: size})
	}
	table := &Table{store: meter.Table(m, Store(agedLog{newest: 2000, checkpoint: make([]byte, size)}))}
	r, fetched := table.newReadAhead(files), 0
	for i, a := range files {
		succeed(r.GetRange(ctx, a.Path, 0, size))
		fetched += m.Take().Count()
		if (fetched-i)*size > aheadBytes || r.bytes > cachedBytes {
			t.Fatalf("at file %d, %d were fetched and %d bytes are held", i, fetched, r.bytes)
		}
	}
}
