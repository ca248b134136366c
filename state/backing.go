package state

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// This file provides the bytes of one sorted file to Pebble, wherever they currently are. That is what lets a subtask
// process rows before its state is downloaded. A read uses the first of these that is available:
//   - the local copy, which was written here, downloaded, or adopted from an earlier attempt
//   - the file's tail, with its index and Bloom filter, which Restore has read into memory
//   - a range request to the checkpoint store
//
// Invariants:
//   - The file is immutable, so reads can switch between these at any time without Pebble noticing.
//   - A download becomes the local copy only after its length and checksum have matched.
//   - An adopted copy is used at once, and verified later. If it is bad, it is discarded and downloaded again.
//   - Only the holder of copyLock downloads or verifies the file. Reads do not wait for that lock.

// Objects gives a store read access to the checkpoint store. It is safe for concurrent use.
type Objects interface {
	// ReadAt fills p from offset off of the object. It retries transient failures itself, so an error is final.
	ReadAt(ctx context.Context, object string, p []byte, off int64) error
	// Fetch writes the bytes [off, off+length) of the object to w. It does not retry. The store does, from the start.
	Fetch(ctx context.Context, object string, off, length int64, w io.Writer) error
}

// A backingFile is one sorted file, identified by its name. It is safe for concurrent use.
type backingFile struct {
	name            string // see fileName
	path            string // where the local copy is or will be
	epoch           dataflow.Epoch
	seq             int
	length          int64
	sum             uint32
	fs              vfs.FS
	objects         Objects
	ctx             context.Context // canceled when the store closes
	clock           clock.Clock
	replacedBadCopy *atomic.Bool // the store's flag, set when a bad local copy is discarded

	obsolete atomic.Bool   // the store is removing the local copy, and the object may be gone too
	copyLock chan struct{} // a lock that readTail can try without blocking; taken before mu

	mu          sync.RWMutex // guards the fields below
	object      string
	offset      int64
	suspectPath string   // where an adopted copy came from, for the message if it is bad
	onDisk      bool     // the file is at path
	verified    bool     // the local copy has passed its checksum, or this store wrote it
	file        vfs.File // open while onDisk and readers > 0
	readers     int
	tail        []byte // the last bytes of the file, until it is downloaded
}

func (s *Store) newBackingFile(r dataflow.FileRef) *backingFile {
	name := fileName(r)
	return &backingFile{
		name: name, path: s.fs.PathJoin(s.dir, name), epoch: r.Epoch, seq: r.Seq, length: r.Length, sum: r.CRC32C,
		fs: s.fs, objects: s.opts.Objects, ctx: s.ctx, clock: s.opts.Clock, replacedBadCopy: &s.replacedBadCopy,
		object: r.Object, offset: r.Offset, copyLock: make(chan struct{}, 1),
	}
}

// newLocalBackingFile returns the backing file of a file that the store has just written.
func (s *Store) newLocalBackingFile(r dataflow.FileRef) *backingFile {
	backing := s.newBackingFile(r)
	backing.onDisk, backing.verified = true, true
	return backing
}

// localPath returns the path of the local copy, or "" if there is none.
func (b *backingFile) localPath() string {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.onDisk {
		return b.path
	}
	return ""
}

// ref returns a reference to the file, without level or bounds.
func (b *backingFile) ref() dataflow.FileRef {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return dataflow.FileRef{
		Object: b.object, Offset: b.offset, Length: b.length, CRC32C: b.sum, Epoch: b.epoch, Seq: b.seq, Local: b.path,
	}
}

// setObject records where the file was uploaded to.
func (b *backingFile) setObject(object string, offset int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.object, b.offset = object, offset
}

// open adds a reader. The local copy is kept open for as long as there are readers.
func (b *backingFile) open() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.readers++
	if err := b.openLocked(); err != nil {
		b.readers--
		return err
	}
	return nil
}

