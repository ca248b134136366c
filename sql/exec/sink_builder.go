package exec

import (
	"encoding/json"

	"github.com/weirstream/weir/stream"
)

// A sinkBuilder adds the sinks and views of one plan. exec.Options describes Buffer and JoinOrders.
type sinkBuilder struct {
	*opBuilder
	endpoints  *opener
	Buffer     int64
	JoinOrders map[string]json.RawMessage

	upserters map[string]stream.Stream[upsert] // the changes of each plan.Upserts so far, by its name
}
