package record

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
)

// An Envelope is the key and the headers of the record that a row was made of. It does not change.
type Envelope struct {
	Key     []byte // nil for a null key
	Headers []Header
	// Types are the types that the record's schema gives its fields, as the JSON of a column.Schema. It is nil for a
	// record without a schema.
	Types []byte
}

// AvroMark is a key in the metadata of each field of Envelope.Types that comes from an Avro schema. Its value is
// AvroBranch if the field is a branch of a union, and otherwise AvroField.
const (
	AvroMark   = "avro"
	AvroField  = `"field"`
	AvroBranch = `"branch"`
)

// A Header is a header of a record.
type Header struct {
	Key   string
	Value []byte // nil for null
}

// envelopesMember begins the schema of encoded rows that have envelopes. Older versions ignore a member of the schema,
// whereas they would take a further column for a field.
const envelopesMember = `{"envelopes":"`

// withEnvelopes adds the envelopes of rows to the text of their schema, if they have any.
func withEnvelopes(schema []byte, rows []Row) []byte {
	if !slices.ContainsFunc(rows, func(r Row) bool { return r.Envelope != nil }) {
		return schema
	}
	var all []byte
	for _, r := range rows {
		if r.Envelope == nil {
			all = append(all, 0)
			continue
		}
		all = appendNullable(binary.AppendUvarint(all, uint64(len(r.Envelope.Headers))+1), r.Envelope.Key)
		for _, h := range r.Envelope.Headers {
			all = appendNullable(append(binary.AppendUvarint(all, uint64(len(h.Key))), h.Key...), h.Value)
		}
	}
	all = appendTypes(all, rows)
	return slices.Concat(base64.StdEncoding.AppendEncode([]byte(envelopesMember), all), []byte(`",`), schema[1:])
}

// appendTypes appends the Types of each envelope as a number, and each distinct text once. It appends nothing if no row
// has any.
func appendTypes(dst []byte, rows []Row) []byte {
	if !slices.ContainsFunc(rows, func(r Row) bool { return r.Envelope != nil && r.Envelope.Types != nil }) {
		return dst
	}
	numbers := map[string]int{"": 0}
	for _, r := range rows {
		if r.Envelope == nil {
			continue
		}
		if n, ok := numbers[string(r.Envelope.Types)]; ok {
			dst = binary.AppendUvarint(dst, uint64(n))
			continue
		}
		n := len(numbers)
		numbers[string(r.Envelope.Types)] = n
		dst = appendNullable(binary.AppendUvarint(dst, uint64(n)), r.Envelope.Types)
	}
	return dst
}

// types undoes appendTypes.
func (r *reader) types(rows []Row) {
	texts := [][]byte{nil}
	for _, row := range rows {
		if row.Envelope == nil {
			continue
		}
		n := r.length()
		if n == len(texts) {
			texts = append(texts, r.nullable())
		}
		if n >= len(texts) {
			r.err = errShort
			return
		}
		row.Envelope.Types = texts[n]
	}
}

func appendNullable(dst, value []byte) []byte {
	if value == nil {
		return append(dst, 0)
	}
	return append(binary.AppendUvarint(dst, uint64(len(value))+1), value...)
}

// cutEnvelopes undoes withEnvelopes.
func cutEnvelopes(text []byte) (schema, envelopes []byte) {
	rest, ok := bytes.CutPrefix(text, []byte(envelopesMember))
	if !ok {
		return text, nil
	}
	envelopes, rest, _ = bytes.Cut(rest, []byte(`",`))
	return append([]byte{'{'}, rest...), envelopes
}

// setEnvelopes gives rows the envelopes that cutEnvelopes returned.
func setEnvelopes(rows []Row, text []byte) error {
	if text == nil {
		return nil
	}
	src, err := base64.StdEncoding.AppendDecode(nil, text)
	r, all := reader{src: src, err: err}, make([]Envelope, len(rows))
	for i := range rows {
		n := r.length()
		if n == 0 {
			continue
		}
		e := &all[i]
		rows[i].Envelope, e.Key = e, r.nullable()
		for ; n > 1 && r.err == nil; n-- {
			name := string(r.take(r.length()))
			e.Headers = append(e.Headers, Header{name, r.nullable()})
		}
	}
	if r.err == nil && len(r.src) > 0 {
		r.types(rows)
	}
	if r.err == nil && len(r.src) > 0 {
		return fmt.Errorf("record: %d bytes follow the keys and headers", len(r.src))
	}
	return r.err
}

func (r *reader) nullable() []byte {
	n := r.length()
	if n == 0 {
		return nil
	}
	return slices.Clip(r.take(n - 1))
}
