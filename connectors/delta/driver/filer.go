package driver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// queuedBatches bounds the batches that wait for the filer.
const queuedBatches = 16

// fileMemory bounds what the open files of a partitioned table hold of unwritten row
// groups.
const fileMemory = 128 << 20

// lookEvery is how long a writer goes by what it knows of its table.
const lookEvery = time.Minute

// closersAtOnce bounds the files that are being closed, which is mostly waiting for
// the store.
const closersAtOnce = 8

// A filer is the goroutine of one subtask that encodes and closes files.
//
// With commit_interval a file stays open over epochs. What an epoch added to it is
// then written once more, to a tail: a file that stands in the checkpoint for the rows
// in the open one until that is closed, and is dropped then.
type filer struct {
	*opened
	ctx   context.Context
	env   spi.Env
	bring *deltalake.Schema // the columns of files that rows bring, and batches have
	opts  deltalake.FileOptions

	memory *jobmem.Reservation // of the open files

	// mu guards what the turn and the goroutines share.
	mu       sync.Mutex
	more     *sync.Cond
	queue    []command
	waiting  int // batches in queue
	starved  bool
	closed   bool
	failure  error
	free     []*deltalake.Batch
	adds     []*deltalake.AddFile // closed since the last answer
	rows     int64                // in adds
	closeErr error                // of a closer; taken over into failure
	newest   *deltalake.FileSpec  // of the table, when it was looked at last; nil: known

	// Owned by the goroutine.
	spec    *deltalake.FileSpec // of the files to come
	looks   sync.WaitGroup
	open    []*part // with a file, in order of their opening
	closers sync.WaitGroup
	slots   chan struct{} // holds one of each running closer
	ended   chan struct{}
}

// A command is one of: write batch to part, answer.
type command struct {
	part   *part
	batch  *deltalake.Batch
	tail   bool                // of batch: to the tail too, for the file may outlive the epoch
	seal   bool                // of batch: close the file behind it; of answer: close all files
	look   bool                // of a sealing answer: look at the table after it
	spec   *deltalake.FileSpec // of a sealing answer: of the files to come; nil: the former
	answer func(r filed, err error)
}

// filed is what an answer tells.
type filed struct {
	adds  []*deltalake.AddFile // closed since the last answer
	rows  int64                // in adds
	tails []*deltalake.AddFile // hold the rows of files that are still open
	terms terms                // of all of them
}

func newFiler(ctx context.Context, o *opened, env spi.Env, bring *deltalake.Schema) *filer {
	group, spec := int64(64<<20), o.snap.FileSpec()
	if len(spec.PartitionFields()) > 0 { // there are many writers at once
		files := int64(o.cfg.openFiles)
		if o.cfg.interval > 0 {
			files *= 2
		}
		group = min(group, max(1<<20, fileMemory/files))
	}
	f := &filer{
		opened: o, ctx: ctx, env: env, bring: bring, spec: spec, memory: jobmem.FromContext(ctx).Spillable(),
		opts:  deltalake.FileOptions{Compression: o.cfg.compression, RowGroupBytes: min(group, o.cfg.fileSize), Identity: o.table.IdentityValues()},
		slots: make(chan struct{}, closersAtOnce), ended: make(chan struct{}),
	}
	f.more = sync.NewCond(&f.mu)
	go f.run()
	return f
}

// full tells whether batches wait enough; the subtask is then woken when fewer do.
func (f *filer) full() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.starved = f.waiting >= queuedBatches
	return f.starved
}

func (f *filer) failed() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failure
}

func (f *filer) send(c command) {
	f.mu.Lock()
	f.queue = append(f.queue, c)
	if c.batch != nil {
		f.waiting++
	}
	f.mu.Unlock()
	f.more.Signal()
}

// batch returns an empty batch.
func (f *filer) batch() *deltalake.Batch {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.free); n > 0 {
		b := f.free[n-1]
		f.free = f.free[:n-1]
		return b
	}
	return deltalake.NewBatch(f.bring)
}

