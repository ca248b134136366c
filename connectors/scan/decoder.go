package scan

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/debezium"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/sqlformat"
)

// A codec says where records of the Go type T have their bytes.
type codec[T any] struct {
	object objectOf[T]
	parse  parser
	kind   kindOf[T]
	// record is nil unless the records are a driver's spec.Records. Only those are read without their JSON objects.
	record func(*T) *spec.Record
	// json is nil unless each record is an insert whose row is read from the JSON object that it returns.
	json func(*T) []byte
}

// A decoder reads the bytes of records into some columns. It is not safe for concurrent use.
type decoder[T any] struct {
	codec[T]
	scan     *Scan
	schema   *column.Schema
	optional []bool

	parts           [3][2]*part // by their columns, and then whole and partial
	types, keyTypes avro.Cache
	changes         debezium.Decoder // which has Columns if the records come from Debezium

	rec     T // here, so that a single record is not moved to the heap
	scratch *column.Batch
	objects [][]byte
	pause   int // batches until the Prefilter is tried again
}

// A decoderPool lets the subtasks of a process share a form.
type decoderPool[T any] struct{ pool sync.Pool }

func newDecoderPool[T any](s *Scan, c codec[T], schema *column.Schema, optional []bool) *decoderPool[T] {
	columns, dialect := s.debeziumColumns(schema)
	return &decoderPool[T]{sync.Pool{New: func() any {
		d := &decoder[T]{codec: c, scan: s, schema: schema, optional: optional}
		d.types.Dialect, d.changes.Columns = dialect, columns
		return d
	}}}
}

func (p *decoderPool[T]) get() *decoder[T] {
	d, _ := p.pool.Get().(*decoder[T])
	return d
}

// decode is form.decode.
func (p *decoderPool[T]) decode(records []T) (decoded, error) {
	d := p.get()
	defer p.pool.Put(d)
	if at := d.rawColumn(); at >= 0 {
		return d.copyRaw(records, at), nil
	}
	x := d.part(allColumns, false).json
	out := decoded{batch: x.NewBatch(len(records))}
	if d.scan.Positions {
		out.positions = column.NewVector(PositionField.Type)
	}
	filters := d.startPrefilter(len(records))
	objects := d.objectsOf(records)
	defer clear(objects)
	for i := 0; i < len(records); i++ {
		if objects != nil {
			i += x.ReadMany(objects[i:], out.batch)
			if i == len(records) || x.Read(objects[i], out.batch) == nil {
				continue
			}
		}
		var err error
		if d.scan.readsEvents() {
			err = d.readEvent(&records[i], i, &out)
		} else if err = d.read(&records[i], out.batch); err == nil && out.positions != nil {
			r := d.recordOf(&records[i])
			out.addPositions(r, r.Header(spec.ChangeSourceHeader), d.kind.of(&records[i]) == spec.Truncate)
		}
		if err != nil {
			text, _ := d.text(&records[i])
			out.rejected = append(out.rejected, rejection{i, string(text), err})
		}
	}
	if filters {
		d.finishPrefilter(&out)
	}
	x.Filled(out.batch)
	return out, nil
}

// objectsOf returns the result of json for each record, or nil. It is valid until the next call.
func (d *decoder[T]) objectsOf(records []T) [][]byte {
	if d.json == nil {
		return nil
	}
	objects := slices.Grow(d.objects[:0], len(records))[:len(records)]
	for i := range records {
		objects[i] = d.json(&records[i])
	}
	d.objects = objects
	return objects
}

// text is form.text.
func (p *decoderPool[T]) text(rec *T) string {
	d := p.get()
	defer p.pool.Put(d)
	text, _ := d.text(rec) // with an error it is the record itself
	return string(text)
}

