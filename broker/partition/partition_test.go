package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// made is a batch of records with these times.
func made(pid int64, epoch int16, seq int32, txn bool, times ...int64) Batch {
	head := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: int32(len(times) - 1), FirstTimestamp: times[0], ProducerID: pid, ProducerEpoch: epoch,
		FirstSequence: seq, NumRecords: int32(len(times)),
	}
	if txn {
		head.Attributes = attrTransactional
	}
	for i, at := range times {
		rec := kmsg.Record{OffsetDelta: int32(i), TimestampDelta64: at - times[0], Value: []byte("v")}
		rec.Length = int32(len(rec.AppendTo(nil)) - 1)
		head.Records = rec.AppendTo(head.Records)
		head.MaxTimestamp = max(head.MaxTimestamp, at)
	}
	b := Batch(head.AppendTo(nil))
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-lengthEnd))
	binary.BigEndian.PutUint32(b[17:], b.checksum())
	return b
}

func open(t *testing.T, dir string) *Log {
	t.Helper()
	l, err := Open(dir, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func add(t *testing.T, l *Log, lim Limits, batches ...Batch) {
	t.Helper()
	for _, b := range batches {
		a, err := l.Append(b, 0, lim)
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Sync(a.Next); err != nil {
			t.Fatal(err)
		}
	}
}

// state is all that a log tells others.
func state(t *testing.T, l *Log) string {
	t.Helper()
	b := l.Bounds()
	s, err := l.Read(b.Start, 1<<20, false, true)
	if err != nil {
		t.Fatal(err)
	}
	out := fmt.Sprint(b, len(s.Batches), l.OpenTxns(), l.mu.aborted)
	for _, p := range l.Producers() {
		out += fmt.Sprint(" ", p.ProducerID, p.ProducerEpoch, p.LastSequence, p.CurrentTxnStartOffset)
	}
	return out
}

// Wherever a kill cuts the last segment, the log is what it was after some whole batch.
func TestCutAnywhere(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir)
	states, ends := []string{state(t, l)}, []int64{0}
	step := func(do func() error) {
		if err := do(); err != nil {
			t.Fatal(err)
		}
		if err := l.Sync(l.mu.end); err != nil {
			t.Fatal(err)
		}
		states, ends = append(states, state(t, l)), append(ends, l.Size())
	}
	appended := func(b Batch) func() error {
		return func() error { _, err := l.Append(b, 0, Limits{}); return err }
	}
	step(appended(made(1, 0, 0, false, 5, 6)))
	step(appended(made(2, 3, 0, true, 7)))
	step(appended(made(1, 0, 2, false, 8)))
	step(func() error { _, err := l.EndTxn(2, 4, false, 9); return err })
	step(appended(made(2, 4, 0, true, 7, 7)))
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "0.dat")
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	whole := 0
	for cut := range len(raw) + 1 {
		for whole+1 < len(ends) && int64(cut) >= ends[whole+1] {
			whole++
		}
		if err := os.WriteFile(path, raw[:cut], 0o644); err != nil {
			t.Fatal(err)
		}
		l := open(t, dir)
		if got := state(t, l); got != states[whole] {
			t.Errorf("cut at %d:\n got %s\nwant %s", cut, got, states[whole])
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	}
}

// A batch is written once, in its turn, by the newest epoch, over a restart as well.
func TestSequences(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir)
	for seq := range int32(7) {
		add(t, l, Limits{}, made(1, 0, seq, false, 1))
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = open(t, dir)
	for _, tt := range []struct {
		name string
		b    Batch
		want int64 // offset
		err  error
	}{
		{"the last one again", made(1, 0, 6, false, 1), 6, nil},
		{"the fifth last again", made(1, 0, 2, false, 1), 2, nil},
		{"one that is too old to know", made(1, 0, 1, false, 1), 0, kerr.OutOfOrderSequenceNumber},
		{"a gap", made(1, 0, 9, false, 1), 0, kerr.OutOfOrderSequenceNumber},
		{"the next one", made(1, 0, 7, false, 1), 7, nil},
		{"a new epoch that does not begin at 0", made(1, 1, 8, false, 1), 0, kerr.OutOfOrderSequenceNumber},
		{"a new epoch", made(1, 1, 0, false, 1), 8, nil},
		{"the old epoch", made(1, 0, 8, false, 1), 0, kerr.InvalidProducerEpoch},
		{"a producer whose first records may be deleted", made(5, 0, 44, false, 1), 9, nil},
	} {
		if a, err := l.Append(tt.b, 0, Limits{}); !errors.Is(err, tt.err) || err == nil && a.Offset != tt.want {
			t.Errorf("%s: offset %d, %v; want %d, %v", tt.name, a.Offset, err, tt.want, tt.err)
		}
	}
	if got := addSeq(1<<31-1, 1); got != 0 {
		t.Errorf("after the largest sequence number comes %d", got)
	}
}

// Offsets are found by the millisecond, across batches and segments.
func TestAfter(t *testing.T) {
	l := open(t, t.TempDir())
	small := Limits{SegmentBytes: 200}
	add(t, l, small, made(-1, -1, -1, false, 10, 30, 20), made(-1, -1, -1, false, 15), made(-1, -1, -1, false, 40, 41), made(-1, -1, -1, false, 5))
	if len(l.mu.segments) < 2 {
		t.Fatal("one segment only")
	}
	for at, want := range map[int64]int64{0: 0, 10: 0, 11: 1, 30: 1, 31: 4, 41: 5, 42: -1} {
		if s, err := l.After(at, 7); err != nil || s.Offset != want {
			t.Errorf("after %d: %v, %v; want offset %d", at, s, err, want)
		}
	}
	if s, err := l.After(31, 4); err != nil || s.Offset != -1 {
		t.Errorf("behind the limit: %v, %v", s, err)
	}
	if s, err := l.Newest(7); err != nil || s != (Stamp{5, 41}) {
		t.Errorf("newest: %v, %v", s, err)
	}
}

// Deleted records stay deleted, offsets go on, and nothing that may be read is removed.
func TestDelete(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir)
	small := Limits{SegmentBytes: 100}
	for i := range int64(6) {
		add(t, l, small, made(-1, -1, -1, false, i, i))
	}
	if got := l.Expired(3, -1); got != 6 {
		t.Errorf("expired by time: %d, want 6", got)
	}
	if got := l.Expired(-1, l.Size()/3); got != 8 {
		t.Errorf("expired by size: %d, want 8", got)
	}
	start, err := l.DeleteBefore(5)
	if err != nil || start != 5 {
		t.Fatal(start, err)
	}
	if _, err := l.Read(4, 100, false, true); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("a deleted record: %v", err)
	}
	if s, err := l.Read(5, 1000, false, true); err != nil || Batch(s.Batches).Offset() != 4 {
		t.Errorf("the batch that holds the first record: %v", err)
	}
	if start, err = l.DeleteBefore(100); err != nil || start != 12 {
		t.Errorf("all: %d, %v", start, err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if l, err = Open(dir, start, 0); err != nil || l.Bounds() != (Bounds{12, 12, 12}) {
		t.Errorf("after a restart: %v, %v", l.Bounds(), err)
	}
}

// A damaged segment that is not the last is refused with its name.
func TestDamage(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir)
	for range 3 {
		add(t, l, Limits{SegmentBytes: 100}, made(-1, -1, -1, false, 1, 2))
	}
	if err := errors.Join(l.Close(), os.Truncate(filepath.Join(dir, "0.dat"), 70)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, 0, 0); err == nil {
		t.Error("a hole in the log is not noticed")
	}
}

