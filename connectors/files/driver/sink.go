package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const (
	sinkWho     = "files sink"
	blockBytes  = 64 << 10 // handed to the goroutine at once
	queuedBytes = 4 << 20  // at which backpressure begins
)

// Sink is the spi.SinkDriver of kind "files". The zero value is ready to use.
type Sink struct {
	Stores objstore.Openers // the object stores that a path may name
}

// NodeBound implements spi.NodeBound, as for the source.
func (Sink) NodeBound(c dataflow.Connector) bool { return Source{}.NodeBound(c) }

// Check refuses unknown options and wrong types.
func (s Sink) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := s.read(c)
	return err
}

// Separable implements spi.Separable: a subtask removes only pending files with its own index.
func (Sink) Separable(dataflow.Connector) bool { return true }

// writerState is what a writer keeps in a checkpoint. It has none without roll_interval and success_file.
type writerState struct {
	Held *heldRows `json:"held,omitempty"`
	// The processing times of the checkpoint and of the last row.
	Now     int64 `json:"now"`
	LastRow int64 `json:"last_row"`
}

func readState(data []byte) (s writerState, err error) {
	if len(data) > 0 && (json.Unmarshal(data, &s) != nil || s.Held != nil && filepath.Dir(s.Held.Name) != pendingFolder) {
		err = fmt.Errorf("a writer's state is damaged: %q: %w", data, spi.ErrStop)
	}
	return s, err
}

// A writer is the spi.Writer of one subtask.
type writer struct {
	env      spi.Env
	cfg      *sinkConfig
	restored []*heldRows
	resumes  bool // the restored checkpoint has state of this sink
	cancel   context.CancelFunc
	ended    chan struct{}

	// Owned by the turn.
	router   router
	firstRow int64 // the processing time of the first row since all files rolled; 0 if there is none
	lastRow  int64
	newest   int64 // the highest event time or watermark since the last checkpoint
	rollAll  bool  // the next checkpoint closes all files

	// mu guards what the turn and the goroutine share.
	mu      sync.Mutex
	more    *sync.Cond
	queue   []command
	queued  int64 // bytes
	starved bool
	closed  bool
	failure error
	held    *heldRows // by the last checkpoint

	files roller // owned by the goroutine
}

// A command is work for the goroutine. After a failure, commands are only answered.
type command struct {
	run    func() error
	bytes  int64
	answer func(error) // may be nil
}

// OpenWriter makes the folder if there is none.
func (s Sink) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	s.Stores = s.Stores.Counting(ctx)
	cfg, err := s.readIn(env)
	if err != nil {
		return nil, err
	}
	w := &writer{env: env, cfg: cfg, ended: make(chan struct{}), newest: dataflow.MinTime}
	w.router = router{env: &w.env, cfg: cfg, spare: make(chan *column.Batch, queuedBytes/blockBytes)}
	if err := w.chooseCodec(); err != nil {
		return nil, fmt.Errorf("%s: folder %q: %w", sinkWho, cfg.folder, err)
	}
	for former, data := range restored {
		state, err := readState(data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", sinkWho, err)
		}
		w.resumes = w.resumes || len(data) > 0
		if state.Held != nil && former%env.Parallelism == env.Index {
			w.restored = append(w.restored, state.Held)
		}
	}
	if err := cfg.disk.MkdirAll(filepath.Join(cfg.folder, pendingFolder)); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w%s", sinkWho, err, cure(err)), cfg.close())
	}
	stem := fmt.Sprintf("%s%d~", pendingStem(env.Pipeline, env.Operator, env.Index), env.Attempt)
	w.files = roller{cfg: cfg, format: cfg.fileFormat, stem: stem, buckets: map[partition]*bucket{}}
	w.files.ctx, w.cancel = context.WithCancel(context.Background())
	w.files.memory = jobmem.FromContext(ctx).Spillable()
	w.files.closing.SetLimit(transfers)
	w.more = sync.NewCond(&w.mu)
	go w.run()
	return w, nil
}

// chooseCodec sets env.Value and the header for what the router encodes.
func (w *writer) chooseCodec() (err error) {
	cfg, elem := w.cfg, w.env.Elem
	if cfg.needsColumns() && !codec.IsRow(elem) {
		fields, err := rowtype.Columns(elem)
		if err != nil {
			return err
		}
		w.router.structs = &structColumns{fields, rowtype.TableSchema(fields)}
		err = w.router.bind(w.router.structs.schema)
		if err == nil && cfg.projects() && cfg.Format == "csv" && !cfg.infers {
			cfg.columns, err = csvHeader(cfg.style, w.router.output)
		}
		if err != nil {
			return err
		}
	}
	if cfg.projects() {
		elem, w.env.Value = typeRow, nil
	}
	switch {
	case cfg.infers:
		w.env.Value, err = formats.Codec("json", elem)
		w.router.inferred = newInferredCSV(w.env.Value, cfg.style)
		w.env.Value = w.router.inferred
	case cfg.Format == "csv":
		var header []byte
		w.env.Value, header, err = cfg.csv(elem)
		if cfg.header {
			cfg.Header = string(header) + "\n"
		}
	case w.env.Value == nil && !columnar(cfg.Format) && cfg.Format != wholeFormat:
		w.env.Value, err = formats.Codec(cfg.Format, elem)
	}
	return err
}

func pendingStem(p dataflow.Pipeline, op dataflow.OperatorID, index int) string {
	safe := strings.NewReplacer("/", "_", "\\", "_", string(filepath.Separator), "_")
	return safe.Replace(string(p)) + "~" + safe.Replace(string(op)) + "~" + strconv.Itoa(index) + "~"
}

