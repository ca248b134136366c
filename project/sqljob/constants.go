package sqljob

import (
	"strings"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
)

// EmittedConstants reports whether an operator with a watermark is the source of a query's constant rows, and has
// ended. Such a source never reports a lag, so whoever waits until a job has read everything must not wait for it.
func EmittedConstants(op *dataflow.Operator, watermark int64) bool {
	return watermark == dataflow.MaxTime && op.Connector.Kind == gen.Kind && op.Connector.Options["splits"] == "1" &&
		strings.HasSuffix(op.Elem, "record.Row") // Go jobs have rows of their own types
}
