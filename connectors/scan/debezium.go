package scan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/debezium"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/sqlformat"
	"github.com/weirstream/weir/stream/spi"
)

// PositionField is the column that Scan.Positions adds. PositionOf reads it.
var PositionField = column.Col("*position", column.Of(column.KindBinary))

// PositionOf returns the position of a row's event, and whether that is a truncation. i is the index of PositionField.
func PositionOf(r record.Row, i int) (p debezium.Position, truncates bool) {
	value := r.Batch.Columns[i].Bytes(int(r.At))
	return debezium.Position(value), len(value) > len(p)
}

// addPositions gives the position of one event to the rows that have none yet.
func (d *decoded) addPositions(r *spec.Record, source []byte, truncates bool) {
	p := debezium.PositionOf(source, r.Split, r.Time)
	value := p[:]
	if truncates {
		value = append(value, 1)
	}
	for d.positions.Len < d.batch.Len {
		d.positions.AppendBytes(value)
	}
}

// readsEvents reports whether the records are whole change events. The driver of a flow yields only their newest rows.
func (s *Scan) readsEvents() bool { return s.Format != nil && s.Format.Name == record.Debezium }

// appliesTombstones reports whether the records are Debezium's events, which are applied by key.
func (s *Scan) appliesTombstones() bool {
	byKey := s.readsEvents() && s.ByKey || s.Input.Debezium && s.Changes
	return byKey && s.Input.Source.Keyed && !s.Events && !s.Test
}

// appendKey is the function of the spec.TombstoneHook.
func (s *Scan) appendKey(dst []byte, p spi.Pointer) []byte {
	key := (*spec.Record)(p).Key
	if s.KeyFormat != nil {
		key, _ = sqlformat.ObjectOf(s.KeyFormat, key) // the driver refuses all but an object
	}
	return append(dst, key...)
}

// debeziumColumns returns nil unless the records come from Debezium.
func (s *Scan) debeziumColumns(schema *column.Schema) (*debezium.Columns, avro.Dialect) {
	encodings, dialect := s.Input.Encodings, avro.Debezium
	switch {
	case s.readsEvents() && !s.Format.LogicalTypes:
		encodings, dialect = s.Format.Encodings, avro.DebeziumV1
	case s.readsEvents():
		encodings = s.Format.Encodings
	case !s.Input.Debezium:
		return nil, avro.Standard
	}
	return debezium.NewColumns(schema.Fields, encodings, dialect), dialect
}

// truncation appends the row that stands for a truncation, or explains why it cannot be applied.
func (d *decoder[T]) truncation(to *column.Batch) error {
	const cause = "the table was truncated, and the job has not kept the keys of its rows: "
	switch s := d.scan; {
	case s.Positions, s.Capture != nil && s.Capture.Truncates:
		return d.part(allColumns, true).json.Read([]byte("{}"), to)
	case s.Events:
		return errors.New("the table was truncated or is copied again, and no change names the rows that it lost: " +
			"skip this record to keep them, or start from scratch with weir run --fresh" + spec.FreshLoses)
	case s.Capture != nil:
		return errors.New(Truncated + ", which a temporal join or a continued view cannot follow: " +
			"run weir apply, or " + spec.NewSnapshot)
	case s.readsEvents():
		return errors.New(cause + "set the format's option 'apply-truncates' = 'true', which needs a PRIMARY KEY")
	case s.Input.Debezium:
		return errors.New(cause + "give the source primary_key, empty the sink's table, and use weir run --fresh" +
			emptyingLoses)
	}
	return errTruncate
}

// readEvent appends the rows of the change event that is record i, or nothing if it fails.
func (d *decoder[T]) readEvent(rec *T, i int, out *decoded) error {
	r, before := d.recordOf(rec), out.batch.Len
	e, err := d.parseEvent(rec)
	if errors.Is(err, debezium.ErrSyntax) {
		err = d.scan.tolerate(err, nil, false, nil, nil)
	}
	changes := make([]debezium.Change, 0, 2)
	switch {
	case err != nil:
	case e.Truncates:
		out.changes, err = append(out.changes, change{i, dataflow.Delete, nil}), d.truncation(out.batch)
	case d.scan.Events:
		changes = append(changes, e.Newest())
	default:
		changes, err = e.AppendChanges(changes, d.scan.ByKey)
	}
	var source []byte
	if err == nil && d.scan.ByKey && (d.scan.Orders || slices.ContainsFunc(d.scan.Input.Metadata, readsSource)) {
		source = slices.Clone(e.Source())
	}
	for k := 0; k < len(changes) && err == nil; k++ {
		out.changes, err = append(out.changes, change{i, changes[k].Kind, source}), d.readChange(changes[k], out.batch)
	}
	if err != nil {
		truncate(out.batch, before)
		out.changes = out.changes[:before]
	} else if out.positions != nil {
		out.addPositions(r, e.Source(), e.Truncates)
	}
	return err
}

func readsSource(m spec.MetadataColumn) bool {
	return m.Name == spec.CommitTime || m.Name == spec.ChangeSource
}

func (d *decoder[T]) parseEvent(rec *T) (e debezium.Event, err error) {
	var message debezium.Value
	message.Avro, _, err = d.avroOf(d.recordOf(rec))
	if err == nil && message.Avro.Type == nil {
		message.JSON, err = d.object(rec)
	}
	if err != nil {
		return e, err
	}
	return d.changes.Parse(message)
}

func (d *decoder[T]) readChange(c debezium.Change, to *column.Batch) (err error) {
	x := d.part(allColumns, true)
	if c.Row.Avro.Type != nil {
		err = x.avro.Read(c.Row.Avro, to)
	} else if text, wrong := d.changes.Read(c.Row, x.json, to); wrong != nil {
		err = d.scan.tolerate(wrong, text, true, x.json, to)
	}
	if err != nil || d.scan.ByKey && c.Kind == dataflow.Delete { // only its key is used
		return err
	}
	for k, v := range to.Columns {
		if debezium.HasPlaceholder(v, to.Len-1) {
			return fmt.Errorf("field %s: %w", d.schema.Fields[k].Name, debezium.ErrPlaceholder)
		}
	}
	return nil
}
