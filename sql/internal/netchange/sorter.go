package netchange

import (
	"bufio"
	"encoding/binary"
	"io"
	"os"
	"slices"
)

// readBytes is the memory for each run during a merge.
const readBytes = 16 << 10

// A sorter is an external merge sort. It takes changes until merge is called, and then returns them in order.
type sorter struct {
	Options
	compare func(a, b *Change) int

	changes []*Change // that are in no run yet
	bytes   int64     // of these
	file    *os.File
	size    int64
	runs    []*run // during the merge, those that are not at their end, sorted by their heads
}

// A run is a sorted sequence of changes, either on disk or in memory.
type run struct {
	head    *Change // nil before the first change and after the last
	section *io.SectionReader
	reader  *bufio.Reader
	rest    []*Change
}

func (s *sorter) add(c *Change) error {
	s.changes, s.bytes = append(s.changes, c), s.bytes+c.bytes()
	if s.bytes < s.Limit {
		return nil
	}
	return s.spill()
}

// spill writes the changes in memory as a run.
func (s *sorter) spill() error {
	if s.file == nil {
		if err := s.createFile(); err != nil {
			return err
		}
	}
	slices.SortFunc(s.changes, s.compare)
	w, start := bufio.NewWriterSize(s.file, readBytes), s.size
	for _, c := range s.changes {
		n, _ := w.Write(appendChange(w.AvailableBuffer(), c)) // Flush returns the error
		s.size += int64(n)
	}
	s.runs = append(s.runs, &run{section: io.NewSectionReader(s.file, start, s.size-start)})
	s.changes, s.bytes = nil, 0
	return w.Flush()
}

func (s *sorter) createFile() (err error) {
	if s.Dir != "" {
		if err := os.MkdirAll(s.Dir, 0o755); err != nil {
			return err
		}
	}
	s.file, err = os.CreateTemp(s.Dir, "changes-")
	if err != nil {
		return err
	}
	return os.Remove(s.file.Name())
}

func (s *sorter) merge() error {
	slices.SortFunc(s.changes, s.compare)
	runs := append(s.runs, &run{rest: s.changes})
	s.runs, s.changes = nil, nil
	for _, r := range runs {
		if r.section != nil {
			r.reader = bufio.NewReaderSize(r.section, readBytes)
		}
		if err := s.advance(r); err != nil {
			return err
		}
	}
	return nil
}

// first returns the least change that is left, or nil.
func (s *sorter) first() *Change {
	if len(s.runs) == 0 {
		return nil
	}
	return s.runs[0].head
}

// next removes that change.
func (s *sorter) next() error {
	r := s.runs[0]
	s.runs = slices.Delete(s.runs, 0, 1)
	return s.advance(r)
}

// advance reads the next head of a run, and puts the run in its place among the others.
func (s *sorter) advance(r *run) (err error) {
	r.head = nil
	if r.reader != nil {
		r.head, err = readChange(r.reader)
	} else if len(r.rest) > 0 {
		r.head, r.rest = r.rest[0], r.rest[1:]
	}
	if r.head != nil {
		i, _ := slices.BinarySearchFunc(s.runs, r, func(a, b *run) int { return s.compare(a.head, b.head) })
		s.runs = slices.Insert(s.runs, i, r)
	}
	return err
}

func (s *sorter) memory() int64 {
	if s == nil {
		return 0
	}
	return s.bytes + int64(len(s.runs))*readBytes
}

func (s *sorter) close() {
	if s != nil && s.file != nil {
		_ = s.file.Close() // nobody reads it again
	}
}

// appendChange appends eight varints, of which the first four are the lengths of the strings that follow.
func appendChange(b []byte, c *Change) []byte {
	header := [...]int64{
		int64(len(c.Key)), int64(len(c.Before)), int64(len(c.Row)), int64(len(c.Place)), c.Time, c.count, c.seq, 0,
	}
	if c.Gone {
		header[7] = 1
	}
	for _, x := range header {
		b = binary.AppendVarint(b, x)
	}
	return append(append(append(append(b, c.Key...), c.Before...), c.Row...), c.Place...)
}

// readChange returns nil at the end of a run.
func readChange(r *bufio.Reader) (_ *Change, err error) {
	var header [8]int64
	for i := range header {
		header[i], err = binary.ReadVarint(r)
		if i == 0 && err == io.EOF {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	before, row, place := header[0], header[0]+header[1], header[0]+header[1]+header[2]
	b := make([]byte, place+header[3])
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	return &Change{
		Key: string(b[:before]), Before: string(b[before:row]), Row: string(b[row:place]), Place: string(b[place:]),
		Time: header[4], count: header[5], seq: header[6], Gone: header[7] == 1,
	}, nil
}
