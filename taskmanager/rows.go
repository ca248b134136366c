package taskmanager

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/codec"
	"github.com/weirstream/weir/stream/spi"
	decide "github.com/weirstream/weir/taskmanager/attempt"
	"github.com/weirstream/weir/taskmanager/exchange"
)

// connect lets the attempt reach its subtasks on other task managers.
func (a *attempt) connect(job spi.Job, opts *actors.Options) error {
	d := a.deploy
	neighbours := decide.Neighbours(&d.Plan, d.Subtasks)
	if len(d.Peers) < 2 || len(neighbours) == 0 {
		return nil
	}
	if a.m.opts.Exchange == nil {
		return errors.New("the job runs on several task managers, and this one takes no rows from others")
	}
	where := map[dataflow.SubtaskID]exchange.Peer{}
	for _, p := range d.Peers { // the attempt outlives the connections to others
		if slices.Contains(p.Subtasks, d.Subtasks[0]) || slices.ContainsFunc(neighbours, func(s dataflow.SubtaskID) bool { return slices.Contains(p.Subtasks, s) }) {
			for _, s := range p.Subtasks {
				where[s] = exchange.Peer{Node: p.Node, Address: p.Address}
			}
		}
	}
	a.wire = a.m.opts.Exchange.Open(exchange.Key{Job: d.Job, Attempt: d.Attempt}, where, d.Subtasks[0])
	opts.Dialer = a.wire
	opts.Rows = func(edge int) (frame.Codec, error) { return newRowsCodec(job, &d.Plan.Graph, edge) }
	return nil
}

// rowsCodec encodes the rows of an edge, for one channel.
type rowsCodec struct {
	row   spi.Codec
	rows  spi.Router // makes batches of them
	arena spi.Arena
}

func newRowsCodec(job spi.Job, g *dataflow.Graph, edge int) (*rowsCodec, error) {
	e := g.Edges[edge]
	r, err := job.NewRouter(edge)
	if err != nil {
		return nil, err
	}
	row, err := codec.ForRows(r.NewBatch(0).Elem())
	if err != nil {
		return nil, fmt.Errorf("rows of %q: %w", e.From, err)
	}
	return &rowsCodec{row: row, rows: r}, nil
}

// Append implements frame.Codec.
func (c *rowsCodec) Append(dst []byte, b spi.Batch) ([]byte, error) {
	return codec.AppendBatch(dst, b, c.row)
}

// Columns implements frame.ColumnCodec.
func (c *rowsCodec) Columns() frame.Codec { return columnsCodec{c} }

// columnsCodec is a rowsCodec that appends by columns.
type columnsCodec struct{ *rowsCodec }

// Append implements frame.Codec.
func (c columnsCodec) Append(dst []byte, b spi.Batch) ([]byte, error) {
	return codec.AppendColumns(dst, b, c.row)
}

// Decode implements frame.Codec.
func (c *rowsCodec) Decode(src []byte, b spi.Batch) (spi.Batch, error) {
	if b == nil {
		b = c.rows.NewBatch(0)
	}
	return b, codec.DecodeBatch(src, b, c.row, &c.arena)
}
