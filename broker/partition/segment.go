package partition

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
)

const segmentSuffix = ".dat"

// markEvery is how many bytes of a segment share one entry of its index.
const markEvery = 32 << 10

// A segment is one file of a log and its sparse index, which lives in memory.
type segment struct {
	base  int64
	file  file
	size  int64
	marks []mark

	begun, written int64 // when the first and the last batch were appended, or else when the log was opened
}

// A mark is the place of a batch; maxTime is the newest time from it to the next mark.
type mark struct{ offset, pos, maxTime int64 }

func (s *segment) maxTime() int64 {
	t := int64(-1)
	for _, m := range s.marks {
		t = max(t, m.maxTime)
	}
	return t
}

// olderThan reports whether all records are older than a time; a negative time is no limit. Records without a timestamp
// are as old as the last append.
func (s *segment) olderThan(before int64) bool {
	newest := s.maxTime()
	if newest < 0 {
		newest = s.written
	}
	return before >= 0 && newest < before
}

// note indexes a batch, or the header of one, that is at the end of s.
func (s *segment) note(b Batch) {
	n := len(s.marks)
	if n == 0 || s.size-s.marks[n-1].pos >= markEvery {
		s.marks = append(s.marks, mark{b.Offset(), s.size, b.maxTime()})
	} else {
		s.marks[n-1].maxTime = max(s.marks[n-1].maxTime, b.maxTime())
	}
	s.size += int64(b.size())
}

// before returns the last mark at or before offset.
func (s *segment) before(offset int64) mark {
	i := sort.Search(len(s.marks), func(i int) bool { return s.marks[i].offset > offset })
	if i == 0 {
		return mark{offset: s.base}
	}
	return s.marks[i-1]
}

// walk calls visit with the place and the header of each batch in [pos, end) until it
// returns false. It returns the place behind the last batch that fits.
func walk(f io.ReaderAt, pos, end int64, visit func(pos int64, head Batch) bool) (int64, error) {
	buf := make([]byte, 0, 16<<10)
	at := pos // of buf
	for pos+headerSize <= end {
		if pos+headerSize > at+int64(len(buf)) {
			buf, at = buf[:min(int64(cap(buf)), end-pos)], pos
			if _, err := f.ReadAt(buf, at); err != nil {
				return pos, err
			}
		}
		head := Batch(buf[pos-at:][:headerSize])
		size := int64(head.size())
		if size < headerSize || size > end-pos {
			return pos, nil
		}
		if !visit(pos, head) {
			return pos, nil
		}
		pos += size
	}
	return pos, nil
}

// read returns the whole batch at pos.
func read(f io.ReaderAt, pos int64, size int) (Batch, error) {
	b := make(Batch, size)
	_, err := f.ReadAt(b, pos)
	return b, err
}

// file is what a segment needs of a file. Write appends.
type file interface {
	io.ReaderAt
	io.Writer
	io.Closer
	Truncate(size int64) error
	Sync() error
}

// A folder makes and finds the segment files of a log.
type folder string

func (d folder) create(base int64) (file, error) {
	if d == "" {
		return &memory{}, nil
	}
	f, err := os.OpenFile(d.path(base), os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	return f, d.sync()
}

func (d folder) path(base int64) string {
	return filepath.Join(string(d), strconv.FormatInt(base, 10)+segmentSuffix)
}

func (d folder) remove(base int64) error {
	if d == "" {
		return nil
	}
	return os.Remove(d.path(base))
}

// sync makes new names in the folder durable.
func (d folder) sync() error {
	f, err := os.Open(string(d))
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// bases lists the segments that are there, in order.
func (d folder) bases() (out []int64, err error) {
	if d == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), segmentSuffix)
		if !ok {
			continue
		}
		base, err := strconv.ParseInt(name, 10, 64)
		if err != nil || base < 0 {
			return nil, fmt.Errorf("partition: %s is no segment: move it out of %s", e.Name(), d)
		}
		out = append(out, base)
	}
	slices.Sort(out)
	return out, nil
}

// memory is a file of a log that ends with its process.
type memory struct {
	mu     sync.RWMutex
	blocks [][]byte // all full but the last
	size   int64
}

const blockSize = 1 << 20

func (m *memory) Write(b []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := len(b)
	for len(b) > 0 {
		at := int(m.size % blockSize)
		if at == 0 {
			m.blocks = append(m.blocks, make([]byte, blockSize))
		}
		k := copy(m.blocks[len(m.blocks)-1][at:], b)
		b, m.size = b[k:], m.size+int64(k)
	}
	return n, nil
}

func (m *memory) ReadAt(b []byte, at int64) (n int, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for n < len(b) && at < m.size {
		block := m.blocks[at/blockSize]
		k := copy(b[n:], block[at%blockSize:min(blockSize, m.size-at/blockSize*blockSize)])
		n, at = n+k, at+int64(k)
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (m *memory) Truncate(int64) error { return nil } // a write to memory is never cut short
func (m *memory) Sync() error          { return nil }
func (m *memory) Close() error         { return nil }
