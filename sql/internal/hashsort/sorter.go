package hashsort

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/weirstream/weir/internal/radix"
)

const (
	headerBytes = 8        // before each record: its hash and its length
	readBytes   = 16 << 10 // of memory for each run during the merge
	writeBytes  = 128 << 10

	// Short runs are sorted within the processor's cache, and few runs merge faster. So runs grow by their first size
	// after each runsPerStep of them, and a full sorter has 8.5 GiB.
	runsPerStep = 64
	fullRuns    = 1024
)

// A Sorter takes records until Next is first called. The zero value is ready to use.
type Sorter struct {
	Dir      string // for its file; that of the system
	RunBytes int    // are sorted in memory for the first runs; 1 MiB

	buffer []byte   // the records that are in no run yet
	order  []uint64 // for each of them, hash<<32 | its place in buffer
	output []byte   // sorted records that are not written yet
	file   *os.File
	size   int64 // of the file

	runs    []run
	merging bool
	heap    []uint64 // for each run that is not at its end, the next hash<<32 | its place in runs
}

// A run is a sorted sequence of records. During the merge, unread begins with a whole record, unless the run has ended.
type run struct {
	from, to int64 // the part that is only in the file
	memory   []byte
	unread   []byte // the end of memory
}

// Add copies a record.
func (s *Sorter) Add(hash uint32, record []byte) error {
	s.order = append(s.order, uint64(hash)<<32|uint64(len(s.buffer)))
	s.buffer = binary.LittleEndian.AppendUint64(s.buffer, uint64(len(record))<<32|uint64(hash))
	s.buffer = append(s.buffer, record...)
	if len(s.buffer) < cmp.Or(s.RunBytes, 1<<20)*(1+len(s.runs)/runsPerStep) {
		return nil
	}
	return explain(s.writeRun())
}

// Full reports whether the file and the memory for its merge have reached their intended size. Add still works.
func (s *Sorter) Full() bool { return len(s.runs) >= fullRuns }

// sizeOf returns the size of the first record of some bytes, with its header.
func sizeOf(records []byte) int { return headerBytes + int(binary.LittleEndian.Uint32(records[4:])) }

// sortBuffer moves the records of the buffer to the output, in order. It calls flush when much has gathered there.
func (s *Sorter) sortBuffer(flush func() error) error {
	n := len(s.order)
	s.order = slices.Grow(s.order, n)
	for _, word := range radix.Sort(s.order, s.order[n:2*n]) {
		rest := s.buffer[uint32(word):]
		s.output = append(s.output, rest[:sizeOf(rest)]...)
		if len(s.output) >= writeBytes {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	s.buffer, s.order = s.buffer[:0], s.order[:0]
	return flush()
}

func (s *Sorter) writeRun() error {
	if s.file == nil {
		if err := s.createFile(); err != nil {
			return err
		}
	}
	s.runs = append(s.runs, run{from: s.size, to: s.size + int64(len(s.buffer))})
	s.size += int64(len(s.buffer))
	return s.sortBuffer(func() error {
		_, err := s.file.Write(s.output)
		s.output = s.output[:0]
		return err
	})
}

func (s *Sorter) createFile() (err error) {
	if s.Dir != "" {
		if err := os.MkdirAll(s.Dir, 0o755); err != nil {
			return err
		}
	}
	s.file, err = os.CreateTemp(s.Dir, "rows-")
	if err != nil {
		return err
	}
	return os.Remove(s.file.Name())
}

// Next appends the next record to dst. After the last one, it returns dst and io.EOF.
func (s *Sorter) Next(dst []byte) (hash uint32, _ []byte, err error) {
	if !s.merging {
		if err := s.beginMerge(); err != nil {
			return 0, dst, explain(err)
		}
	}
	if len(s.heap) == 0 {
		return 0, dst, io.EOF
	}
	first := s.heap[0]
	r := &s.runs[uint32(first)]
	size := sizeOf(r.unread)
	dst, r.unread = append(dst, r.unread[headerBytes:size]...), r.unread[size:]
	if !r.hasRecord() {
		if err := r.read(s.file); err != nil {
			return 0, dst, explain(err)
		}
	}
	if len(r.unread) > 0 {
		s.heap[0] = r.word(uint32(first))
	} else {
		s.heap[0], s.heap = s.heap[len(s.heap)-1], s.heap[:len(s.heap)-1]
	}
	if len(s.heap) > 1 && s.heap[0] != first {
		s.siftDown()
	}
	return uint32(first >> 32), dst, nil
}

// beginMerge keeps the last run in memory, so a few records need no file.
func (s *Sorter) beginMerge() error {
	s.output = slices.Grow(s.output, len(s.buffer))
	_ = s.sortBuffer(func() error { return nil }) // only flush can fail
	s.runs = append(s.runs, run{memory: s.output, unread: s.output})
	s.merging, s.buffer, s.order = true, nil, nil
	for i := range s.runs {
		r := &s.runs[i]
		if err := r.read(s.file); err != nil {
			return err
		}
		if len(r.unread) > 0 {
			s.heap = append(s.heap, r.word(uint32(i)))
		}
	}
	slices.Sort(s.heap)
	return nil
}

func (r *run) hasRecord() bool {
	return len(r.unread) >= headerBytes && len(r.unread) >= sizeOf(r.unread)
}

// word returns the entry of the heap for the run at place i.
func (r *run) word(i uint32) uint64 {
	return uint64(binary.LittleEndian.Uint32(r.unread))<<32 | uint64(i)
}

// read makes the next record whole, if there is one.
func (r *run) read(file *os.File) error {
	for !r.hasRecord() && r.from < r.to {
		size := readBytes
		if len(r.unread) >= headerBytes {
			size = max(size, sizeOf(r.unread))
		}
		if cap(r.memory) != size { // the memory of a large record is not kept either
			r.memory = make([]byte, size)
		}
		kept := copy(r.memory, r.unread)
		r.unread = r.memory[:min(int64(size), int64(kept)+r.to-r.from)]
		n, err := file.ReadAt(r.unread[kept:], r.from)
		if err != nil {
			return err
		}
		r.from += int64(n)
	}
	return nil
}

// siftDown moves the first word of the heap to its place.
func (s *Sorter) siftDown() {
	h, word, i := s.heap, s.heap[0], 0
	for child := 1; child < len(h); child = 2*i + 1 {
		// Written so that the compiler needs no branch for the smaller child, which no processor could predict.
		other := min(child+1, len(h)-1)
		var right int
		if h[other] < h[child] {
			right = 1
		}
		child += right
		if word < h[child] {
			break
		}
		h[i], i = h[child], child
	}
	h[i] = word
}

// Bytes returns the size of its buffers for records.
func (s *Sorter) Bytes() int64 {
	return int64(cap(s.buffer) + cap(s.output) + 8*cap(s.order) + readBytes*len(s.heap))
}

// Close frees the file.
func (s *Sorter) Close() {
	if s.file != nil {
		_ = s.file.Close() // nobody reads it again
	}
}

func explain(err error) error {
	if err == nil {
		return nil
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("rows cannot be sorted on the local disk: %w: check the disk, or raise --state-budget", err)
}
