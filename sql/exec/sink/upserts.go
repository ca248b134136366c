package sink

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/changelog"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/internal/netchange"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file turns a changelog into upserts and deletes by a sink's key, as Flink's SinkUpsertMaterializer does.
//
// The sink's key need not be unique in the result, and after a shuffle a retraction may arrive after the row that
// replaces it, or even before the row that it retracts. So the operator keeps all live rows ("versions") of each key
// with their counts. Invariant: the sink has the most recently added version whose count is positive. If there is none,
// the sink has no row for the key, except one whose state has expired or that an earlier query wrote.
//
//	input   versions   output
//	+a      a          upsert a
//	+b      a b        upsert b
//	-a      b          nothing (applying this retraction would wrongly delete b)
//	-b                 delete
//
// For an exactly-once sink, netUpserts then reduces the output to one change for each key and checkpoint. switch.go has
// the parts of the operator that are used when a query is replaced.

// AddUpserts adds the operators of a plan.Upserts.
func (b *Builder) AddUpserts(n *plan.Node, op plan.Upserts, rows Rows) (Rows, error) {
	key, err := n.Indexes(op.Key)
	if err != nil {
		return rows, err
	}
	switches, keepsRows := b.switchRole(n)
	appends := n.Inputs[0].Mode == plan.Append
	if appends && !switches { // each row replaces that of its key, which needs no state
		if op.Deletes {
			rows = stream.Map(rows, n.Name, func(r Row) Row {
				r.Change = stream.Delete
				return r
			})
		}
		// All rows of a key go to one subtask of the sink, so that they stay in order.
		keyOf := rowkey.BinaryOf(key)
		return stream.Partition(rows, func(r Row, subtasks int) int {
			return int(crc32.ChecksumIEEE([]byte(keyOf(r))) % uint32(subtasks))
		}), nil
	}
	// A retraction may differ from its row in volatile columns, such as the current time. Only the others are compared.
	layout, stable := column.NewLayout(n.Schema), n.Schema.Without(op.Volatile)
	var compared []int
	for _, f := range stable.Fields {
		compared = append(compared, n.Schema.Index(f.Name))
	}
	stableLayout := column.NewLayout(stable)
	keyed := operator.Pack(rows, n.Name+" packed", func(p *operator.RowPacker, r Row) (operator.KeyChange, bool) {
		c := operator.KeyChange{Key: p.Key(r, key), Gone: r.Gone(), Row: p.Row(r, layout)}
		if len(op.Volatile) > 0 {
			c.Steady = p.Row(Row{Batch: r.Batch.Project(stable), At: r.At}, stableLayout)
		}
		return c, true
	})
	packed := stream.KeyBy(keyed, operator.KeyOfKeyChange)
	former, err := b.formerKeys(n, key, rows)
	if err != nil {
		return rows, err
	}
	// The state does not cover all rows in the sink if it expires, or if an earlier query has left rows there.
	ttl, incomplete := stream.TTL(b.TTL), b.TTL > 0 || keepsRows
	if switches {
		ttl = b.ttlInSwitch(n)
	}
	versions := stream.NewValue[[]operator.CountedRow]("rows", ttl)
	actor := func() *upserter { return &upserter{versions: versions, incomplete: incomplete, appends: appends} }
	var changes stream.Stream[upsert]
	if former == nil {
		changes = stream.Actors(packed, n.Name, actor, versions)
	} else {
		keys := stream.KeyBy(stream.Union(former[0], former[1:]...), func(k formerKey) string { return k.Key })
		changes = stream.Connect(packed, keys, n.Name, actor, versions)
	}
	// Rows are stored packed, so a job with another layout or key must not restore this state.
	changes = changes.Keeps(fmt.Sprint(rowkey.LayoutOf(n.Schema), " by ", key, " comparing ", compared))
	if b.upserters == nil {
		b.upserters = map[string]stream.Stream[upsert]{}
	}
	b.upserters[n.Name] = changes
	if former != nil {
		changes = changesFor(changes, n.Name+" own", "")
	}
	return b.upsertRows(n, n.Name, changes, incomplete), nil
}