// time returns the only column of a record, which is a timestamp.
func (p *decoderPool[T]) time(rec T) time.Time {
	d := p.get()
	defer p.pool.Put(d)
	if d.scratch == nil {
		d.scratch = column.NewBatch(d.schema)
	}
	d.scratch.Reset()
	d.rec = rec
	if d.read(&d.rec, d.scratch) != nil {
		return NoTime
	}
	return timeAt(d.scratch.Columns[0], 0)
}

// noRecord stands for the spec.Record of a test's record or of a dead letter. It never changes.
var noRecord spec.Record

func (d *decoder[T]) recordOf(rec *T) *spec.Record {
	if d.record == nil {
		return &noRecord
	}
	return d.record(rec)
}

// read appends the row of a record, or nothing if it fails.
func (d *decoder[T]) read(rec *T, to *column.Batch) (err error) {
	s, r, change := d.scan, d.recordOf(rec), d.kind.of(rec)
	if change == spec.Truncate {
		return d.truncation(to)
	}
	partial := change == dataflow.Delete || change == dataflow.UpdateBefore
	x := d.part(allColumns, partial)
	if d.record != nil && (s.Input.Avro || s.Format != nil && s.Format.Name == record.CSV) {
		err = d.readRecord(r, partial, to)
	} else {
		err = d.readObject(rec, x, to)
	}
	if err == nil || s.Format == nil {
		return err
	}
	text, unparsed := d.text(rec)
	if partial && unparsed == nil {
		return err
	}
	return s.tolerate(err, text, unparsed == nil, x.json, to)
}

func (d *decoder[T]) readObject(rec *T, x *part, to *column.Batch) error {
	text, err := d.object(rec)
	if err == nil && d.parse != nil && !x.partial {
		text, err = d.parse(text)
	}
	if err != nil {
		return err
	}
	return d.readJSON(x, text, to)
}

// readJSON reads an object, which may be the row of a change event.
func (d *decoder[T]) readJSON(x *part, object []byte, to *column.Batch) error {
	if d.changes.Columns == nil {
		return x.json.Read(object, to)
	}
	_, err := d.changes.Read(debezium.Value{JSON: object}, x.json, to)
	return err
}

// avroOf returns the value and the key of a record. They have no type unless they are Avro.
func (d *decoder[T]) avroOf(r *spec.Record) (value, key avro.Value, err error) {
	for i := len(r.Headers) - 1; i >= 0 && err == nil && d.scan.Input.Avro; i-- {
		switch h := &r.Headers[i]; h.Key {
		case spec.AvroHeader:
			value.Data = r.Value
			value.Type, err = d.types.Type(h.Value)
		case spec.AvroKeyTypeHeader:
			key.Type, err = d.keyTypes.Type(h.Value)
		case spec.AvroKeyHeader:
			key.Data = h.Value
		}
	}
	return value, key, err
}

// readRecord decodes the value and the key of a record, each into its columns.
func (d *decoder[T]) readRecord(r *spec.Record, partial bool, to *column.Batch) error {
	value, key, err := d.avroOf(r)
	s, tombstone := d.scan, r.Value == nil && r.Change == dataflow.Delete
	switch {
	case err != nil:
		return err
	case tombstone && s.KeyFormat == nil:
		return d.readPart(d.part(allColumns, partial), key, valueOrKey(r), to)
	case !tombstone && (s.KeyFormat == nil || s.keyInValue()):
		return d.readPart(d.part(allColumns, partial), value, r.Value, to)
	}
	values, keys := d.part(valueColumns, partial), d.part(keyColumns, partial)
	if tombstone {
		err = values.json.Read([]byte("{}"), values.of(to))
	} else {
		err = d.readPart(values, value, r.Value, values.of(to))
	}
	switch {
	case err != nil:
		return err
	case r.Key == nil:
		err = keys.json.Read([]byte("{}"), keys.of(to))
	default:
		err = d.readPart(keys, key, r.Key, keys.of(to))
	}
	if err != nil {
		truncate(to, to.Len)
		return fmt.Errorf("the key: %w", err)
	}
	to.Len++
	return nil
}

