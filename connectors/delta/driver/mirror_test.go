package driver

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// A keeper writes changes of tables and knows what these are.
type keeper struct {
	t      *testing.T
	env    spi.Env
	w      spi.Writer
	c      spi.Committer
	state  []byte
	epoch  dataflow.Epoch
	rows   changes.Rows
	tables []*changes.Table
	want   []map[string][2]string // by key: text and number
	whole  bool
}

func newKeeper(t *testing.T) *keeper {
	k := &keeper{t: t, rows: changes.Rows{Many: true}, env: spi.Env{
		Pipeline: "shop", Operator: "sink", Parallelism: 1, Elem: reflect.TypeFor[record.Row](), Settings: map[string]string{"lake.root": t.TempDir()},
		Connector: dataflow.Connector{Options: map[string]string{"path": "bronze.{table}"}}, Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Wake: func() {}, Count: func(string, int64) {},
	}}
	for _, name := range []string{"a", "b"} {
		k.tables = append(k.tables, &changes.Table{Name: name, Columns: []changes.Column{
			{Name: "k", Type: column.Of(column.KindLong), Key: true}, {Name: "v", Type: column.Of(column.KindString)}, {Name: "n", Type: column.Of(column.KindInteger)},
		}})
		k.want = append(k.want, map[string][2]string{})
	}
	k.open()
	t.Cleanup(func() { k.check(k.c.Close()) })
	return k
}

func (k *keeper) check(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

// open begins a new attempt behind the last epoch.
func (k *keeper) open() {
	var err error
	if k.w != nil {
		k.check(k.w.Close())
		k.check(k.c.Close())
	}
	k.w, err = Mirror{}.OpenWriter(k.t.Context(), k.env, map[int][]byte{0: k.state})
	k.check(err)
	k.c, err = Mirror{}.OpenCommitter(k.t.Context(), k.env)
	k.check(err)
	k.check(k.w.Start(k.t.Context()))
}

func (k *keeper) add(table int, kind string, values ...any) {
	row := make([]changes.Value, len(values))
	for i, v := range values {
		switch v := v.(type) {
		case string:
			row[i].Text = []byte(v)
		case bool:
			row[i].Absent = true
		}
	}
	to := &changes.Table{}
	if table >= 0 {
		to = k.tables[table]
	}
	k.check(k.rows.Add(to, kind, changes.Moment{Version: 1}, row))
}

// commit ends an epoch, and says the commit twice, as after a failure.
func (k *keeper) commit() {
	k.t.Helper()
	b := &batchtest.Batch[record.Row]{}
	for _, rows := range k.rows.Take() {
		b.Values = append(b.Values, record.All(rows)...)
	}
	for n := 0; n < b.Len(); {
		m, err := k.w.Write(b, n)
		k.check(err)
		n += m
	}
	k.epoch++
	var p spi.Prepared
	done := make(chan error)
	k.w.Prepare(k.epoch, false, func(got spi.Prepared, err error) { p = got; done <- err })
	k.check(<-done)
	k.state = p.Writer
	var handles []dataflow.CommitHandle
	for i, h := range p.Handles {
		handles = append(handles, dataflow.CommitHandle{Epoch: k.epoch, Seq: i, Data: h})
	}
	k.c.(spi.Maintainer).Completed(k.epoch)
	for range 2 {
		_, err := k.c.Commit(k.t.Context(), k.epoch, handles)
		k.check(err)
	}
}

// compare reads the tables, which are those of the database or not there.
func (k *keeper) compare() {
	k.t.Helper()
	for i, t := range k.tables {
		table, err := deltalake.Open(k.t.Context(), deltalake.NewFolderStore(k.env.Settings["lake.root"]+"/bronze/"+t.Name), deltalake.TableOptions{})
		if !k.whole {
			if err == nil {
				k.t.Fatalf("table %s is there before it is whole", t.Name)
			}
			continue
		}
		k.check(err)
		got := map[string][2]string{}
		for row, err := range table.Latest().Rows(k.t.Context(), deltalake.ScanOptions{}) {
			k.check(err)
			got[fmt.Sprint(row["k"])] = [2]string{fmt.Sprint(row["v"]), fmt.Sprint(row["n"])}
		}
		if !reflect.DeepEqual(got, k.want[i]) {
			text, _ := json.Marshal([]any{got, k.want[i]})
			k.t.Fatalf("epoch %d, table %s: got and want %s", k.epoch, t.Name, text)
		}
	}
}

// Whatever becomes of the rows of a database, at each checkpoint the tables are what they are there; while they are
// copied there are none.
func TestMirror(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			k, r := newKeeper(t), rand.New(rand.NewPCG(seed, 1))
			value := func() string { return strconv.Itoa(r.IntN(1000)) }
			for i := range k.tables {
				k.add(i, changes.Begin, nil, nil, nil)
				for n := range 30 {
					key, v := strconv.Itoa(n), value()
					k.add(i, changes.Copy, key, v, "7")
					k.want[i][key] = [2]string{v, "7"}
				}
				k.commit()
				k.compare()
				if r.IntN(2) == 0 {
					k.open()
				}
			}
			for step := range 200 {
				i, key, v := r.IntN(2), strconv.Itoa(r.IntN(40)), value()
				row, there := k.want[i][key]
				other := strconv.Itoa(r.IntN(40))
				_, taken := k.want[i][other]
				switch c := r.IntN(20); {
				case !there:
					k.add(i, changes.Insert, key, v, v)
					k.want[i][key] = [2]string{v, v}
				case c < 4:
					k.add(i, changes.Delete, key, nil, nil)
					delete(k.want[i], key)
				case c < 8:
					k.add(i, changes.After, key, false, v) // v was not told
					k.want[i][key] = [2]string{row[0], v}
				case c < 12 && !taken:
					k.add(i, changes.Before, key, nil, nil)
					k.add(i, changes.After, other, false, v)
					delete(k.want[i], key)
					k.want[i][other] = [2]string{row[0], v}
				case c == 12 && step%7 == 0:
					k.add(i, changes.Empty, false, false, false)
					clear(k.want[i])
				default:
					k.add(i, changes.After, key, v, row[1])
					k.want[i][key] = [2]string{v, row[1]}
				}
				if step == 20 {
					k.add(-1, changes.Whole)
					k.whole = true
				}
				if r.IntN(12) == 0 {
					k.commit()
					k.compare()
				}
			}
			k.commit()
			k.compare()
		})
	}
}

