package exec

import (
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/internal/netchange"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Between two checkpoints, a result passes through states that no commit has. An update is a retraction and then an
// insertion, and an outer join pads a row until its partner arrives. Constraints and exactly-once sinks must not see
// these states, so their operators combine changes until the barrier.
//
// The graphs that released versions have stored have no exchange and no state for that, and none is needed. The subtask
// that emits such a row also retracts it, and nothing is left in a buffer when a checkpoint is taken.

// A netBuffer has the net changes of the rows of a node, in one subtask.
type netBuffer struct {
	*netchange.Buffer
	schema *column.Schema
	layout *column.Layout
}

func newNetBuffer(n *plan.Node, o netchange.Options) netBuffer {
	return netBuffer{netchange.New(o), n.Schema, column.NewLayout(n.Schema)}
}

// rowsOf unpacks changes. Those that are not gone get the kind added.
func (b netBuffer) rowsOf(changes []netchange.Change, added stream.ChangeKind) ([]Row, error) {
	batch, rows := column.NewBatch(b.schema), make([]Row, len(changes))
	batch.Len = len(changes)
	for i, c := range changes {
		rows[i] = Row{Batch: batch, At: int32(i), Change: added}
		if c.Gone {
			rows[i].Change = stream.Delete
		}
	}
	packed := func(c *netchange.Change) column.Packed { return column.Packed(c.Row) }
	return rows, unpackEach(batch.Columns, b.layout, changes, packed)
}

// netUpserts emits one change for each key whose row differs from the one at the last checkpoint.
type netUpserts struct {
	netBuffer
	expires bool // so the sink may have a row of a key that seems to be new
}

// Process implements stream.BufferedProcessor.
func (u netUpserts) Process(out stream.Emitter[Row], changes []upsert) error {
	for i, c := range changes {
		out.For(i)
		err := u.Add(netchange.Change{
			Key: c.Key, Before: string(c.Before), Row: string(c.Row), Place: out.Place(),
			Gone: c.Kind == stream.Delete, Time: out.Time().UnixMicro(),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Release implements stream.BufferedProcessor.
func (u netUpserts) Release(out stream.Emitter[Row], room int) (bool, error) {
	all, done, err := u.Drain(room)
	changes := all[:0]
	for _, c := range all {
		switch {
		case c.Gone && c.Before != "":
			c.Row = c.Before
		case c.Gone && !u.expires, !c.Gone && c.Row == c.Before:
			continue
		}
		changes = append(changes, c)
	}
	if err != nil || len(changes) == 0 {
		return done, err
	}
	rows, err := u.rowsOf(changes, stream.UpdateAfter)
	if err != nil {
		return false, err
	}
	for i, r := range rows {
		out.SetTime(time.UnixMicro(changes[i].Time))
		out.SetPlace(changes[i].Place)
		out.Emit(r)
	}
	return done, nil
}

// netRows cancels rows against their retractions, and gives the others to a function.
type netRows struct {
	netBuffer
	process rowsFunc

	compared       *column.Schema // the columns by which a retraction finds its row
	comparedLayout *column.Layout
	key, row       []byte
}

func newNetRows(of *plan.Node, dir string, process rowsFunc) *netRows {
	compared := of.Schema.Without(of.VolatileColumns())
	buffer := newNetBuffer(of, netchange.Options{Dir: dir, Multiset: true})
	return &netRows{netBuffer: buffer, process: process, compared: compared, comparedLayout: column.NewLayout(compared)}
}

// hold buffers a row. Without its values, it can only be counted.
func (b *netRows) hold(out stream.Emitter[Row], r Row, values bool) error {
	compared := r.Batch
	if len(b.compared.Fields) < len(b.schema.Fields) {
		compared = r.Batch.Project(b.compared)
	}
	b.key, b.row = b.comparedLayout.Append(b.key[:0], compared.Columns, int(r.At)), b.row[:0]
	if values {
		b.row = b.layout.Append(b.row, r.Batch.Columns, int(r.At))
	}
	return b.Add(netchange.Change{
		Key: view(b.key), Row: view(b.row), Place: out.Place(), Gone: r.Gone(), Time: out.Time().UnixMicro(),
	})
}

// Process implements stream.BufferedProcessor.
func (b *netRows) Process(out stream.Emitter[Row], rows []Row) error {
	for i, r := range rows {
		out.For(i)
		if err := b.hold(out, r, true); err != nil {
			return err
		}
	}
	return nil
}

// Release implements stream.BufferedProcessor.
func (b *netRows) Release(out stream.Emitter[Row], room int) (bool, error) {
	changes, done, err := b.Drain(room)
	if err != nil {
		return false, err
	}
	return done, b.release(out, changes)
}

// release processes changes, together as far as they have the same event time and place.
func (b *netRows) release(out stream.Emitter[Row], changes []netchange.Change) error {
	rows, err := b.rowsOf(changes, stream.Insert)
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

type rowProcessor = stream.BufferedProcessor[Row, Row]

// updates adds the operator of a plan.Updates.
func updates(n *plan.Node, rows Rows) Rows {
	gained := func(out stream.Emitter[Row], rows []Row) error {
		for _, r := range rows {
			if !r.Gone() {
				out.Emit(r)
			}
		}
		return nil
	}
	return stream.ProcessBuffered(rows, n.Name, func(dir string) rowProcessor { return newNetRows(n, dir, gained) })
}
