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

// This file connects an attempt's subtasks to those on other task managers. It has two parts: wires, which tie failover
// regions to the connections of package exchange, and the codec that serializes batches of rows for a remote channel.
//
// Invariants:
//   - A lost connection fails only the regions that exchange rows with that peer.
//   - Restarted regions get a new wire under their new attempt number, so that errors and frames of their earlier run
//     cannot reach them.
//   - A sender uses only an encoding that the receiver has announced, so nodes of different versions work together.

// A wire connects subtasks that were opened together to their neighbours on other task managers.
type wire struct {
	*exchange.Wire
	group   *actors.Group
	peers   map[dataflow.SubtaskID]exchange.Peer
	regions []wireRegion // not changed after Attach
}

// A wireRegion is the local part of one region that uses a wire.
type wireRegion struct {
	live       *actors.Attempt
	first      dataflow.SubtaskID // the subtask that a connection failure is attributed to
	neighbours []dataflow.SubtaskID
}

// openWire returns the wire for subtasks that are opened together, or nil if they have no remote neighbours. as is
// their restart number, which is 0 before any region failover.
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
	// Only this node and the nodes of neighbours are listed, so that losing any other node does not fail the subtasks.
	for _, p := range peers {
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

// Fail implements exchange.Attempt. A lost connection fails the regions that have a neighbour behind it. Any other
// error fails all regions that have neighbours.
func (w *wire) Fail(_ dataflow.SubtaskID, err error) {
	lost, isConnectionLoss := errors.AsType[*exchange.LostError](err)
	isAffected := func(s dataflow.SubtaskID) bool {
		return !isConnectionLoss || w.peers[s].Address == lost.There.Address
	}
	for _, u := range w.regions {
		if slices.ContainsFunc(u.neighbours, isAffected) {
			u.live.Fail(u.first, err)
		}
	}
}

// closeUnusedWires closes the wires whose regions have all stopped.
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

// rowsCodec encodes the rows of one channel. It writes row by row, which every version can read.
type rowsCodec struct {
	row          spi.Codec
	router       spi.Router // only used to allocate batches
	dictionaries *codec.Channel
	arena        spi.Arena
}

// edgeDictionaryBytes limits the string dictionaries of all channels of an edge together, once at the senders and once
// at the receivers.
const edgeDictionaryBytes = 32 << 20

// newRowsCodec returns a codec for one channel of an edge. channels is the most channels that the edge can have.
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

// For implements frame.ColumnCodec. It returns the most compact encoding that the receiver can read.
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
