package taskmanager

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
	decide "github.com/weirstream/weir/taskmanager/attempt"
	"github.com/weirstream/weir/taskmanager/exchange"
)

// A wire connects subtasks that were opened together to their neighbours on other task managers. Regions that
// restart get another, so what becomes of the connections of before is nothing to them.
type wire struct {
	*exchange.Wire
	group   *actors.Group
	peers   map[dataflow.SubtaskID]exchange.Peer
	regions []wireRegion // not changed once it is attached
}

// A wireRegion is what runs here of one region.
type wireRegion struct {
	live       *actors.Attempt
	first      dataflow.SubtaskID
	neighbours []dataflow.SubtaskID
}

// openWire returns the wire of subtasks that are opened under a number, 0 at first; nil if they need none.
func (a *attempt) openWire(as dataflow.Attempt, subtasks []dataflow.SubtaskID, peers []control.Peer) (*wire, error) {
	d := a.deploy
	neighbours := decide.Neighbours(a.topology.PlanIndex, subtasks)
	if len(peers) < 2 || len(neighbours) == 0 {
		return nil, nil
	}
	if a.m.opts.Exchange == nil {
		return nil, errors.New("the job runs on several task managers, and this one takes no rows from others")
	}
	w := &wire{group: &a.live, peers: map[dataflow.SubtaskID]exchange.Peer{}}
	for _, p := range peers { // the subtasks outlive the connections to others
		if slices.Contains(p.Subtasks, subtasks[0]) || slices.ContainsFunc(neighbours, func(s dataflow.SubtaskID) bool { return slices.Contains(p.Subtasks, s) }) {
			for _, s := range p.Subtasks {
				w.peers[s] = exchange.Peer{Node: p.Node, Address: p.Address}
			}
		}
	}
	w.Wire = a.m.opts.Exchange.Open(exchange.Key{Job: d.Job, Attempt: d.Attempt, As: as}, w.peers, subtasks[0])
	a.wires = append(a.wires, w)
	return w, nil
}

// Deliver implements exchange.Attempt.
func (w *wire) Deliver(frames []byte) error { return w.group.Deliver(frames) }

// Fail implements exchange.Attempt, for the regions that had a use for the connection.
func (w *wire) Fail(_ dataflow.SubtaskID, err error) {
	lost, isConnectionLoss := errors.AsType[*exchange.LostError](err)
	for _, u := range w.regions {
		if slices.ContainsFunc(u.neighbours, func(s dataflow.SubtaskID) bool { return !isConnectionLoss || w.peers[s].Address == lost.There.Address }) {
			u.live.Fail(u.first, err)
		}
	}
}

// closeUnusedWires closes the wires that nobody uses any more.
func (a *attempt) closeUnusedWires() {
	live := a.live.Live()
	a.wires = slices.DeleteFunc(a.wires, func(w *wire) bool {
		used := slices.ContainsFunc(w.regions, func(u wireRegion) bool { return slices.Contains(live, u.live) })
		if !used {
			w.Close()
		}
		return !used
	})
}

// rowsCodec encodes the rows of an edge, for one channel.
type rowsCodec struct {
	row          spi.Codec
	router       spi.Router // makes batches of them
	dictionaries *codec.Channel
	arena        spi.Arena
}

// edgeDictionaryBytes is the most bytes that the dictionaries of all channels of an edge take at their senders, and again at their receivers.
const edgeDictionaryBytes = 32 << 20

// newRowsCodec returns one for an edge of the graph that has so many channels at most.
func newRowsCodec(job spi.Job, g *dataflow.Graph, edge, channels int) (*rowsCodec, error) {
	e := g.Edges[edge]
	r, err := job.NewRouter(edge)
	if err != nil {
		return nil, err
	}
	row, err := codec.ForRows(r.NewBatch(0).Elem())
	if err != nil {
		return nil, fmt.Errorf("rows of %q: %w", e.From, err)
	}
	return &rowsCodec{row: row, router: r, dictionaries: codec.NewChannel(row, edgeDictionaryBytes/channels)}, nil
}

// channelsOf returns how many channels an edge of a plan's graph has at most.
func channelsOf(p *dataflow.Plan, edge int) int {
	e := p.Edges[slices.IndexFunc(p.Edges, func(e dataflow.PlanEdge) bool { return e.Edge == edge })]
	return p.Chain(e.From).Parallelism * p.Chain(e.To).Parallelism
}

// Append implements frame.Codec.
func (c *rowsCodec) Append(dst []byte, b spi.Batch) ([]byte, error) {
	return codec.AppendBatch(dst, b, c.row)
}

// For implements frame.ColumnCodec.
func (c *rowsCodec) For(reads frame.Encodings) frame.Codec {
	switch {
	case reads&frame.Dictionaries != 0:
		return dictionaryCodec{c}
	case reads&frame.Columns != 0:
		return columnsCodec{c}
	}
	return c
}

// dictionaryCodec is a rowsCodec that appends by columns, with dictionaries.
type dictionaryCodec struct{ *rowsCodec }

// Append implements frame.Codec.
func (c dictionaryCodec) Append(dst []byte, b spi.Batch) ([]byte, error) {
	return c.dictionaries.Append(dst, b)
}

// columnsCodec is a rowsCodec that appends by columns.
type columnsCodec struct{ *rowsCodec }

// Append implements frame.Codec.
func (c columnsCodec) Append(dst []byte, b spi.Batch) ([]byte, error) {
	return codec.AppendColumns(dst, b, c.row)
}

// Decode implements frame.Codec.
func (c *rowsCodec) Decode(src []byte, b spi.Batch) (spi.Batch, error) {
	if b == nil {
		b = c.router.NewBatch(0)
	}
	return b, c.dictionaries.Decode(src, b, &c.arena)
}
