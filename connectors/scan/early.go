package scan

import (
	"slices"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// An earlyDecoder spares records from being parsed twice. The source needs their event times before the next
// operator makes rows of them, so it decodes them whole, and that operator finds the result here.
//
// It is only a cache. A record is identified by its memory, so an entry must go before a driver reuses that (loans.go).
type earlyDecoder[T any] struct {
	value  func(*T) []byte
	decode func([]T) (decoded, error)
	schema *column.Schema // of the rows; decode may add the column of the time
	time   int            // the index of that column

	mu      sync.Mutex
	entries [earlyBatches]earlyBatch
	next    int
	spare   [][]byte // the empty list of an entry that was taken
}

// earlyBatches is how many batches can wait. A subtask mostly takes its batch before it decodes another.
const earlyBatches = 64

type earlyBatch struct {
	decoded
	records [][]byte
}

// withEarlyDecoding returns the form with the function times, if the time field can be read together with the rows.
// A row must depend on nothing but the bytes that value returns.
func withEarlyDecoding[T any](s *Scan, f form[T], value func(*T) []byte, c codec[T]) form[T] {
	if t := s.Time; t == nil || t.Field == "" || t.Compute != nil {
		return f
	}
	schema, optional := s.decodedSchema()
	e := &earlyDecoder[T]{value: value, decode: f.decode, schema: schema, time: schema.Index(s.Time.Field)}
	if e.time < 0 {
		if schema.Index(record.Rest) >= 0 { // which must get the field
			return f
		}
		e.time = len(schema.Fields)
		wider, mayLack := *s, make([]bool, e.time+1)
		copy(mayLack, optional)
		mayLack[e.time] = true
		wider.Schema, wider.Optional = column.NewSchema(slices.Concat(s.Schema.Fields, timeSchema(s.Time.Field).Fields)...), mayLack
		e.decode = codecForm(&wider, c).decode
	} else if kind := schema.Fields[e.time].Type.Kind; kind != column.KindTimestamp && kind != column.KindTimestampNTZ {
		return f
	}
	decode := f.decode
	f.times, f.forget = e.times, e.forget
	f.decode = func(records []T) (decoded, error) {
		if d, ok := e.take(records); ok {
			return d, nil
		}
		return decode(records)
	}
	return f
}

// times decodes records and sets their times in microseconds. It reports false if one of them is rejected, because
// such a record may have a time all the same.
func (e *earlyDecoder[T]) times(records []T, times []int64) bool {
	d, err := e.decode(records)
	if err != nil {
		return false
	}
	ok, added := d.rejected == nil, e.time == len(e.schema.Fields)
	if ok {
		v := d.batch.Columns[e.time]
		for i := range times {
			if times[i] = v.Longs[i]; v.Null(i) {
				times[i] = NoTime.UnixMicro()
			}
		}
	} else if added { // the time may be all that was wrong
		return false
	}
	d.batch = &column.Batch{Schema: e.schema, Len: d.batch.Len, Columns: d.batch.Columns[:len(e.schema.Fields)]}
	entry := earlyBatch{d, slices.Grow(e.swapSpare(nil), len(records))}
	for i := range records {
		entry.records = append(entry.records, e.value(&records[i]))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.entries[e.next], e.next = entry, (e.next+1)%earlyBatches
	return ok
}

// take removes and returns the result for some records from the first on.
func (e *earlyDecoder[T]) take(records []T) (decoded, bool) {
	entry := e.remove(e.value(&records[0]))
	if len(entry.records) == 0 || len(entry.records) > len(records) {
		return decoded{}, false
	}
	for i, text := range entry.records {
		if !sameMemory(text, e.value(&records[i])) {
			return decoded{}, false
		}
	}
	clear(entry.records)
	e.swapSpare(entry.records[:0])
	return entry.decoded, true
}

func (e *earlyDecoder[T]) swapSpare(list [][]byte) [][]byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	list, e.spare = e.spare, list
	return list
}

// forget is form.forget.
func (e *earlyDecoder[T]) forget(lines []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.entries {
		have := e.entries[i].records
		if len(have) > 0 && isWithin(have[0], lines) {
			e.entries[i] = earlyBatch{}
		}
	}
}

func (e *earlyDecoder[T]) remove(first []byte) (entry earlyBatch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.entries {
		if have := e.entries[i].records; len(have) > 0 && sameMemory(have[0], first) {
			entry, e.entries[i] = e.entries[i], earlyBatch{}
			break
		}
	}
	return entry
}

func sameMemory(a, b []byte) bool {
	return len(a) == len(b) && unsafe.SliceData(a) == unsafe.SliceData(b)
}
