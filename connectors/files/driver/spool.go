package driver

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/klauspost/compress/s2"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// A spool is an append-only temporary file with rows whose file is not open. For a checkpoint, its new part is copied to
// the pending folder as a segment. docs/internals/format/files.md describes the entries.
type spool struct {
	file    *os.File
	size    int64
	entries int
	saved   int64 // bytes that segments hold
	segments

	raw, packed []byte
}

// segments names the files Name-0 to Name-(Count-1), relative to the sink's folder.
type segments struct {
	Name  string `json:"name"`
	Count int    `json:"count"`
}

func (s segments) path(folder string, i int) string {
	return filepath.Join(folder, s.Name+"-"+strconv.Itoa(i))
}

// An entryHead precedes the rows of an entry. Without rows, it says that the partition's earlier rows are in a file.
type entryHead struct {
	partition
	Rows int `json:"rows"`
	// Seal is in the last entry of each segment, which has neither rows nor a partition.
	Seal *segmentSeal `json:"seal,omitempty"`
}

// A segmentSeal has what is needed to publish a spool whose checkpoint is gone.
type segmentSeal struct {
	Epoch dataflow.Epoch `json:"epoch"`
	fileFormat
}

const frameBytes = 8 // length and checksum

// append adds an entry and returns its offset.
func (s *spool) append(entry entryHead, rows []record.Row) (at int64, err error) {
	if s.file == nil {
		s.file, err = tempFile()
		if err != nil {
			return 0, err
		}
	}
	entry.Rows = len(rows)
	head, _ := json.Marshal(entry) // plain fields cannot fail
	s.raw, err = record.AppendRows(append(append(s.raw[:0], head...), '\n'), rows)
	if err != nil {
		return 0, err
	}
	s.packed = slices.Grow(s.packed[:0], frameBytes+s2.MaxEncodedLen(len(s.raw)))
	//lint:ignore SA1019 S2 is still maintained, and another codec would be one more dependency for no gain.
	body := s2.Encode(s.packed[frameBytes:cap(s.packed)], s.raw)
	frame := binary.LittleEndian.AppendUint32(s.packed, uint32(len(body)))
	frame = binary.LittleEndian.AppendUint32(frame, crc32.ChecksumIEEE(body))
	n, err := s.file.Write(append(frame, body...))
	at = s.size
	s.size += int64(n)
	s.entries++
	return at, err
}

// read returns the entry at an offset, with its encoded rows, and the offset of the next.
func (s *spool) read(at int64) (head entryHead, rows []byte, next int64, err error) {
	var frame [frameBytes]byte
	if _, err := s.file.ReadAt(frame[:], at); err != nil {
		return head, nil, 0, err
	}
	n := int(min(int64(binary.LittleEndian.Uint32(frame[:])), s.size-at-frameBytes))
	s.packed = slices.Grow(s.packed[:0], n)[:n]
	if _, err := s.file.ReadAt(s.packed, at+frameBytes); err != nil {
		return head, nil, 0, err
	}
	if crc32.ChecksumIEEE(s.packed) != binary.LittleEndian.Uint32(frame[4:]) {
		return head, nil, 0, fmt.Errorf("the spooled rows %s are damaged at byte %d: restore them from a copy; %s: %w",
			s.Name, at, withoutSpool, spi.ErrStop)
	}
	s.raw, err = s2.Decode(s.raw[:cap(s.raw)], s.packed)
	text, rows, _ := bytes.Cut(s.raw, []byte("\n"))
	if err == nil {
		err = json.Unmarshal(text, &head)
	}
	return head, rows, at + frameBytes + int64(n), err
}

func (s *spool) batch(at int64) (*column.Batch, error) {
	head, data, _, err := s.read(at)
	if err != nil {
		return nil, err
	}
	rows, err := record.ReadRows(data, head.Rows)
	return record.Gather(rows), err
}

// save makes all entries durable.
func (s *spool) save(d disk, folder string, seal segmentSeal) error {
	if s.saved == s.size {
		return nil
	}
	if _, err := s.append(entryHead{partition: partition{Folder: pendingFolder}, Seal: &seal}, nil); err != nil {
		return err
	}
	err := write(d, s.path(folder, s.Count), io.NewSectionReader(s.file, s.saved, s.size-s.saved))
	s.saved, s.Count = s.size, s.Count+1
	return err
}

// withoutSpool is the way forward when spooled rows cannot be brought back.
const withoutSpool = "to continue without them, rename the sink and use weir run -n --allow-lost-output"

// load fills an empty spool from the segments of a checkpoint.
func (s *spool) load(d disk, folder string, from *heldRows) error {
	s.segments = from.segments
	for i := range s.Count {
		err := s.loadSegment(d, folder, i)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("the checkpoint has rows that wait for roll_interval in %s, which is gone: if the sink's "+
				"path has changed, run the job once with the old path; if a later checkpoint has published them, "+
				"restore that one; %s: %w", s.path(folder, i), withoutSpool, spi.ErrStop)
		}
		if err != nil {
			return err
		}
	}
	if s.size != from.Bytes {
		return fmt.Errorf("the spooled rows %s have %d bytes and had %d: restore them from a copy; %s: %w",
			s.Name, s.size, from.Bytes, withoutSpool, spi.ErrStop)
	}
	return nil
}

func (s *spool) loadSegment(d disk, folder string, i int) (err error) {
	if s.file == nil {
		s.file, err = tempFile()
		if err != nil {
			return err
		}
	}
	in, err := d.Open(s.path(folder, i))
	if err != nil {
		return err
	}
	n, err := io.Copy(s.file, in)
	s.size += n
	return errors.Join(err, in.Close())
}

func (s *spool) reset() {
	if s.file != nil {
		s.file.Close()
	}
	*s = spool{}
}
