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

// A Sample is some of the rows that leave an output port of an operator, as people read them.
type Sample struct {
	ID   int64 // who asks chooses it
	Rows []string
}

const (
	sampleRows  = 10       // of each subtask
	sampleBytes = 64 << 10 // of a row; larger ones are only told of
)

// sampleRequest asks a subtask for one.
type sampleRequest struct {
	id       int64
	operator dataflow.OperatorID
	port     int
}

func (sampleRequest) subtaskMessage() {}

// Sample asks for rows that leave an output port of an operator, which then are in a Snapshot. A new
// question ends the one before; without any, nobody looks at rows.
func (a *Attempt) Sample(id int64, operator dataflow.OperatorID, port int) {
	for _, sub := range a.subtasks {
		a.send(sub, sampleRequest{id, operator, port})
	}
}

// startSample begins to take a sample.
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

// formatRow returns a row as JSON, as the text that it is, or as Go prints it.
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
