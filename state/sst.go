package state

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// This file writes sorted files (SSTs) in Pebble's table format, and names and checksums them. Epochs, merges and the
// Sorter all write through a runWriter. docs/internals/format/rows.md specifies the format.
//
// Invariants:
//   - The files of one run have disjoint key ranges, so Pebble can ingest them in one step. A drop (a range tombstone)
//     that spans two files is cut at the first key of the second.
//   - A drop hides rows of older files, never those of its own run.
//   - A file is written under a temporary name, and renamed when it is complete. Its final name contains its length and
//     checksum, so later attempts and other versions find local copies by name. That form must not change.

// These are the formats of Pebble's database and of every file. A store rejects files of a newer format. Read
// docs/internals/format/rows.md before changing them.
const (
	storeFormat = pebble.FormatTableFormatV6
	fileFormat  = sstable.TableFormatPebblev6
)

const (
	blockBytes      = 16 << 10
	indexBlockBytes = 64 << 10
	bloomBits       = bloom.FilterPolicy(10)
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func fileWriterOptions() sstable.WriterOptions {
	return sstable.WriterOptions{
		TableFormat:    fileFormat,
		BlockSize:      blockBytes,
		IndexBlockSize: indexBlockBytes,
		Compression:    block.FastestCompression,
		FilterPolicy:   bloomBits,
		FilterType:     pebble.TableFilter,
	}
}

// A runWriter writes one sorted run, split into files of about limit bytes. The caller sets drops before the first add,
// and ends with finish or abort.
type runWriter struct {
	fs          vfs.FS
	dir         string
	epoch       dataflow.Epoch
	lastFileNum *atomic.Int64 // the owner's counter, which numbers the files
	limit       uint64

	drops []spi.Span         // sorted and disjoint; those that are not in a finished file yet
	files []dataflow.FileRef // the finished files
	cur   *sstable.Writer    // the file that is being written, or nil
	out   *checksumFile
	seq   int    // of cur
	name  string // temporary name of cur
	first []byte // first key of cur
	last  []byte // last key of cur
	rows  int64  // in cur
	total int64  // rows in the finished files
}

// add appends a row, or a tombstone if value is nil. Keys must be strictly ascending.
func (w *runWriter) add(key, value []byte) error {
	if w.cur != nil && w.rows&255 == 0 && w.cur.Raw().EstimatedSize() >= w.limit {
		if err := w.closeFile(key); err != nil {
			return err
		}
	}
	if w.cur == nil {
		if err := w.openFile(); err != nil {
			return err
		}
	}
	if w.rows == 0 {
		w.first = append(w.first[:0], key...)
	}
	w.last = append(w.last[:0], key...)
	w.rows++
	if value == nil {
		return w.cur.Delete(key)
	}
	return w.cur.Set(key, value)
}

func (w *runWriter) openFile() error {
	countFile()
	w.seq = int(w.lastFileNum.Add(1))
	w.name = w.fs.PathJoin(w.dir, fmt.Sprintf("tmp-%d", w.seq))
	f, err := w.fs.Create(w.name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	w.out = &checksumFile{f: f}
	w.cur = sstable.NewWriter(w.out, fileWriterOptions())
	w.rows = 0
	return nil
}

// closeFile finishes the current file, and gives it the drops below next. next is the first key of the following file,
// or nil if there is none.
func (w *runWriter) closeFile(next []byte) error {
	from, to, empty := w.first, w.last, w.rows == 0
	n := 0
	for i := range w.drops {
		d := &w.drops[i]
		if next != nil && bytes.Compare(d.From, next) >= 0 {
			break
		}
		end, cut := d.To, false
		if next != nil && bytes.Compare(end, next) > 0 {
			end, cut = slices.Clone(next), true
		}
		if err := w.cur.DeleteRange(d.From, end); err != nil {
			return err
		}
		// The file's bounds must include its drops, because Pebble ignores whatever lies outside them.
		if empty || bytes.Compare(d.From, from) < 0 {
			from = d.From
		}
		if empty || bytes.Compare(end, to) > 0 {
			to = keyBelow(end)
		}
		empty = false
		if cut {
			d.From = end // the rest goes into the next file
			break
		}
		n++
	}
	w.drops = w.drops[n:]
	ref := dataflow.FileRef{
		Epoch: w.epoch, Seq: w.seq, Level: -1, Rows: w.rows,
		Smallest: slices.Clone(from), Largest: slices.Clone(to),
	}
	err := w.cur.Close()
	w.cur = nil
	if err != nil {
		return err
	}
	ref.Length, ref.CRC32C = w.out.length, w.out.sum
	ref.Groups = groupsOf(ref.Smallest, ref.Largest)
	ref.Local = w.fs.PathJoin(w.dir, fileName(ref))
	if err := w.fs.Rename(w.name, ref.Local); err != nil {
		return err
	}
	w.name = ""
	w.total += w.rows
	w.rows = 0
	w.files = append(w.files, ref)
	return nil
}

// finish completes the run and returns its files. A run without rows and drops has none.
func (w *runWriter) finish() ([]dataflow.FileRef, error) {
	// A run that has only drops still needs a file for them.
	if w.cur == nil && len(w.drops) > 0 {
		if err := w.openFile(); err != nil {
			return nil, err
		}
		w.first, w.last = nil, nil
	}
	if w.cur != nil {
		if err := w.closeFile(nil); err != nil {
			return nil, err
		}
	}
	return w.files, nil
}

// abort removes all files of the run.
func (w *runWriter) abort() {
	if w.cur != nil {
		w.cur.Close() // its error does not matter, because the file is removed
		w.cur = nil
	}
	if w.name != "" {
		w.fs.Remove(w.name)
	}
	for _, f := range w.files {
		w.fs.Remove(f.Local)
	}
	w.files = nil
}

// fileName returns the name of a file's local copy: EPOCH-SEQ-LENGTH-CRC.sst, all in hexadecimal.
func fileName(r dataflow.FileRef) string {
	var buf [fileNameLen]byte
	return string(appendFileName(buf[:0], &r))
}

// fileNameLen is the length of the longest name.
const fileNameLen = 4*16 + len("---.sst")

// appendFileName appends fileName(r) to b. It avoids fmt and allocations, because each checkpoint computes the name of
// every file in the chain.
func appendFileName(b []byte, r *dataflow.FileRef) []byte {
	b = appendHex(b, uint64(r.Epoch), 16)
	b = appendHex(append(b, '-'), uint64(r.Seq), 4)
	b = appendHex(append(b, '-'), uint64(r.Length), 1)
	b = appendHex(append(b, '-'), uint64(r.CRC32C), 8)
	return append(b, ".sst"...)
}

// appendHex appends v in hexadecimal, padded with zeros to the given number of digits.
func appendHex(b []byte, v uint64, digits int) []byte {
	for i := max(digits, (bits.Len64(v)+3)/4) - 1; i >= 0; i-- {
		b = append(b, "0123456789abcdef"[v>>(4*i)&15])
	}
	return b
}

// A checksumFile is a buffered file that computes the length and CRC32C of what is written to it.
type checksumFile struct {
	f      vfs.File
	buf    []byte
	length int64
	sum    uint32
}

const checksumBufferBytes = 256 << 10

// Write is part of objstorage.Writable.
func (s *checksumFile) Write(p []byte) error {
	s.sum = crc32.Update(s.sum, castagnoli, p)
	s.length += int64(len(p))
	if s.buf == nil {
		s.buf = checksumBuffers.Get().(*[checksumBufferBytes]byte)[:0]
	}
	for len(p) > 0 {
		n := min(cap(s.buf)-len(s.buf), len(p))
		s.buf = append(s.buf, p[:n]...)
		p = p[n:]
		if len(s.buf) == cap(s.buf) {
			if err := s.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *checksumFile) flush() error {
	_, err := s.f.Write(s.buf)
	s.buf = s.buf[:0]
	return err
}

// Finish is part of objstorage.Writable.
func (s *checksumFile) Finish() error {
	err := s.flush()
	if s.buf != nil {
		checksumBuffers.Put((*[checksumBufferBytes]byte)(s.buf[:checksumBufferBytes]))
		s.buf = nil
	}
	if cerr := s.f.Close(); err == nil {
		err = cerr
	}
	return err
}

// Abort is part of objstorage.Writable.
func (s *checksumFile) Abort() { s.f.Close() }

// checksumBuffers pools the buffers of checksumFile and checksumOf. A checkpoint may have hundreds of files, most of
// which are smaller than one buffer.
var checksumBuffers = sync.Pool{New: func() any { return new([checksumBufferBytes]byte) }}

// checksumOf returns the length and CRC32C of a file on disk. After each read, it calls afterRead with the time that
// the read took, so that the caller can throttle it.
func checksumOf(
	ctx context.Context, fs vfs.FS, path string, c clock.Clock, afterRead func(took time.Duration),
) (length int64, sum uint32, err error) {
	f, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	pooled := checksumBuffers.Get().(*[checksumBufferBytes]byte)
	defer checksumBuffers.Put(pooled)
	buf := pooled[:]
	for ctx.Err() == nil {
		begin := c.Monotonic()
		n, err := f.Read(buf)
		sum = crc32.Update(sum, castagnoli, buf[:n])
		length += int64(n)
		afterRead(c.Monotonic() - begin)
		if err == io.EOF {
			return length, sum, nil
		}
		if err != nil {
			return length, sum, err
		}
	}
	return 0, 0, context.Cause(ctx)
}
