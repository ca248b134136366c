// Package inbox keeps records that cannot be asked for again, such as what a webhook brings,
// until somebody has read them for good.
//
// A Log is a folder of files that records are appended to. Whoever reads it says up to where it is
// done, and files before that are deleted. The layout is in docs/internals/format/inbox.md.
//
// Concurrency: a Log is safe for concurrent use; a Cursor belongs to one goroutine.
//
// Durability: a record is on the disk when Append returns, and never read before. What was being
// written when the process or the machine died, so that nobody was told that it is there, is cut off.
package inbox

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// ErrFull reports that the log holds as much as it may.
var ErrFull = errors.New("the log is full: what it has must be read first")

// ErrClosed reports that the log was closed.
var ErrClosed = errors.New("the log is closed")

// A Key encrypts what a log holds. What it did not seal it opens as it is.
type Key interface {
	Seal(name string, text []byte) ([]byte, error)
	Open(name string, sealed []byte) ([]byte, error)
}

// Options limit a log. A zero field means its default.
type Options struct {
	Key     Key   // nil: records are written, and read, as they are
	Quota   int64 // bytes of all files; 1 GiB
	Segment int64 // bytes from which a file is followed by another; 8 MiB, but an eighth of Quota at most
}

// A segment is a file of the log.
type segment struct {
	first int64 // number of its first record
	size  int64 // bytes that are synced
}

func (s segment) name() string { return fmt.Sprintf("%020d.log", s.first) }

// A Log is an open log.
type Log struct {
	ID string // name of the node, a slash, and what tells the log from all others

	dir  string
	opts Options
	lock *os.File
	file *os.File // the last segment; the writing goroutine's
	wg   sync.WaitGroup

	mu       sync.Mutex
	changed  *sync.Cond // there is something to write or to read, or the log was closed
	segments []segment
	next     int64 // number of the next record
	done     int64 // records before it were read for good
	bytes    int64 // of all segments
	queue    []*pending
	queued   int64 // bytes of queue
	failed   error // what the files hold is unknown until they are opened again
}

// pending are records that wait to be written.
type pending struct {
	entries []byte
	records int64
	said    chan error
}

// Open opens the log in a folder, which it makes if there is none. Only one process has it.
func Open(dir string, o Options) (l *Log, err error) {
	if o.Quota <= 0 {
		o.Quota = 1 << 30
	}
	if o.Segment <= 0 {
		o.Segment = min(8<<20, o.Quota/8)
	}
	l = &Log{dir: dir, opts: o}
	l.changed = sync.NewCond(&l.mu)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if l.lock, err = os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(l.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		err = fmt.Errorf("another process has the log %s open", dir)
	}
	if err == nil {
		err = l.restore()
	}
	if err != nil {
		return nil, errors.Join(err, l.lock.Close())
	}
	l.wg.Go(l.write)
	return l, nil
}

// restore reads what the folder holds.
func (l *Log) restore() error {
	id, err := os.ReadFile(filepath.Join(l.dir, "id"))
	if errors.Is(err, os.ErrNotExist) {
		host, _ := os.Hostname() //nolint:errcheck // it is for people
		id = []byte(host + "/" + strings.ToLower(rand.Text()[:12]))
		err = l.put("id", id, true)
	}
	if err != nil {
		return err
	}
	l.ID = strings.TrimSpace(string(id))
	if done, err := os.ReadFile(filepath.Join(l.dir, "done")); err == nil { // a hint: without it records come again
		l.done, _ = strconv.ParseInt(strings.TrimSpace(string(done)), 10, 64) //nolint:errcheck // as above
	}
	names, err := filepath.Glob(filepath.Join(l.dir, "*.log"))
	if err != nil {
		return err
	}
	slices.Sort(names)
	for i, name := range names {
		first, err := strconv.ParseInt(strings.TrimSuffix(filepath.Base(name), ".log"), 10, 64)
		if err != nil {
			return fmt.Errorf("%s is no file of a log: move it away", name)
		}
		if i > 0 && first != l.next {
			return fmt.Errorf("%s follows record %d: the records between are missing: restore the files from a copy", name, l.next-1)
		}
		s := segment{first: first}
		records, size, err := scan(name, i == len(names)-1)
		if err != nil {
			return err
		}
		s.size, l.next = size, first+records
		l.segments, l.bytes = append(l.segments, s), l.bytes+size
	}
	if len(l.segments) == 0 {
		l.next = l.done
		return l.begin()
	}
	l.done = min(max(l.done, l.segments[0].first), l.next)
	l.file, err = os.OpenFile(names[len(names)-1], os.O_WRONLY|os.O_APPEND, 0)
	return err
}

