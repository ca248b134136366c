package preview

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/stream/spi"
)

// maxFields is how many fields of a source are named.
const maxFields = 1000

// rowsOf returns the rows of a batch, or nil if they have another type.
func rowsOf[T any](b spi.Batch) []T {
	if b.Elem() != reflect.TypeFor[T]() || b.Len() == 0 {
		return nil
	}
	return unsafe.Slice((*T)(b.Base()), b.Len())
}

// fieldsOfBatch returns the fields of the records that a driver has made.
func fieldsOfBatch(in *spec.Input, b spi.Batch) (fields []api.Column) {
	if rows := rowsOf[flow.Row](b); rows != nil {
		for _, f := range rows[0].Batch.Schema.Fields {
			fields = append(fields, declared(f.Name, f.Type.String(), f.Nullable))
		}
		return fields
	}
	records := rowsOf[[]byte](b)
	for _, r := range rowsOf[spec.Record](b) {
		records = append(records, r.Value)
	}
	return fieldsOfRecords(in, records)
}

func declared(name, kind string, optional bool) api.Column {
	if optional {
		return api.Column{Name: name, Type: kind + "?"}
	}
	return api.Column{Name: name, Type: kind, NotNull: true}
}

// A guess is what the records say of one field.
type guess struct {
	name, kind string // kind is empty while all values were null
	values     int    // that are not null
}

// fieldsOfRecords infers the fields of those records that are JSON objects, in the order in which they first appear.
func fieldsOfRecords(in *spec.Input, records [][]byte) (fields []api.Column) {
	if in.Encoding == spec.TextLines {
		return nil
	}
	var all []*guess
	byName, objects := map[string]*guess{}, 0
	for _, record := range records {
		d := json.NewDecoder(bytes.NewReader(record))
		if first, err := d.Token(); err != nil || first != json.Delim('{') || !json.Valid(record) {
			continue
		}
		objects++
		for d.More() {
			token, _ := d.Token() // the record is valid
			var value json.RawMessage
			_ = d.Decode(&value)
			name, _ := token.(string)
			key := strings.ToLower(name) // as flows compare names
			if byName[key] == nil {
				byName[key] = &guess{name: name}
				all = append(all, byName[key])
			}
			byName[key].add(value)
		}
	}
	for _, g := range all[:min(len(all), maxFields)] {
		if g.kind == "" {
			g.kind = "variant"
		}
		fields = append(fields, declared(g.name, g.kind, g.values < objects))
	}
	return fields
}

func (g *guess) add(value json.RawMessage) {
	kind := kindOf(value)
	either := func(a, b string) bool { return g.kind == a && kind == b || g.kind == b && kind == a }
	switch {
	case kind == "":
		return
	case g.kind == "" || g.kind == kind:
		g.kind = kind
	case either("long", "double"):
		g.kind = "double"
	case either("timestamp", "string"):
		g.kind = "string"
	default:
		g.kind = "variant"
	}
	g.values++
}

// kindOf returns the type of a JSON value, or "" for null.
func kindOf(value json.RawMessage) string {
	switch value[0] {
	case 'n':
		return ""
	case 't', 'f':
		return "boolean"
	case '{', '[':
		return "variant"
	case '"':
		if _, err := time.Parse(`"`+time.RFC3339+`"`, string(value)); err == nil {
			return "timestamp"
		}
		return "string"
	}
	if _, err := strconv.ParseInt(string(value), 10, 64); err == nil {
		return "long"
	}
	return "double"
}