func (d *decoder[T]) readPart(x *part, v avro.Value, data []byte, to *column.Batch) error {
	switch {
	case v.Type != nil:
		return x.avro.Read(v, to)
	case x.format != nil:
		return x.format.Read(data, to)
	}
	return d.readJSON(x, data, to)
}

func truncate(b *column.Batch, rows int) {
	b.Len = rows
	for _, c := range b.Columns {
		c.Truncate(rows)
	}
}

// text is the codec's objectOf, also for Avro.
func (d *decoder[T]) text(rec *T) ([]byte, error) {
	s, r := d.scan, *d.recordOf(rec)
	value, key, err := d.avroOf(&r)
	if err != nil || value.Type == nil && key.Type == nil {
		return d.object(rec)
	}
	declared, keyFields := s.Input.Fields, s.Input.Fields
	if s.readsEvents() {
		row := column.StructOf(declared...)
		declared = []column.Field{column.Col("before", row), column.Col("after", row)}
	}
	if s.KeyFormat != nil {
		keyFields = withoutPrefix(s.KeyFormat.Fields, s.KeyFormat.Prefix)
	}
	if value.Type != nil {
		r.Value = value.Text(declared)
	}
	if key.Type != nil {
		r.Key = key.Text(keyFields)
	}
	return recordObject(s)(&r)
}

// Which columns a part has.
const (
	allColumns = iota
	valueColumns
	keyColumns
)

// A part has the readers of some of a decoder's columns.
type part struct {
	partial bool // it is for deletes, which may lack any field
	json    *jsoncodec.RowReader
	avro    *avro.Reader
	format  sqlformat.Reader // nil if the scan has no Format

	at   []int // of its columns among all
	view column.Batch
}

// of returns a batch that shares the part's columns with b.
func (x *part) of(b *column.Batch) *column.Batch {
	x.view.Len, x.view.Columns = b.Len, x.view.Columns[:0]
	for _, i := range x.at {
		x.view.Columns = append(x.view.Columns, b.Columns[i])
	}
	return &x.view
}

func (d *decoder[T]) part(which int, partial bool) *part {
	x := &d.parts[which][0]
	if partial {
		x = &d.parts[which][1]
	}
	if *x == nil {
		*x = d.scan.newPart(d.schema, d.optional, which, partial)
	}
	return *x
}

func (s *Scan) newPart(all *column.Schema, mayLack []bool, which int, partial bool) *part {
	x, schema, optional, format := &part{partial: partial}, new(column.Schema), []bool{}, s.Format
	for i, f := range all.Fields {
		if which == allColumns || (column.FieldIndex(s.KeyFormat.Fields, f.Name) >= 0) == (which == keyColumns) {
			f.Nullable = f.Nullable || partial
			x.at, schema.Fields = append(x.at, i), append(schema.Fields, f)
			optional = append(optional, partial || mayLack != nil && mayLack[i])
		}
	}
	if which == allColumns && !partial {
		schema = all // batches are recognized by the address of their schema
	}
	named := schema
	if which == keyColumns {
		format = s.KeyFormat
		named = &column.Schema{Fields: withoutPrefix(schema.Fields, format.Prefix)}
	}
	x.view.Schema, x.json = schema, sqlformat.NewObjectReader(format, named, optional)
	x.avro = avro.NewReader(named, optional, x.json)
	if format != nil {
		x.format, x.avro.Zoned = sqlformat.NewReader(format, schema, optional), format.Zone != ""
	} else {
		x.json.Values.Zone, x.avro.Zoned = sqlformat.Zone(s.Zone), s.Zone != ""
	}
	return x
}

func withoutPrefix(fields []column.Field, prefix string) []column.Field {
	fields = slices.Clone(fields)
	for i := range fields {
		fields[i].Name = strings.TrimPrefix(fields[i].Name, prefix)
	}
	return fields
}