// stop drops what is open and waits for the goroutine.
func (f *filer) stop() {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.more.Signal()
	<-f.ended
	f.memory.Release()
	f.looks.Wait()
}

func (f *filer) run() {
	defer close(f.ended)
	for {
		f.mu.Lock()
		for len(f.queue) == 0 && !f.closed {
			f.more.Wait()
		}
		if f.closed {
			f.mu.Unlock()
			f.abort()
			return
		}
		c := f.queue[0]
		f.queue[0] = command{}
		f.queue = f.queue[1:]
		err := f.failure
		f.mu.Unlock()
		if err == nil {
			if err = f.do(c); err != nil {
				f.fail(err)
				err = f.failed()
			}
		}
		f.after(c, err)
		f.fitMemory()
		if c.spec != nil {
			f.spec = c.spec
		}
		if c.look && err == nil {
			f.look()
		}
	}
}

// look looks at the table beside the goroutine.
func (f *filer) look() {
	f.looks.Go(func() {
		snap, err := f.table.Refresh(f.ctx)
		if err != nil || !f.takes(snap.FileSpec()) {
			return // what does not fit is for the committer to say
		}
		f.mu.Lock()
		f.newest = snap.FileSpec()
		f.mu.Unlock()
	})
}

// found returns what the last look at the table found, once; nil: nothing new.
func (f *filer) found() (spec *deltalake.FileSpec) {
	f.mu.Lock()
	defer f.mu.Unlock()
	spec, f.newest = f.newest, nil
	return spec
}

// do carries out a command.
func (f *filer) do(c command) error {
	if c.batch != nil {
		return f.write(c)
	}
	if !c.seal {
		return f.closeTails()
	}
	for len(f.open) > 0 {
		f.closeFile(f.open[0])
	}
	return f.settled()
}

// settled waits for the closers.
func (f *filer) settled() error {
	f.closers.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.closeErr
}

// after gives the batch back and answers.
func (f *filer) after(c command, err error) {
	if c.batch != nil {
		c.batch.Reset()
		f.mu.Lock()
		if len(f.free) < 2*queuedBatches && c.batch.Schema == f.bring {
			f.free = append(f.free, c.batch)
		}
		f.waiting--
		wake := f.starved && f.waiting <= queuedBatches/2
		if wake {
			f.starved = false
		}
		f.mu.Unlock()
		if wake {
			f.env.Wake()
		}
	}
	if c.answer == nil {
		return
	}
	if err != nil {
		c.answer(filed{}, err)
		return
	}
	r := filed{terms: termsOf(f.spec)}
	f.mu.Lock()
	r.adds, r.rows, f.adds, f.rows = f.adds, f.rows, nil, 0
	f.mu.Unlock()
	for _, p := range f.open {
		r.tails = append(r.tails, p.tails...)
	}
	c.answer(r, nil)
}

func (f *filer) write(c command) (err error) {
	p := c.part
	if p.file == nil {
		if len(f.open) >= f.cfg.openFiles {
			f.closeFile(f.largest())
		}
		if p.file, err = deltalake.NewFileWriter(f.ctx, f.table.Store(), f.spec, p.values, f.opts); err != nil {
			return err
		}
		f.open = append(f.open, p)
	}
	b := f.whole(c.batch)
	if err := p.file.Write(b); err != nil {
		return err
	}
	if c.seal || p.file.Size() >= f.cfg.fileSize {
		f.closeFile(p)
		return nil
	}
	if !c.tail {
		return nil
	}
	if p.tail == nil {
		if p.tail, err = deltalake.NewFileWriter(f.ctx, f.table.Store(), f.spec, p.values, f.opts); err != nil {
			return err
		}
	}
	return p.tail.Write(b)
}

// whole returns a batch with the columns of files; those that rows lack are nil, and
// made by the table's rules.
func (f *filer) whole(b *deltalake.Batch) *deltalake.Batch {
	out := &deltalake.Batch{Schema: f.spec.DataSchema(), Len: b.Len}
	for _, c := range out.Schema.Fields {
		out.Columns = append(out.Columns, b.Column(c.Name))
	}
	return out
}

