package driver

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/stream/spi"
)

// Rows that cannot be stored fail in one sentence.
func TestBadRows(t *testing.T) {
	s := newStage(t)
	w := s.writer(env[everything](s, 0, 1), nil)
	for _, tt := range []struct {
		row  everything
		want string
	}{
		{everything{At: time.Unix(0, 1)}, `column at: 1970-01-01T00:00:00.000000001Z is finer than a microsecond: truncate it`},
		{everything{At: time.Unix(0, 0), Money: decimal(t, "1.001")}, `column money: 1.001 does not fit in 2 digits after the point: use Round`},
		{everything{At: time.Unix(0, 0), Money: decimal(t, "12345678901.5")}, `column money: 12345678901.50 has more digits than decimal(12,2)`},
		{everything{At: time.Unix(0, 0), Tags: []string{"a", "\xff"}}, `column tags.element: the text is not UTF-8`},
	} {
		want := `delta sink: table "gold/t" cannot hold a row of driver.everything: ` + tt.want + ": in a flow, set errors to {files: {path: FOLDER}} to keep such rows as dead letters, or to drop to discard them; in Go, read the Rejects of Write, or give the sink BadRows(stream.DropBad)"
		if _, err := w.Write(batchOf(tt.row), 0); err == nil || err.Error() != want {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
}

// A key in a table's URL is in no error.
func TestKeysAreNotSaid(t *testing.T) {
	e := env[money](newStage(t), 0, 1, "path", "s3://shop/sales?secret_key=hush")
	away := func(context.Context, string) (deltalake.Store, error) { return nil, errors.New("away") }
	_, reads := Source{Store: away}.Open(t.Context(), e, nil, nil)
	_, writes := Sink{Store: away}.OpenWriter(t.Context(), e, nil)
	for _, err := range []error{reads, writes} {
		if err == nil || !strings.HasSuffix(err.Error(), `table "s3://shop/sales": away`) {
			t.Error(err)
		}
	}
}

// A money is a row that a table may not hold.
type money struct {
	ID     int64
	Day    string
	Amount dataflow.Decimal `weir:"amount,decimal(6,2)"`
	Tags   []string
}

// Rows that the table cannot hold are dropped or become dead letters, and the others are
// in the table, each once, also where the partitions of both are the same.
func TestRefusedRows(t *testing.T) {
	t.Parallel()
	for _, partition := range []string{"", "day", "amount"} {
		for _, policy := range []string{"drop", "dead-letter"} {
			t.Run(partition+" "+policy, func(t *testing.T) {
				s := newStage(t)
				options := []string{"bad_records", policy}
				if partition != "" {
					options = append(options, "partition_by", partition)
				}
				e := env[money](s, 0, 1, options...)
				var letters []spi.Rejected
				e.DeadLetter = func(r spi.Rejected, _ int64) { letters = append(letters, r) }
				refused := int64(0)
				e.Count = func(name string, n int64) {
					if name == "bad_records_total" {
						refused += n
					}
				}
				w, c := s.writer(e, nil), s.committer(e)
				bad := 0
				for epoch := range 3 {
					var all []money
					for i := range 3000 {
						m := money{ID: int64(epoch*3000 + i), Day: "d" + strconv.Itoa(i%5), Amount: decimal(t, strconv.Itoa(i%7)+".25"), Tags: []string{"a"}}
						switch i % 100 {
						case 3:
							m.Amount = decimal(t, "12345.00")
						case 4:
							m.Tags = []string{"a", "\xc3("}
						case 5:
							m.Day = "\xff"
						}
						if i%100 >= 3 && i%100 <= 5 {
							bad++
						}
						all = append(all, m)
					}
					write(s, w, all...)
					h, _ := s.prepare(w, 0, dataflow.Epoch(epoch+1))
					s.commit(c, dataflow.Epoch(epoch+1), h)
				}
				rows, _ := content[struct {
					ID  *int64  `parquet:"id,optional"`
					Day *string `parquet:"day,optional"` // nil where the table is partitioned by it
				}](s)
				seen := map[int64]bool{}
				for _, m := range rows {
					i := *m.ID % 3000
					if seen[*m.ID] || i%100 >= 3 && i%100 <= 5 || m.Day != nil && *m.Day != "d"+strconv.Itoa(int(i%5)) {
						t.Fatalf("the table has row %d of day %v", *m.ID, m.Day)
					}
					seen[*m.ID] = true
				}
				if len(rows) != 9000-bad || refused != int64(bad) {
					t.Errorf("%d rows, %d refused, want %d and %d", len(rows), refused, 9000-bad, bad)
				}
				if policy == "dead-letter" && (len(letters) != bad || letters[0].Source != "gold/t" || !strings.HasPrefix(string(letters[0].Value), "{ID:3 Day:d3 Amount:12345")) {
					t.Errorf("%d dead letters, the first %+v %s", len(letters), letters[0], letters[0].Value)
				}
			})
		}
	}
}

func decimal(t *testing.T, s string) dataflow.Decimal {
	d, err := dataflow.ParseDecimal(s)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

type wider struct {
	ID    int64
	User  string
	Extra *string
}

type other struct {
	ID   string
	User string
}

// What does not fit an existing table is refused before the first epoch, or
// merged where the job says so.
func TestSchemas(t *testing.T) {
	s := newStage(t)
	first := env[purchase](s, 0, 1, "partition_by", "day")
	s.writer(first, nil)
	for _, tt := range []struct {
		name string
		env  spi.Env
		want string
	}{
		{"new column", env[wider](s, 0, 1), `delta sink: table "gold/t" does not fit rows of driver.wider: column "extra" (string) is not in the table: use delta.MergeSchema() to add columns, or change the rows`},
		{"other type", env[other](s, 0, 1, "merge_schema", "true"), `delta sink: table "gold/t": deltalake: merge schema: column "id" is long and cannot become string`},
		{"other type, no merge", env[other](s, 0, 1), `delta sink: table "gold/t" does not fit rows of driver.other: column "id" is long in the table and string in the rows: change the rows, or write to a new table`},
		{"partition columns", env[purchase](s, 0, 1, "partition_by", "user"), `delta sink: table "gold/t" is partitioned by [day], the job says [user]: correct partition_by, or write to a new table`},
		{"partition column of no row", env[other](s, 0, 1, "path", "gold/new", "partition_by", "hour"), `delta sink: table "gold/new": partition_by names "hour", which rows of driver.other do not have`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := (Sink{}).OpenWriter(context.Background(), tt.env, nil); err == nil || err.Error() != tt.want {
				t.Errorf("got  %v\nwant %s", err, tt.want)
			}
		})
	}
	if v := s.snapshot().Version(); v != 0 {
		t.Errorf("refusals left version %d", v)
	}

	s = newStage(t)
	s.writer(env[purchase](s, 0, 1), nil)
	e := env[wider](s, 0, 1, "merge_schema", "true")
	w, c := s.writer(e, nil), s.committer(e)
	x := "x"
	write(s, w, wider{ID: 1, Extra: &x}, wider{ID: 2})
	h, _ := s.prepare(w, 0, 1)
	s.commit(c, 1, h)
	if snap := s.snapshot(); snap.Schema().Index("extra") != 5 || !slices.Equal(s.ids(), []int{1, 2}) {
		t.Errorf("after a merge: %d columns, rows %v", len(snap.Schema().Fields), s.ids())
	}
}

// Names, properties and descriptions reach the table.
func TestTableMetadata(t *testing.T) {
	s := newStage(t)
	s.writer(env[purchase](s, 0, 1, "table_name", "sales", "table_description", "all of them", "delta.appendOnly", "true"), nil)
	m := s.snapshot().Metadata()
	if m.Name != "sales" || m.Description != "all of them" || m.Configuration["delta.appendOnly"] != "true" {
		t.Errorf("metadata %+v", m)
	}
}

// Check names every fault of a declaration.
func TestDeclaration(t *testing.T) {
	for _, tt := range []struct {
		name    string
		options map[string]string
		root    string
		want    string
	}{
		{"no path", nil, "/lake", `delta sink: option "path" is missing`},
		{"misspelt", map[string]string{"path": "t", "merge_shema": "true"}, "/lake", `delta sink: unknown option "merge_shema": did you mean "merge_schema"?`},
		{"type", map[string]string{"path": "t", "merge_schema": "yes"}, "/lake", `delta sink: option "merge_schema" is "yes": want true or false`},
		{"no lake", map[string]string{"path": "gold/t"}, "", `delta sink: path "gold/t" is relative but lake.root is not set: set lake.root, or give an absolute path or URL`},
		{"outside", map[string]string{"path": "../t"}, "/lake", `delta sink: path "../t" leaves the lake: give a path below lake.root /lake`},
		{"property", map[string]string{"path": "t", "detla.appendOnly": "true"}, "/lake", `delta sink: "detla.appendOnly" is not a table property: they begin with delta., such as delta.appendOnly`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := Sink{}.Check(dataflow.Connector{Options: tt.options}, map[string]string{"lake.root": tt.root})
			if err == nil || !slices.Contains(strings.Split(err.Error(), "\n"), tt.want) {
				t.Errorf("got  %v\nwant %s", err, tt.want)
			}
		})
	}
	if got, err := Locate("gold/t", "s3://bucket/lake/?region=x"); err != nil || got != "s3://bucket/lake/gold/t?region=x" {
		t.Errorf("locate = %q, %v", got, err)
	}
	e := env[purchase](newStage(t), 0, 1, "path", "ozone://bucket/t")
	if _, err := (Sink{}).OpenWriter(context.Background(), e, nil); err == nil || !strings.Contains(err.Error(), `table "ozone://bucket/t"`) || !strings.Contains(err.Error(), "use a path, file://, s3://") {
		t.Errorf("no store: %v", err)
	}
}

// faulty is a store whose files cannot be written after some.
type faulty struct {
	deltalake.Store
	left int
	err  error
}

func (f *faulty) Create(ctx context.Context, path string) (deltalake.ObjectWriter, error) {
	if f.left--; f.left < 0 {
		return nil, &os.PathError{Op: "create", Path: path, Err: f.err}
	}
	return f.Store.Create(ctx, path)
}

// A full or read-only disk is said with its cure; the epoch is declined and
// nothing of it is lost, for its rows are read again.
func TestDisk(t *testing.T) {
	for _, tt := range []struct {
		left int
		err  error
		want string
	}{
		{1, syscall.ENOSPC, `no space left on device: the disk is full: make room, the job then goes on from its last checkpoint`},
		{0, syscall.EROFS, `read-only file system: the table cannot be written: give the worker's user write permission`},
	} {
		s := newStage(t)
		sink := Sink{Store: func(context.Context, string) (deltalake.Store, error) {
			return &faulty{deltalake.NewMemoryStore(nil), tt.left, tt.err}, nil
		}}
		w, err := sink.OpenWriter(context.Background(), env[purchase](s, 0, 1, "path", "mem://t"), nil)
		if err == nil {
			defer w.Close()
			write(s, w, purchases(0, 100)...)
			if _, err = prepareErr(w, 1, false); err != nil {
				if _, again := w.Write(batchOf(purchases(0, 1)...), 0); again == nil || again.Error() != err.Error() {
					t.Errorf("Write after a lost file: %v", again)
				}
				if _, again := prepareErr(w, 2, false); again == nil {
					t.Error("the epoch after a lost file was prepared")
				}
			}
		}
		if err == nil || !strings.HasPrefix(err.Error(), `delta sink: table "mem://t": `) || !strings.HasSuffix(err.Error(), tt.want) {
			t.Errorf("got  %v\nwant %s", err, tt.want)
		}
	}
}

// A table changed so that files no longer fit stops the job.
func TestTableChanged(t *testing.T) {
	s := newStage(t)
	e := env[purchase](s, 0, 1)
	w, c := s.writer(e, nil), s.committer(e)
	write(s, w, purchases(0, 10)...)
	h, _ := s.prepare(w, 0, 1)
	tbl, err := deltalake.Open(context.Background(), deltalake.NewFolderStore(filepath.Join(s.folder, "gold/t")), deltalake.TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	m := *tbl.Latest().Metadata()
	m.SchemaString = strings.Replace(m.SchemaString, `"user"`, `"customer"`, 1)
	if _, err := tbl.Commit(context.Background(), deltalake.Commit{Metadata: &m}); err != nil {
		t.Fatal(err)
	}
	_, err = c.Commit(context.Background(), 1, h)
	if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), `table "gold/t": epoch 1 cannot be committed, for the table was changed since its files were written`) {
		t.Errorf("got %v", err)
	}
}

