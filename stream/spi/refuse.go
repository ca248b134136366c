package spi

import (
	"fmt"
	"reflect"
	"unsafe"
)

// BadRecordsOption is the option that holds the policy for bad records in the
// declaration of every connector that has one.
const BadRecordsOption = "bad_records"

// A Refusal is a row that a sink can never write.
type Refusal struct {
	Sink  string // topic, folder or table
	Key   []byte // as it would have been written; nil: none
	Value []byte // likewise; nil where the row has no such form: it is printed instead
	Err   error  // why
}

// Drop counts rows that a sink can never write and that the policy BadDrop gives up, and tells the job's hook of them. Any
// goroutine.
func (e *Env) Drop(n int, why error) {
	e.Count("bad_records_total", int64(n))
	for _, h := range e.Hooks {
		if h.Dropped != nil {
			h.Dropped(n, why)
		}
	}
}

// Refuse decides on row i of b, which a writer can never write however often it tries:
// too large, a number that the format lacks. A Writer checks rows against what it read
// when it was opened, before anything of them is written, and calls Refuse within Write.
// With nil the row is dealt with by the policy of the declaration, exactly once like
// those that are written, and Write counts it as consumed; otherwise Write returns the
// error with the rows before.
func (e *Env) Refuse(b Batch, i int, r Refusal) error {
	switch BadRecords(e.Connector.Options[BadRecordsOption]) {
	case BadDrop:
		e.Drop(1, r.Err)
		return nil
	case BadRoute:
		if e.DeadLetter == nil {
			break
		}
		e.Count("bad_records_total", 1)
		if r.Value == nil {
			row := reflect.NewAt(b.Elem(), unsafe.Add(b.Base(), uintptr(i)*b.Elem().Size())).Elem()
			r.Value = fmt.Appendf(nil, "%+v", row)
		}
		e.DeadLetter(Rejected{Source: r.Sink, Offset: -1, Error: r.Err.Error(), Key: r.Key, Value: r.Value}, b.Head().Times[i])
		return nil
	}
	return fmt.Errorf("%w: in a flow, set errors to {files: {path: FOLDER}} to keep such rows as dead letters, "+
		"or to drop to discard them; in Go, read the Rejects of Write, or give the sink BadRows(stream.DropBad)", r.Err)
}
