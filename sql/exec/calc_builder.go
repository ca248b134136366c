package exec

import "github.com/weirstream/weir/sql/plan"

// A calcBuilder adds the stateless operators of one plan.
type calcBuilder struct {
	*opBuilder
	outputs map[*plan.Node]map[string]Rows // of each Route and Spread, by their names

	totalColumns map[*plan.Node]totalColumns
	batchTimes   *batchTimes // nil unless the job runs in micro-batches
}

// newCalcBuilder returns a builder for the plan of b. With microBatches the clock has one value between two checkpoints.
func newCalcBuilder(b *opBuilder, microBatches bool) *calcBuilder {
	own := &calcBuilder{opBuilder: b, outputs: map[*plan.Node]map[string]Rows{}, totalColumns: totalColumnsOf(b.plan)}
	if microBatches {
		own.batchTimes = &batchTimes{byEpoch: map[uint64]int64{}}
	}
	return own
}
