package debezium

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/internal/logical"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

// A Value is an event or a part of one. It is JSON unless Avro has a type.
type Value struct {
	JSON []byte
	Avro avro.Value

	schema *connectRow // of a row in JSON; nil if the event has none
}

func (v Value) isObject() bool { return v.Avro.IsRecord() || bytes.HasPrefix(v.JSON, []byte("{")) }

// Types returns the fields of a row in JSON as record.Envelope.Types has them, or nil if its event has no schema.
func (v Value) Types() []byte {
	if v.schema == nil {
		return nil
	}
	return v.schema.types
}

// An Event is a change of one row, or the truncation of a table. It shares the memory of its message.
type Event struct {
	Kind      dataflow.ChangeKind // Insert, UpdateAfter or Delete
	Truncates bool

	before, after, source Value
}

// Source returns the event's member "source" as JSON, or nil.
func (e *Event) Source() []byte {
	if e.source.Avro.Type != nil {
		return e.source.Avro.Text(nil)
	}
	return e.source.JSON
}

// A Decoder reads change events. Its zero value is ready, and knows no columns.
type Decoder struct {
	Columns *Columns

	schemas map[string]*connectRow
	text    []byte
}

// ErrSyntax is wrapped by the error of a message that is not JSON.
var ErrSyntax = errors.New("it is not a change event")

// members are those of an event, or of the object that wraps it.
type members struct{ before, after, op, source, schema, payload Value }

func (m *members) set(name string, v Value) {
	switch strings.ToLower(name) {
	case "before":
		m.before = v
	case "after":
		m.after = v
	case "op":
		m.op = v
	case "source":
		m.source = v
	case "schema":
		m.schema = v
	case "payload":
		m.payload = v
	}
}

func (m *members) read(v Value) error {
	if v.Avro.Type == nil {
		return jsoncodec.EachMember(v.JSON, func(name string, value []byte) { m.set(name, Value{JSON: value}) })
	}
	for name, field := range v.Avro.Fields {
		m.set(name, Value{Avro: field})
	}
	if m.op.Avro.Type != nil {
		m.op.JSON = m.op.Avro.Text(nil)
	}
	return nil
}

// Parse takes a message apart.
func (d *Decoder) Parse(message Value) (e Event, err error) {
	var m members
	err = m.read(message)
	if err == nil && m.op.JSON == nil && m.payload.isObject() {
		err = m.read(m.payload)
	}
	if err != nil {
		return e, fmt.Errorf("%w: %w", ErrSyntax, err)
	}
	e = Event{before: m.before, after: m.after, source: m.source}
	switch string(m.op.JSON) {
	case `"c"`, `"r"`:
	case `"u"`:
		e.Kind = dataflow.UpdateAfter
	case `"d"`:
		e.Kind = dataflow.Delete
	case `"t"`:
		e.Truncates = true
		return e, nil
	case "":
		return e, errors.New(`it has no "op", so it is not a change event of Debezium: ` +
			`if the events are already unwrapped, leave envelope out, or in SQL choose a format without debezium`)
	default:
		return e, fmt.Errorf(`"op" is %.20s, and a change of Debezium has c, r, u, d or t`, m.op.JSON)
	}
	switch {
	case e.Kind == dataflow.Delete && !e.before.isObject():
		return e, errNoBefore
	case e.Kind != dataflow.Delete && !e.after.isObject():
		return e, errors.New(`the change has no row in "after"`)
	}
	e.after.schema, err = d.schema(m.schema)
	e.before.schema = e.after.schema
	return e, err
}

var errNoBefore = errors.New(
	`the change has no row in "before": give the table a PRIMARY KEY, also in the database, or give a PostgreSQL table REPLICA IDENTITY FULL`)

// DeleteOf returns the event that deletes the row of a key, which is a JSON object with or without its schema.
func DeleteOf(key []byte) (event []byte, ok bool) {
	var m members
	if v := (Value{JSON: key}); !v.isObject() || m.read(v) != nil {
		return nil, false
	}
	if !m.schema.isObject() || !m.payload.isObject() {
		return fmt.Appendf(nil, `{"op":"d","before":%s}`, key), true
	}
	// The schema of an event describes its rows under the name "after".
	fields := []byte("[]")
	_ = jsoncodec.EachMember(m.schema.JSON, func(name string, value []byte) { // it was read as a part of the key
		if name == "fields" {
			fields = value
		}
	})
	const wrapped = `{"schema":{"fields":[{"field":"after","fields":%s}]},"payload":{"op":"d","before":%s}}`
	return fmt.Appendf(nil, wrapped, fields, m.payload.JSON), true
}

// A Change is a row that an event adds or removes.
type Change struct {
	Row  Value
	Kind dataflow.ChangeKind
}

// Newest returns the row after the event, or the one that it deletes.
func (e *Event) Newest() Change {
	if e.Kind == dataflow.Delete {
		return Change{e.before, e.Kind}
	}
	return Change{e.after, e.Kind}
}

// AppendChanges appends the changes of an event that does not truncate. With byKey, an update may lack its old row.
func (e *Event) AppendChanges(dst []Change, byKey bool) ([]Change, error) {
	switch known := e.before.isObject(); {
	case e.Kind != dataflow.UpdateAfter, byKey && !known:
	case byKey: // the key may have changed
		dst = append(dst, Change{e.before, dataflow.Delete})
	case known:
		dst = append(dst, Change{e.before, dataflow.UpdateBefore})
	default:
		return dst, errNoBefore
	}
	return append(dst, e.Newest()), nil
}

// Flatten returns an event as flows and Go jobs see it: the JSON of its newest row, with record.KindField. The result is
// valid until the next call of the decoder.
func (d *Decoder) Flatten(e *Event) (_ []byte, err error) {
	if e.Truncates {
		return []byte(`{"` + record.KindField + `":"truncate"}`), nil
	}
	row := e.Newest().Row
	if row.Avro.Type != nil {
		if row.JSON, err = row.Avro.AppendJSON(nil, nil); err != nil {
			return nil, err
		}
	}
	err = d.rewrite(row, func(dst []byte, name string, value []byte) ([]byte, error) {
		switch {
		case !isPlaceholder(value):
			return row.schema.field(name).append(dst, value, nil)
		case e.Kind == dataflow.Delete:
			return append(dst, "null"...), nil
		}
		return dst, ErrPlaceholder
	})
	d.text = append(jsoncodec.AppendString(logical.AppendName(d.text, record.KindField), e.Kind.String()), '}')
	return d.text, err
}

// rewrite sets d.text to a row whose values are those that convert appends. It leaves the object open.
func (d *Decoder) rewrite(row Value, convert func(dst []byte, name string, value []byte) ([]byte, error)) (err error) {
	d.text = append(d.text[:0], '{')
	syntax := jsoncodec.EachMember(row.JSON, func(name string, value []byte) {
		d.text = logical.AppendName(d.text, name)
		converted, wrong := convert(d.text, name, value)
		if wrong != nil {
			converted, err = append(d.text, "null"...), cmp.Or(err, fmt.Errorf("field %s: %w", name, wrong))
		}
		d.text = converted
	})
	return cmp.Or(syntax, err)
}
