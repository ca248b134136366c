package exec

import (
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Read adds only the operators of a scan to a graph. It returns the rows, which know their origin, and the bad records
// as rows of plan.DeadLetterSchema. wanted says which records the caller uses: the others have no effect on those.
func Read(
	g *stream.Graph, scan *plan.Node, o Options, wanted func(split string, offset int64) bool,
) (rows Rows, bad []Rows, err error) {
	p := &plan.Plan{Nodes: []*plan.Node{scan}, Errors: plan.Errors{Action: plan.DeadLetter}}
	b := newBuilder(g, p, o)
	b.sources.wanted = wanted
	err = b.add(p, scan)
	return b.rows[scan], b.rejected, err
}
