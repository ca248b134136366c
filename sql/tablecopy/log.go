package tablecopy

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"sort"
	"sync"

	"github.com/weirstream/weir/deltalake"
)

// This file has the log of the versions that the records of a topic have met. docs/internals/format/lookup-log.md has
// its stored form.

// MaxSwitches limits the versions that a Log has for a split, because each checkpoint has all of them.
const MaxSwitches = 4096

const logFormat = 1

// A Version identifies a version of a table. Sum tells it from those of other tables that have had the same name.
type Version struct {
	Number int64
	Sum    uint32
}

func versionOf(f deltalake.Fingerprint) Version {
	return Version{f.Version, crc32.ChecksumIEEE([]byte(f.Table + f.Sum))}
}

// A Split is a partition of a topic, as in record.Origin.
type Split struct {
	Name        string
	Incarnation uint32
}

// An Extent is a part of a Log: for some splits, the offset before which it ends.
type Extent map[Split]int64

// A Log says which version of a table each record has met. What it has said of a record never changes, until it
// forgets the record and notes a gap. It is safe for concurrent use.
type Log struct {
	keepAll bool

	mu     sync.Mutex // guards the rest
	splits map[Split]splitLog
	gap    string
}

// NewLog returns an empty log. keepAll lifts MaxSwitches, for a rebuild that may still need the oldest entries.
func NewLog(keepAll bool) *Log { return &Log{keepAll: keepAll, splits: map[Split]splitLog{}} }

// A splitLog has a version for each offset before end. Those before the first switch count as having met its version.
type splitLog struct {
	switches []versionSwitch // by offset
	end      int64
}

type versionSwitch struct {
	offset int64 // of the first record that has met the version
	Version
}

// before returns how many switches are before an offset.
func (s splitLog) before(offset int64) int {
	return sort.Search(len(s.switches), func(i int) bool { return s.switches[i].offset >= offset })
}

// Meet returns the version of the record at the offset first, and the offset before which the following ones have it
// too. If the log does not have that record, it and those up to last get the current version.
func (l *Log) Meet(split Split, first, last int64, current Version) (_ Version, until int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.splits[split]
	if first < s.end {
		next := max(1, s.before(first+1))
		if next == len(s.switches) {
			return s.switches[next-1].Version, s.end
		}
		return s.switches[next-1].Version, s.switches[next].offset
	}
	if len(s.switches) == 0 || s.switches[len(s.switches)-1].Version != current {
		s.switches = append(s.switches, versionSwitch{first, current})
	}
	if len(s.switches) > MaxSwitches && !l.keepAll {
		s.switches = s.switches[len(s.switches)-MaxSwitches:]
		l.gap = "the table has changed too often to remember the oldest versions"
	}
	s.end = last + 1
	l.splits[split] = s
	return current, s.end
}

// NoteGap records why the log lacks the versions of some records.
func (l *Log) NoteGap(why string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gap = why
}

// Encode returns a part of the log as a piece for Restore.
func (l *Log) Encode(part Extent) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := append(binary.AppendVarint([]byte{logFormat}, int64(len(l.gap))), l.gap...)
	byName := func(a, b Split) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Incarnation, b.Incarnation))
	}
	for _, split := range slices.SortedFunc(maps.Keys(part), byName) {
		s := l.splits[split]
		switches, last := s.switches[:s.before(part[split])], versionSwitch{}
		b = append(binary.AppendVarint(b, int64(len(split.Name))), split.Name...)
		b = appendNumbers(b, int64(split.Incarnation), part[split], int64(len(switches)))
		for _, next := range switches {
			b, last = appendNumbers(b, next.offset-last.offset, next.Number-last.Number, int64(next.Sum)), next
		}
	}
	return b
}

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return b
}

var errDamagedLog = errors.New("the checkpoint's log of lookup versions is damaged, or a newer weir has written it")

func decodeLog(piece []byte) (splits map[Split]splitLog, gap string, err error) {
	if len(piece) == 0 || piece[0] != logFormat {
		return nil, "", errDamagedLog
	}
	r := bytes.NewReader(piece[1:])
	number := func() int64 {
		n, failure := binary.ReadVarint(r)
		err = cmp.Or(err, failure)
		return n
	}
	text := func() string {
		n := number()
		b, _ := io.ReadAll(io.LimitReader(r, n))
		if int64(len(b)) != n {
			err = errDamagedLog
		}
		return string(b)
	}
	splits, gap = map[Split]splitLog{}, text()
	for r.Len() > 0 && err == nil {
		split, s, last := Split{text(), uint32(number())}, splitLog{end: number()}, versionSwitch{}
		for n := number(); n > 0 && err == nil; n-- {
			last = versionSwitch{last.offset + number(), Version{last.Number + number(), uint32(number())}}
			s.switches = append(s.switches, last)
		}
		if s.switches != nil { // they may all have been forgotten
			splits[split] = s
		}
	}
	if err != nil {
		return nil, "", errDamagedLog
	}
	return splits, gap, nil
}

// Restore adds the pieces of a checkpoint to the log. It returns the part of those in own that no piece goes beyond.
func (l *Log) Restore(own, others [][]byte) (Extent, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	owned, all := Extent{}, Extent{}
	for i, piece := range slices.Concat(own, others) {
		splits, gap, err := decodeLog(piece)
		if err != nil {
			return nil, err
		}
		l.gap = cmp.Or(l.gap, gap)
		for split, s := range splits {
			l.merge(split, s)
			all[split] = max(all[split], s.end)
			if i < len(own) {
				owned[split] = max(owned[split], s.end)
			}
		}
	}
	maps.DeleteFunc(owned, func(split Split, end int64) bool { return end < all[split] })
	return owned, nil
}

// merge keeps the longer of two logs of a split. They disagree only if two processes have decided about one record.
func (l *Log) merge(split Split, s splitLog) {
	was, known := l.splits[split]
	if known {
		from, to := max(was.switches[0].offset, s.switches[0].offset), min(was.end, s.end)
		common := func(s splitLog) []versionSwitch { return s.switches[s.before(min(from, to)):s.before(to)] }
		if !slices.Equal(common(was), common(s)) {
			l.gap = "some records have met two versions"
		}
	}
	if s.end > was.end {
		l.splits[split] = s
	}
}

// versions returns the versions in the log, oldest first, and why it lacks some, or "".
func (l *Log) versions() (all []Version, gap string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.splits {
		for _, at := range s.switches {
			all = append(all, at.Version)
		}
	}
	slices.SortFunc(all, func(a, b Version) int { return cmp.Compare(a.Number, b.Number) })
	return slices.Compact(all), l.gap
}
