package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream/spi"
)

// writerState is what a writer keeps in a checkpoint.
//
// Checkpoints are numbered by stamps, which are their epochs plus Offset. Unlike epochs, stamps keep growing when a
// savepoint is restored under another name.
type writerState struct {
	Build   string `json:"build,omitempty"` // only subtask 0 has it
	Shape   string `json:"shape"`
	Job     string `json:"job"`
	Offset  uint64 `json:"offset,omitempty"`
	Stamp   uint64 `json:"stamp"`             // of this checkpoint
	Changed uint64 `json:"changed,omitempty"` // the stamp of the last checkpoint at which it, or a restored subtask, changed rows
	Ended   bool   `json:"ended,omitempty"`
}

// A handle is what one writer changed between two barriers.
type handle struct {
	Previous uint64               `json:"previous,omitempty"` // writerState.Changed before
	Adds     []*deltalake.AddFile `json:"adds,omitempty"`
	Deletes  string               `json:"deletes,omitempty"` // a reference to ids
}

// A rowBuffer collects the rows of a writer, on the subtask's turn. It leaves I/O to tasks.
type rowBuffer interface {
	// take consumes rows until it has a task, and returns how many.
	take(b spi.Batch, from int) (n int, t task, err error)
	// seal returns the task that completes the handle at a barrier.
	seal() task
}

// A task runs on the writer's goroutine, and adds what it has stored to the next handle.
type task func(ctx context.Context, to *handle) error

// A writer is the spi.Writer of one subtask.
type writer struct {
	*target
	rows    rowBuffer
	backlog int // tasks that may wait before Write takes no rows

	tasks   chan task
	failure atomic.Pointer[error] // of a task; its rows are lost, so it is final
	cancel  context.CancelFunc
	running sync.WaitGroup

	state writerState // belongs to the goroutine after Start
	// reshaped makes the first checkpoint of a changed query count as a change, so that older state no longer matches.
	reshaped bool
}

// OpenWriter implements spi.SinkDriver.
func (s Sink) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	t, err := s.open(ctx, env)
	if err != nil {
		return nil, err
	}
	w := &writer{target: t, tasks: make(chan task, 8)}
	if err := w.restore(restored); err != nil {
		return nil, t.explain(err)
	}
	if env.Index != 0 {
		w.state.Build = ""
	} else if w.state.Build == "" {
		w.state.Build = uuid.NewString()
		if err := t.claim(ctx); err != nil {
			return nil, t.explain(err)
		}
	}
	var release func() error
	if t.Retracts {
		edits := newEditBuffer(ctx, t)
		w.rows, w.backlog, release = edits, 1, edits.release
	} else {
		appends := newAppendBuffer(t)
		w.rows, w.backlog, release = appends, 4, appends.abort
	}
	ctx, w.cancel = context.WithCancel(context.WithoutCancel(ctx))
	w.running.Go(func() {
		w.run(ctx)
		if err := release(); err != nil {
			env.Log.Debug("materialized view: unfinished files were not deleted", "error", err)
		}
	})
	return w, nil
}

// claim creates the empty view for a new build, or makes sure that the build may replace what is there.
func (t *target) claim(ctx context.Context) error {
	open := t.createLog
	if t.Staged {
		open = t.openLog
	}
	main, err := open(ctx, t.store)
	if err != nil {
		return err
	}
	return t.mayReplace(main)
}

func (w *writer) restore(restored map[int][]byte) error {
	w.state = writerState{Shape: w.shape(), Job: w.job()}
	for index, text := range restored {
		if len(text) == 0 {
			continue
		}
		var was writerState
		if err := json.Unmarshal(text, &was); err != nil {
			return stop("the restored state of subtask %d is damaged: %w", index, err)
		}
		if was.Shape != w.state.Shape && !w.carriesRows() {
			return stop("the restored state is that of another query, or of other columns or partitions: change the view with weir upgrade, or %s", rebuild)
		}
		w.reshaped = w.reshaped || was.Shape != w.state.Shape
		if was.Job != w.job() {
			was.Offset = was.Stamp
		}
		st := &w.state
		st.Build, st.Ended = max(st.Build, was.Build), st.Ended || was.Ended
		st.Offset, st.Stamp, st.Changed = max(st.Offset, was.Offset), max(st.Stamp, was.Stamp), max(st.Changed, was.Changed)
	}
	return nil
}