// upsertRows unpacks the changes of a plan.Upserts into rows. incomplete means that the sink may have rows of keys that
// the state does not know.
func (b *Builder) upsertRows(n *plan.Node, name string, changes stream.Stream[upsert], incomplete bool) Rows {
	if !b.Endpoints.NeedsNetChanges(n) {
		return unpackUpserts(changes, name, n.Schema)
	}
	return stream.ProcessBuffered(changes, name+" rows", func(dir string) stream.BufferedProcessor[upsert, Row] {
		return netUpserts{changelog.NewNetBuffer(n, netchange.Options{Dir: dir}), incomplete}
	})
}

func unpackUpserts(changes stream.Stream[upsert], name string, schema *column.Schema) Rows {
	layout, kind := column.NewLayout(schema), func(c upsert) stream.ChangeKind { return c.Kind }
	return operator.Unpack(changes, name, schema, kind, func(to []*column.Vector, results []upsert) error {
		return operator.UnpackEach(to, layout, results, func(c *upsert) column.Packed { return c.Row })
	})
}

// An upsert replaces or deletes the row of a key. Before is empty if the key had none, or if that has expired.
//
// Stored: schemas have the name upsert and its exported fields. Never rename them.
type upsert struct {
	Kind        stream.ChangeKind
	Key         string
	Before, Row column.Packed
}

// An upserter handles one key of a plan.Upserts. It keeps the versions in the order in which they were last added.
//
// Stored: schemas have the name upserter and its exported fields. Never rename them.
type upserter struct {
	versions   *stream.ValueState[[]operator.CountedRow] `state:"-"`
	incomplete bool                                      `state:"-"` // the sink may have rows that the state lacks
	appends    bool                                      `state:"-"` // no row is retracted
}

// newestRow returns the row that the sink has for a key with these versions.
func newestRow(all []operator.CountedRow) (row column.Packed, ok bool) {
	for _, v := range slices.Backward(all) {
		if v.Count > 0 {
			return v.Row, true
		}
	}
	return "", false
}

// Receive implements stream.Actor.
func (a *upserter) Receive(ctx stream.Context[upsert], c operator.KeyChange) {
	all, _ := a.versions.Get(ctx)
	before, had := newestRow(all)
	if a.appends || isInherited(all) {
		all = nil
	}
	at := slices.IndexFunc(all, func(v operator.CountedRow) bool {
		return v.Steady == c.Steady && (c.Steady != "" || v.Row == c.Row)
	})
	// The retracted row may have expired or come from an earlier query, so no insertion will follow to cancel the
	// retraction. Delete the key from the sink, unless it has another row.
	if at < 0 && c.Gone && a.incomplete {
		if !had {
			ctx.Emit(upsert{stream.Delete, c.Key, "", c.Row})
			ctx.Clear()
		}
		return
	}
	all = slices.Clone(all)
	v := operator.CountedRow{Row: c.Row.Clone(), Steady: c.Steady.Clone(), Count: 1}
	switch {
	case at >= 0 && c.Gone:
		all[at].Count--
	case at >= 0:
		v.Count += all[at].Count
		all = append(slices.Delete(all, at, at+1), v)
	case c.Gone:
		// The retraction has overtaken its row. The negative count will cancel that row.
		v.Count = -1
		fallthrough
	default:
		all = append(all, v)
	}
	all = slices.DeleteFunc(all, func(v operator.CountedRow) bool { return v.Count == 0 })
	switch after, has := newestRow(all); {
	case had && !has:
		ctx.Emit(upsert{stream.Delete, c.Key, before, before})
	case has && (!had || after != before || a.appends):
		ctx.Emit(upsert{stream.UpdateAfter, c.Key, before, after})
	}
	if len(all) == 0 {
		ctx.Clear()
		a.versions.Clear(ctx)
	} else {
		a.versions.Set(ctx, all)
	}
}

// netUpserts emits one change for each key whose row differs from the one at the last checkpoint.
type netUpserts struct {
	changelog.NetBuffer
	incomplete bool // the sink may have rows that the state lacks, so every delete is emitted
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
		case c.Gone && c.Before != "": // delete the row that the sink has from the last checkpoint
			c.Row = c.Before
		case c.Gone && !u.incomplete, !c.Gone && c.Row == c.Before: // the changes cancel out
			continue
		}
		changes = append(changes, c)
	}
	if err != nil || len(changes) == 0 {
		return done, err
	}
	rows, err := u.RowsOf(changes, stream.UpdateAfter)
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
