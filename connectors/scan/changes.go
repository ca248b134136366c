package scan

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/record"
)

// A kindOf returns the change kind of a record, or spec.Truncate.
type kindOf[T any] func(rec *T) dataflow.ChangeKind

// of returns Insert if k is nil.
func (k kindOf[T]) of(rec *T) dataflow.ChangeKind {
	if k == nil {
		return dataflow.Insert
	}
	return k(rec)
}

func (k kindOf[T]) onlyInserts(records []T) bool {
	for i := 0; k != nil && i < len(records); i++ {
		if k(&records[i]) != dataflow.Insert {
			return false
		}
	}
	return true
}

// Truncated begins the error of a job that cannot follow its database any further.
const Truncated = "the table was truncated, or is copied again after a schema change"

var errTruncate = errors.New(Truncated + ", and a keyed sink cannot delete all rows: " +
	"empty the sink's table and start the flow with weir run --fresh" + emptyingLoses)

const emptyingLoses = " (the table then loses the rows whose input is gone)"

// parseKind returns the kind that a value of record.KindField names. Any other text is an insert.
func parseKind(name string) dataflow.ChangeKind {
	for _, kind := range []dataflow.ChangeKind{dataflow.UpdateBefore, dataflow.UpdateAfter, dataflow.Delete} {
		if name == kind.String() {
			return kind
		}
	}
	if name == "truncate" {
		return spec.Truncate
	}
	return dataflow.Insert
}

// kindInText is for the records of tests and for dead letters, which have their kind in record.KindField.
func kindInText[T any](s *Scan, value func(*T) []byte) kindOf[T] {
	if !s.Changes {
		return nil
	}
	return func(rec *T) dataflow.ChangeKind {
		var fields map[string]json.RawMessage
		var name string
		if json.Unmarshal(value(rec), &fields) != nil || json.Unmarshal(fields[record.KindField], &name) != nil {
			return dataflow.Insert
		}
		return parseKind(name)
	}
}

// kindInFeed is for the rows of a change feed. A preimage is not next to its postimage there, so it is a delete.
func kindInFeed(row *record.Row) dataflow.ChangeKind {
	v := row.Batch.Column(record.KindField)
	if v == nil {
		return dataflow.Insert
	}
	if kind := parseKind(string(v.Bytes(int(row.At)))); kind != dataflow.UpdateBefore {
		return kind
	}
	return dataflow.Delete
}

// valueOrKey returns the value of a record. A tombstone has the fields of its key, if that is a JSON object.
func valueOrKey(r *spec.Record) []byte {
	switch {
	case r.Value != nil || r.Change != dataflow.Delete:
		return r.Value
	case bytes.HasPrefix(r.Key, []byte("{")) && json.Valid(r.Key):
		return r.Key
	}
	return []byte("{}")
}

// envelopesOf returns the key and the headers of each record.
func envelopesOf(records []spec.Record) []record.Envelope {
	all := make([]record.Envelope, len(records))
	for i := range records {
		r := &records[i]
		all[i] = record.Envelope{Key: r.Key, Headers: r.MessageHeaders(), Types: r.Header(spec.TypesHeader)}
	}
	return all
}
