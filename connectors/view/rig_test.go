package view_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/connectors/view/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// refused fails the test unless an error stops the job and says something.
func refused(t *testing.T, err error, says string) {
	t.Helper()
	if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), says) {
		t.Fatalf("got %v, want an error that stops the job and says %q", err, says)
	}
}

var factSchema = column.NewSchema(column.Col("k", column.Of(column.KindLong)), column.Col("p", column.Of(column.KindLong)), column.Col("v", column.Of(column.KindString)))

// A fact is a row that comes or goes. A K or P of 0 is null.
type fact struct {
	K, P int64
	V    string
	Gone bool
}

func (f fact) gone() fact {
	f.Gone = true
	return f
}

func batchOf(facts ...fact) *column.Batch {
	b := column.NewBatch(factSchema)
	for _, f := range facts {
		for i, x := range []int64{f.K, f.P} {
			if x == 0 {
				b.Columns[i].AppendNull()
			} else {
				b.Columns[i].AppendLong(x)
			}
		}
		b.Columns[2].AppendString(f.V)
		b.Len++
	}
	return b
}

func (f fact) row() record.Row {
	r := record.Row{Batch: batchOf(f)}
	if f.Gone {
		r.Change = dataflow.Delete
	}
	return r
}

func linesOf(facts []fact) (lines []string) {
	for _, f := range facts {
		lines = append(lines, f.row().String())
	}
	slices.Sort(lines)
	return lines
}

// tableLines returns the rows of a version, sorted.
func tableLines(t testing.TB, s *deltalake.Snapshot) (lines []string) {
	t.Helper()
	for b, err := range s.Scan(t.Context(), deltalake.ScanOptions{}) {
		check(t, err)
		for _, r := range record.All(b) {
			lines = append(lines, r.String())
		}
	}
	slices.Sort(lines)
	return lines
}

// A lake is the folder of one view, and a clock.
type lake struct {
	t     testing.TB
	store deltalake.Store
	clock clock.Clock // a *clock.Fake, which runs maintenance while it is moved, or that of a synctest bubble
	epoch dataflow.Epoch
}

func newLake(t testing.TB) *lake {
	l := &lake{t: t, clock: clock.NewFake(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))}
	l.store = deltalake.NewMemoryStore(l.now)
	return l
}

func (l *lake) now() time.Time { return l.clock.Now() }

func (l *lake) wait(d time.Duration) {
	if fake, ok := l.clock.(*clock.Fake); ok {
		fake.Advance(d)
	} else {
		<-clock.After(l.clock, d)
	}
}

func (l *lake) table() *deltalake.Table {
	l.t.Helper()
	table, err := deltalake.Open(l.t.Context(), l.store, deltalake.TableOptions{Now: l.now})
	check(l.t, err)
	return table
}

func (l *lake) newest() *deltalake.Snapshot { return l.table().Latest() }

func (l *lake) has(want ...fact) {
	l.t.Helper()
	if got := tableLines(l.t, l.newest()); !slices.Equal(got, linesOf(want)) {
		l.t.Fatalf("the view has\n%.2000v\nwant\n%.2000v", got, linesOf(want))
	}
}

// objects returns the paths of all objects outside the Delta log.
func (l *lake) objects() (paths []string) {
	for info, err := range l.store.List(l.t.Context(), "", "") {
		if check(l.t, err); !strings.HasPrefix(info.Path, "_delta_log/") {
			paths = append(paths, info.Path)
		}
	}
	return paths
}

// A job plays the engine for the operators of one view, at parallelism 1.
type job struct {
	*lake
	name      string
	operators *streamtest.Harness
	connector dataflow.Connector
	retracts  bool
	written   int  // outputs of the operators that checkpoints hold
	lagging   bool // maintenance misses its proof of ownership after every other checkpoint

	memory    *jobmem.Operator
	writer    spi.Writer
	committer spi.Committer
	wake      chan struct{}
	pin       func() error // the version of the last complete checkpoint

	source   spi.Progress            // what the only source reports
	carried  []dataflow.CommitHandle // of aborted epochs
	complete saved                   // the last complete checkpoint
}

type saved struct {
	epoch   dataflow.Epoch
	writer  []byte
	handles []dataflow.CommitHandle
}

// job declares a job. It does not start it.
func (l *lake) job(name string, d view.Declaration) *job {
	d.Schema = cmp.Or(d.Schema, factSchema)
	j := &job{lake: l, name: name, retracts: d.Retracts, wake: make(chan struct{}, 1), source: spi.Progress{Operator: "in", CaughtUp: true, Watermark: dataflow.MinTime}}
	j.operators = streamtest.New(l.t, func(g *stream.Graph) error {
		view.Write(stream.Map(stream.Read(g, "in", gen.Sequence(0, func(int64) fact { return fact{} })), "rows", fact.row), "out", "/view", d)
		return nil
	}, nil, streamtest.Parallelism(1))
	g := j.operators.Job().Graph()
	j.connector = *g.Operator("out").Connector
	l.t.Cleanup(j.stop)
	return j
}

func (l *lake) run(d view.Declaration) *job {
	l.t.Helper()
	j := l.job("job", d)
	check(l.t, j.start())
	return j
}

