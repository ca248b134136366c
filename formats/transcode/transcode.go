// Package transcode turns Protobuf values and those with a JSON Schema into JSON, and their schemas into column types.
// docs/connectors/formats.md has the mapping.
//
// Concurrency: a Decoder is immutable. Durability: none.
package transcode

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/internal/logical"
)

// A Decoder reads the values of one schema.
type Decoder interface {
	// AppendJSON appends a value as JSON, and returns the type that it has.
	AppendJSON(dst, value []byte) ([]byte, *Event, error)
}

// An Event is a type of values.
type Event struct {
	Name  string // of the message, or the title of a JSON Schema
	Types []byte // of its fields, as record.Envelope.Types has them; nil if it has none
	After []byte // likewise for the row within a change event of Debezium
}

func newEvent(name string, t *column.Type) *Event {
	e := &Event{Name: name, Types: logical.TypesOf(t)}
	if e.Types == nil {
		return e
	}
	if i := column.FieldIndex(t.Fields, "after"); i >= 0 {
		e.After = logical.TypesOf(t.Fields[i].Type)
	}
	return e
}

// A Reference is a schema that another one refers to by a name.
type Reference struct{ Name, Text string }
