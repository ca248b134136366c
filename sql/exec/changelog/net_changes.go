package changelog

import (
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/internal/netchange"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file reduces the changes between two checkpoints to their net effect. In between, a result passes through
// intermediate states: an update is a retraction and then an insertion, and an outer join pads a row with nulls until
// its partner arrives. Constraints and exactly-once sinks must not see these states, so their operators buffer changes
// until the barrier:
//
//	+(a, NULL), -(a, NULL), +(a, 1), barrier  =>  +(a, 1)
//
// This needs neither an exchange nor state, which the stored graphs of older releases do not have. The subtask that
// emits an intermediate row also retracts it, and every buffer is empty when a checkpoint is taken.

// A NetBuffer holds the net changes of a node's rows in one subtask.
type NetBuffer struct {
	*netchange.Buffer
	schema *column.Schema
	layout *column.Layout
}

// NewNetBuffer returns an empty buffer for the rows of a node.
func NewNetBuffer(n *plan.Node, o netchange.Options) NetBuffer {
	return NetBuffer{netchange.New(o), n.Schema, column.NewLayout(n.Schema)}
}

// RowsOf unpacks changes into rows. Retractions get the kind Delete, and all others the kind added.
func (b NetBuffer) RowsOf(changes []netchange.Change, added stream.ChangeKind) ([]Row, error) {
	batch, rows := column.NewBatch(b.schema), make([]Row, len(changes))
	batch.Len = len(changes)
	for i, c := range changes {
		rows[i] = Row{Batch: batch, At: int32(i), Change: added}
		if c.Gone {
			rows[i].Change = stream.Delete
		}
	}
	packed := func(c *netchange.Change) column.Packed { return column.Packed(c.Row) }
	return rows, operator.UnpackEach(batch.Columns, b.layout, changes, packed)
}

// NetRows is a processor that cancels rows against their retractions, and passes the remaining changes to a function.
type NetRows struct {
	NetBuffer
	process operator.RowsFunc

	compared       *column.Schema // the columns by which a retraction finds its row
	comparedLayout *column.Layout
	key, row       []byte
}

// NewNetRows returns a processor for the rows of a node. It spills into dir, and releases its rows to process.
func NewNetRows(of *plan.Node, dir string, process operator.RowsFunc) *NetRows {
	// A volatile column may have another value in a retraction than in its row, so it is not compared.
	compared := of.Schema.Without(of.VolatileColumns())
	buffer := NewNetBuffer(of, netchange.Options{Dir: dir, Multiset: true})
	return &NetRows{NetBuffer: buffer, process: process, compared: compared, comparedLayout: column.NewLayout(compared)}
}

// Hold buffers a row. If values is false, the row's values are not kept, so it can be counted but not unpacked.
func (b *NetRows) Hold(out stream.Emitter[Row], r Row, values bool) error {
	compared := r.Batch
	if len(b.compared.Fields) < len(b.schema.Fields) {
		compared = r.Batch.Project(b.compared)
	}
	b.key, b.row = b.comparedLayout.Append(b.key[:0], compared.Columns, int(r.At)), b.row[:0]
	if values {
		b.row = b.layout.Append(b.row, r.Batch.Columns, int(r.At))
	}
	return b.Add(netchange.Change{
		Key: operator.StringView(b.key), Row: operator.StringView(b.row), Place: out.Place(), Gone: r.Gone(),
		Time: out.Time().UnixMicro(),
	})
}

// Process implements stream.BufferedProcessor.
func (b *NetRows) Process(out stream.Emitter[Row], rows []Row) error {
	for i, r := range rows {
		out.For(i)
		if err := b.Hold(out, r, true); err != nil {
			return err
		}
	}
	return nil
}

// Release implements stream.BufferedProcessor.
func (b *NetRows) Release(out stream.Emitter[Row], room int) (bool, error) {
	changes, done, err := b.Drain(room)
	if err != nil {
		return false, err
	}
	return done, b.ProcessChanges(out, changes)
}

// ProcessChanges passes changes to the function. Consecutive changes with the same event time and source position
// (Place) go in one call, because the emitter has one of each for a call.
func (b *NetRows) ProcessChanges(out stream.Emitter[Row], changes []netchange.Change) error {
	rows, err := b.RowsOf(changes, stream.Insert)
	for from, to := 0, 0; err == nil && from < len(rows); from = to {
		for to < len(rows) && changes[to].Time == changes[from].Time && changes[to].Place == changes[from].Place {
			to++
		}
		out.SetTime(time.UnixMicro(changes[from].Time))
		out.SetPlace(changes[from].Place)
		err = b.process(out, rows[from:to])
	}
	return err
}

// AddUpdates adds the operator of a plan.Updates. At each checkpoint it emits the rows that its input has gained since
// the previous one. It drops the retractions that remain.
func AddUpdates(n *plan.Node, rows Rows) Rows {
	gained := func(out stream.Emitter[Row], rows []Row) error {
		for _, r := range rows {
			if !r.Gone() {
				out.Emit(r)
			}
		}
		return nil
	}
	return stream.ProcessBuffered(rows, n.Name, func(dir string) operator.RowProcessor {
		return NewNetRows(n, dir, gained)
	})
}
