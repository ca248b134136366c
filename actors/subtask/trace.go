package subtask

import (
	"errors"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file finds the source record at which a job's code fails, so that the error message can name it, for example
// by partition and offset.
//
// Rows normally carry no source position, because that would slow every job down. After a failure in the job's code,
// the next attempt (execution) runs in tracing mode: each batch has one row, and carries that row's position through
// operators and channels. When the failure recurs, the CodeError includes the position.
//
// Tracing ends when a checkpoint that covers at least one row is complete. The bad record then either has been
// passed, or will fail again from that checkpoint. A checkpoint without rows comes no closer to the record, so it
// does not count. Tracing also ends after traceMicros.

// traceMicros is the longest time for which a subtask traces, in case no checkpoint completes.
const traceMicros = 60_000_000

// tracing is the state of tracing mode.
type tracing struct {
	normalBatchRows int    // Config.BatchRows to restore afterwards; 0: rows are not traced
	traceUntil      int64  // when tracing ends at the latest, µs; 0 before the first turn
	position        string // source position of the current row

	firstWithRows dataflow.Epoch // the first epoch to cover a traced row; 0 before any row
}

func (m *Machine) startTracing() {
	if m.cfg.Trace {
		m.normalBatchRows, m.cfg.BatchRows = m.cfg.BatchRows, 1
	}
}

// maybeStopTracing ends tracing mode if its time is up, or if force is set.
func (m *Machine) maybeStopTracing(force bool) {
	if m.normalBatchRows == 0 {
		return
	}
	if m.traceUntil == 0 {
		m.traceUntil = m.now + traceMicros
	}
	if force || m.now > m.traceUntil {
		m.cfg.BatchRows = m.normalBatchRows
		m.tracing = tracing{}
	}
}

// readPosition makes the position of b's row the current one.
func (m *Machine) readPosition(b spi.Batch) {
	if m.normalBatchRows > 0 {
		m.position = b.Head().Place
		if m.firstWithRows == 0 && b.Len() > 0 {
			m.firstWithRows = m.lastSnapshot + 1
		}
	}
}

// stampPosition gives an outgoing batch the current position. It does so even without tracing, because a recycled
// batch may still carry an old one.
func (m *Machine) stampPosition(b spi.Batch) { b.Head().Place = m.position }

// Place implements spi.Tracer.
func (h host) Place() string { return h.o.m.position }

// SetPlace implements spi.Tracer.
func (h host) SetPlace(place string) { h.o.m.position = place }

// describePosition returns the current position as a phrase. continues says that it follows another phrase.
func (m *Machine) describePosition(continues bool) string {
	switch {
	case m.position == "":
		return ""
	case continues:
		return ", a row of " + m.position
	}
	return "a row of " + m.position
}

// A CodeError is a failure of the job's own code.
type CodeError struct {
	Err   error  // what Unwrap returns
	Place string // source position of the row that caused it; "" if unknown
}

// codeError marks err as a failure of the job's code at the current position.
func (m *Machine) codeError(err error) error { return &CodeError{err, m.position} }

// A curable error has a message that ends with advice on how to fix it.
type curable interface {
	error
	Cure() string
}

// Error inserts the position between the cause and the advice.
func (e *CodeError) Error() string {
	if e.Place == "" {
		return e.Err.Error()
	}
	cure := ""
	if c, ok := errors.AsType[curable](e.Err); ok {
		cure = c.Cure()
	}
	return strings.TrimSuffix(e.Err.Error(), cure) + ". The job failed at " + e.Place + cure
}

// Unwrap returns the cause.
func (e *CodeError) Unwrap() error { return e.Err }