func (b *backingFile) openLocked() error {
	if !b.onDisk || b.file != nil || b.readers == 0 {
		return nil
	}
	f, err := b.fs.Open(b.path, vfs.RandomReadsOption)
	if err != nil {
		return fmt.Errorf("state: opening a local state file: %w", err)
	}
	b.file = f
	return nil
}

// close removes a reader.
func (b *backingFile) close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.readers--
	if b.readers == 0 && b.file != nil {
		f := b.file
		b.file = nil
		return f.Close()
	}
	return nil
}

// readAt fills p from offset off of the file.
func (b *backingFile) readAt(ctx context.Context, p []byte, off int64) error {
	if off < 0 || off+int64(len(p)) > b.length {
		return fmt.Errorf("state: read of bytes %d to %d of %s, which has %d", off, off+int64(len(p)), b.name, b.length)
	}
	b.mu.RLock()
	if b.file != nil {
		defer b.mu.RUnlock()
		_, err := b.file.ReadAt(p, off)
		return err
	}
	at := b.length - int64(len(b.tail))
	if off >= at && b.tail != nil {
		defer b.mu.RUnlock()
		copy(p, b.tail[off-at:])
		return nil
	}
	object, offset := b.object, b.offset
	b.mu.RUnlock()
	if object == "" {
		return fmt.Errorf("state: %s has neither a local copy nor an object", b.name)
	}
	if b.ctx.Err() != nil {
		return ErrClosed
	}
	return b.objects.ReadAt(b.ctx, object, p, offset+off)
}

// tailBytes estimates how many bytes at the end of a file hold its Bloom filter, index, properties and footer. The
// share of 1/16 allows for 10 bits of filter for each compressed row of about 30 bytes. The constant covers the 512 KiB
// that Pebble reads ahead of an index that it has not seen yet.
func tailBytes(length int64) int64 { return min(length, 640<<10+length/16) }