// A weak disk takes half of a write, or refuses a flush.
type weak struct {
	file
	full, dead bool
}

func (w *weak) Write(b []byte) (int, error) {
	if !w.full {
		return w.file.Write(b)
	}
	n, _ := w.file.Write(b[:len(b)/2])
	return n, errors.New("no space left")
}

func (w *weak) Sync() error {
	if w.dead {
		return errors.New("input/output error")
	}
	return w.file.Sync()
}

// A full disk refuses a batch and takes the next one when there is room; a refused
// flush ends the log, for nobody knows what is on disk.
func TestWeakDisk(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir)
	add(t, l, Limits{}, made(1, 0, 0, false, 1))
	disk := &weak{file: l.mu.segments[0].file}
	l.mu.segments[0].file = disk
	disk.full = true
	if _, err := l.Append(made(1, 0, 1, false, 1), 0, Limits{}); !errors.Is(err, kerr.KafkaStorageError) || l.Err() != nil {
		t.Errorf("a full disk: %v, %v", err, l.Err())
	}
	disk.full = false
	add(t, l, Limits{}, made(1, 0, 1, false, 1))
	disk.dead = true
	a, err := l.Append(made(1, 0, 2, false, 1), 0, Limits{})
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Sync(a.Next); !errors.Is(err, kerr.KafkaStorageError) || l.Err() == nil || l.Bounds().End != 2 {
		t.Errorf("a dead disk: %v, %v, %v", err, l.Err(), l.Bounds())
	}
	l.Close()
	if l = open(t, dir); l.Bounds().End != 3 { // the file system had kept it after all
		t.Errorf("after a restart: %v", l.Bounds())
	}
}