// largest returns the part whose file is largest: the others are worth waiting for.
func (f *filer) largest() (most *part) {
	for _, p := range f.open {
		if most == nil || p.file.Size() > most.file.Size() {
			most = p
		}
	}
	return most
}

// closeFile lets a closer close the part's file, and drops the tails it makes
// unnecessary.
func (f *filer) closeFile(p *part) {
	for i, o := range f.open {
		if o == p {
			f.open = append(f.open[:i], f.open[i+1:]...)
			break
		}
	}
	if p.tail != nil {
		_ = p.tail.Abort() // an orphan at worst
	}
	w := p.file
	p.file, p.tail, p.tails = nil, nil, nil
	f.background(w, func(add *deltalake.AddFile, rows int64) {
		f.adds = append(f.adds, add)
		f.rows += rows
	})
}

// closeTails makes durable what the epoch added to open files.
func (f *filer) closeTails() error {
	for _, p := range f.open {
		if p.tail == nil {
			continue
		}
		w := p.tail
		p.tail = nil
		f.background(w, func(add *deltalake.AddFile, _ int64) { p.tails = append(p.tails, add) })
	}
	return f.settled()
}

// background closes a file beside the goroutine; done is called with mu held.
func (f *filer) background(w *deltalake.FileWriter, done func(add *deltalake.AddFile, rows int64)) {
	f.slots <- struct{}{}
	f.closers.Go(func() {
		defer func() { <-f.slots }()
		rows := w.Rows()
		add, err := w.Close()
		f.mu.Lock()
		switch {
		case err != nil:
			f.closeErr = errors.Join(f.closeErr, err)
		case add != nil:
			done(add, rows)
		}
		f.mu.Unlock()
		if err == nil && add != nil {
			f.env.Count("sink_files_total", 1)
			f.env.Count("sink_bytes_total", add.Size)
		}
	})
}

// abort drops what is open.
func (f *filer) abort() {
	f.closers.Wait()
	for _, p := range f.open {
		_ = p.file.Abort() // an orphan at worst
		if p.tail != nil {
			_ = p.tail.Abort()
		}
		p.file, p.tail, p.tails = nil, nil, nil
	}
	f.open = nil
}

func (f *filer) fail(err error) {
	f.mu.Lock()
	f.failure = explain(f.cfg, err)
	f.mu.Unlock()
	f.abort()
	f.env.Wake()
}

// takes tells whether rows as they are made now can go to files of spec.
func (f *filer) takes(spec *deltalake.FileSpec) bool {
	same := func(a, b deltalake.Field) bool { return a.Name == b.Name && a.Type.Equal(b.Type) }
	for _, b := range f.bring.Fields {
		if !slices.ContainsFunc(spec.DataSchema().Fields, func(c deltalake.Field) bool { return same(b, c) }) {
			return false
		}
	}
	to, from := spec.Schema().Fields, rowtype.TableSchema(f.cols).Fields
	return slices.EqualFunc(spec.PartitionFields(), f.snap.FileSpec().PartitionFields(), same) && len(mismatches(to, from, ""))+len(overruled(to, from)) == 0
}

// explain names the table and the cure of what a store may answer.
func explain(cfg *config, err error) error {
	if stop := stopIfReplaced(cfg.path, sinkCure, err); stop != nil {
		return fmt.Errorf("%s: %w", who, stop)
	}
	cure := ""
	switch {
	case errors.As(err, new(*deltalake.ViewError)):
		return fmt.Errorf("%s: table %q: %w: %w", who, cfg.path, err, spi.ErrStop)
	case errors.Is(err, syscall.ENOSPC):
		cure = ": the disk is full: make room, the job then goes on from its last checkpoint"
	case errors.Is(err, syscall.EROFS), errors.Is(err, fs.ErrPermission):
		cure = ": the table cannot be written: give the worker's user write permission"
	}
	return fmt.Errorf("%s: table %q: %w%s", who, cfg.path, err, cure)
}
