package exec

import (
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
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

// changesAsRead reports whether each change of a node is that of a record in a source, and no intermediate result.
func changesAsRead(n *plan.Node) bool {
	switch n.Op.(type) {
	case plan.Scan, plan.Normalize, plan.Project, plan.Filter, plan.Expect, plan.Union, plan.Explode:
		return !slices.ContainsFunc(n.Inputs, func(in *plan.Node) bool { return !changesAsRead(in) })
	}
	return false
}

// nets reports whether a node acts on the net changes of each checkpoint.
func (b *builder) nets(n *plan.Node) bool {
	if len(n.Inputs) != 1 || n.Inputs[0].Mode != plan.Retract {
		return false
	}
	switch op := n.Op.(type) {
	case plan.Expect: // a bad record is rejected at once, while its position in the source is known
		return op.OnViolation != plan.RejectRow || !changesAsRead(n)
	case plan.Upserts:
		return slices.ContainsFunc(b.plan.Nodes, func(reader *plan.Node) bool {
			return slices.Contains(reader.Inputs, n) && b.writesExactlyOnce(reader)
		})
	case plan.Write:
		logsChanges := op.Format != nil && op.Format.Name == record.Debezium
		return logsChanges && !changesAsRead(n.Inputs[0]) && b.writesExactlyOnce(n)
	}
	return false
}

func (b *builder) writesExactlyOnce(n *plan.Node) bool {
	op, writes := n.Op.(plan.Write)
	if !writes {
		return false
	}
	rows := spec.Rows{Schema: op.Encoded(n.Schema), Changes: op.Changes, Ordered: op.Changes}
	out, _ := b.openSink(op.Sink, rows) // lowering the node reports the error
	return out != nil && out.ExactlyOnce
}

// The ways in which the rows of a scan reach a node.
const (
	inAnyWay  = 1 << iota
	asPartner // an outer join pads other rows while they are missing
	asPadded  // an outer join pads them
)

// delaysCheckpoints reports whether checkpoints must wait for the first snapshot or the backlog of a scan, because a
// part of it could violate a FAIL UPDATE. A snapshot must also not leave rows padded for another constraint or a sink.
//
// A stream whose own rows are padded does not wait, because it would read on to rows that are newer than the partners.
func (b *builder) delaysCheckpoints(scan *plan.Node, snapshot bool) bool {
	ways := map[*plan.Node]int{scan: inAnyWay}
	for _, n := range b.plan.Nodes {
		join, _ := n.Op.(plan.Join)
		padsLeft, padsRight := join.Kind.Pads()
		for side, in := range n.Inputs {
			ways[n] |= ways[in]
			switch {
			case ways[in] == 0:
			case side == 1 && padsLeft, side == 0 && padsRight:
				ways[n] |= asPartner
			case padsLeft || padsRight:
				ways[n] |= asPadded
			}
		}
		constraint, _ := n.Op.(plan.Expect)
		fails := ways[n] != 0 && constraint.OnViolation == plan.FailJob
		partner := ways[n]&asPartner != 0
		waits := fails && (partner || ways[n]&asPadded == 0)
		if snapshot {
			waits = partner || fails && !changesAsRead(n)
		}
		if waits && b.nets(n) {
			return true
		}
	}
	return false
}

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
