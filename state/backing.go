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
		fs: s.fs, objects: s.opts.Objects, ctx: s.ctx, clock: s.opts.Clock, replacedBadCopy: &s.replacedBadCopy, object: r.Object, offset: r.Offset,
		copyLock: make(chan struct{}, 1),
	}
}

// newLocalBackingFile returns the backing file of a file that the store has just written.
func (s *Store) newLocalBackingFile(r dataflow.FileRef) *backingFile {
	backing := s.newBackingFile(r)
	backing.onDisk, backing.verified = true, true
	return backing
}

// localPath returns the path of the local copy, or "" if there is none.
func (s *backingFile) localPath() string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.onDisk {
		return s.path
	}
	return ""
}

// ref returns a reference to the file, without level or bounds.
func (s *backingFile) ref() dataflow.FileRef {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return dataflow.FileRef{Object: s.object, Offset: s.offset, Length: s.length, CRC32C: s.sum, Epoch: s.epoch, Seq: s.seq, Local: s.path}
}

// setObject records where the file was uploaded to.
func (s *backingFile) setObject(object string, offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.object, s.offset = object, offset
}

// open adds a reader. The local copy is kept open for as long as there are readers.
func (s *backingFile) open() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readers++
	if err := s.openLocked(); err != nil {
		s.readers--
		return err
	}
	return nil
}

func (s *backingFile) openLocked() error {
	if !s.onDisk || s.file != nil || s.readers == 0 {
		return nil
	}
	f, err := s.fs.Open(s.path, vfs.RandomReadsOption)
	if err != nil {
		return fmt.Errorf("state: opening a local state file: %w", err)
	}
	s.file = f
	return nil
}

// close removes a reader.
func (s *backingFile) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readers--
	if s.readers == 0 && s.file != nil {
		f := s.file
		s.file = nil
		return f.Close()
	}
	return nil
}

// readAt fills p from offset off of the file.
func (s *backingFile) readAt(ctx context.Context, p []byte, off int64) error {
	if off < 0 || off+int64(len(p)) > s.length {
		return fmt.Errorf("state: read of bytes %d to %d of %s, which has %d", off, off+int64(len(p)), s.name, s.length)
	}
	s.mu.RLock()
	if s.file != nil {
		defer s.mu.RUnlock()
		_, err := s.file.ReadAt(p, off)
		return err
	}
	at := s.length - int64(len(s.tail))
	if off >= at && s.tail != nil {
		defer s.mu.RUnlock()
		copy(p, s.tail[off-at:])
		return nil
	}
	object, offset := s.object, s.offset
	s.mu.RUnlock()
	if object == "" {
		return fmt.Errorf("state: %s has neither a local copy nor an object", s.name)
	}
	if s.ctx.Err() != nil {
		return ErrClosed
	}
	return s.objects.ReadAt(s.ctx, object, p, offset+off)
}

// tailBytes estimates how many bytes at the end of a file hold its Bloom filter, index, properties and footer. The
// share of 1/16 allows for 10 bits of filter for each compressed row of about 30 bytes. The constant covers the 512 KiB
// that Pebble reads ahead of an index that it has not seen yet.
func tailBytes(length int64) int64 { return min(length, 640<<10+length/16) }

