package statetable

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/state"
)

// maxRowBytes bounds the stored state of one key, which is held in memory as one row.
const maxRowBytes = 64 << 20

// A source reads the rows of one operator from a checkpoint.
type source struct {
	*operator
	manifest *checkpoint.Manifest
	snapshot *state.Snapshot
}

// openSource returns a source, which the caller closes.
func openSource(from *checkpoint.Source, name dataflow.OperatorID) (*source, error) {
	o, err := operatorOf(from.Manifest, name)
	if err != nil {
		return nil, err
	}
	return &source{o, from.Manifest, snapshotOf(from, name)}, nil
}

func snapshotOf(from *checkpoint.Source, name dataflow.OperatorID) *state.Snapshot {
	wait := objstore.Backoff{Sleep: clock.Sleeper(clock.Wall())}
	read := func(ctx context.Context, object string, p []byte, offset int64) error {
		err := wait.Do(ctx, func() error { return objstore.ReadAt(ctx, from.Objects.Store, object, p, offset) })
		if errors.Is(err, objstore.ErrNotFound) && from.Manifest.Kind != checkpoint.Savepoint {
			return fmt.Errorf("%w: retention may have deleted checkpoint %d meanwhile, so read a savepoint instead", err, from.Manifest.Epoch)
		}
		return err
	}
	return state.NewSnapshot(filesOf(from.Manifest, name), read)
}

func (s *source) close() { _ = s.snapshot.Close() } // it has only read

// filesOf returns the files of the parts that ran an operator, cut to the key groups of each part.
func filesOf(m *checkpoint.Manifest, name dataflow.OperatorID) (files []dataflow.FileRef) {
	for _, p := range m.Parts {
		if _, ran := p.Operators[name]; !ran {
			continue
		}
		for _, f := range p.Files {
			if f.Groups = f.Groups.Intersect(p.Groups); f.Groups.Len() > 0 {
				files = append(files, f)
			}
		}
	}
	return files
}

// scanPrefix opens a cursor over the rows whose keys begin with a prefix, which is not all 0xff.
func (s *source) scanPrefix(ctx context.Context, prefix []byte) (*state.Rows, error) {
	end := bytes.Clone(prefix)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return s.snapshot.Scan(ctx, prefix, end)
}

// A cursor is the next stored row of one state.
type cursor struct {
	state *namedState
	rows  *state.Rows
	at    dataflow.RowKey
	valid bool
}

func (c *cursor) next() error {
	if c.valid = c.rows.Next(); !c.valid {
		return c.rows.Close()
	}
	var ok bool
	if c.at, ok = dataflow.ParseRowKey(c.rows.Key, c.state.info.Panes); !ok {
		return errDamaged
	}
	return nil
}

func (c *cursor) before(other *cursor) bool {
	return c.at.Pane < other.at.Pane || c.at.Pane == other.at.Pane && c.at.Hash < other.at.Hash
}

// scan calls each with the rows of a key group and their stored sizes. With a key, it reads only the rows of that.
func (s *source) scan(ctx context.Context, group int, key []byte, each func(row []any, size int) error) (err error) {
	var cursors []*cursor
	defer func() {
		for _, c := range cursors {
			err = cmp.Or(err, c.rows.Close())
		}
	}()
	for _, st := range s.states {
		if st.role == roleInternal || st.role == roleBroadcast || st.info.Kind == dataflow.TimerIndex {
			continue
		}
		prefix := dataflow.AppendRowPrefix(nil, group, st.info.ID)
		if key != nil && !st.info.Panes {
			prefix = binary.BigEndian.AppendUint32(prefix, hashOf(key))
		}
		rows, err := s.scanPrefix(ctx, prefix)
		if err != nil {
			return err
		}
		cursors = append(cursors, &cursor{state: st, rows: rows})
		if err := cursors[len(cursors)-1].next(); err != nil {
			return err
		}
	}
	for {
		var least *cursor
		for _, c := range cursors {
			if c.valid && (least == nil || c.before(least)) {
				least = c
			}
		}
		if least == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		rows, err := s.gather(cursors, least.at.Pane, least.at.Hash, key)
		for i := 0; err == nil && i < len(rows); i++ {
			err = s.finish(rows[i], each)
		}
		if err != nil {
			return err
		}
	}
}

