package actors

import (
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

// This file samples the rows that leave an operator of a running job, so that a user can look at them. The worker asks
// with Attempt.Sample. Each subtask that has the operator formats up to sampleRows rows as text, and the next Snapshot
// returns them.
//
// Invariants: sampling only observes rows, and costs nothing unless it is requested. A subtask takes one sample at a
// time, and returns it once. A new request or that return ends the sampling.

// A Sample is some rows from an output port of an operator, formatted for people.
type Sample struct {
	ID   int64 // chosen by the requester
	Rows []string
}

const (
	sampleRows  = 10       // for each subtask
	sampleBytes = 64 << 10 // a larger row is replaced by a note of its size
)

// sampleRequest is the message that asks a subtask for a sample.
type sampleRequest struct {
	id       int64
	operator dataflow.OperatorID
	port     int
}

func (sampleRequest) subtaskMessage() {}

// Sample asks for rows that leave an output port of an operator. A later Snapshot has them.
func (a *Attempt) Sample(id int64, operator dataflow.OperatorID, port int) {
	for _, sub := range a.subtasks {
		a.send(sub, sampleRequest{id, operator, port})
	}
}

// startSample makes the machine show it the rows of a port, until the sample is full, returned or replaced.
func (sub *subtaskActor) startSample(s sampleRequest) {
	if sub.machine == nil {
		return
	}
	taken := &Sample{ID: s.id}
	sub.sample = taken
	sub.machine.Watch(s.operator, s.port, func(b spi.Batch, from int) bool {
		for i := from; i < b.Len() && len(taken.Rows) < sampleRows && sub.sample == taken; i++ {
			taken.Rows = append(taken.Rows, formatRow(b.Elem(), unsafe.Add(b.Base(), uintptr(i)*b.Elem().Size())))
		}
		return len(taken.Rows) < sampleRows && sub.sample == taken
	})
}

// formatRow formats a row of type t. Raw bytes are shown as text, and other rows as JSON or, failing that, as Go prints
// them.
func formatRow(t reflect.Type, row unsafe.Pointer) string {
	text, err := encodeSample(t, row)
	if err != nil {
		text = fmt.Appendf(nil, "%+v", reflect.NewAt(t, row).Elem())
	}
	if len(text) > sampleBytes {
		return fmt.Sprintf("a row of %d bytes", len(text))
	}
	return strings.ToValidUTF8(string(text), "\uFFFD")
}

func encodeSample(t reflect.Type, row unsafe.Pointer) ([]byte, error) {
	switch {
	case t == reflect.TypeFor[[]byte]():
		return *(*[]byte)(row), nil
	case codec.IsRow(t):
		return jsoncodec.ForRows().Append(nil, row)
	}
	c, err := jsoncodec.New(t)
	if err != nil {
		return nil, err
	}
	return c.Append(nil, row)
}