// Write routes rows into blocks and hands full ones to the goroutine.
func (w *writer) Write(b spi.Batch, from int) (consumed int, err error) {
	if w.cfg.Format == wholeFormat {
		return w.writeWhole(b, from)
	}
	for from+consumed < b.Len() {
		if w.router.block.bytes >= blockBytes {
			if w.full() {
				break
			}
			w.flush()
		}
		n, err := w.router.add(b, from+consumed)
		consumed += n
		if err != nil {
			return consumed, err
		}
	}
	if w.hasState() && consumed > 0 {
		for _, at := range b.Head().Times {
			w.newest = max(w.newest, at)
		}
		w.lastRow = w.env.Now()
		w.firstRow = cmp.Or(w.firstRow, w.lastRow)
	}
	return consumed, w.failed()
}

func (w *writer) hasState() bool { return w.cfg.interval > 0 || w.cfg.marker != "" }

func (w *writer) failed() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failure
}

// full reports whether the subtask must wait to be woken.
func (w *writer) full() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.starved = w.queued >= queuedBytes
	return w.starved
}

func (w *writer) enqueue(c command) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue, w.queued = append(w.queue, c), w.queued+c.bytes
	w.more.Signal()
}

func (w *writer) flush() {
	b, spare := w.router.block, w.router.spare
	w.router.block = block{}
	w.enqueue(command{bytes: b.bytes, run: func() error {
		err := w.files.add(b.pieces)
		if b.lines != nil && b.bytes < 2*blockBytes && len(spare) < cap(spare) {
			spare <- b.lines
		}
		return err
	}})
}

// BeforePrepare implements spi.Flusher.
func (w *writer) BeforePrepare(flush spi.Flush, watermark int64) {
	w.rollAll, w.newest = flush != spi.FlushNone, max(w.newest, watermark)
}

// Prepare closes the files that are due, and saves the rows of the others.
func (w *writer) Prepare(epoch dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	w.flush()
	state := writerState{LastRow: w.lastRow}
	if w.hasState() {
		state.Now = w.env.Now()
	}
	until := int64(dataflow.MinTime)
	switch {
	case last || w.rollAll || w.cfg.interval == 0 || state.Now-w.firstRow >= w.cfg.interval.Microseconds():
		until, w.firstRow = dataflow.MaxTime, 0
	case w.cfg.layout.clock:
		until = state.Now
	case w.cfg.marker != "": // it rolls what the committer may soon wait for
		until = w.cfg.delayed(w.newest)
	}
	w.newest = dataflow.MinTime
	var p spi.Prepared
	w.enqueue(command{answer: func(err error) { done(p, err) }, run: func() (err error) {
		state.Held, err = w.files.checkpoint(epoch, until)
		if err != nil {
			return err
		}
		w.mu.Lock()
		w.held = state.Held
		w.mu.Unlock()
		p.Handles = w.takeHandles(epoch)
		if w.hasState() {
			p.Writer, err = json.Marshal(state)
		}
		return err
	}})
}

// NeedsCheckpoint implements spi.Idler. Files roll only in Prepare, so it asks for one when time has made a file due.
func (w *writer) NeedsCheckpoint() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.firstRow == 0 {
		return false
	}
	now := w.env.Now()
	return now-w.firstRow >= w.cfg.interval.Microseconds() || w.cfg.layout.clock && w.held != nil && w.held.End <= now
}

// takeHandles chooses the final names of the closed files.
func (w *writer) takeHandles(epoch dataflow.Epoch) (handles [][]byte) {
	digits := max(3, len(strconv.Itoa(len(w.files.done)-1))) // so that names sort in the order of the rows
	for i, h := range w.files.done {
		if !h.Whole && h.Obsolete == nil {
			h.To += fmt.Sprintf("-%05d-%010d-%0*d-%s%s", w.env.Index, epoch, digits, i, shortID(h.From), h.suffix)
		}
		b, _ := json.Marshal(h) // of plain fields: cannot fail
		handles = append(handles, b)
	}
	w.files.done = nil
	return handles
}

// shortID returns the start of the UUID in a pending file's name.
func shortID(pending string) string {
	id := pending[strings.LastIndexByte(pending, '~')+1:]
	return id[:min(8, len(id))]
}

// Completed makes the writer a spi.Bounded, so that the journal records each commit at once. A recovery that repeats
// a commit stops the job if a consumer has collected its files by then.
func (*writer) Completed(dataflow.Epoch) {}

// Finished needs nothing: the files have their names.
func (w *writer) Finished(dataflow.Epoch) {}

// Close drops the files that were not prepared.
func (w *writer) Close() error {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.more.Signal()
	w.cancel()
	interrupt(w.cfg.disk)
	interrupt(w.cfg.from)
	<-w.ended
	w.files.memory.Release()
	return w.cfg.close()
}

func (w *writer) run() {
	defer close(w.ended)
	for {
		w.mu.Lock()
		for len(w.queue) == 0 && !w.closed {
			w.more.Wait()
		}
		if w.closed {
			w.mu.Unlock()
			w.files.discard()
			return
		}
		c := w.queue[0]
		w.queue[0] = command{}
		w.queue = w.queue[1:]
		err := w.failure
		w.mu.Unlock()
		if err == nil {
			if err = c.run(); err != nil {
				err = fmt.Errorf("%s: %w%s", sinkWho, err, cure(err))
			}
		}
		w.after(c, err)
	}
}

// after notes a failure, ends backpressure and answers.
func (w *writer) after(c command, err error) {
	w.mu.Lock()
	w.failure, w.queued = err, w.queued-c.bytes
	wake := err != nil || w.starved && w.queued <= queuedBytes/2
	if wake {
		w.starved = false
	}
	w.mu.Unlock()
	if wake {
		w.env.Wake()
	}
	if c.answer != nil {
		c.answer(err)
	}
}
