package driver

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"path"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/jobmem"
)

// A subtask's memory does not depend on how many partitions are open. Only a few have an encoder. The rows of the others
// share one buffer, which spills to the spool, and their files are written one after the other when they roll.
const (
	maxOpenFiles = 16
	transfers    = 8 // files that are synced, uploaded or renamed at the same time

	// All files roll when one of these is reached.
	maxPartitions   = 100_000
	maxSpoolEntries = 1 << 20
	maxSpoolBytes   = 4 << 30
	maxSegments     = 10_000
)

// A bucket is the next file of a partition. Its rows are in file, or else in the spool followed by the buffer.
type bucket struct {
	partition
	file     *openFile
	spooled  []int64 // offsets of entries
	buffered []int32
	rows     int64
	bytes    int64 // an estimate unless the format is plain
}

type openFile struct {
	encoder
	name   string
	buffer *bufio.Writer
	out    output
}

// heldRows describes the rows of a checkpoint that are in no file yet.
type heldRows struct {
	segments
	fileFormat
	Bytes int64 `json:"bytes"`
	End   int64 `json:"end"` // the lowest of their partitions
}

// A roller turns pieces into pending files. It belongs to the writer's goroutine.
type roller struct {
	ctx    context.Context
	cfg    *sinkConfig
	format fileFormat
	stem   string // of pending files: pipeline, sink, subtask and attempt

	buckets         map[partition]*bucket
	open            int
	buffer, scratch *column.Batch
	peak            int64               // bytes of buffer, which keeps its capacity
	memory          *jobmem.Reservation // of peak
	spool           spool
	closing         errgroup.Group
	broken          atomic.Bool // closing has an error
	done            []handle    // since the last checkpoint
}

func (r *roller) pendingName(extension string) string {
	return filepath.Join(pendingFolder, r.stem+uuid.NewString()+extension)
}

func (r *roller) bucket(p partition) *bucket {
	b := r.buckets[p]
	if b == nil {
		b = &bucket{partition: p, bytes: int64(len(r.format.Header) + len(p.Header))}
		r.buckets[p] = b
	}
	return b
}

func (r *roller) add(pieces []piece) error {
	for _, p := range pieces {
		if r.buffer == nil || r.buffer.Schema != p.batch.Schema {
			if err := r.rollUntil(dataflow.MaxTime); err != nil {
				return err
			}
			r.buffer, r.scratch = column.NewBatch(p.batch.Schema), column.NewBatch(p.batch.Schema)
		}
		for len(p.rows) > 0 {
			n, err := r.fill(r.bucket(p.partition), p)
			if err != nil {
				return err
			}
			p.rows = p.rows[n:]
		}
	}
	switch {
	case len(r.buckets) >= maxPartitions, r.spool.entries >= maxSpoolEntries, r.spool.size >= maxSpoolBytes, r.spool.Count >= maxSegments:
		return r.rollUntil(dataflow.MaxTime)
	case r.buffer != nil:
		return r.fitBuffer()
	}
	return nil
}

// fitBuffer spills the buffer if it is full. If memory is short, it also frees it.
func (r *roller) fitBuffer() error {
	bytes := r.buffer.Bytes() + 8*int64(r.buffer.Len)
	r.peak = max(r.peak, bytes)
	short := r.memory.Report(r.peak)
	if !short && bytes < r.cfg.bufferSize {
		return nil
	}
	err := r.spill()
	if short && err == nil {
		r.buffer, r.peak = column.NewBatch(r.buffer.Schema), 0
		r.memory.Release()
	}
	return err
}

// fill adds the first n rows of a piece, as many as fit the bucket's file.
func (r *roller) fill(b *bucket, p piece) (n int, err error) {
	rows := p.rows[:min(int64(len(p.rows)), r.cfg.fileRows-b.rows)]
	if r.format.plain() {
		for i, row := range rows {
			b.bytes += int64(len(p.batch.Columns[0].Bytes(int(row))))
			if b.bytes >= r.cfg.fileSize {
				rows = rows[:i+1]
				break
			}
		}
	}
	if b.file != nil || b.rows == 0 && r.cfg.interval == 0 && r.open < maxOpenFiles {
		err = r.encode(b, r.pick(p.batch, rows))
	} else {
		for i := range rows {
			b.buffered = append(b.buffered, int32(r.buffer.Len+i))
		}
		r.buffer.Gather(p.batch, rows)
	}
	b.rows += int64(len(rows))
	if err == nil && (b.rows >= r.cfg.fileRows || b.bytes >= r.cfg.fileSize) {
		err = r.roll(b)
	}
	return len(rows), err
}

// pick returns some rows of a batch, which are valid until the next call.
func (r *roller) pick(from *column.Batch, rows []int32) *column.Batch {
	all := len(rows) == from.Len
	for i := 0; all && i < len(rows); i++ {
		all = int(rows[i]) == i
	}
	if all {
		return from
	}
	r.scratch.Reset()
	r.scratch.Gather(from, rows)
	return r.scratch
}

// encode writes rows to the bucket's file, which it creates if necessary.
func (r *roller) encode(b *bucket, rows *column.Batch) error {
	if b.file == nil {
		name := r.pendingName(".tmp")
		out, err := r.cfg.disk.Create(filepath.Join(r.cfg.folder, name))
		if err != nil {
			return err
		}
		r.open++
		b.file = &openFile{name: name, out: out, buffer: bufio.NewWriterSize(out, 16<<10)}
		format := r.format
		format.Header += b.Header
		b.file.encoder, err = format.newEncoder(b.file.buffer, rows.Schema, r.cfg.bufferSize/8)
		err = errors.Join(err, r.cfg.setMode(name))
		if err != nil {
			return err
		}
	}
	err := b.file.Write(rows)
	b.bytes = b.file.Size()
	return err
}

