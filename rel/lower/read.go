package lower

import (
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/stream"
)

// Read adds only the operators of a scan to a graph. It returns the rows, which know their origin, and the bad records
// as rows of rel.DeadLetterSchema.
func Read(g *stream.Graph, scan *rel.Node, o Options) (rows Rows, bad []Rows, err error) {
	p := &rel.Plan{Nodes: []*rel.Node{scan}, Errors: rel.Errors{Action: rel.DeadLetter}}
	b := newBuilder(g, p, o)
	err = b.add(p, scan)
	return b.rows[scan], b.rejected, err
}
