package transcode

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/sqlformat"
)

// A Change is a change event of Debezium. Its bytes are valid until the next event is read.
type Change struct {
	Row       []byte // a JSON object: the row after the change, or before a delete, and record.KindField
	Kind      dataflow.ChangeKind
	Truncates bool   // all rows are gone
	Source    []byte // the event's member "source"
	Types     []byte // of the row, if the event contains its schema
}

// Debezium reads change events. Its zero value is ready, and it is not safe for concurrent use.
type Debezium struct {
	schemas map[string]*connectRow
	row     []byte
}

type changeEvent struct{ before, after, op, source, schema, payload []byte }

func (e *changeEvent) set(name string, value []byte) {
	switch name {
	case "before":
		e.before = value
	case "after":
		e.after = value
	case "op":
		e.op = value
	case "source":
		e.source = value
	case "schema":
		e.schema = value
	case "payload":
		e.payload = value
	}
}

func isObject(value []byte) bool { return bytes.HasPrefix(value, []byte("{")) }

// Read reads an event in JSON, which may be wrapped with its schema as Kafka Connect's JsonConverter does.
func (d *Debezium) Read(event []byte) (Change, error) {
	var e changeEvent
	err := jsoncodec.EachMember(event, e.set)
	if err == nil && e.op == nil && isObject(e.payload) {
		err = jsoncodec.EachMember(e.payload, e.set)
	}
	if err != nil {
		return Change{}, err
	}
	c, row, side := Change{Source: e.source}, e.after, "after"
	switch string(e.op) {
	case `"c"`, `"r"`:
	case `"u"`:
		c.Kind = dataflow.UpdateAfter
	case `"d"`:
		c.Kind, row, side = dataflow.Delete, e.before, "before"
	case `"t"`:
		c.Truncates, c.Row = true, []byte(`{"`+record.KindField+`":"truncate"}`)
		return c, nil
	case "":
		return c, errors.New(`it has no "op", so it is not a change event of Debezium: if the events are already unwrapped, leave envelope out`)
	default:
		return c, fmt.Errorf(`"op" is %.20s, and a change of Debezium has c, r, u, d or t`, e.op)
	}
	if !isObject(row) {
		return c, fmt.Errorf("the change has no row in %q: the table needs a primary key, or REPLICA IDENTITY FULL in PostgreSQL", side)
	}
	schema, err := d.schema(e.schema)
	if err != nil {
		return c, err
	}
	c.Types = schema.types
	c.Row, err = d.convert(row, schema, c.Kind)
	return c, err
}

func (d *Debezium) convert(row []byte, schema *connectRow, kind dataflow.ChangeKind) (_ []byte, err error) {
	d.row = append(d.row[:0], '{')
	_ = jsoncodec.EachMember(row, func(name string, value []byte) { // Read has checked the syntax
		var wrong error
		switch {
		case !sqlformat.IsPlaceholder(value):
			d.row, wrong = schema.fields[name].append(appendName(d.row, name), value)
		case kind == dataflow.Delete:
			d.row = append(appendName(d.row, name), "null"...)
		default:
			wrong = sqlformat.ErrPlaceholder
		}
		if wrong != nil {
			err = cmp.Or(err, fmt.Errorf("field %s: %w", name, wrong))
		}
	})
	d.row = append(jsoncodec.AppendString(appendName(d.row, record.KindField), kind.String()), '}')
	return d.row, err
}

// maxConnectSchemas is how many parsed schemas are kept.
const maxConnectSchemas = 256

func (d *Debezium) schema(text []byte) (*connectRow, error) {
	if known := d.schemas[string(text)]; known != nil {
		return known, nil
	}
	row, err := parseConnectRow(text)
	if d.schemas == nil || len(d.schemas) >= maxConnectSchemas {
		d.schemas = map[string]*connectRow{}
	}
	d.schemas[string(text)] = row
	return row, err
}
