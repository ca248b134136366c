package scan

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// eraseHook returns the hook by which a driver recognizes the records of erased people. It reads the text that a dead
// letter would hold, because that has the fields of the key and those that the plan has pruned.
func eraseHook[T any](s *Scan, f form[T]) stream.Hook {
	hook := stream.Hook{Name: "erase", Elem: reflect.TypeFor[T](), IsInteger: s.isInteger}
	if hook.Elem == reflect.TypeFor[record.Row]() { // its driver knows the columns
		return hook
	}
	hook.Erase = func(p spi.Pointer, erased spi.Erased) bool {
		rec, people := (*T)(p), erased.(erasure.Matcher)
		if eraseRecord(s, f, rec, people) {
			return true
		}
		switch r := any(rec).(type) {
		case *spec.Record:
			if masked := s.mask(r.Value, people); masked != nil {
				r.Value, r.Headers = masked, withoutAvroValue(r.Headers)
			}
		case *[]byte:
			if masked := s.mask(*r, people); masked != nil {
				*r = masked
			}
		}
		return false
	}
	return hook
}

// eraseRecord reports whether a record is to be dropped. It may make another change of one that others need.
func eraseRecord[T any](s *Scan, f form[T], rec *T, people erasure.Matcher) bool {
	text := []byte(f.text(rec))
	r, _ := any(rec).(*spec.Record)
	if added := s.addedFields(r, text); added != nil {
		if erased, _ := people.JSON(added); erased {
			return true
		}
	}
	var erased, ifRejected bool
	if s.readsEvents() && r != nil {
		var known bool
		erased, known = eraseEvent(r, text, people)
		ifRejected = !known && people.Mentions(text)
	} else {
		erased, ifRejected = people.Record(text)
	}
	if s.Input.Encoding == spec.TextLines || s.Format != nil && s.Format.Name == record.Raw {
		erased = erased || people.Raw(valueOf(rec))
	}
	if erased && r != nil && r.Key != nil && s.Changes && !s.Events && s.KeyFormat != nil {
		// The upsert may have replaced the row of another person, so a tombstone remains, unless the key names them.
		r.Value, r.Change, r.Headers = nil, dataflow.Delete, withoutAvroValue(r.Headers)
		key := []byte(f.text(rec))
		erased, _ = people.JSON(key)
		return erased || people.Mentions(key)
	}
	if erased || !ifRejected {
		return erased
	}
	d, err := f.convert(s, []T{*rec})
	return err == nil && d.rejected != nil // it would become a dead letter again
}

// valueOf returns the bytes of a record as its driver has read them.
func valueOf(rec any) []byte {
	if r, ok := rec.(*spec.Record); ok {
		return r.Value
	}
	return *rec.(*[]byte)
}

// mask is erasure.Matcher.Mask for the value of a record, which may be Debezium's event.
func (s *Scan) mask(value []byte, people erasure.Matcher) (masked []byte) {
	if !s.readsEvents() {
		return people.Mask(value)
	}
	for _, row := range []string{"before.", "after.", "payload.before.", "payload.after."} {
		if edited := people.Below(row).Mask(value); edited != nil {
			value, masked = edited, edited
		}
	}
	return masked
}

// isInteger implements spi.Hook.IsInteger.
func (s *Scan) isInteger(path string) bool {
	in := func(f *record.Format) bool { return f != nil && hasInteger(f.Fields, path) }
	return hasInteger(s.Input.Fields, path) || in(s.Format) || in(s.KeyFormat)
}

func hasInteger(fields []column.Field, path string) bool {
	if i := column.FieldIndex(fields, path); i >= 0 {
		return fields[i].Type.Kind != column.KindString && erasure.CanIdentify(fields[i].Type)
	}
	first, rest, _ := strings.Cut(path, ".")
	i := column.FieldIndex(fields, first)
	return i >= 0 && hasInteger(fields[i].Type.Fields, rest)
}

func withoutAvroValue(headers []spec.Header) []spec.Header {
	return slices.DeleteFunc(slices.Clone(headers), func(h spec.Header) bool { return h.Key == spec.AvroHeader })
}

// addedFields returns the text columns that are not in the JSON of a record as an object, or nil. r may be nil.
func (s *Scan) addedFields(r *spec.Record, text []byte) []byte {
	fields := map[string]string{}
	if s.Input.Encoding == spec.TextLines {
		fields[spec.LineField] = string(text)
	}
	for _, m := range s.Input.Metadata {
		if r == nil || m.Type.Kind != column.KindString && m.Type.Kind != column.KindBinary {
			continue
		}
		v := column.NewVector(m.Type)
		if m.Append(v, r); !v.Null(0) {
			fields[m.Column] = v.StringAt(0)
		}
	}
	if len(fields) == 0 {
		return nil
	}
	object, _ := json.Marshal(fields) // strings cannot fail
	return object
}

// eraseEvent is spi.Erased.JSON for Debezium's event. If an update moves a row between an erased person and another, it
// makes the record the insert or the delete that the other person sees.
func eraseEvent(r *spec.Record, text []byte, people spi.Erased) (erased, known bool) {
	var message, payload map[string]json.RawMessage
	if json.Unmarshal(text, &message) != nil {
		return false, false
	}
	event := message
	if json.Unmarshal(message["payload"], &payload) == nil && payload != nil {
		event = payload
	}
	before, hasBefore := people.JSON(event["before"])
	after, hasAfter := people.JSON(event["after"])
	if before == after || !hasBefore || !hasAfter {
		return before || after, hasBefore || hasAfter
	}
	if before {
		event["op"], event["before"] = []byte(`"c"`), nil
	} else {
		event["op"], event["after"] = []byte(`"d"`), nil
	}
	if payload != nil {
		message["payload"], _ = json.Marshal(payload) // all values are JSON
	}
	r.Value, _ = json.Marshal(message) // likewise
	r.Headers = withoutAvroValue(r.Headers)
	return false, true
}