// readTail reads the file's tail into memory, so that Pebble can open the file without further requests. If the tail is
// the whole file, it becomes the local copy.
func (s *backingFile) readTail(ctx context.Context) error {
	select {
	case s.copyLock <- struct{}{}:
		defer func() { <-s.copyLock }()
	default:
		return nil // an earlier Restore is downloading or verifying the file
	}
	s.mu.RLock()
	object, offset, skip := s.object, s.offset, s.onDisk || s.tail != nil
	s.mu.RUnlock()
	if skip {
		return nil
	}
	n := tailBytes(s.length)
	tail := make([]byte, n)
	if err := s.objects.ReadAt(ctx, object, tail, offset+s.length-n); err != nil {
		return fmt.Errorf("state: reading the end of object %s: %w", object, err)
	}
	if n == s.length {
		if crc32.Checksum(tail, castagnoli) != s.sum {
			return nil // ensureLocal downloads it again, with retries
		}
		return s.writeLocalCopy(func(w io.Writer) error {
			_, err := w.Write(tail)
			return err
		})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tail = tail
	return nil
}

// adoptLocalCopy hard-links or copies path as the local copy, if it exists and has the right length. It reports whether
// it has one now, and false for an empty path. The checksum is left to verify.
func (s *backingFile) adoptLocalCopy(path string) bool {
	if path == "" {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.onDisk {
		return true
	}
	if st, err := s.fs.Stat(path); err != nil || st.Size() != s.length {
		return false
	}
	if path != s.path {
		if err := vfs.LinkOrCopy(s.fs, path, s.path); err != nil {
			return false
		}
	}
	s.onDisk = true
	s.suspectPath = path
	return true
}

// ensureLocal downloads the file, unless it has a local copy, verified or not.
func (s *backingFile) ensureLocal(ctx context.Context) error {
	if s.localPath() != "" {
		return nil // without waiting for copyLock, which a slow verification may hold
	}
	s.copyLock <- struct{}{}
	defer func() { <-s.copyLock }()
	if s.localPath() != "" {
		return nil
	}
	return s.download(ctx)
}

func (s *backingFile) download(ctx context.Context) error {
	s.mu.RLock()
	object, offset := s.object, s.offset
	s.mu.RUnlock()
	return s.writeLocalCopy(func(w io.Writer) error { return s.objects.Fetch(ctx, object, offset, s.length, w) })
}

// verify compares an adopted local copy with its checksum, and downloads the file if the copy is bad. afterRead is as
// for checksumOf.
func (s *backingFile) verify(ctx context.Context, afterRead func(took time.Duration)) error {
	s.copyLock <- struct{}{}
	defer func() { <-s.copyLock }()
	s.mu.RLock()
	trusted := s.verified
	s.mu.RUnlock()
	if trusted {
		return nil
	}
	length, sum, err := checksumOf(ctx, s.fs, s.path, s.clock, afterRead)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	// The store may have removed the file during the verification. That is not corruption.
	if s.obsolete.Load() {
		return nil
	}
	s.mu.Lock()
	if err == nil && length == s.length && sum == s.sum {
		s.verified, s.suspectPath = true, ""
		s.mu.Unlock()
		return nil
	}
	s.discardCopyLocked()
	object, suspectPath := s.object, s.suspectPath
	s.mu.Unlock()
	if object == "" {
		return &CorruptError{Length: s.length, Want: s.sum, Got: sum, Local: suspectPath}
	}
	return s.download(ctx)
}

// discardCopyLocked removes a bad local copy. Reads go to the checkpoint store until it is replaced.
func (s *backingFile) discardCopyLocked() {
	if s.file != nil {
		s.file.Close()
		s.file = nil
	}
	s.replacedBadCopy.Store(true)
	s.fs.Remove(s.path)
	s.onDisk = false
}

// writeLocalCopy creates the local copy from the bytes that write produces, and tries up to four times. The caller
// holds copyLock.
func (s *backingFile) writeLocalCopy(write func(io.Writer) error) error {
	s.mu.RLock()
	object, offset, suspectPath := s.object, s.offset, s.suspectPath
	s.mu.RUnlock()
	tmp := s.path + ".fetch"
	wait := objstore.Backoff{Tries: 4, First: 20 * time.Millisecond, Sleep: clock.Sleeper(s.clock)}
	alwaysRetry := func(error) bool { return true } // even a wrong checksum may be a fault of the transfer
	err := wait.While(s.ctx, alwaysRetry, func() error {
		length, sum, err := s.writeTemp(tmp, write)
		if err != nil {
			return fmt.Errorf("state: fetching object %s: %w", object, err)
		}
		if length != s.length || sum != s.sum {
			return &CorruptError{Object: object, Offset: offset, Length: s.length, Want: s.sum, Got: sum, Local: suspectPath}
		}
		return nil
	})
	if err != nil {
		s.fs.Remove(tmp)
		return err
	}
	if err := s.fs.Rename(tmp, s.path); err != nil {
		return fmt.Errorf("state: fetching object %s: %w", object, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onDisk, s.verified = true, true
	// Readers that are already open switch to the local copy.
	if err := s.openLocked(); err != nil {
		s.onDisk = false
		return err
	}
	s.tail = nil
	return nil
}

func (s *backingFile) writeTemp(tmp string, write func(io.Writer) error) (length int64, sum uint32, err error) {
	f, err := s.fs.Create(tmp, vfs.WriteCategoryUnspecified)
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
