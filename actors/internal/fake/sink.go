package fake

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file is an in-memory sink with a two-phase commit, for tests of exactly-once output. A writer buffers rows,
// and Prepare returns them as the data of a commit handle, with 24 bytes for each row: key, value and event time.
// Commit appends the rows of its handles to the Table.
//
// Invariant: rows are visible only after their commit, and a commit whose epoch (checkpoint id) is not newer than the
// last one is ignored. The sink does not deduplicate rows, so a test sees any handle that the engine loses or
// repeats.

// Table is the sink's external system. Its three functions let a test inject faults.
type Table struct {
	// Fail, if set, may refuse a commit.
	Fail func(epoch dataflow.Epoch) error
	// Full, if set, says that a writer takes no rows now.
	Full func() bool
	// Refuse, if set, may fail a Prepare. The rows then stay buffered for the next one.
	Refuse func() error
	// Committers counts those that are open.
	Committers atomic.Int64

	mu    sync.Mutex
	epoch dataflow.Epoch // the newest committed epoch
	rows  []Row
	times []int64
}

// Rows returns the committed rows and their event times.
func (t *Table) Rows() ([]Row, []int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.rows), slices.Clone(t.times)
}

// Len returns the number of visible rows.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.rows)
}

// Check implements spi.SinkDriver.
func (t *Table) Check(dataflow.Connector, map[string]string) error { return nil }

// OpenWriter returns a writer that keeps rows in memory until they are prepared.
func (t *Table) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	return &writer{t: t}, nil
}

// OpenCommitter returns a committer that calls Table.Commit.
func (t *Table) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	t.Committers.Add(1)
	return committer{t}, nil
}

type committer struct{ t *Table }

func (c committer) Check(ctx context.Context, restored dataflow.Epoch) error { return nil }

func (c committer) Close() error {
	c.t.Committers.Add(-1)
	return nil
}

// Commit makes handles visible, once per epoch.
func (c committer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	return "ok", c.t.Commit(epoch, handles)
}

// Commit makes the rows of the handles visible, unless epoch or a later one is already committed.
func (t *Table) Commit(epoch dataflow.Epoch, handles []dataflow.CommitHandle) error {
	if t.Fail != nil {
		if err := t.Fail(epoch); err != nil {
			return err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch <= t.epoch {
		return nil
	}
	for _, h := range handles {
		t.rows, t.times = reserve(t.rows, len(h.Data)/24), reserve(t.times, len(h.Data)/24)
		for b := h.Data; len(b) >= 24; b = b[24:] {
			t.rows = append(t.rows, Row{binary.BigEndian.Uint64(b), int64(binary.BigEndian.Uint64(b[8:]))})
			t.times = append(t.times, int64(binary.BigEndian.Uint64(b[16:])))
		}
	}
	t.epoch = epoch
	return nil
}

type writer struct {
	t       *Table
	data    []byte
	started bool
	last    bool
}

func (w *writer) Start(ctx context.Context) error {
	w.started = true
	return nil
}

func (w *writer) Write(b spi.Batch, from int) (int, error) {
	if !w.started || w.last {
		return 0, errors.New("fake: rows before Start or after the last Prepare")
	}
	if w.t.Full != nil && w.t.Full() {
		return 0, nil
	}
	rows := b.(*Batch[Row])
	w.data = reserve(w.data, 24*(len(rows.Values)-from))
	for i := from; i < len(rows.Values); i++ {
		w.data = binary.BigEndian.AppendUint64(w.data, rows.Values[i].Key)
		w.data = binary.BigEndian.AppendUint64(w.data, uint64(rows.Values[i].Val))
		w.data = binary.BigEndian.AppendUint64(w.data, uint64(rows.head.Times[i]))
	}
	return len(rows.Values) - from, nil
}

func (w *writer) Prepare(epoch dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	if w.t.Refuse != nil {
		if err := w.t.Refuse(); err != nil {
			done(spi.Prepared{}, err)
			return
		}
	}
	var p spi.Prepared
	if len(w.data) > 0 {
		p.Handles = [][]byte{w.data}
	}
	w.data, w.last = nil, last
	done(p, nil)
}

func (w *writer) Finished(dataflow.Epoch) {}

func (w *writer) Close() error { return nil }

// reserve makes room for n more elements by doubling. Append grows a large slice by only a quarter each time.
func reserve[T any](s []T, n int) []T {
	if cap(s)-len(s) >= n {
		return s
	}
	return slices.Grow(s, max(n, len(s)))
}
