package scan

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/debezium"
	"github.com/weirstream/weir/formats/record"
)

// A form says how records of the Go type T become rows.
type form[T any] struct {
	// decode converts at least one record, from the first on. Its error fails the job.
	decode func(records []T) (decoded, error)
	// time returns the function that reads a timestamp field of one record.
	time func(field string) func(T) time.Time
	// times, unless it is nil, is for stream.TimeRule.InBatches with the field of the scan's event time.
	times func(records []T, times []int64) bool
	// text returns a record as a dead letter holds it.
	text func(rec *T) string
	// origins returns the provenance of each record, or nil if none is wanted.
	origins func(records []T) []record.Origin
	// describe returns a record for Metadata.Append, and may use scratch for it. If it is nil, the values of metadata
	// columns come from decode.
	describe func(rec *T, scratch *spec.Record) *spec.Record
	// kind is nil if all records are inserts.
	kind kindOf[T]
	// envelopes returns the key and the headers of each record. It is nil if they are not wanted.
	envelopes func(records []T) []record.Envelope
	// forget, unless it is nil, drops what times has cached for the records of a buffer.
	forget func(lines []byte)
	// release ends the use of some records, and lend is its spi.Hook.Lend. Both are nil if rows may point into records.
	release func(records []T)
	lend    func(lines []byte, reuse func())
}

// decoded is the result for some records. Each of them either has rows in the batch or is rejected.
type decoded struct {
	batch    *column.Batch
	rejected []rejection // in the order of the records

	changes   []change       // by row, for change events; other records have one row each
	positions *column.Vector // by row; nil without Scan.Positions

	filtered bool // only the rows in kept are complete; no record is rejected then
	kept     []int32
}

// A change says which record a row comes from, and what it does.
type change struct {
	record int
	kind   dataflow.ChangeKind
	source []byte // as in spec.ChangeSourceHeader; nil unless metadata or Scan.Orders needs it
}

// describe returns the record r in scratch, with what only its decoded event says.
func (c change) describe(r, scratch *spec.Record) *spec.Record {
	*scratch = *r
	scratch.Change = c.kind
	if c.source != nil {
		scratch.Headers = append(slices.Clip(r.Headers), spec.Header{Key: spec.ChangeSourceHeader, Value: c.source})
	}
	return scratch
}

// records returns how many records were decoded.
func (d decoded) records() int {
	n := d.batch.Len + len(d.rejected)
	for i := 1; i < len(d.changes); i++ {
		if d.changes[i].record == d.changes[i-1].record {
			n--
		}
	}
	return n
}

type rejection struct {
	record int
	text   string
	why    error
}

// accepted yields each row of the batch with the index of its record.
func (d decoded) accepted() iter.Seq2[int, int] {
	return func(yield func(row, record int) bool) {
		skipped := 0
		for row := range d.batch.Len {
			for skipped < len(d.rejected) && d.rejected[skipped].record == row+skipped {
				skipped++
			}
			i := row + skipped
			if d.changes != nil {
				i = d.changes[row].record
			}
			if !yield(row, i) {
				return
			}
		}
	}
}

// convert decodes records and fills the metadata columns.
func (f form[T]) convert(s *Scan, records []T) (decoded, error) {
	d, err := f.decode(records)
	if err != nil || len(s.Input.Metadata) == 0 {
		return d, err
	}
	var scratch spec.Record
	for _, m := range s.Input.Metadata {
		at := s.Schema.Index(m.Column)
		if at < 0 || f.describe == nil {
			continue
		}
		v := column.NewVector(s.Schema.Fields[at].Type)
		for row, i := range d.accepted() {
			r := f.describe(&records[i], &scratch)
			if d.changes != nil {
				r = d.changes[row].describe(r, &scratch)
			}
			m.Append(v, r)
		}
		d.batch.Columns[at] = v
	}
	d.batch.Schema = s.Schema
	return d, nil
}

// setOrders sets the Order of the origins of decoded records.
func (f form[T]) setOrders(d decoded, records []T, origins []record.Origin) {
	var scratch spec.Record
	for row, i := range d.accepted() {
		r := f.describe(&records[i], &scratch)
		source := r.Header(spec.ChangeSourceHeader)
		if d.changes != nil {
			source = d.changes[row].source
		}
		origins[i].Order = string(debezium.OrderOf(source, r.Split, r.Time))
	}
}

