package model

import (
	"strings"

	"github.com/weirstream/weir/dataflow"
)

// QueueSink is the name of the sink that gets the dead letters of a plan.
const QueueSink = "errors"

// IsQueue reports whether a sink of a graph gets the dead letters of a plan or of a Go job.
func IsQueue(op *dataflow.Operator) bool {
	return op.Name == QueueSink && strings.HasSuffix(op.Elem, "record.Row") ||
		strings.HasSuffix(op.Elem, "stream.DeadLetter")
}