// Start refuses state that does not match the table.
func (w *writer) Start(ctx context.Context) error {
	if w.state.Build == "" || w.state.Stamp == 0 {
		return nil
	}
	l, err := w.openLog(ctx, w.store)
	if err != nil {
		return w.explain(err)
	}
	if old, err := w.pinned(ctx, l, w.state.Build, w.state.Changed); old != nil || err != nil {
		return w.explain(err)
	}
	published, err := w.published(l, w.state.Build)
	if err == nil && !published {
		l, err = w.openLog(ctx, w.stagingStore(w.state.Build))
	}
	if err == nil && (!w.state.Ended || l == nil) { // writers that have ended do not pass on the stamps of others
		err = continues(l, w.state.Changed)
	}
	return w.explain(err)
}

func (w *writer) run(ctx context.Context) {
	var next handle
	for {
		select {
		case <-ctx.Done():
			return
		case t := <-w.tasks:
			w.env.Wake()
			if err := w.explain(t(ctx, &next)); err != nil {
				w.failure.CompareAndSwap(nil, &err)
				w.env.Wake()
			}
		}
	}
}

func (w *writer) failed() error {
	if err := w.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Write implements spi.Writer.
func (w *writer) Write(b spi.Batch, from int) (consumed int, err error) {
	for from+consumed < b.Len() && len(w.tasks) < w.backlog && w.failed() == nil {
		n, t, err := w.rows.take(b, from+consumed)
		if consumed += n; err != nil {
			return consumed, w.explain(err)
		}
		if t != nil {
			w.tasks <- t
		}
	}
	return consumed, w.failed()
}

// Prepare implements spi.Writer.
func (w *writer) Prepare(epoch dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	seal := w.rows.seal()
	w.tasks <- func(ctx context.Context, h *handle) error {
		if err := w.failed(); err != nil {
			done(spi.Prepared{}, err)
			return nil
		}
		var p spi.Prepared
		err := seal(ctx, h)
		if err == nil {
			p, err = w.prepared(epoch, last, h)
		}
		*h = handle{}
		done(p, w.explain(err))
		return err
	}
}

func (w *writer) prepared(epoch dataflow.Epoch, last bool, h *handle) (p spi.Prepared, err error) {
	st := &w.state
	st.Stamp, st.Ended = st.Offset+uint64(epoch), last
	if st.Stamp <= st.Changed {
		return p, stop("its checkpoints were numbered anew, and this one is %d: %s", epoch, rebuild)
	}
	if len(h.Adds) > 0 || h.Deletes != "" || w.reshaped {
		w.reshaped = false
		failpoint.Hit(failpoint.DeltaFilesClosed, failpoint.Int("epoch", int64(epoch)))
		h.Previous, st.Changed = st.Changed, st.Stamp
		text, err := json.Marshal(h)
		if err != nil {
			return p, err
		}
		p.Handles = [][]byte{text}
	}
	p.Writer, err = json.Marshal(st)
	return p, err
}

// NeedsCheckpoint implements spi.Idler.
func (*writer) NeedsCheckpoint() bool { return false }

// Finished implements spi.Writer.
func (*writer) Finished(dataflow.Epoch) {}

// Close implements spi.Writer.
func (w *writer) Close() error {
	w.cancel()
	w.running.Wait()
	return nil
}

// closeFile closes a file unless writing it has failed, and tags it with the ids of its rows, if there are any. Ids
// of more than inline bytes go to an object, at the same time.
func (t *target) closeFile(ctx context.Context, f *deltalake.FileWriter, writeErr error, ids idList, inline int) (
	*deltalake.AddFile, error,
) {
	if writeErr != nil {
		return nil, fmt.Errorf("write %s: %w", f.Path(), errors.Join(writeErr, f.Abort()))
	}
	var ref string
	var storing errgroup.Group
	storing.Go(func() (err error) {
		ref, err = storeIDs(ctx, t.store, ids, idsDir, inline)
		return err
	})
	add, err := f.Close()
	if err := storing.Wait(); err != nil {
		return nil, fmt.Errorf("write the row ids of %s: %w", f.Path(), err)
	}
	if err == nil && ref != "" {
		add.Tags = map[string]*string{idsTag: &ref}
	}
	return add, err
}