// decodedSchema returns what a decoder reads from records. In the place of a metadata column it has one that takes any
// value, so that a field of the same name is neither refused nor passed on beside the metadata.
func (s *Scan) decodedSchema() (*column.Schema, []bool) {
	if len(s.Input.Metadata) == 0 {
		return s.Schema, s.Optional
	}
	fields, optional := slices.Clone(s.Schema.Fields), make([]bool, len(s.Schema.Fields))
	copy(optional, s.Optional)
	for _, m := range s.Input.Metadata {
		i := s.Schema.Index(m.Column)
		if i < 0 {
			continue
		}
		optional[i] = true
		if !s.Test {
			fields[i] = column.Col(m.Column, column.VariantType())
		}
		fields[i] = cell.Strict(fields[i])
	}
	return &column.Schema{Fields: fields}, optional
}

func noOrigins[T any]([]T) []record.Origin { return nil }

// recordForm is the form of a driver that fills spec.Records.
func recordForm(s *Scan, located bool) form[spec.Record] {
	var kind kindOf[spec.Record]
	if s.Changes {
		kind = func(r *spec.Record) dataflow.ChangeKind { return r.Change }
	}
	self := func(r *spec.Record) *spec.Record { return r }
	f := bytesForm(s, valueOrKey, codec[spec.Record]{object: recordObject(s), kind: kind, record: self})
	if s.Envelopes {
		f.envelopes = envelopesOf
	} else if s.readsPlainJSON() && kind == nil { // the JSON reader copies all values
		l := &loans{forget: f.forget}
		f.lend, f.release = l.lend, l.release
	}
	f.describe = func(r, _ *spec.Record) *spec.Record { return r }
	if !located {
		return f
	}
	f.origins = func(records []spec.Record) []record.Origin {
		origins := make([]record.Origin, len(records))
		for i := range records {
			r := &records[i]
			origins[i] = record.Origin{Source: s.Source, Split: r.Split, Offset: r.Offset}
			if s.Incarnations && r.Header(spec.IncarnationHeader) != nil {
				origins[i].Incarnation = binary.BigEndian.Uint32(r.Header(spec.IncarnationHeader))
			}
			switch {
			case !s.Input.Source.Ticks:
			case i > 0 && records[i-1].Time == r.Time && records[i-1].Split == r.Split:
				origins[i].Split = origins[i-1].Split
			default:
				origins[i].Split = WithTick(r.Split, time.UnixMicro(r.Time))
			}
		}
		return origins
	}
	return f
}

// textForm is the form of records that no driver has made.
func textForm[T any](s *Scan, value func(*T) []byte) form[T] {
	c := codec[T]{object: objectOrFormatted(s, value), parse: lineParser(s.Input), kind: kindInText(s, value)}
	return codecForm(s, c)
}

// testForm is the form of the records that a test gives.
func testForm(s *Scan) form[[]byte] {
	value := func(text *[]byte) []byte { return *text }
	f := textForm(s, value)
	if !s.Provenance {
		return f
	}
	split := "given"
	if s.Input.Source.Ticks {
		split = WithTick(split, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	}
	f.origins = func(records [][]byte) []record.Origin {
		origins := make([]record.Origin, len(records))
		for i := range origins {
			origins[i] = record.Origin{Source: s.Source, Split: split, Offset: int64(i)}
		}
		return origins
	}
	return f
}

// letterForm is the form of dead letters that are replayed.
func letterForm[T any](s *Scan, letter Letter[T]) form[T] {
	value := func(l *T) []byte {
		text, _ := letter(l)
		return []byte(text)
	}
	f := textForm(s, value)
	f.origins = func(letters []T) []record.Origin {
		origins := make([]record.Origin, len(letters))
		for i := range letters {
			_, origins[i] = letter(&letters[i])
		}
		return origins
	}
	f.describe = func(l *T, scratch *spec.Record) *spec.Record {
		_, from := letter(l)
		*scratch = spec.Record{Split: from.Split, Offset: from.Offset, Change: f.kind.of(l)}
		if address, tick, ok := CutTick(from.Split); ok && s.Input.Source.Ticks {
			scratch.Split, scratch.Time = address, tick.UnixMicro()
		}
		return scratch
	}
	return f
}

// TickMark stands in the split of a polled record between its address and the time of the poll.
const TickMark = " at "

// WithTick returns the split of a record that was read from an address at a time.
func WithTick(address string, tick time.Time) string {
	return address + TickMark + tick.UTC().Format(time.RFC3339)
}

// CutTick undoes WithTick. ok is false for any other split.
func CutTick(split string) (address string, tick time.Time, ok bool) {
	i := strings.LastIndex(split, TickMark)
	if i < 0 {
		return split, time.Time{}, false
	}
	tick, err := time.Parse(time.RFC3339, split[i+len(TickMark):])
	if err != nil {
		return split, time.Time{}, false
	}
	return split[:i], tick, true
}
