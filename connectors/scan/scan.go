// Package scan reads any source as rows with a given schema. It hides from its callers whether the connector yields
// JSON, Avro, text or columns, and what the connector needs to report provenance and metadata.
//
// A source becomes two operators: one that has the name of the source and runs its driver, and "NAME fields", which
// makes the rows. Stored graphs contain these names.
//
// Concurrency: a Scan must not change after it was added to a graph. Durability: none.
package scan

import (
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A Scan says what is wanted of a source.
type Scan struct {
	Source string      // its name in provenance
	Input  *spec.Input // for Replay, the zero Input stands for JSON objects

	// Schema has the wanted columns, which may include those of Input.Metadata. A timestamp of the metadata may be
	// wanted without a time zone. The column record.Rest takes all other fields.
	Schema   *column.Schema
	Optional []bool // by column: a record may lack the field; nil if none may

	// Format is that of the values of records, if the Input does not decide it. KeyFormat, unless it is nil, is that of
	// their keys. A key is read only for the fields that the value lacks, and in a tombstone.
	Format, KeyFormat *record.Format
	Zone              string // of times that name none, unless there is a Format; "" for UTC

	Time *EventTime // nil if the rows have no event time
	// TimeColumn, unless it is nil, makes the source of a table follow the watermarks of the table's writers.
	TimeColumn *progress.Column

	// Changes gives rows their change kind. A delete may then lack any field, and a truncation is rejected.
	Changes bool
	// ByKey says that the events of the Format record.Debezium apply by key, so that an update needs no old row. Their
	// rows always have change kinds.
	ByKey bool
	// Events, with Changes or ByKey, makes an insert of each change, and leaves out the old row of an update.
	Events bool
	// Positions appends PositionField to the rows of Debezium's events. A truncation is then a delete without values.
	Positions bool
	// Orders gives rows their Origin, with its Order.
	Orders bool
	// Capture, unless it is nil, is passed to the source. If it has Truncates, a truncation is an excluded delete without
	// values.
	Capture *spec.Capture
	// Envelopes gives rows the key and the headers of their records.
	Envelopes bool
	// CatchUp gives the source the spi.CatchUpHook.
	CatchUp bool
	// MicroBatches gives it the spi.MicroBatchHook.
	MicroBatches bool

	// Share, unless it is nil, adds operators between the source of a table and "NAME fields". Unordered gives the
	// source the spec.UnorderedHook.
	Share     func(stream.Stream[record.Row]) stream.Stream[record.Row]
	Unordered bool

	Prefilter *Prefilter // may be nil

	// Incarnations, with Provenance, fills that field of an Origin.
	Incarnations bool

	Provenance bool            // rows get their Origin
	Sample     func(n int) int // returns how many of the next n rows are sampled; may be nil

	// Test says that a test pushes the records, as []byte, in place of the driver. They are JSON objects, which may have
	// values for metadata columns, or lines for a source of text.
	Test bool

	// Reject gets each record that does not fit the schema. Its error fails the job. Uses are the tags that it emits to.
	Reject func(out stream.Emitter[record.Row], text string, from *record.Origin, why error) error
	Uses   []stream.Use
	// Undecodable gets the records that the driver itself rejects, if it can reject any. If it is nil, they fail the job.
	Undecodable func(stream.Stream[stream.Rejected])
}

// An EventTime is the rule for the event time and the watermark of a source.
type EventTime struct {
	Field       string        // a timestamp field of the records; "" for the time that the driver gives them
	Lag         time.Duration // by which the watermark trails
	Idle        time.Duration // after which a silent split no longer holds the watermark back
	FollowClock time.Duration // if not 0, replaces Idle: after this silence the watermark follows the clock
	MaxAhead    time.Duration // of the clock; 0 for the default

	// Compute, unless it is nil, gives the value of Field. It returns the time of a batch of one row with the columns Reads.
	Compute func(row *column.Batch) time.Time
	Reads   *column.Schema
	// Missing, unless it is nil, is the reason for which a record without a time is rejected.
	Missing error

	// Accept reports whether a row may advance the watermark. If it is set, records that do not fit the schema may not.
	Accept func(record.Row) bool
}

// NoTime is the event time of a record whose time field is missing, null or unreadable. It is not 0, which records do
// have, and sinks that keep milliseconds write it as 0.
var NoTime = time.UnixMicro(1)

// Read adds the operators name and name+" fields" to a graph and returns the rows.
func (s *Scan) Read(g *stream.Graph, name string) stream.Stream[record.Row] {
	located := s.Provenance || s.Orders || s.Input.WholeFiles
	switch {
	case s.Test:
		return read(s, g, name, testForm)
	case s.Input.Encoding == spec.ColumnBatches, s.driverReadsCSV():
		return read(s, g, name, columnForm)
	case s.Input.Avro,
		s.Input.Source.Records && (located || len(s.Input.Metadata) > 0 || s.Changes || s.Envelopes || s.Format != nil):
		return read(s, g, name, func(s *Scan) form[spec.Record] { return recordForm(s, located) })
	}
	value := func(value *[]byte) []byte { return *value }
	return read(s, g, name, func(s *Scan) form[[]byte] {
		return bytesForm(s, value, codec[[]byte]{object: formatted(s, value)})
	})
}

func read[T any](s *Scan, g *stream.Graph, name string, formOf func(*Scan) form[T]) stream.Stream[record.Row] {
	f := formOf(s)
	source := stream.Source[T]{Kind: s.Input.Source.Kind, Options: s.Input.Options, Format: s.Input.Format}
	if s.Input.Source.Deletes {
		source.Hooks = []stream.Hook{{Name: spec.EventsHook, Elem: reflect.TypeFor[T]()}}
		if s.Changes {
			source.Hooks[0].Name = spec.ChangesHook
		}
	}
	if s.appliesTombstones() {
		source.Hooks = append(source.Hooks, stream.Hook{Name: spec.TombstoneHook, Elem: spec.RecordType, Bytes: s.appendKey})
	}
	if s.Input.Source.Decodes {
		hook, err := s.decoding().Hook(reflect.TypeFor[T]())
		source.Hooks, source.Err = append(source.Hooks, hook), err
	}
	if s.Input.Source.Versioned {
		hook, err := spec.WantedColumnsHook(reflect.TypeFor[T](), s.storedColumns())
		source.Hooks, source.Err = append(source.Hooks, hook), err
	}
	for _, name := range s.hookedMetadata() {
		source.Hooks = append(source.Hooks, stream.Hook{Name: spec.MetadataHook + name, Elem: reflect.TypeFor[T]()})
	}
	if s.Capture != nil {
		source.Hooks = append(source.Hooks, s.Capture.Hook(reflect.TypeFor[T]()))
	}
	if s.TimeColumn != nil {
		source.Hooks = append(source.Hooks, spec.TimeColumnHook(reflect.TypeFor[T](), *s.TimeColumn))
	}
	if s.Input.Options[spec.FollowOption] != "" && !s.Provenance && len(s.Input.Metadata) == 0 {
		source.Hooks = append(source.Hooks, stream.Hook{Name: spec.NoOriginsHook, Elem: reflect.TypeFor[T]()})
	}
	if s.Incarnations {
		source.Hooks = append(source.Hooks, stream.Hook{Name: spec.IncarnationHook, Elem: reflect.TypeFor[T]()})
	}
	if s.MicroBatches {
		source.Hooks = append(source.Hooks, stream.Hook{Name: spi.MicroBatchHook, Elem: reflect.TypeFor[T]()})
	}
	if s.Unordered {
		source.Hooks = append(source.Hooks, stream.Hook{Name: spec.UnorderedHook, Elem: reflect.TypeFor[T]()})
	}
	if s.CatchUp {
		source.Hooks = append(source.Hooks, stream.Hook{Name: spi.CatchUpHook, Elem: reflect.TypeFor[T]()})
	}
	if f.lend != nil {
		source.Hooks = append(source.Hooks, stream.Hook{Name: "lend", Elem: reflect.TypeFor[T](), Lend: f.lend})
	}
	if s.Input.Source.Replayable {
		source.Hooks = append(source.Hooks, eraseHook(s, f))
	}
	records := stream.Read(g, name, source, timeRules(s, f, formOf)...)
	if s.Undecodable != nil && s.Input.Source.BadRecords {
		s.Undecodable(stream.Rejects(records))
	}
	if share, ok := any(s.Share).(func(stream.Stream[T]) stream.Stream[T]); ok && share != nil {
		records = share(records)
	}
	return rows(s, records, name+" fields", f)
}

// storedColumns returns the wanted columns that a table can have.
func (s *Scan) storedColumns() []column.Field {
	return slices.DeleteFunc(slices.Clone(s.Schema.Fields), func(f column.Field) bool {
		isMetadata := slices.ContainsFunc(s.Input.Metadata, func(m spec.MetadataColumn) bool { return m.Column == f.Name })
		return isMetadata || f.Name == record.Rest
	})
}

// hookedMetadata returns the names for spec.MetadataHook.
func (s *Scan) hookedMetadata() (names []string) {
	for _, m := range s.Input.Metadata {
		if s.Input.Avro || m.Name == spec.Timestamp {
			names = append(names, m.Name)
		}
	}
	if s.Input.Avro && (s.Positions || s.Orders) {
		names = append(names, spec.ChangeSource)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// timeOf returns the function that gives the time of one record, or NoTime.
func timeOf[T any](s *Scan, t *EventTime, formOf func(*Scan) form[T]) func(T) time.Time {
	if t.Compute == nil {
		return formOf(s).time(t.Field)
	}
	narrow := *s
	narrow.Positions, narrow.Orders, narrow.Prefilter = false, false, nil
	narrow.Schema, narrow.Optional = t.Reads, slices.Repeat([]bool{true}, len(t.Reads.Fields))
	f := formOf(&narrow)
	return func(rec T) time.Time {
		d, err := f.convert(&narrow, []T{rec})
		if err != nil || d.batch.Len == 0 {
			return NoTime
		}
		if d.batch.Len > 1 { // an update has the time of its new row
			d.batch = d.batch.Slice(d.batch.Len-1, d.batch.Len)
		}
		return t.Compute(d.batch)
	}
}

func timeRules[T any](s *Scan, f form[T], formOf func(*Scan) form[T]) []stream.TimeRule[T] {
	t := s.Time
	if t == nil {
		return nil
	}
	rule := stream.RecordTime[T](t.Lag)
	if t.Field != "" {
		rule = stream.EventTime(timeOf(s, t, formOf), t.Lag).InBatches(f.times)
	}
	if t.FollowClock > 0 {
		rule = rule.FollowClock(t.FollowClock)
	} else {
		rule = rule.Idle(t.Idle).KeepLag()
	}
	if t.Accept != nil {
		rule = rule.Only(func(rec T) bool {
			one := []T{rec}
			d, err := f.convert(s, one)
			return err == nil && len(d.rejected) == 0 && t.Accept(record.Row{Batch: d.batch, From: at(f.origins(one), 0)})
		})
	}
	return []stream.TimeRule[T]{rule.Ahead(t.MaxAhead)}
}

// rows adds the operator that makes rows of records.
func rows[T any](s *Scan, records stream.Stream[T], name string, f form[T]) stream.Stream[record.Row] {
	tombstones := s.Input.Source != nil && s.Input.Source.Keyed && !s.readsEvents() // its deletes are no records
	inserts := !s.readsEvents() && !s.rejectsUntimed()
	positioned := &column.Schema{Fields: append(slices.Clip(s.Schema.Fields), PositionField)}
	counts := s.newTally()
	return stream.ProcessMany(records, name, func(out stream.Emitter[record.Row], records []T) error {
		counts.sample(len(records), func(i int) string { return f.text(&records[i]) }, out.Count)
		var envelopes []record.Envelope
		if f.envelopes != nil {
			envelopes = f.envelopes(records)
		}
		origins := f.origins(records)
		if s.Sample != nil && origins != nil {
			for i := range s.Sample(len(origins)) {
				origins[i].Sampled = true
			}
		}
		for first := 0; first < len(records); {
			d, err := f.convert(s, records[first:])
			if err != nil {
				return err
			}
			counts.addRescued(d, out.Count)
			if s.Orders && origins != nil && f.describe != nil {
				f.setOrders(d, records[first:], origins[first:])
			}
			if d.positions != nil {
				d.batch.Schema, d.batch.Columns = positioned, append(d.batch.Columns, d.positions)
			}
			if inserts && d.rejected == nil && d.changes == nil && f.kind.onlyInserts(records[first:][:d.batch.Len]) {
				d.emitInserts(out, first, origins, envelopes)
				first += d.batch.Len
				continue
			}
			for _, r := range d.rejected {
				out.For(first + r.record)
				if f.kind.of(&records[first+r.record]) == dataflow.Delete {
					r.text = string(jsoncodec.MarkDelete([]byte(r.text)))
				}
				if err := s.Reject(out, r.text, at(origins, first+r.record), r.why); err != nil {
					return err
				}
			}
			for row, i := range d.accepted() {
				if s.Events && f.kind.of(&records[first+i]) == dataflow.UpdateBefore {
					continue
				}
				out.For(first + i)
				if s.rejectsUntimed() && out.Time().Equal(NoTime) {
					if err := s.Reject(out, f.text(&records[first+i]), at(origins, first+i), s.Time.Missing); err != nil {
						return err
					}
					continue
				}
				kind := f.kind.of(&records[first+i])
				truncates := kind == spec.Truncate && s.Capture != nil
				if d.changes != nil {
					kind = d.changes[row].kind
				} else if kind == spec.Truncate {
					kind = dataflow.Delete
				}
				if s.Events {
					kind = dataflow.Insert
				}
				out.Emit(record.Row{
					Batch: d.batch, At: int32(row), Change: kind, Excluded: truncates || tombstones && kind == dataflow.Delete,
					From: at(origins, first+i), Envelope: at(envelopes, first+i),
				})
			}
			first += d.records()
		}
		if f.release != nil {
			f.release(records)
		}
		return nil
	}, s.Uses...)
}

func (s *Scan) rejectsUntimed() bool { return s.Time != nil && s.Time.Missing != nil }

// emitInserts emits a batch that has one inserted row for each record from first on.
func (d decoded) emitInserts(
	out stream.Emitter[record.Row], first int, origins []record.Origin, envelopes []record.Envelope,
) {
	row := func(i int) record.Row {
		return record.Row{Batch: d.batch, At: int32(i), From: at(origins, first+i), Envelope: at(envelopes, first+i)}
	}
	if d.filtered {
		for _, i := range d.kept {
			out.For(first + int(i))
			out.Emit(row(int(i)))
		}
		return
	}
	made := out.Extend(first, d.batch.Len)
	for i := range made {
		made[i] = row(i)
	}
}

func at[T any](all []T, i int) *T {
	if all == nil {
		return nil
	}
	return &all[i]
}

// A Letter returns the text of a dead letter and where its record was read.
type Letter[T any] func(letter *T) (text string, from record.Origin)

// Replay adds the operator name, which makes rows of dead letters as Read does of records.
func Replay[T any](s *Scan, letters stream.Stream[T], name string, letter Letter[T]) stream.Stream[record.Row] {
	return rows(s, letters, name, letterForm(s, letter))
}

// ReplayTime returns the function that reads the time of a dead letter by a rule with a Field, or gives NoTime.
func ReplayTime[T any](s *Scan, t *EventTime, letter Letter[T]) func(T) time.Time {
	return timeOf(s, t, func(s *Scan) form[T] { return letterForm(s, letter) })
}

// DecodeLetter returns the row and the event time of a dead letter that is an insert, or why it is rejected. at is the
// time that the driver gave its record.
func (s *Scan) DecodeLetter(text string, from record.Origin, at time.Time) (record.Row, time.Time, error) {
	letter := func(text *string) (string, record.Origin) { return *text, from }
	d, err := letterForm(s, letter).convert(s, []string{text})
	if err == nil && len(d.rejected) > 0 {
		err = d.rejected[0].why
	}
	if err == nil && s.Time != nil && s.Time.Field != "" {
		if at = ReplayTime(s, s.Time, letter)(text); at.Equal(NoTime) {
			err = s.Time.Missing
		}
	}
	return record.Row{Batch: d.batch, From: &from}, at, err
}
