package partition

import (
	"bufio"
	"encoding/binary"
	"errors"
	"os"
)

// Scan calls visit with every batch of a log that is not open. Of a batch with records
// only the header is given; a marker is whole.
func Scan(dir string, visit func(b Batch)) error {
	return scan(folder(dir), func(_ *os.File, _ int64, b Batch) { visit(b) })
}

// Commits reports whether b is a marker, and of a commit.
func (b Batch) Commits() (commit, marker bool) { return b.control() && b.commits(), b.control() }

func scan(d folder, visit func(f *os.File, pos int64, b Batch)) error {
	bases, err := d.bases()
	if err != nil {
		return err
	}
	for _, base := range bases {
		if err := scanFile(d.path(base), visit); err != nil {
			return err
		}
	}
	return nil
}

func scanFile(path string, visit func(f *os.File, pos int64, b Batch)) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	var failed error
	_, err = walk(f, 0, info.Size(), func(pos int64, b Batch) bool {
		if b.control() {
			b, failed = read(f, pos, b.size())
		}
		if failed == nil {
			visit(f, pos, b)
		}
		return failed == nil
	})
	return errors.Join(err, failed)
}

// Blank takes the records out of the batches at the chosen offsets of a log that is
// not open. Their offsets stay, as after a compaction. It may be repeated.
func Blank(dir string, chosen map[int64]bool) error {
	d := folder(dir)
	bases, err := d.bases()
	if err != nil || len(chosen) == 0 {
		return err
	}
	for _, base := range bases {
		if err := blankFile(d.path(base), chosen); err != nil {
			return err
		}
	}
	return d.sync()
}

func blankFile(path string, chosen map[int64]bool) error {
	tmp, err := os.Create(path + ".new")
	if err != nil {
		return err
	}
	defer tmp.Close()
	out, changed := bufio.NewWriterSize(tmp, 1<<20), false
	var failed error
	err = scanFile(path, func(f *os.File, pos int64, b Batch) {
		if failed != nil {
			return
		}
		if b, failed = read(f, pos, b.size()); failed != nil {
			return
		}
		if chosen[b.Offset()] && b.records() > 0 {
			b, changed = b.blank(), true
		}
		_, failed = out.Write(b)
	})
	err = errors.Join(err, failed, out.Flush(), tmp.Sync())
	if err != nil || !changed {
		return errors.Join(err, os.Remove(tmp.Name()))
	}
	return os.Rename(tmp.Name(), path)
}

// blank makes a batch of the same offsets that holds nothing and is nobody's.
func (b Batch) blank() Batch {
	out := append(Batch(nil), b[:headerSize]...)
	binary.BigEndian.PutUint32(out[8:], headerSize-lengthEnd)
	binary.BigEndian.PutUint16(out[21:], 0)
	binary.BigEndian.PutUint64(out[43:], ^uint64(0))
	binary.BigEndian.PutUint16(out[51:], ^uint16(0))
	binary.BigEndian.PutUint32(out[53:], ^uint32(0))
	binary.BigEndian.PutUint32(out[57:], 0)
	binary.BigEndian.PutUint32(out[17:], out.checksum())
	return out
}
