package hashsort

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
)

const (
	headerBytes = 8       // before each record: its hash and its length
	readBytes   = 4 << 10 // of memory for each run during the merge
	writeBytes  = 64 << 10
	fullRuns    = 512
)

// A Sorter takes records until Next is first called. The zero value is ready to use.
type Sorter struct {
	Dir      string // for its file; that of the system
	RunBytes int    // are sorted in memory at a time; 1 MiB

	buffer []byte   // the records that are in no run yet
	order  []uint64 // for each of them, hash<<32 | its place in buffer
	file   *os.File
	writer *bufio.Writer
	size   int64 // of the file

	runs    []run
	merging bool
	heap    []uint64 // for each run that is not at its end, the next hash<<32 | its place in runs
}

type run struct {
	section *io.SectionReader
	reader  *bufio.Reader
	length  int // of the next record, whose header has been read
}

// Add copies a record.
func (s *Sorter) Add(hash uint32, record []byte) error {
	s.order = append(s.order, uint64(hash)<<32|uint64(len(s.buffer)))
	s.buffer = binary.LittleEndian.AppendUint32(s.buffer, hash)
	s.buffer = binary.LittleEndian.AppendUint32(s.buffer, uint32(len(record)))
	s.buffer = append(s.buffer, record...)
	if len(s.buffer) < cmp.Or(s.RunBytes, 1<<20) {
		return nil
	}
	return explain(s.writeRun())
}

// Full reports whether the file and the memory for its merge have reached their intended size. Add still works.
func (s *Sorter) Full() bool { return len(s.runs) >= fullRuns }

func (s *Sorter) writeRun() error {
	if len(s.order) == 0 {
		return nil
	}
	if s.file == nil {
		if err := s.createFile(); err != nil {
			return err
		}
	}
	slices.Sort(s.order)
	for _, word := range s.order {
		rest := s.buffer[uint32(word):]
		_, _ = s.writer.Write(rest[:headerBytes+binary.LittleEndian.Uint32(rest[4:])]) // Flush returns the error
	}
	s.runs = append(s.runs, run{section: io.NewSectionReader(s.file, s.size, int64(len(s.buffer)))})
	s.size += int64(len(s.buffer))
	s.buffer, s.order = s.buffer[:0], s.order[:0]
	return s.writer.Flush()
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
	s.writer = bufio.NewWriterSize(s.file, writeBytes)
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
	hash, i := uint32(s.heap[0]>>32), uint32(s.heap[0])
	r, at := &s.runs[i], len(dst)
	dst = slices.Grow(dst, r.length)[:at+r.length]
	if _, err := io.ReadFull(r.reader, dst[at:]); err != nil {
		return 0, dst[:at], explain(err)
	}
	s.heap[0], err = s.readHeader(i)
	if err == io.EOF {
		last := len(s.heap) - 1
		s.heap[0] = s.heap[last]
		s.heap, err = s.heap[:last], nil
	}
	s.siftDown()
	return hash, dst, explain(err)
}

func (s *Sorter) beginMerge() error {
	if err := s.writeRun(); err != nil {
		return err
	}
	s.merging, s.buffer, s.order, s.writer = true, nil, nil, nil
	for i := range s.runs {
		s.runs[i].reader = bufio.NewReaderSize(s.runs[i].section, readBytes)
		word, err := s.readHeader(uint32(i))
		if err != nil {
			return err
		}
		s.heap = append(s.heap, word)
	}
	slices.Sort(s.heap)
	return nil
}

// readHeader returns the next word of a run for the heap.
func (s *Sorter) readHeader(i uint32) (word uint64, err error) {
	r := &s.runs[i]
	header, err := r.reader.Peek(headerBytes)
	if err != nil {
		return 0, err
	}
	word = uint64(binary.LittleEndian.Uint32(header))<<32 | uint64(i)
	r.length = int(binary.LittleEndian.Uint32(header[4:]))
	_, err = r.reader.Discard(headerBytes)
	return word, err
}

// siftDown moves the first word of the heap to its place.
func (s *Sorter) siftDown() {
	h := s.heap
	for i, child := 0, 1; child < len(h); i, child = child, 2*child+1 {
		if child+1 < len(h) && h[child+1] < h[child] {
			child++
		}
		if h[i] < h[child] {
			return
		}
		h[i], h[child] = h[child], h[i]
	}
}

// Bytes returns the size of its buffers for records.
func (s *Sorter) Bytes() int64 { return int64(cap(s.buffer) + 8*cap(s.order) + readBytes*len(s.heap)) }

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
