package erasure

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/model"
)

// This file decides whose a record in JSON is, wherever it is kept: in a topic, an archive, a text column or a dead
// letter. There is one rule:
//
//   - A record is a person's if the identity's field has their value, also among the rescued fields.
//   - What was not understood, a rejected record or rescued fields, is also theirs if it mentions the value, unless the
//     identity's field names somebody else.

// RescuedColumns keep the fields of a record that did not fit their columns, as the text of a JSON object.
var RescuedColumns = []string{"_rescued", "_rescued_data"}

// A finding is what the identity fields of a record say.
type finding struct {
	erased bool
	known  bool // the record has a field, which may be null
	named  bool // a field has a string or a number
}

func (m Matcher) examine(record []byte) (f finding) {
	for _, e := range m.columns {
		if e.mask {
			continue
		}
		editFields(record, e.column, func(value []byte) []byte {
			f.known = true
			if value[0] == '[' || value[0] == '{' {
				f.erased = f.erased || e.isMentioned(value, m.at)
				return value
			}
			text := m.textOf(e, value)
			f.erased, f.named = f.erased || e.has(text, m.at), f.named || len(bytes.TrimSpace(text)) > 0
			return value
		})
	}
	if !f.named && bytes.Contains(record, []byte(RescuedColumns[0])) {
		for _, name := range RescuedColumns {
			mentions := func(text string) bool { return m.Mentions([]byte(text)) }
			f.erased = f.erased || slices.ContainsFunc(FieldTexts(record, name), mentions)
		}
	}
	return f
}

// textOf returns the text of a JSON value in a column. That of a null is empty.
func (m Matcher) textOf(e *erasedValues, value []byte) []byte {
	var text string
	if json.Unmarshal(value, &text) == nil {
		value = []byte(text)
	}
	if m.IsInteger != nil && m.IsInteger(e.column) {
		return plainInteger(value)
	}
	return value
}

// FieldTexts returns the texts of the values at a path in a record.
func FieldTexts(record []byte, path string) (texts []string) {
	editFields(record, path, func(value []byte) []byte {
		texts = append(texts, string(Matcher{}.textOf(nil, value)))
		return value
	})
	return texts
}

// JSON reports whether a record is of an erased person. known is false unless the record is a JSON object with one of
// the columns.
func (m Matcher) JSON(record []byte) (erased, known bool) {
	f := m.examine(record)
	return f.erased, f.known
}

// Record is JSON, and also reports whether the record is an erased person's if it turns out to be a bad one.
func (m Matcher) Record(record []byte) (erased, ifRejected bool) {
	f := m.examine(record)
	return f.erased, f.erased || !f.named && m.Mentions(record)
}

// Letter reports whether a rejected record is of an erased person.
func (m Matcher) Letter(record []byte) bool {
	_, erased := m.Record(record)
	return erased
}

// Raw reports whether a record that is kept as text is of an erased person. Only damaged JSON counts as not understood.
// In any other format, a mention may mean something else.
func (m Matcher) Raw(text []byte) bool {
	if !isObject(text) {
		return false
	}
	if !json.Valid(text) {
		return slices.ContainsFunc(m.columns, func(e *erasedValues) bool { return !e.mask && e.isMentioned(text, m.at) })
	}
	return m.examine(text).erased
}

// Mask returns a record with null in the masked fields that name an erased person, or nil if there are none. All other
// bytes stay as they are.
func (m Matcher) Mask(record []byte) []byte {
	masked := record
	for _, e := range m.columns {
		if !e.mask {
			continue
		}
		masked = editFields(masked, e.column, func(value []byte) []byte {
			if e.has(m.textOf(e, value), m.at) {
				return []byte("null")
			}
			return value
		})
	}
	if bytes.Equal(masked, record) {
		return nil
	}
	return masked
}

// Below returns the matcher for records or rows that have its columns after a prefix, such as "after." or "record.$.".
func (m Matcher) Below(prefix string) Matcher {
	below := Matcher{at: m.at}
	if m.IsInteger != nil {
		below.IsInteger = func(column string) bool { return m.IsInteger(strings.TrimPrefix(column, prefix)) }
	}
	for _, e := range m.columns {
		moved := *e
		moved.column = prefix + e.column
		below.columns = append(below.columns, &moved)
	}
	return below
}

func isObject(text []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) }

// editFields replaces each value at a path, whose names may be in any case, by what edit returns. It does not change
// the object's memory. A text that is not a JSON object has no fields.
func editFields(object []byte, path string, edit func(value []byte) []byte) []byte {
	if !isObject(object) || !json.Valid(object) {
		return object
	}
	first, rest, _ := strings.Cut(path, ".")
	quoted, isInText := strings.CutPrefix(path[len(first):], model.InJSON)
	var edited []byte
	var value json.RawMessage
	copied, d := 0, json.NewDecoder(bytes.NewReader(object))
	for _, _ = d.Token(); d.More(); { // no call fails, because the object is valid
		token, _ := d.Token()
		name, _ := token.(string)
		_ = d.Decode(&value)
		replacement := value
		switch {
		case strings.EqualFold(name, path):
			replacement = edit(value)
		case strings.EqualFold(name, first) && isInText:
			replacement = editInString(value, quoted, edit)
		case strings.EqualFold(name, first):
			replacement = editFields(value, rest, edit)
		case slices.Contains(RescuedColumns, name):
			replacement = editInString(value, path, edit)
		}
		if !bytes.Equal(replacement, value) {
			end := int(d.InputOffset())
			edited = append(append(edited, object[copied:end-len(value)]...), replacement...)
			copied = end
		}
	}
	if edited == nil {
		return object
	}
	return append(edited, object[copied:]...)
}

// editInString is editFields for an object that a JSON string holds.
func editInString(value []byte, path string, edit func([]byte) []byte) []byte {
	var text string
	if json.Unmarshal(value, &text) != nil {
		return value
	}
	edited := string(editFields([]byte(text), path, edit))
	if edited != text {
		value, _ = json.Marshal(edited) // a string cannot fail
	}
	return value
}
