package statetable

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/state"
)

// These follow from the format of stored rows and from the engine's limits.
const (
	timerBucketBits   = 24
	segmentBytes      = 4 << 10
	maxTimerNames     = math.MaxUint16
	maxBroadcastBytes = 2 << 20
)

// markerState is no state. A row of it is sorted for each typed row, so that a key which comes twice is found even
// if the two rows fill different columns.
const markerState dataflow.StateID = 0

// A writer turns the typed rows of one operator into stored rows.
type writer struct {
	*operator
	sorter     *state.Sorter
	extra      []byte // the broadcast state
	timerNames map[string]bool
}

// A place is where the stored rows of one typed row go.
type place struct {
	group int
	hash  uint32
	key   []byte
	pane  int64
}

func (p place) rowKey(id dataflow.StateID, key []byte) []byte {
	return dataflow.AppendRowKey(nil, p.group, id, p.hash, key)
}

func (p place) paneKey(id dataflow.StateID, pane int64) []byte {
	return dataflow.AppendPaneRowKey(nil, p.group, id, pane, p.hash, p.key)
}

// write adds a row that coerce has checked.
func (w *writer) write(row []any) error {
	rules := w.broadcast()
	if rules != nil && (row[keyColumn] == nil || row[rules.column] != nil) {
		return w.writeBroadcast(rules, row)
	}
	key, err := w.key.encode(row[keyColumn])
	if err != nil {
		return within("key", err)
	}
	at := place{hash: hashOf(key), key: key}
	at.group = dataflow.GroupOf(at.hash, w.keyGroups)
	if w.windowed {
		at.pane = row[startColumn].(time.Time).UnixMicro()
	}
	if err := w.sorter.Add(at.paneKey(markerState, at.pane), nil); err != nil {
		return err
	}
	for _, st := range w.states {
		if err := w.writeState(st, at, row); errors.As(err, new(*state.DuplicateError)) {
			return err
		} else if err != nil {
			return within(w.row.fields[st.column].name, err)
		}
	}
	return nil
}

func (w *writer) writeState(st *namedState, at place, row []any) error {
	if st.role == roleInternal || st.info.Kind == dataflow.TimerIndex {
		return nil
	}
	var timers []entry
	if st.timers != nil {
		timers, _ = row[st.timers.column].([]entry)
	}
	v := row[st.column]
	switch {
	case v == nil && len(timers) > 0:
		return errors.New("it is null, but the key has timers, which need it")
	case v == nil, st.role == roleTimers && len(timers) == 0:
		return nil
	case st.role == roleMap:
		return w.writeMap(st, at, v.([]entry))
	case st.role == roleList:
		return w.writeList(st, at, v.([]any))
	case st.role == roleWindow:
		var status int64
		if st.status != 0 {
			status, _ = row[st.status].(int64)
		}
		return w.sorter.Add(at.paneKey(st.info.ID, at.pane), st.appendCell(binary.AppendUvarint(nil, uint64(status)), v))
	case st.expiring:
		return w.sorter.Add(at.rowKey(st.info.ID, at.key), st.appendCell(nil, v))
	}
	stored, err := w.writeTimers(st, at, timers)
	if err != nil {
		return err
	}
	if st.role == roleTimers {
		v = st.valueType().zero()
	}
	return w.sorter.Add(at.rowKey(st.info.ID, at.key), st.appendCell(stored, v))
}

// appendCell appends a value as a row holds it, which may be with its expiry or in a struct.
func (s *namedState) appendCell(dst []byte, v any) []byte {
	if s.expiring {
		dst = binary.BigEndian.AppendUint64(dst, uint64(v.([]any)[1].(time.Time).UnixMicro()))
	}
	if s.expiring || s.wrapped() {
		v = v.([]any)[0]
	}
	return s.encode(dst, v)
}

func (s *namedState) encode(dst []byte, v any) []byte {
	return appendValue(append(dst, byte(s.current)), s.valueType(), v)
}

// writeTimers adds the index row that finds a key's timers, and returns the beginning of the key's own row.
func (w *writer) writeTimers(st *namedState, at place, timers []entry) ([]byte, error) {
	micros := func(e entry) int64 { return e.value.(time.Time).UnixMicro() }
	slices.SortFunc(timers, func(a, b entry) int {
		return cmp.Or(cmp.Compare(micros(a), micros(b)), strings.Compare(a.key.(string), b.key.(string)))
	})
	stored := binary.AppendUvarint(nil, uint64(len(timers)))
	for _, t := range timers {
		if w.timerNames[t.key.(string)] = true; len(w.timerNames) > maxTimerNames {
			return nil, fmt.Errorf("the timers have more than %d different names", maxTimerNames)
		}
		if micros(t) == dataflow.MaxTime {
			return nil, fmt.Errorf("timer %q is set to infinity", t.key)
		}
		stored = binary.AppendVarint(appendSized(stored, []byte(t.key.(string))), micros(t))
	}
	if len(timers) == 0 {
		return stored, nil
	}
	return stored, w.sorter.Add(at.paneKey(st.index.info.ID, micros(timers[0])>>timerBucketBits<<timerBucketBits), nil)
}