// redeclare changes the declaration for the next start.
func (j *job) redeclare(change func(*view.Declaration)) {
	var d view.Declaration
	check(j.t, json.Unmarshal([]byte(j.connector.Options[view.DeclarationOption]), &d))
	change(&d)
	text, err := json.Marshal(d)
	check(j.t, err)
	j.connector.Options = maps.Clone(j.connector.Options)
	j.connector.Options[view.DeclarationOption] = string(text)
}

func (j *job) stop() {
	if j.writer != nil {
		check(j.t, j.writer.Close())
	}
	if j.committer != nil {
		check(j.t, j.committer.Close())
	}
	j.writer, j.committer, j.carried = nil, nil, nil
}

// start restores the last complete checkpoint, and commits it again.
func (j *job) start() (err error) {
	j.stop()
	ctx, sink := j.t.Context(), driver.Sink{Store: func(context.Context, string) (deltalake.Store, error) { return j.store, nil }}
	sink.Clock = j.clock
	env := spi.Env{
		Pipeline: dataflow.Pipeline(j.name), Operator: "out", Parallelism: 1, Connector: j.connector,
		Log: slog.New(failOnWarning{t: j.t}), Now: func() int64 { return j.now().UnixMicro() },
		Count: func(string, int64) {},
		Wake: func() {
			select {
			case j.wake <- struct{}{}:
			default:
			}
		},
	}
	j.pin = func() error { return sink.Pin(ctx, env, j.complete.handles) }
	ctx = jobmem.NewContext(ctx, j.memory)
	if j.writer, err = sink.OpenWriter(ctx, env, map[int][]byte{0: j.complete.writer}); err != nil {
		return err
	}
	j.committer, err = sink.OpenCommitter(ctx, env)
	check(j.t, err)
	check(j.t, j.committer.Check(ctx, j.complete.epoch))
	if j.complete.handles != nil {
		if err := j.commitLate(); err != nil {
			return err
		}
	}
	return j.writer.Start(ctx)
}

type failOnWarning struct {
	slog.Handler
	t testing.TB
}

func (failOnWarning) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }

func (h failOnWarning) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		h.t.Errorf("%s: %s", r.Message, a)
		return true
	})
	return nil
}

// A batch is as much of a spi.Batch as a writer needs.
type batch[T any] struct {
	spi.Batch
	rows []T
}

func (b batch[T]) Len() int             { return len(b.rows) }
func (b batch[T]) Base() unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b.rows)) }

func (j *job) write(b spi.Batch) {
	for from := 0; from < b.Len(); {
		n, err := j.writer.Write(b, from)
		if from += n; from < b.Len() && err == nil {
			<-j.wake
		}
		check(j.t, err)
	}
}

func (j *job) push(facts ...fact) { streamtest.PushAll(j.operators, "in", facts) }

// deliver gives the writer all output since the last barrier, and returns how much output there is.
func (j *job) deliver() int {
	if j.retracts {
		edits := streamtest.Rows[view.Edit](j.operators, "out")
		j.write(batch[view.Edit]{rows: edits[j.written:]})
		return len(edits)
	}
	rows := streamtest.Rows[record.Row](j.operators, "out")
	j.write(batch[record.Row]{rows: rows[j.written:]})
	return len(rows)
}

// barrier takes a checkpoint that is not complete yet.
func (j *job) barrier() saved {
	j.written = j.deliver()
	j.operators.Checkpoint()
	return j.prepare()
}

func (j *job) prepare() saved {
	j.epoch++
	var p spi.Prepared
	done := make(chan error)
	j.writer.Prepare(j.epoch, j.source.Ended, func(got spi.Prepared, err error) {
		p = got
		done <- err
	})
	check(j.t, <-done)
	for _, data := range p.Handles {
		j.carried = append(j.carried, dataflow.CommitHandle{Epoch: j.epoch, Data: data})
	}
	s := saved{j.epoch, p.Writer, slices.Clone(j.carried)}
	for _, progress := range []spi.Progress{j.source, {Operator: "out", Writer: p.Writer, Watermark: j.source.Watermark, Ended: j.source.Ended}} {
		data, err := json.Marshal(progress)
		check(j.t, err)
		s.handles = append(s.handles, dataflow.CommitHandle{Epoch: j.epoch, Seq: spi.ProgressSeq, Data: data})
	}
	return s
}

func (j *job) completeCheckpoint() { j.complete, j.carried = j.barrier(), nil }

// commit commits a checkpoint that has just completed.
func (j *job) commit() error {
	j.committer.(spi.Maintainer).Completed(j.complete.epoch)
	return j.commitLate()
}

// commitLate commits a checkpoint that completed some time ago.
func (j *job) commitLate() error {
	_, err := j.committer.Commit(j.t.Context(), j.complete.epoch, j.complete.handles)
	if j.lagging && j.complete.epoch%2 == 0 {
		j.clock.(*clock.Fake).Jump(2 * time.Minute)
	}
	j.wait(0)
	return err
}

// try commits the facts at the next checkpoint.
func (j *job) try(facts ...fact) error {
	j.push(facts...)
	j.completeCheckpoint()
	return j.commit()
}

func (j *job) step(facts ...fact) {
	j.t.Helper()
	check(j.t, j.try(facts...))
}

func (j *job) at(offset int) {
	j.source.Splits = []dataflow.SplitState{{Split: "topic/0", Position: fmt.Appendf(nil, `{"next":%d}`, offset)}}
}