// fieldText is the metadata of a field that has one text.
func fieldText(t testing.TB, key, value string) map[string]json.RawMessage {
	t.Helper()
	raw, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return map[string]json.RawMessage{key: raw}
}

// A table makes the columns that rows lack, also those that may not be null; what it
// makes alone, rows cannot bring.
func TestMadeColumns(t *testing.T) {
	s := newStage(t)
	str := deltalake.Of(deltalake.KindString)
	tableOf[wider](s, deltalake.Identity("seq", 5, 5), deltalake.Field{Name: "gen", Type: str, Metadata: fieldText(t, "delta.generationExpression", "concat(user, '!')")},
		deltalake.Field{Name: "def", Type: str, Metadata: fieldText(t, "CURRENT_DEFAULT", "'x'")}, deltalake.Col("plain", str))
	e := env[wider](s, 0, 1)
	w, c := s.writer(e, nil), s.committer(e)
	write(s, w, wider{ID: 1, User: "a"}, wider{ID: 2, User: "b"})
	h, _ := s.prepare(w, 0, 1)
	s.commit(c, 1, h)
	type row struct {
		ID    *int64  `parquet:"id,optional"`
		Seq   *int64  `parquet:"seq,optional"`
		Gen   string  `parquet:"gen"`
		Def   string  `parquet:"def"`
		Plain *string `parquet:"plain,optional"`
	}
	rows := plainly[row](t, filepath.Join(s.folder, "gold/t"))
	for i, want := range []string{"a!", "b!"} {
		if len(rows) != 2 || *rows[i].ID != int64(i+1) || *rows[i].Seq != int64(5*i+5) || rows[i].Gen != want || rows[i].Def != "x" || rows[i].Plain != nil {
			t.Errorf("row %d of %+v", i, rows)
		}
	}

	for want, options := range map[string]deltalake.CreateOptions{
		`delta sink: table "gold/t" cannot be written by a job: column "id" is generated always as identity and takes no values: leave it out of the rows`: {
			Schema: deltalake.NewSchema(deltalake.Identity("id", 1, 1), deltalake.Col("user", str), deltalake.Col("extra", str))},
		`delta sink: table "gold/t": the rows have no column "plain", by which the table is partitioned and which it does not generate: add it to the rows`: {
			Schema: s.snapshot().Schema(), PartitionColumns: []string{"gen", "plain"}},
	} {
		s := newStage(t)
		if _, err := deltalake.Create(context.Background(), deltalake.NewFolderStore(filepath.Join(s.folder, "gold/t")), options); err != nil {
			t.Fatal(err)
		}
		if _, err := (Sink{}).OpenWriter(context.Background(), env[wider](s, 0, 1), nil); err == nil || err.Error() != want {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
}