func (w *writer) writeMap(st *namedState, at place, entries []entry) error {
	for _, e := range entries {
		if w.normalized {
			e.key = normalize(e.key)
		}
		if st.keyedByContent() {
			e.key = st.contentOf(e.value.([]any))
		}
		key := appendValue(appendSized(nil, at.key), st.key, e.key)
		if err := w.sorter.Add(at.rowKey(st.info.ID, key), st.appendCell(nil, e.value)); err != nil {
			return err
		}
	}
	return nil
}

// keyedByContent reports whether a map holds the rows of a changelog. The key of such an entry is a hash of its
// stored bytes, so it changes when the row is edited or its schema gets another number.
func (s *namedState) keyedByContent() bool {
	t := s.valueType()
	return s.key.name == "content" && strings.HasPrefix(t.name, "member") && len(t.fields) == 3 && t.fields[1].name == "row"
}

func (s *namedState) contentOf(member []any) []byte {
	sum := sha256.Sum256(s.encode(nil, []any{int64(0), member[1], int64(0)}))
	return sum[:s.key.length]
}

func (w *writer) writeList(st *namedState, at place, values []any) error {
	if len(values) == 0 {
		return nil
	}
	header := appendSized(nil, at.key)
	var data []byte
	var segments uint32
	for _, v := range values {
		encoded := st.encode(nil, v)
		if len(data) > 0 && len(data)+len(encoded)+binary.MaxVarintLen32 > segmentBytes {
			key := binary.BigEndian.AppendUint32(bytes.Clone(header), segments)
			if err := w.sorter.Add(at.rowKey(st.info.ID, key), append([]byte{1}, data...)); err != nil {
				return err
			}
			data, segments = data[:0], segments+1
		}
		data = appendSized(data, encoded)
	}
	counts := binary.AppendUvarint(binary.AppendUvarint([]byte{0}, uint64(segments)), uint64(len(values)))
	return w.sorter.Add(at.rowKey(st.info.ID, header), append(counts, data...))
}

// writeBroadcast takes the one row that has no key and nothing but the broadcast state.
func (w *writer) writeBroadcast(st *namedState, row []any) error {
	name := w.row.fields[st.column].name
	for i, v := range row {
		switch {
		case i == keyColumn && v != nil:
			return within(name, errors.New("broadcast state belongs to no key: put it into a row whose key is null"))
		case (v == nil) == (i == st.column):
			return within("key", fmt.Errorf("it is null, which it may be only in a row with nothing but %s", name))
		}
	}
	if w.extra != nil {
		return within(name, errors.New("more than one row has broadcast state"))
	}
	w.extra = []byte{broadcastVersion}
	size := 0
	for _, e := range row[st.column].([]entry) {
		rule, micros := e.value.([]any), dataflow.MinTime
		if at, ok := rule[1].(time.Time); ok {
			micros = at.UnixMicro()
		}
		key, value := appendValue(nil, st.key, e.key), st.encode(nil, rule[0])
		w.extra = appendSized(binary.AppendVarint(appendSized(w.extra, key), micros), value)
		if size += len(key) + len(value); size > maxBroadcastBytes {
			return within(name, fmt.Errorf("broadcast state may take at most %d MiB", maxBroadcastBytes>>20))
		}
	}
	return nil
}

// explain names the key of a stored row that was written twice. It returns other errors as they are.
func (w *writer) explain(err error) error {
	twice, ok := errors.AsType[*state.DuplicateError](err)
	if !ok {
		return err
	}
	_, id := dataflow.RowGroup(twice.Key)
	st := w.find(func(st *namedState) bool { return st.info.ID == id })
	at, _ := dataflow.ParseRowKey(twice.Key, st == nil || st.info.Panes)
	switch {
	case st != nil && (st.role == roleMap || st.role == roleList):
		r := reader{rest: at.Key}
		return fmt.Errorf("key %s is in more than one row, or its %s has two entries with equal keys", w.keyText(r.sized()), st.info.Name)
	case w.windowed:
		return fmt.Errorf("key %s is in more than one row with the window_start %s", w.keyText(at.Key), time.UnixMicro(at.Pane).UTC().Format(time.RFC3339Nano))
	}
	return fmt.Errorf("key %s is in more than one row", w.keyText(at.Key))
}