// spill moves the buffer to the spool.
func (r *roller) spill() error {
	for _, b := range r.buckets {
		for rows := range slices.Chunk(b.buffered, runRows) {
			at, err := r.spool.append(entryHead{partition: b.partition}, record.All(r.pick(r.buffer, rows)))
			if err != nil {
				return err
			}
			b.spooled = append(b.spooled, at)
			if !r.format.plain() {
				b.bytes += r.spool.size - at
			}
		}
		b.buffered = nil
		if b.bytes >= r.cfg.fileSize {
			if err := r.roll(b); err != nil {
				return err
			}
		}
	}
	if r.buffer != nil {
		r.buffer.Reset()
	}
	return nil
}

// roll completes the file of a bucket.
func (r *roller) roll(b *bucket) error {
	if r.broken.Load() || r.ctx.Err() != nil {
		return cmp.Or(r.closing.Wait(), r.ctx.Err())
	}
	written := int64(0)
	put := func(rows *column.Batch) error {
		if written > 0 && b.bytes >= r.cfg.fileSize { // the estimate was too low
			r.closeFile(b, written)
			written = 0
		}
		written += int64(rows.Len)
		return r.encode(b, rows)
	}
	for _, at := range b.spooled {
		rows, err := r.spool.batch(at)
		if err == nil {
			err = put(rows)
		}
		if err != nil {
			return err
		}
	}
	for rows := range slices.Chunk(b.buffered, runRows) {
		if err := put(r.pick(r.buffer, rows)); err != nil {
			return err
		}
	}
	r.closeFile(b, cmp.Or(written, b.rows))
	delete(r.buckets, b.partition)
	if b.spooled == nil {
		return nil
	}
	_, err := r.spool.append(entryHead{partition: b.partition}, nil)
	return err
}

// closeFile makes the bucket's file durable in the background. The handle's To lacks what follows the prefix.
func (r *roller) closeFile(b *bucket, rows int64) {
	f := b.file
	b.file = nil
	r.open--
	err := errors.Join(f.Close(), f.buffer.Flush())
	out := f.out
	r.closing.Go(func() error {
		if err == nil {
			err = out.Sync()
		}
		err = errors.Join(err, out.Close())
		r.broken.CompareAndSwap(false, err != nil)
		return err
	})
	h := handle{From: f.name, To: path.Join(b.Folder, b.Prefix), Rows: rows, suffix: r.format.Suffix}
	if r.cfg.marker != "" {
		h.End = &b.End
	}
	r.done = append(r.done, h)
}

// rollUntil rolls the partitions whose period has ended at a time.
func (r *roller) rollUntil(end int64) error {
	for _, b := range r.buckets {
		if b.End > end {
			continue
		}
		if err := r.roll(b); err != nil {
			return err
		}
	}
	if len(r.buckets) > 0 {
		return nil
	}
	if old := r.spool.segments; old.Count > 0 {
		r.done = append(r.done, handle{Obsolete: &old})
	}
	r.spool.reset()
	if r.buffer != nil {
		r.buffer.Reset()
	}
	return nil
}

// checkpoint rolls as rollUntil does and makes everything durable. It returns nil if all rows are in files.
func (r *roller) checkpoint(epoch dataflow.Epoch, end int64) (held *heldRows, err error) {
	err = r.rollUntil(end)
	if err == nil {
		err = r.spill()
	}
	if err == nil && len(r.buckets) > 0 {
		r.spool.Name = cmp.Or(r.spool.Name, r.pendingName(sealedSpool))
		err = r.spool.save(r.cfg.disk, r.cfg.folder, segmentSeal{epoch, r.format})
		held = &heldRows{r.spool.segments, r.format, r.spool.size, dataflow.MaxTime}
		for p := range r.buckets {
			held.End = min(held.End, p.End)
		}
	}
	if err := cmp.Or(err, r.closing.Wait()); err != nil {
		return nil, err
	}
	return held, r.cfg.disk.Sync(filepath.Join(r.cfg.folder, pendingFolder))
}

// restore writes the rows that a former subtask held to files, in the format that it had. The roller must be empty.
func (r *roller) restore(held *heldRows) error {
	if err := r.spool.load(r.cfg.disk, r.cfg.folder, held); err != nil {
		return err
	}
	return r.rollSpool(held.Bytes, held.fileFormat, held.Bytes)
}

// rollSpool writes the rows in the first bytes of a loaded spool to files. Rows that are already in a file are left
// out if an entry before the offset committed says so.
func (r *roller) rollSpool(size int64, format fileFormat, committed int64) error {
	for at := int64(0); at < size; {
		head, _, next, err := r.spool.read(at)
		if err != nil {
			return err
		}
		if head.Rows > 0 {
			b := r.bucket(head.partition)
			b.spooled = append(b.spooled, at)
		} else if at < committed {
			delete(r.buckets, head.partition)
		}
		at = next
	}
	r.format = format
	err := r.rollUntil(dataflow.MaxTime)
	r.format = r.cfg.fileFormat
	return err
}

// discard drops the files that are open. The next attempt removes whatever remains.
func (r *roller) discard() {
	for _, b := range r.buckets {
		if b.file == nil {
			continue
		}
		b.file.out.Close()
		if _, temporary := b.file.out.(upload); !temporary {
			r.cfg.disk.Remove(filepath.Join(r.cfg.folder, b.file.name))
		}
	}
	_ = r.closing.Wait() // no checkpoint has these files
	r.spool.reset()
}
