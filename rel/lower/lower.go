package lower

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of them.
type Rows = stream.Stream[Row]

// Options are what a plan needs from its surroundings.
type Options struct {
	Pipeline string          // for the log
	Inputs   map[string]Rows // by the name of a rel.Input node
}

// Build adds the operators of a plan to a graph, and returns the rows of each node.
func Build(g *stream.Graph, p *rel.Plan, o Options) (map[*rel.Node]Rows, error) {
	b := &builder{g: g, Options: o, action: p.Errors.Action, rows: map[*rel.Node]Rows{}}
	b.dropped = &reporter{pipeline: o.Pipeline, message: droppedMessage, clock: clock.Wall()}
	b.late = &reporter{pipeline: o.Pipeline, message: lateMessage, clock: clock.Wall()}
	for _, n := range p.Nodes {
		var in []Rows
		for _, from := range n.Inputs {
			in = append(in, b.rows[from])
		}
		b.step = n.Name
		rows, err := b.node(n, in)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", n.Name, err)
		}
		b.rows[n] = rows
	}
	return b.rows, nil
}

// A builder makes the graph of a plan.
type builder struct {
	Options
	g      *stream.Graph
	action rel.Action
	rows   map[*rel.Node]Rows
	step   string // the name of the node that is being lowered

	provenance bool      // rows know where they were read
	trial      *trial    // nil if rejected rows have no bearing on event time
	rejected   []Rows    // the dead letters of each operator
	dropped    *reporter // of rejected rows, if the action is Drop
	late       *reporter // of late rows, unless the action is DeadLetter
	timeless   bool      // some rows may have no event time
}

// node adds the operators of one node.
func (b *builder) node(n *rel.Node, in []Rows) (Rows, error) {
	switch op := n.Op.(type) {
	case rel.Input:
		rows, ok := b.Inputs[n.Name]
		if !ok {
			return rows, errors.New("no stream was given for this input")
		}
		return rows, nil
	case rel.Union:
		return union(in), nil
	case rel.Filter:
		return b.filter(n, op, in[0])
	case rel.Project:
		return b.project(n, op, in[0])
	case rel.Aggregate:
		return b.aggregate(n, op, in[0])
	case rel.Deduplicate:
		return b.deduplicate(n, op, in[0])
	case rel.Join:
		return b.join(n, op, in)
	case rel.GroupJoin:
		return b.groupJoin(n, op, in)
	case rel.TopN:
		return b.topN(n, op, in[0])
	default:
		return Rows{}, fmt.Errorf("the operator %T cannot run", op)
	}
}

func union(all []Rows) Rows { return stream.Union(all[0], all[1:]...) }
