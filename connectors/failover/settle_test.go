package failover

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/connectors/delta"
	weirhttp "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A crashingStore calls crash before the write that counts left down to zero. An error prevents the write.
type crashingStore struct {
	deltalake.Store
	left  *int
	crash func() error
}

func (s crashingStore) write(do func() error) error {
	if *s.left--; *s.left == 0 {
		if err := s.crash(); err != nil {
			return err
		}
	}
	return do()
}

func (s crashingStore) Put(ctx context.Context, path string, data []byte) error {
	return s.write(func() error { return s.Store.Put(ctx, path, data) })
}

func (s crashingStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	return s.write(func() error { return s.Store.PutIfAbsent(ctx, path, data) })
}

func (s crashingStore) Delete(ctx context.Context, path string) error {
	return s.write(func() error { return s.Store.Delete(ctx, path) })
}

// A lateCase has servers that accept nothing, and a table behind them.
type lateCase struct {
	statuses [][]int64 // by epoch and server; 0: nobody listens
	nan      bool      // each epoch also has a row that the servers' writers reject
	queue    bool      // the table takes dead letters
	retry    Retry
}

// A table gets each row once, even after other rows of the same or a later epoch.
func TestTableGetsLateRows(t *testing.T) {
	for name, tt := range map[string]lateCase{
		"overtaken":          {statuses: [][]int64{{503}, {503}, {400}}},
		"same epoch":         {statuses: [][]int64{{503}, {400}}, nan: true},
		"queue":              {statuses: [][]int64{{503}, {400}}, nan: true, queue: true},
		"queue behind retry": {statuses: [][]int64{{503}, {503}, {400}}, queue: true, retry: Retry{1, time.Second}},
		"moved":              {statuses: [][]int64{{0}}, nan: true},
		"two routes":         {statuses: [][]int64{{503, 400}, {503, 400}, {400, 400}}},
	} {
		t.Run(name, func(t *testing.T) {
			writes := tt.run(t, fault{})
			tt.run(t, fault{restarts: true})
			if name == "moved" { // after a crash, the server may have the rows
				return
			}
			t.Parallel()
			for crash := 1; crash <= writes && !t.Failed(); crash++ {
				tt.run(t, fault{write: crash})
				tt.run(t, fault{write: crash, zombie: true, restarts: true})
			}
		})
	}
}

// chain declares the sinks. The servers answer with the statuses of the given step.
func (tt lateCase) chain(t *testing.T, path string, step *atomic.Int64) *chain {
	config := Config{Retry: tt.retry, Connectors: registry.WithoutMySQLDrivers(nil)}
	for k, first := range tt.statuses[0] {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(int(tt.statuses[step.Load()][k]))
		}))
		t.Cleanup(server.Close)
		if first == 0 {
			server.Close()
		}
		config.Targets = append(config.Targets, Target{Name: "http", Sink: weirhttp.To(server.URL)})
	}
	table := delta.Table(path)
	table.Options["columns"] = `{"type":"struct","fields":[{"name":"x","type":"double","nullable":true,"metadata":{}}]}`
	if tt.queue {
		config.DeadLetters = &DeadLetters{Sink: table, Convert: func(rows []Row, _ []error) []Row { return rows }}
	} else {
		config.Targets = append(config.Targets, Target{Name: "delta", Sink: table})
	}
	return Declare("sink", config).Driver.(*chain)
}

// A fault is what happens to the committer.
type fault struct {
	write    int  // it crashes before this write to its folder, counted from 1
	zombie   bool // it only stalls there, and resumes when its successor has committed the epoch
	restarts bool // it restarts after each commit
}

// run commits all epochs and checks the table. Without a crash, it returns the number of writes.
func (tt lateCase) run(t *testing.T, f fault) int {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%+v: %v", f, err)
		}
	}
	var step atomic.Int64
	path, now, left := filepath.Join(t.TempDir(), "table"), clock.NewFake(time.Unix(0, 0)), f.write
	w, c := openChain(t, tt.chain(t, path, &step))
	defer func() { check(c.Close()) }()
	c.env.Now = func() int64 { return 1 }
	var crash func() error
	restart := func(restored dataflow.Epoch) {
		old := c
		t.Cleanup(func() { check(old.Close()) })
		next, err := c.chooser(t.Context(), c.env)
		check(err)
		c = next
		check(c.Check(t.Context(), restored))
		c.clock, c.box.Store = now, crashingStore{c.box.Store, &left, func() error { return crash() }}
	}
	restart(0)
	var got, want []float64
	for i := range tt.statuses {
		step.Store(int64(i))
		now.Advance(time.Hour)
		epoch, values := dataflow.Epoch(i+1), []float64{float64(i + 1)}
		if tt.nan {
			values = append(values, math.NaN())
		}
		made := column.NewBatch(column.NewSchema(column.Col("x", column.Of(column.KindDouble))))
		for _, x := range values {
			made.Columns[0].AppendDouble(x)
			made.Len++
		}
		want = append(want, values...)
		_, handles := prepare(t, w, epoch, &rowBatch{rows: record.All(made), head: spi.Head{Times: make([]int64, made.Len)}})
		takeOver := func() {
			restart(epoch)
			_, err := c.Commit(t.Context(), epoch, handles)
			check(err)
		}
		crash = func() error {
			if takeOver(); f.zombie {
				return nil
			}
			return errors.New("crash")
		}
		first := c
		if _, err := first.Commit(t.Context(), epoch, handles); c == first {
			check(err)
		}
		if f.restarts {
			takeOver()
		}
	}
	table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(path), deltalake.TableOptions{})
	check(err)
	for row, err := range table.Latest().Rows(t.Context(), deltalake.ScanOptions{}) {
		check(err)
		got = append(got, row["x"].(float64))
	}
	slices.Sort(got)
	slices.Sort(want)
	if fmt.Sprint(got) != fmt.Sprint(want) || len(c.queue) > 0 {
		check(fmt.Errorf("the table has %v, want %v; %d epochs wait", got, want, len(c.queue)))
	}
	return -left
}

// Abandoned batches are deleted even if their sink gets no further row, and so never opens a writer.
func TestAbandonedBatchesAreSwept(t *testing.T) {
	last := []dataflow.CommitHandle{{Data: []byte(`{"last":true}`)}}
	for name, tt := range map[string]struct {
		handles              []dataflow.CommitHandle
		rows, buffered, kept bool
	}{
		"rows":                      {rows: true},
		"no rows":                   {handles: last},
		"buffer without rows":       {handles: last, buffered: true},
		"direct batches may follow": {kept: true},
	} {
		t.Run(name, func(t *testing.T) {
			sink := weirhttp.To(answering(t, http.StatusOK))
			w, c := openChain(t, &chain{sinks: targets("a,b", sink, sink), most: 1 << 20})
			const batch = "_outbox/p/sink/0-old.json"
			err := c.box.Put(t.Context(), batch, []byte("[]"))
			var committer spi.Committer = c
			if err == nil && tt.buffered {
				committer, err = (&buffer{c.chain}).OpenCommitter(t.Context(), c.env)
			}
			if err != nil {
				t.Fatal(err)
			}
			defer committer.Close()
			if tt.rows {
				_, tt.handles = prepare(t, w, 1, textRow())
			}
			if _, err := committer.Commit(t.Context(), 1, tt.handles); err != nil {
				t.Fatal(err)
			}
			if has, err := c.box.Has(t.Context(), batch); has != tt.kept || err != nil {
				t.Errorf("the batch exists: %t, want %t: %v", has, tt.kept, err)
			}
		})
	}
}