// A partialRow is the row of a key while its stored rows are read.
type partialRow struct {
	key    []byte
	values []any
	tails  map[*namedState][]any // of lists: what the header holds, which comes after all segments
	size   int
}

// gather reads the stored rows of one pane and hash. They are of one key, unless hashes collide.
func (s *source) gather(cursors []*cursor, pane int64, hash uint32, only []byte) (rows []*partialRow, err error) {
	for _, c := range cursors {
		for c.valid && c.at.Pane == pane && c.at.Hash == hash {
			key, rest := c.at.Key, reader{}
			if c.state.role == roleMap || c.state.role == roleList {
				rest.rest = key
				key = rest.sized()
			}
			if only == nil || bytes.Equal(key, only) {
				i := slices.IndexFunc(rows, func(r *partialRow) bool { return bytes.Equal(r.key, key) })
				if i < 0 {
					i, rows = len(rows), append(rows, s.newRow(key, pane))
				}
				if err := cmp.Or(rest.err, s.add(rows[i], c.state, rest.rest, c.rows.Value)); err != nil {
					return nil, fmt.Errorf("state %q of key %s: %w", c.state.info.Name, s.keyText(key), err)
				}
			}
			if err := c.next(); err != nil {
				return nil, err
			}
		}
	}
	return rows, nil
}

func (s *source) newRow(key []byte, pane int64) *partialRow {
	r := &partialRow{key: bytes.Clone(key), values: make([]any, len(s.row.fields))}
	if s.windowed {
		r.values[startColumn] = time.UnixMicro(pane).UTC()
	}
	return r
}

// keyText returns an encoded key for messages.
func (o *operator) keyText(key []byte) string {
	v, err := o.key.decode(key)
	if err != nil {
		return fmt.Sprintf("0x%x", key)
	}
	return string(appendJSON(nil, o.key.valueType(), v))
}

// finish passes a row on, unless all of its state has expired.
func (s *source) finish(r *partialRow, each func(row []any, size int) error) (err error) {
	for st, tail := range r.tails {
		segments, _ := r.values[st.column].([]any)
		r.values[st.column] = append(segments, tail...)
	}
	if s.find(func(st *namedState) bool { return st.role != roleInternal && r.values[st.column] != nil }) == nil {
		return nil
	}
	if r.values[keyColumn], err = s.key.decode(r.key); err != nil {
		return fmt.Errorf("key 0x%x: %w", r.key, err)
	}
	return each(r.values, r.size)
}

// add puts a stored row into the row of its key. entryKey is what follows the key in a map or a list.
func (s *source) add(row *partialRow, st *namedState, entryKey, stored []byte) error {
	if row.size += len(entryKey) + len(stored) + 1; row.size > maxRowBytes {
		return fmt.Errorf("the key has more than %d MiB of state, which is the limit of a row", maxRowBytes>>20)
	}
	r := &reader{rest: stored}
	var expires time.Time
	switch {
	case st.role == roleList:
		return row.addSegment(st, r)
	case st.expiring:
		if expires = time.UnixMicro(int64(r.word(8))).UTC(); r.err == nil && expires.UnixMicro() <= s.manifest.TimeMicros {
			return nil
		}
	case st.role == roleWindow:
		if status := r.uvarint(); st.status != 0 {
			row.values[st.status] = int64(status)
		}
	case st.role != roleMap:
		if timers := r.timers(); timers != nil && st.timers != nil {
			row.values[st.timers.column] = timers
		}
	}
	if st.role == roleTimers {
		return r.err
	}
	v, err := st.decode(r.rest)
	if st.expiring {
		v = []any{v, expires}
	} else if st.wrapped() {
		v = []any{v}
	}
	if st.role == roleMap {
		k := &reader{rest: entryKey}
		entries, _ := row.values[st.column].([]entry)
		v = append(entries, entry{k.value(st.key, 0), v})
		err = cmp.Or(err, k.end())
	}
	row.values[st.column] = v
	return err
}

func (r *reader) timers() (timers []entry) {
	for n := r.uvarint(); n > 0 && r.err == nil; n-- {
		timers = append(timers, entry{string(r.sized()), time.UnixMicro(r.varint()).UTC()})
	}
	return timers
}

