package scan

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/sqlformat"
)

// ErrSkipped is wrapped by the reason of a rejected record that its Format says to skip, whatever the error policy is.
var ErrSkipped = errors.New("the table ignores parse errors")

// An objectOf returns a record as the text that is parsed, and that a dead letter holds. With an error it returns the
// record as it was read.
type objectOf[T any] func(rec *T) ([]byte, error)

// formatted returns the objectOf of records whose value has the scan's Format, if there is one.
func formatted[T any](s *Scan, value func(*T) []byte) objectOf[T] {
	if s.Format == nil {
		return func(rec *T) ([]byte, error) { return value(rec), nil }
	}
	return func(rec *T) ([]byte, error) { return convert(s.Format, value(rec)) }
}

func convert(f *record.Format, data []byte) ([]byte, error) {
	object, err := sqlformat.ObjectOf(f, data)
	if err != nil {
		return data, err
	}
	return object, nil
}

// objectOrFormatted is formatted for the records of tests and for dead letters, which may be JSON objects already.
func objectOrFormatted[T any](s *Scan, value func(*T) []byte) objectOf[T] {
	other := formatted(s, value)
	if s.Format == nil {
		return other
	}
	return func(rec *T) ([]byte, error) {
		if text := value(rec); bytes.HasPrefix(text, []byte("{")) && json.Valid(text) {
			return text, nil
		}
		return other(rec)
	}
}

// recordObject returns the objectOf of records that may have a key.
func recordObject(s *Scan) objectOf[spec.Record] {
	other := formatted(s, valueOrKey)
	object := func(r *spec.Record) ([]byte, error) {
		if s.isNull(r) {
			return append(jsoncodec.AppendName([]byte{'{'}, s.Format.Fields[0].Name), "null}"...), nil
		}
		return other(r)
	}
	if s.KeyFormat == nil {
		return object
	}
	keyInValue := s.keyInValue()
	return func(r *spec.Record) (value []byte, err error) {
		value, key := []byte("{}"), []byte("{}")
		if r.Value != nil || r.Change != dataflow.Delete {
			if value, err = object(r); err != nil || keyInValue {
				return value, err
			}
		}
		if r.Key != nil {
			if key, err = convert(s.KeyFormat, r.Key); err != nil {
				return r.Value, fmt.Errorf("the key: %w", err)
			}
		}
		if value, err = jsoncodec.MergeObjects(value, key, s.KeyFormat.Fields); err != nil {
			return r.Value, err
		}
		return value, nil
	}
}

// keyInValue reports whether values have the columns of the scan's KeyFormat too.
func (s *Scan) keyInValue() bool {
	return column.FieldIndex(s.Format.Fields, s.KeyFormat.Fields[0].Name) >= 0
}

// tolerate deals with a record that could not be read. If the Format ignores errors, it appends the record with nulls
// for its unreadable fields, or else has it skipped. parsed says that text is the record as JSON.
func (s *Scan) tolerate(why error, text []byte, parsed bool, x *jsoncodec.RowReader, to *column.Batch) error {
	ignores := s.Format != nil && s.Format.IgnoreErrors
	if !ignores && !errors.Is(why, sqlformat.ErrComment) {
		return why
	}
	if parsed {
		object, err := jsoncodec.WithoutUnreadable(text, to.Schema)
		if err == nil && x.Read(object, to) == nil {
			return nil
		}
	}
	return fmt.Errorf("%w: %w", ErrSkipped, why)
}