// put writes a small file of the folder whole.
func (l *Log) put(name string, text []byte, sync bool) error {
	path := filepath.Join(l.dir, name)
	f, err := os.OpenFile(path+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if sync {
		err = errors.Join(err, f.Sync())
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(path+".new", path)
	}
	if err == nil && sync {
		err = syncDir(l.dir)
	}
	return err
}

func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// begin starts a new segment.
func (l *Log) begin() error {
	s := segment{first: l.next, size: int64(len(magic))}
	f, err := os.OpenFile(filepath.Join(l.dir, s.name()), os.O_CREATE|os.O_EXCL|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.WriteString(magic); err == nil {
		err = errors.Join(f.Sync(), syncDir(l.dir))
	}
	if err != nil {
		return errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	if l.file != nil {
		err = l.file.Close()
	}
	l.file = f
	l.segments, l.bytes = append(l.segments, s), l.bytes+s.size
	return err
}

// Append adds a record, which came at a time in microseconds, and returns when it is on the disk.
func (l *Log) Append(record []byte, at int64) error { return l.AppendAll([][]byte{record}, at) }

// AppendAll adds records that follow one another, all or none.
func (l *Log) AppendAll(records [][]byte, at int64) error {
	p := &pending{records: int64(len(records)), said: make(chan error, 1)}
	for _, r := range records {
		if l.opts.Key != nil {
			var err error
			if r, err = l.opts.Key.Seal("", r); err != nil {
				return err
			}
		}
		p.entries = append(p.entries, encode(r, at)...)
	}
	l.mu.Lock()
	switch {
	case l.failed != nil:
		defer l.mu.Unlock()
		return l.failed
	case l.bytes+l.queued+int64(len(p.entries)) > l.opts.Quota:
		l.mu.Unlock()
		return ErrFull
	}
	l.queue, l.queued = append(l.queue, p), l.queued+int64(len(p.entries))
	l.changed.Broadcast()
	l.mu.Unlock()
	return <-p.said
}

// write writes what waits, all of it with one sync, until the log is closed.
func (l *Log) write() {
	for {
		l.mu.Lock()
		for len(l.queue) == 0 && l.failed == nil {
			l.changed.Wait()
		}
		queue := l.queue
		l.queue, l.queued = nil, 0
		if l.failed != nil {
			l.mu.Unlock()
			answer(queue, l.failed)
			return
		}
		last := &l.segments[len(l.segments)-1]
		was := last.size
		l.mu.Unlock()
		var all []byte
		records := int64(0)
		for _, p := range queue {
			all, records = append(all, p.entries...), records+p.records
		}
		_, err := l.file.Write(all)
		var lost error
		if err != nil { // as when the disk is full: what is half written goes again
			lost = l.file.Truncate(was)
		} else if err = l.file.Sync(); err != nil {
			lost = err
		}
		l.mu.Lock()
		if lost != nil {
			l.failed = fmt.Errorf("the log %s cannot be written: %w", l.dir, errors.Join(err, lost))
		}
		if err == nil {
			last = &l.segments[len(l.segments)-1]
			last.size += int64(len(all))
			l.next, l.bytes = l.next+records, l.bytes+int64(len(all))
			if last.size >= l.opts.Segment {
				err = l.begin()
				if err != nil && l.failed == nil {
					err = nil // the old one goes on
				}
			}
		}
		l.changed.Broadcast()
		l.mu.Unlock()
		answer(queue, err)
	}
}

func answer(queue []*pending, err error) {
	for _, p := range queue {
		p.said <- err
	}
}

// Done tells that the records before next were read for good.
func (l *Log) Done(next int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if next <= l.done || l.failed != nil {
		return l.failed
	}
	l.done = min(next, l.next)
	err := l.put("done", strconv.AppendInt(nil, l.done, 10), false)
	for len(l.segments) > 1 && l.segments[1].first <= l.done {
		err = errors.Join(err, os.Remove(filepath.Join(l.dir, l.segments[0].name())))
		l.bytes -= l.segments[0].size
		l.segments = l.segments[1:]
	}
	return err
}

// Range returns the number of the first record that was not read for good, and that of the next to
// be written.
func (l *Log) Range() (done, next int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.done, l.next
}

// Close stops writing; what waits is refused.
func (l *Log) Close() error {
	l.mu.Lock()
	if l.failed == nil {
		l.failed = ErrClosed
	}
	l.changed.Broadcast()
	l.mu.Unlock()
	l.wg.Wait()
	return errors.Join(l.file.Close(), l.lock.Close())
}
