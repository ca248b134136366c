package subtask

import (
	"errors"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// When the job's code has failed, the next attempt is to say at which record. So that no
// row ever carries that otherwise, rows then travel one by one, each in a batch that names
// its place, until an epoch with rows is complete: the failure lies behind it, or is met again
// from there. An epoch without rows brings the next attempt no closer to the record.

// traceMicros is how long a subtask traces at most: no epoch may ever be complete.
const traceMicros = 60_000_000

// tracing is what a Machine has of it.
type tracing struct {
	normalBatchRows int    // Config.BatchRows afterwards; 0: rows are not traced
	traceUntil      int64  // when it ends, µs
	position        string // of the row in hand

	firstWithRows dataflow.Epoch // the first epoch to cover a traced row; 0 before any row
}

func (m *Machine) startTracing() {
	if m.cfg.Trace {
		m.normalBatchRows, m.cfg.BatchRows = m.cfg.BatchRows, 1
	}
}

// maybeStopTracing ends it when it is time, or now.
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

// readPosition notes where the row of a batch comes from, leaveRow lets a batch that is made of
// it tell the same. The container may still name a place of before.
func (m *Machine) readPosition(b spi.Batch) {
	if m.normalBatchRows > 0 {
		m.position = b.Head().Place
		if m.firstWithRows == 0 && b.Len() > 0 {
			m.firstWithRows = m.lastSnapshot + 1
		}
	}
}

func (m *Machine) stampPosition(b spi.Batch) { b.Head().Place = m.position }

// Place implements spi.Tracer.
func (h host) Place() string { return h.o.m.position }

// SetPlace implements spi.Tracer.
func (h host) SetPlace(place string) { h.o.m.position = place }

// describePosition completes what an operator was at.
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
	Place string // of the row that it had; "" if unknown
}

func (m *Machine) codeError(err error) error { return &CodeError{err, m.position} }

// A curable error has a message that ends with its cure.
type curable interface {
	error
	Cure() string
}

// Error names the place after the cause, and before the cure.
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