// readTail reads the file's tail into memory, so that Pebble can open the file without further requests. If the tail is
// the whole file, it becomes the local copy.
func (b *backingFile) readTail(ctx context.Context) error {
	select {
	case b.copyLock <- struct{}{}:
		defer func() { <-b.copyLock }()
	default:
		return nil // an earlier Restore is downloading or verifying the file
	}
	b.mu.RLock()
	object, offset, skip := b.object, b.offset, b.onDisk || b.tail != nil
	b.mu.RUnlock()
	if skip {
		return nil
	}
	n := tailBytes(b.length)
	tail := make([]byte, n)
	if err := b.objects.ReadAt(ctx, object, tail, offset+b.length-n); err != nil {
		return fmt.Errorf("state: reading the end of object %s: %w", object, err)
	}
	if n == b.length {
		if crc32.Checksum(tail, castagnoli) != b.sum {
			return nil // ensureLocal downloads it again, with retries
		}
		return b.writeLocalCopy(func(w io.Writer) error {
			_, err := w.Write(tail)
			return err
		})
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tail = tail
	return nil
}

// adoptLocalCopy hard-links or copies path as the local copy, if it exists and has the right length. It reports whether
// it has one now, and false for an empty path. The checksum is left to verify.
func (b *backingFile) adoptLocalCopy(path string) bool {
	if path == "" {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.onDisk {
		return true
	}
	if st, err := b.fs.Stat(path); err != nil || st.Size() != b.length {
		return false
	}
	if path != b.path {
		if err := vfs.LinkOrCopy(b.fs, path, b.path); err != nil {
			return false
		}
	}
	b.onDisk = true
	b.suspectPath = path
	return true
}

// ensureLocal downloads the file, unless it has a local copy, verified or not.
func (b *backingFile) ensureLocal(ctx context.Context) error {
	if b.localPath() != "" {
		return nil // without waiting for copyLock, which a slow verification may hold
	}
	b.copyLock <- struct{}{}
	defer func() { <-b.copyLock }()
	if b.localPath() != "" {
		return nil
	}
	return b.download(ctx)
}

func (b *backingFile) download(ctx context.Context) error {
	b.mu.RLock()
	object, offset := b.object, b.offset
	b.mu.RUnlock()
	return b.writeLocalCopy(func(w io.Writer) error { return b.objects.Fetch(ctx, object, offset, b.length, w) })
}

// verify compares an adopted local copy with its checksum, and downloads the file if the copy is bad. afterRead is as
// for checksumOf.
func (b *backingFile) verify(ctx context.Context, afterRead func(took time.Duration)) error {
	b.copyLock <- struct{}{}
	defer func() { <-b.copyLock }()
	b.mu.RLock()
	trusted := b.verified
	b.mu.RUnlock()
	if trusted {
		return nil
	}
	length, sum, err := checksumOf(ctx, b.fs, b.path, b.clock, afterRead)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	// The store may have removed the file during the verification. That is not corruption.
	if b.obsolete.Load() {
		return nil
	}
	b.mu.Lock()
	if err == nil && length == b.length && sum == b.sum {
		b.verified, b.suspectPath = true, ""
		b.mu.Unlock()
		return nil
	}
	b.discardCopyLocked()
	object, suspectPath := b.object, b.suspectPath
	b.mu.Unlock()
	if object == "" {
		return &CorruptError{Length: b.length, Want: b.sum, Got: sum, Local: suspectPath}
	}
	return b.download(ctx)
}

// discardCopyLocked removes a bad local copy. Reads go to the checkpoint store until it is replaced.
func (b *backingFile) discardCopyLocked() {
	if b.file != nil {
		b.file.Close()
		b.file = nil
	}
	b.replacedBadCopy.Store(true)
	b.fs.Remove(b.path)
	b.onDisk = false
}

// writeLocalCopy creates the local copy from the bytes that write produces, and tries up to four times. The caller
// holds copyLock.
func (b *backingFile) writeLocalCopy(write func(io.Writer) error) error {
	b.mu.RLock()
	object, offset, suspectPath := b.object, b.offset, b.suspectPath
	b.mu.RUnlock()
	tmp := b.path + ".fetch"
	wait := objstore.Backoff{Tries: 4, First: 20 * time.Millisecond, Sleep: clock.Sleeper(b.clock)}
	alwaysRetry := func(error) bool { return true } // even a wrong checksum may be a fault of the transfer
	err := wait.While(b.ctx, alwaysRetry, func() error {
		length, sum, err := b.writeTemp(tmp, write)
		if err != nil {
			return fmt.Errorf("state: fetching object %s: %w", object, err)
		}
		if length != b.length || sum != b.sum {
			return &CorruptError{
				Object: object, Offset: offset, Length: b.length, Want: b.sum, Got: sum, Local: suspectPath,
			}
		}
		return nil
	})
	if err != nil {
		b.fs.Remove(tmp)
		return err
	}
	if err := b.fs.Rename(tmp, b.path); err != nil {
		return fmt.Errorf("state: fetching object %s: %w", object, err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.onDisk, b.verified = true, true
	// Readers that are already open switch to the local copy.
	if err := b.openLocked(); err != nil {
		b.onDisk = false
		return err
	}
	b.tail = nil
	return nil
}

func (b *backingFile) writeTemp(tmp string, write func(io.Writer) error) (length int64, sum uint32, err error) {
	f, err := b.fs.Create(tmp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0, 0, err
	}
	w := &checksumWriter{w: f}
	err = write(w)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return w.length, w.sum, err
}

// A checksumWriter writes a download to a file, and computes its length and CRC32C.
type checksumWriter struct {
	w       vfs.File
	length  int64
	sum     uint32
	scratch []byte // a vfs.File may modify the slice that it is given, which an io.Writer must not
}

func (c *checksumWriter) Write(p []byte) (int, error) {
	c.sum = crc32.Update(c.sum, castagnoli, p)
	c.length += int64(len(p))
	c.scratch = append(c.scratch[:0], p...)
	if _, err := c.w.Write(c.scratch); err != nil {
		return 0, err
	}
	return len(p), nil
}
