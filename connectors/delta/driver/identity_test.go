package driver

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/rowtype"
)

// tableOf makes the table of a stage before any job does: the columns of T and more.
func tableOf[T any](s *stage, more ...deltalake.Field) *deltalake.Table {
	s.t.Helper()
	return partitioned[T](s, nil, more...)
}

// partitioned is tableOf for a table with partition columns.
func partitioned[T any](s *stage, by []string, more ...deltalake.Field) *deltalake.Table {
	s.t.Helper()
	cols, err := rowtype.Columns(reflect.TypeFor[T]())
	if err != nil {
		s.t.Fatal(err)
	}
	schema := rowtype.TableSchema(cols)
	schema.Fields = append(schema.Fields, more...)
	tbl, err := deltalake.Create(context.Background(), deltalake.NewFolderStore(filepath.Join(s.folder, "gold/t")), deltalake.CreateOptions{Schema: schema, PartitionColumns: by})
	if err != nil {
		s.t.Fatal(err)
	}
	return tbl
}

type numbered struct {
	ID  *int64 `parquet:"id,optional"`
	Seq *int64 `parquet:"seq,optional"`
}

// A plainFile is a data file that was read without our library.
type plainFile[T any] struct {
	Path            string
	PartitionValues map[string]*string
	rows            []T
}

// plainFiles reads a table without our library: the lines of its log, and parquet-go.
func plainFiles[T any](t *testing.T, folder string) (out []plainFile[T]) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(folder, "_delta_log", "0*.json")) // in order
	if err != nil {
		t.Fatal(err)
	}
	live := map[string]plainFile[T]{}
	for _, name := range logs {
		var b []byte
		if b, err = os.ReadFile(name); err != nil {
			t.Fatal(err)
		}
		for line := range bytes.Lines(b) {
			var a struct{ Add, Remove *plainFile[T] }
			if err := json.Unmarshal(line, &a); err != nil {
				t.Fatal(err)
			}
			if a.Remove != nil {
				delete(live, a.Remove.Path)
			}
			if a.Add != nil {
				live[a.Add.Path] = *a.Add
			}
		}
	}
	for _, f := range live {
		if f.Path, err = url.PathUnescape(f.Path); err != nil {
			t.Fatal(err)
		}
		if f.rows, err = parquet.ReadFile[T](filepath.Join(folder, f.Path)); err != nil {
			t.Fatal(err)
		}
		out = append(out, f)
	}
	return out
}

// plainly returns the rows of plainFiles.
func plainly[T any](t *testing.T, folder string) (out []T) {
	t.Helper()
	for _, f := range plainFiles[T](t, folder) {
		out = append(out, f.rows...)
	}
	return out
}

// forgetful loses the marks of reservations: what a sink reserves is unknown to others.
type forgetful struct {
	deltalake.Store
	sent *sync.Map // commits as their writers sent them, which is what those compare the log with
}

func (f forgetful) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	if data, ok := f.sent.Load(fmt.Sprint(path, n)); ok {
		return data.([]byte), nil
	}
	return f.Store.GetRange(ctx, path, off, n)
}

func (f forgetful) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	if bytes.Contains(data, []byte(`"RESERVE IDENTITY"`)) {
		var kept []byte
		for line := range bytes.Lines(data) {
			if !bytes.HasPrefix(line, []byte(`{"metaData"`)) {
				kept = append(kept, line...)
			}
		}
		err := f.Store.PutIfAbsent(ctx, path, kept)
		if err == nil {
			f.sent.Store(fmt.Sprint(path, len(data)), data)
		}
		return err
	}
	return f.Store.PutIfAbsent(ctx, path, data)
}

// Rows of a job get identity values: every row is there once with a value that no other
// has, though subtasks are killed, epochs abort, files wait, parallelism changes and
// others append meanwhile. Where reservations get lost values are double, so the check
// can fail.
func TestIdentityHistory(t *testing.T) {
	for seed := range uint64(13) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s, rnd := newStage(t), rand.New(rand.NewPCG(seed, 5))
			step := []int64{1, -7}[seed%2]
			id := []deltalake.Field{deltalake.Identity("seq", 10, step), deltalake.IdentityByDefault("seq", 10, step)}[seed/2%2]
			tbl := tableOf[purchase](s, id)
			h := history[purchase]{s: s, rnd: rnd, rows: purchases, options: []string{"path", "test://t", "compact_min_files", "2"}}
			if seed/4%2 == 0 {
				h.options = append(h.options, "commit_interval", "3s", "target_file_size", "16KiB")
			}
			s.store = tbl.Store()
			lossy := seed == 12
			if lossy {
				s.store = forgetful{s.store, new(sync.Map)}
			}
			others := 0
			for range 8 {
				h.run(1+rnd.IntN(4), rnd.IntN(2) == 0, false)
				b := deltalake.NewBatch(deltalake.NewSchema(deltalake.Col("user", deltalake.Of(deltalake.KindString))))
				for range rnd.IntN(5) {
					b.Columns[0].AppendString("other")
					b.Len++
					others++
				}
				if _, err := tbl.Append(context.Background(), deltalake.Batches(b), deltalake.WriteOptions{}); err != nil {
					t.Fatal(err)
				}
				if _, err := tbl.SyncIdentity(context.Background(), "seq"); err != nil {
					t.Fatal(err)
				}
			}
			h.run(2, false, true)
			var ids, values []int
			for _, r := range plainly[numbered](t, filepath.Join(s.folder, "gold/t")) {
				if r.ID != nil {
					ids = append(ids, int(*r.ID))
				}
				if r.Seq == nil || (*r.Seq-10)%step != 0 {
					t.Fatalf("row %v has the value %v", r.ID, r.Seq)
				}
				values = append(values, int(*r.Seq))
			}
			slices.Sort(ids)
			slices.Sort(values)
			if !slices.Equal(ids, upTo(0, h.next)) || len(values) != h.next+others {
				t.Errorf("%d rows of the job and %d in all, want each of %d once and %d", len(ids), len(values), h.next, h.next+others)
			}
			if single := len(slices.Compact(slices.Clone(values))) == len(values); single == lossy {
				t.Errorf("%d values are single: %v", len(values), single)
			}
		})
	}
}
