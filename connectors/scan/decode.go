package scan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

// bytesForm is the form of records whose bytes come from the driver.
func bytesForm[T any](s *Scan, value func(*T) []byte, c codec[T]) form[T] {
	if c.kind == nil && s.readsPlainJSON() {
		c.json = value
	}
	f, kind := codecForm(s, c), c.kind
	if s.Input.Encoding != spec.TextLines {
		if kind == nil && s.KeyFormat == nil {
			return withEarlyDecoding(s, f, value, c)
		}
		return f
	}
	schema, optional := s.decodedSchema()
	decodeDeletes := f.decode
	f.decode = func(records []T) (decoded, error) {
		first, n := kind.of(&records[0]), 1
		for n < len(records) && kind.of(&records[n]) == first {
			n++
		}
		if first == dataflow.Delete {
			return decodeDeletes(records[:n])
		}
		return decodeLines(schema, optional, records[:n], value)
	}
	return f
}

// readsPlainJSON reports whether the value of a record is a JSON object that needs no conversion and has the whole row.
func (s *Scan) readsPlainJSON() bool {
	if in := s.Input; in.Avro || in.Debezium || s.KeyFormat != nil || s.Positions {
		return false
	}
	return s.Format == nil || s.Format.Name == record.JSON && s.Format.Prefix == ""
}

// A parser turns a line into a JSON object. The nil parser is for records that are JSON objects already.
type parser func(line []byte) ([]byte, error)

// lineParser does for lines from a test or from dead letters what the driver does for its own. Such a line may also be
// the JSON object that the first step would get.
func lineParser(in *spec.Input) parser {
	pattern, text := in.Pattern, in.Encoding == spec.TextLines
	if text {
		pattern = spec.WholeLine
	}
	if pattern == "" {
		return nil
	}
	groups := regexp.MustCompile(pattern) // Open has checked it
	return func(line []byte) ([]byte, error) {
		var fields map[string]json.RawMessage
		if bytes.HasPrefix(line, []byte("{")) && json.Unmarshal(line, &fields) == nil && (fields[spec.LineField] != nil || !text) {
			return line, nil
		}
		return jsoncodec.Groups(groups, bytes.TrimRight(line, "\r\n"))
	}
}

// codecForm is the form of records that a decoder reads.
func codecForm[T any](s *Scan, c codec[T]) form[T] {
	schema, optional := s.decodedSchema()
	decoders := newDecoderPool(s, c, schema, optional)
	timeOf := func(field string) func(T) time.Time { return newDecoderPool(s, c, timeSchema(field), nil).time }
	return form[T]{decode: decoders.decode, kind: c.kind, text: decoders.text, origins: noOrigins[T], time: timeOf}
}

func timeSchema(field string) *column.Schema {
	return column.NewSchema(column.Col(field, column.Of(column.KindTimestamp)))
}

func timeAt(v *column.Vector, row int) time.Time {
	if v.Null(row) {
		return NoTime
	}
	return time.UnixMicro(v.Longs[row])
}

// decodeLines makes a batch in which each record is the value of spec.LineField.
func decodeLines[T any](schema *column.Schema, optional []bool, records []T, value func(*T) []byte) (decoded, error) {
	d := decoded{batch: column.NewBatch(schema)}
	for k, f := range schema.Fields {
		if f.Name == spec.LineField || f.Name == record.Rest || optional != nil && optional[k] {
			continue
		}
		why := fmt.Errorf("there is no %s", f.Name)
		for i := range records {
			d.rejected = append(d.rejected, rejection{i, string(value(&records[i])), why})
		}
		return d, nil
	}
	size := 0
	for i := range records {
		size += len(value(&records[i]))
	}
	for k, v := range d.batch.Columns {
		switch schema.Fields[k].Name {
		case spec.LineField:
			v.Data, v.Offsets = make([]byte, 0, size), append(make([]int32, 0, len(records)+1), 0)
			for i := range records {
				v.AppendBytes(value(&records[i]))
			}
		case record.Rest:
			for range records {
				if err := jsoncodec.AppendMembers(v, nil); err != nil {
					return d, err
				}
			}
		default:
			v.AppendNulls(len(records))
		}
	}
	d.batch.Len = len(records)
	return d, nil
}

// columnForm is the form of a driver that yields rows with the columns of its input, and with their splits and offsets.
func columnForm(s *Scan) form[record.Row] {
	schema, optional := s.decodedSchema()
	readers := sync.Pool{New: func() any { return jsoncodec.NewColumnReader(schema, optional) }}
	f := form[record.Row]{time: columnTime, text: (*record.Row).String, origins: noOrigins[record.Row]}
	f.decode = func(rows []record.Row) (d decoded, err error) {
		x, _ := readers.Get().(*jsoncodec.ColumnReader)
		defer readers.Put(x)
		n := 1
		for n < len(rows) && rows[n].Batch == rows[0].Batch {
			n++
		}
		var bad []jsoncodec.BadRow
		d.batch, bad, err = x.Read(record.Gather(rows[:n]))
		for _, b := range bad {
			d.rejected = append(d.rejected, rejection{b.Row, b.Text, b.Err})
		}
		return d, err
	}
	if s.Time != nil && s.Time.Compute == nil {
		f.times = columnTimes(s.Time.Field)
	}
	f.describe = func(row *record.Row, scratch *spec.Record) *spec.Record {
		scratch.Split, scratch.Offset = row.From.Split, row.From.Offset
		if row.From.Headers != nil {
			scratch.Headers = *row.From.Headers
		}
		return scratch
	}
	if s.Input.Options[spec.FollowOption] == spec.FollowChanges {
		f.kind = func(row *record.Row) dataflow.ChangeKind { return row.Change }
	} else if s.Changes {
		f.kind = kindInFeed
	}
	if s.Provenance {
		f.origins = func(rows []record.Row) []record.Origin {
			origins := make([]record.Origin, len(rows))
			for i, row := range rows {
				origins[i] = record.Origin{Source: s.Source, Split: row.From.Split, Offset: row.From.Offset}
			}
			return origins
		}
	}
	return f
}

// columnTimes is form.times for batches that have the field as a timestamp column.
func columnTimes(field string) func([]record.Row, []int64) bool {
	return func(rows []record.Row, times []int64) bool {
		var v *column.Vector
		for i, row := range rows {
			if i == 0 || row.Batch != rows[i-1].Batch {
				v = row.Batch.Column(field)
			}
			if v == nil || v.Type.Kind != column.KindTimestamp || v.Null(int(row.At)) {
				return false
			}
			times[i] = v.Longs[row.At]
		}
		return true
	}
}

func columnTime(field string) func(record.Row) time.Time {
	schema := timeSchema(field)
	readers := sync.Pool{New: func() any { return jsoncodec.NewColumnReader(schema, nil) }}
	return func(row record.Row) time.Time {
		x, _ := readers.Get().(*jsoncodec.ColumnReader)
		defer readers.Put(x)
		if v := x.Unchanged(row.Batch, 0); v != nil {
			return timeAt(v, int(row.At))
		}
		cast, _, err := x.Read(row.Batch.Slice(int(row.At), int(row.At)+1))
		if err != nil || cast.Len == 0 {
			return NoTime
		}
		return timeAt(cast.Columns[0], 0)
	}
}
