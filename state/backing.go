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

// Objects is how a store reads the checkpoint store. It is safe for concurrent use.
type Objects interface {
	// ReadAt fills p from offset off of the object. It repeats passing failures
	// itself; an error is final.
	ReadAt(ctx context.Context, object string, p []byte, off int64) error
	// Fetch writes bytes [off, off+length) of the object to w. It does not repeat what
	// failed: the store does, from the start.
	Fetch(ctx context.Context, object string, off, length int64, w io.Writer) error
}

// A backingFile is one sorted file by content. Pebble knows it by its name. Its bytes
// come from the local copy as soon as there is one, before that from the tail that
// was read ahead and from the object.
//
// Concurrency: safe for concurrent use.
type backingFile struct {
	name            string // fileName
	path            string // where the local copy is or will be
	epoch           dataflow.Epoch
	seq             int
	length          int64
	sum             uint32
	fs              vfs.FS
	objects         Objects
	ctx             context.Context // ends with the store
	clock           clock.Clock
	replacedBadCopy *atomic.Bool // set when a bad local copy is given up

	obsolete atomic.Bool   // nobody needs it any more: its local copy goes, and its object may
	copyLock chan struct{} // has a token of whoever brings the local copy, which may take long; taken before mu

	mu          sync.RWMutex // guards what follows
	object      string
	offset      int64
	suspectPath string   // path of a local copy that was bad
	onDisk      bool     // path holds the file
	verified    bool     // its checksum was compared, or we wrote it
	file        vfs.File // open while onDisk and readers > 0
	readers     int
	tail        []byte // last bytes of the object, until onDisk
}

func (s *Store) newBackingFile(r dataflow.FileRef) *backingFile {
	name := fileName(r)
	return &backingFile{
		name: name, path: s.fs.PathJoin(s.dir, name), epoch: r.Epoch, seq: r.Seq, length: r.Length, sum: r.CRC32C,
		fs: s.fs, objects: s.opts.Objects, ctx: s.ctx, clock: s.opts.Clock, replacedBadCopy: &s.replacedBadCopy, object: r.Object, offset: r.Offset,
		copyLock: make(chan struct{}, 1),
	}
}

// newLocalBackingFile is newSource for a file that the store has just written.
func (s *Store) newLocalBackingFile(r dataflow.FileRef) *backingFile {
	backing := s.newBackingFile(r)
	backing.onDisk, backing.verified = true, true
	return backing
}

// localPath returns the path of the local copy, "" when there is none.
func (s *backingFile) localPath() string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.onDisk {
		return s.path
	}
	return ""
}

// ref returns what the file is called in a chain, without bounds.
func (s *backingFile) ref() dataflow.FileRef {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return dataflow.FileRef{Object: s.object, Offset: s.offset, Length: s.length, CRC32C: s.sum, Epoch: s.epoch, Seq: s.seq, Local: s.path}
}

// setObject names the object that holds the file.
func (s *backingFile) setObject(object string, offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.object, s.offset = object, offset
}

// open counts a reader in.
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

// close counts a reader out.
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

// tailBytes guesses how many bytes at the end of a file hold its filter, index,
// properties and footer: 10 bits per row in the filter, rows of some 30 bytes once
// compressed. Pebble asks for half a MiB before an index that it does not know yet.
func tailBytes(length int64) int64 { return min(length, 640<<10+length/16) }

// readTail reads the end of the object ahead. A file that is no longer than that is
// here then.
func (s *backingFile) readTail(ctx context.Context) error {
	select {
	case s.copyLock <- struct{}{}:
		defer func() { <-s.copyLock }()
	default:
		return nil // a restore before this one is at it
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
			return nil // bringHere looks again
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

// adoptLocalCopy takes path as the local copy if it is there and of the right length. Its
// checksum is compared later, by verify.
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

// ensureLocal fetches the object, unless there is a local copy, good or not.
func (s *backingFile) ensureLocal(ctx context.Context) error {
	if s.localPath() != "" {
		return nil // without waiting for its comparison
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

// verify compares the checksum of a local copy that link took, and fetches the object if that
// is bad. See sumOf for read.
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

// discardCopyLocked gives up a bad local copy.
func (s *backingFile) discardCopyLocked() {
	if s.file != nil {
		s.file.Close()
		s.file = nil
	}
	s.replacedBadCopy.Store(true)
	s.fs.Remove(s.path)
	s.onDisk = false
}

// writeLocalCopy brings the whole file here, as get writes it.
func (s *backingFile) writeLocalCopy(write func(io.Writer) error) error {
	s.mu.RLock()
	object, offset, suspectPath := s.object, s.offset, s.suspectPath
	s.mu.RUnlock()
	tmp := s.path + ".fetch"
	wait := objstore.Backoff{Tries: 4, First: 20 * time.Millisecond, Sleep: clock.Sleeper(s.clock)}
	alwaysRetry := func(error) bool { return true } // the fault may be on the way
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

// A checksumWriter writes a file that is fetched.
type checksumWriter struct {
	w       vfs.File
	length  int64
	sum     uint32
	scratch []byte // a vfs.File may modify what it is given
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
