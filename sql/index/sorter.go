package index

import (
	"bufio"
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A change says that a row comes or leaves. It has the lengths of the key and the row in 4 bytes each, the key, the
// hash, and the row unless that leaves. Other bytes may follow.
type change []byte

const changeHeader = 8

func (c change) keyEnd() int { return changeHeader + int(binary.LittleEndian.Uint32(c)) }
func (c change) size() int   { return c.keyEnd() + hashBytes + int(binary.LittleEndian.Uint32(c[4:])) }

func (c change) key() []byte   { return c[changeHeader:c.keyEnd()] }
func (c change) hash() rowHash { return rowHash(c[c.keyEnd():]) }
func (c change) row() []byte   { return c[c.keyEnd()+hashBytes : c.size()] }

// id sorts by key and then by hash, because no key is a prefix of another.
func (c change) id() []byte { return c[changeHeader : c.keyEnd()+hashBytes] }

// A sorter orders the changes of an update. Beyond limits.runBytes, it writes sorted runs to a file without a name.
type sorter struct {
	store  *store
	buffer []byte // the changes that are in no run
	places []place
	file   vfs.File
	size   int64 // of file
	runs   runHeap
}

// A place is where a change is in the buffer, with the start of its id.
type place struct {
	high, low uint64
	offset    int
}

func (s *sorter) add(key []byte, hash rowHash, row []byte) error {
	at := len(s.buffer)
	s.buffer = binary.LittleEndian.AppendUint32(s.buffer, uint32(len(key)))
	s.buffer = binary.LittleEndian.AppendUint32(s.buffer, uint32(len(row)))
	s.buffer = append(append(append(s.buffer, key...), hash[:]...), row...)
	id := s.buffer[at+changeHeader:]
	s.places = append(s.places, place{binary.BigEndian.Uint64(id), binary.BigEndian.Uint64(id[8:]), at})
	if len(s.buffer) < s.store.runBytes {
		return nil
	}
	return s.writeRun()
}

// drain empties the buffer in order.
func (s *sorter) drain(f func(change) error) error {
	slices.SortFunc(s.places, func(a, b place) int {
		switch {
		case a.high != b.high:
			return cmp.Compare(a.high, b.high)
		case a.low != b.low:
			return cmp.Compare(a.low, b.low)
		}
		return bytes.Compare(change(s.buffer[a.offset:]).id(), change(s.buffer[b.offset:]).id())
	})
	for _, p := range s.places {
		c := change(s.buffer[p.offset:])
		if err := f(c[:c.size()]); err != nil {
			return err
		}
	}
	s.buffer, s.places = s.buffer[:0], s.places[:0]
	return nil
}

func (s *sorter) writeRun() error {
	err := s.store.checkDisk()
	if err == nil && s.file == nil {
		err = s.createFile()
	}
	size := int64(len(s.buffer))
	if err != nil || size == 0 {
		return err
	}
	s.runs = append(s.runs, &run{from: io.NewSectionReader(s.file, s.size, size)})
	s.size += size
	out := bufio.NewWriterSize(s.file, s.store.runBytes/64)
	err = s.drain(func(c change) error {
		_, err := out.Write(c)
		return err
	})
	return cmp.Or(err, out.Flush())
}

func (s *sorter) createFile() error {
	fs := s.store.fs
	path := fs.PathJoin(s.store.dir, "runs")
	file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	s.file = file
	return fs.Remove(path)
}

// merge calls f with all changes in order.
func (s *sorter) merge(f func(change) error) error {
	if s.file == nil {
		return s.drain(f)
	}
	if err := s.writeRun(); err != nil {
		return err
	}
	s.buffer, s.places = nil, nil
	for _, r := range s.runs {
		r.from = bufio.NewReaderSize(r.from, s.store.runBytes/max(len(s.runs), 256))
		if err := r.next(); err != nil {
			return err
		}
	}
	heap.Init(&s.runs)
	for len(s.runs) > 0 {
		if err := f(s.runs[0].first); err != nil {
			return err
		}
		switch err := s.runs[0].next(); err {
		case nil:
			heap.Fix(&s.runs, 0)
		case io.EOF:
			heap.Pop(&s.runs)
		default:
			return err
		}
	}
	return nil
}

// net calls f in order for each row whose number of copies changes. If that grows, the change has the row.
func (s *sorter) net(f func(c change, copies int64) error) error {
	var last change
	var copies int64
	err := s.merge(func(c change) error {
		if copies != 0 && !bytes.Equal(c.id(), last.id()) {
			if err := f(last, copies); err != nil {
				return err
			}
			copies = 0
		}
		if copies == 0 { // so last has the sign of copies
			last = append(last[:0], c...)
		}
		if len(c.row()) > 0 {
			copies++
		} else {
			copies--
		}
		return nil
	})
	if err != nil || copies == 0 {
		return err
	}
	return f(last, copies)
}

func (s *sorter) close() {
	if s.file != nil {
		_ = s.file.Close() // nobody reads it again
	}
}

type run struct {
	from  io.Reader
	first change
	id    []byte // of first
}

func (r *run) next() error {
	c := slices.Grow(r.first[:0], changeHeader)[:changeHeader]
	if _, err := io.ReadFull(r.from, c); err != nil {
		return err
	}
	r.first = slices.Grow(c, c.size())[:c.size()]
	r.id = r.first.id()
	_, err := io.ReadFull(r.from, r.first[changeHeader:])
	return err
}

type runHeap []*run

func (h runHeap) Len() int           { return len(h) }
func (h runHeap) Less(i, j int) bool { return bytes.Compare(h[i].id, h[j].id) < 0 }
func (h runHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *runHeap) Push(r any)        { *h = append(*h, r.(*run)) }

func (h *runHeap) Pop() (r any) {
	last := len(*h) - 1
	*h, r = (*h)[:last], (*h)[last]
	return r
}