// A column that comes with a default has it in the rows from before, too, and a number may become wider.
func TestMirrorColumns(t *testing.T) {
	k := newKeeper(t)
	k.tables = k.tables[:1]
	k.add(0, changes.Begin, nil, nil, nil)
	k.add(0, changes.Copy, "1", "x", "7")
	k.add(0, changes.Copy, "2", "y", "8")
	k.add(-1, changes.Whole)
	k.commit()
	fill := "web"
	k.tables[0] = &changes.Table{Name: "a", Columns: []changes.Column{k.tables[0].Columns[0], k.tables[0].Columns[1], {Name: "n", Type: column.Of(column.KindLong)}, {Name: "source", Type: column.Of(column.KindString), Fill: &fill}}}
	k.add(0, changes.Insert, "3", "z", "5000000000", "shop")
	k.commit()
	k.add(0, changes.After, "1", "x", "7", nil)
	k.commit()
	k.sources("1: 7 <nil>", "2: 8 web", "3: 5000000000 shop")
}

// sources compares the rows of table a with a column more.
func (k *keeper) sources(want ...string) {
	k.t.Helper()
	table, err := deltalake.Open(k.t.Context(), deltalake.NewFolderStore(k.env.Settings["lake.root"]+"/bronze/a"), deltalake.TableOptions{})
	k.check(err)
	var got []string
	for row, err := range table.Latest().Rows(k.t.Context(), deltalake.ScanOptions{}) {
		k.check(err)
		got = append(got, fmt.Sprint(row["k"], ": ", row["n"], " ", row["source"]))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		k.t.Errorf("got %q, want %q", got, want)
	}
}

// Rows that changed before a column came have its default as well, also those of a copy that is not whole by then.
func TestMirrorFillsChanges(t *testing.T) {
	for _, whole := range []bool{true, false} {
		k, fill := newKeeper(t), "web"
		k.add(0, changes.Begin, nil, nil, nil)
		for _, key := range []string{"1", "2", "3"} {
			k.add(0, changes.Copy, key, "x", "7")
		}
		if whole {
			k.add(-1, changes.Whole)
			k.commit()
		}
		k.add(0, changes.Insert, "4", "x", "7")
		k.add(0, changes.After, "1", false, "8")
		columns := k.tables[0].Columns
		k.tables[0] = &changes.Table{Name: "a", Columns: append(slices.Clone(columns), changes.Column{Name: "source", Type: column.Of(column.KindString), Fill: &fill})}
		k.add(0, changes.After, "2", "x", "9", nil)
		if !whole {
			k.add(-1, changes.Whole)
		}
		k.commit()
		k.sources("1: 8 web", "2: 9 <nil>", "3: 7 web", "4: 7 web")
	}
}