func (row *partialRow) addSegment(st *namedState, r *reader) error {
	isHeader := r.word(1) == 0
	values, _ := row.values[st.column].([]any)
	if isHeader {
		r.uvarint() // the numbers of segments and of values
		r.uvarint()
	}
	for len(r.rest) > 0 {
		v, err := st.decode(r.sized())
		if err != nil {
			return err
		}
		values = append(values, v)
	}
	if !isHeader {
		row.values[st.column] = values
	} else if row.tails == nil {
		row.tails = map[*namedState][]any{st: values}
	} else {
		row.tails[st] = values
	}
	return r.err
}

// decode reads a schema number and a value, and returns the value as the job would see it now.
func (s *namedState) decode(b []byte) (any, error) {
	if len(b) == 0 || int(b[0]) >= len(s.stored) {
		return nil, errDamaged
	}
	r := reader{rest: b[1:]}
	v := r.value(s.stored[b[0]], 0)
	if err := r.end(); err != nil || int(b[0]) == s.current {
		return v, err
	}
	return evolve(v, s.stored[b[0]], s.valueType())
}

// broadcastVersion is the first byte of broadcast state in a manifest.
const broadcastVersion = 1

// broadcastEntries returns the broadcast state, or nil if there is none.
func (s *source) broadcastEntries() (entries []entry, err error) {
	st := s.broadcast()
	for _, p := range s.manifest.Parts {
		r := reader{rest: p.Operators[s.def.Name].Extra}
		if st == nil || len(r.rest) == 0 {
			continue
		}
		if version := r.word(1); version != broadcastVersion {
			return nil, fmt.Errorf("broadcast state %q has version %d: use a newer weir", st.info.Name, version)
		}
		for len(r.rest) > 0 {
			k := reader{rest: r.sized()}
			key := k.value(st.key, 0)
			var at any
			if micros := r.varint(); micros != dataflow.MinTime {
				at = time.UnixMicro(micros).UTC()
			}
			value, err := st.decode(r.sized())
			if err := cmp.Or(k.end(), err); err != nil {
				return nil, fmt.Errorf("broadcast state %q: %w", st.info.Name, err)
			}
			entries = append(entries, entry{key, []any{value, at}})
		}
	}
	return entries, nil
}

const (
	sampledRows    = 100
	earliestExpiry = 1_500_000_000_000_000 // in 2017
)

// inferExpiry finds out which states have a TTL, if an older version did not record that. Their rows begin with a
// time, so a sample of some key groups tells.
func (s *source) inferExpiry(ctx context.Context, groups dataflow.KeyGroups) error {
	if s.def.Layout != nil {
		return nil
	}
	for _, st := range s.states[1:] {
		if st.role != roleValue && st.role != roleMap {
			continue
		}
		sampled, plain, expiring := 0, true, true
		for g := groups.From; g < groups.To && sampled < sampledRows; g++ {
			rows, err := s.scanPrefix(ctx, dataflow.AppendRowPrefix(nil, g, st.info.ID))
			if err != nil {
				return err
			}
			for ; sampled < sampledRows && rows.Next(); sampled++ {
				plain, expiring = plain && st.fitsPlain(rows.Value), expiring && st.fitsExpiring(rows.Value)
			}
			if err := rows.Close(); err != nil {
				return err
			}
		}
		if sampled > 0 && plain && expiring {
			return fmt.Errorf("an older weir did not record whether state %q has a TTL, and its rows could mean either: upgrade the job and take a new checkpoint", st.info.Name)
		}
		st.expiring = sampled > 0 && expiring
	}
	s.layOut()
	return nil
}

func (s *namedState) fitsPlain(stored []byte) bool {
	r := reader{rest: stored}
	if s.role == roleValue && r.uvarint() != 0 { // such a state has no timers
		return false
	}
	_, err := s.decode(r.rest)
	return err == nil
}

func (s *namedState) fitsExpiring(stored []byte) bool {
	r := reader{rest: stored}
	if int64(r.word(8)) < earliestExpiry {
		return false
	}
	_, err := s.decode(r.rest)
	return err == nil
}
