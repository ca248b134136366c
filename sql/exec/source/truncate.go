package source

import (
	"bytes"
	"hash/crc32"
	"iter"
	"maps"
	"slices"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/debezium"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/stream"
)

// This file applies TRUNCATE events of a Debezium source. A scan with a TruncateKey turns each into a delete of every
// row, so no later operator or sink needs to know about truncation.
//
// For that the scan keeps its live keys in state. The keys are hashed into buckets, and the stream is keyed by bucket.
// A change goes to the bucket of its key, and a truncation is copied to all buckets.
//
// A truncation is in one partition of its topic, and the job may be ahead or behind in the others. So each key is kept
// with the position of its last change in the database's log. A truncation spares the keys that were changed after it,
// and a change that arrives after a truncation that it precedes is dropped:
//
//	arrives:  a@10  b@30  TRUNCATE@20  c@15
//	emitted:  a     b     delete a     nothing
//
// The changes of one key may be in several partitions too. One that is older than the key's last change leaves the key
// as it is, so a deleted key is kept until a truncation, with its debezium.Order.

// truncateBuckets and the hash of a key decide where state is found, so they must never change.
const truncateBuckets = 1024

// truncatedChangesMetric counts the changes that were dropped because a later truncation had already arrived.
const truncatedChangesMetric = "truncated_changes_total"

// A liveKey is the state of a key. It has what is needed to emit the delete of its row.
//
// Stored: schemas have the name liveKey and its exported fields. Never rename them.
type liveKey struct {
	Position debezium.Position
	Row      column.Packed // the columns of the key and of plan.Scan.Identity
	Key      []byte        // of the record, if rows have envelopes
	Newest   debezium.Order
	Gone     bool // the key has no row
}

// A bucketMap is a stream.MapState, or a memoryMap where rows are read without the engine.
type bucketMap[K comparable, V any] interface {
	Get(ctx stream.Scope, k K) (V, bool)
	Put(ctx stream.Scope, k K, v V)
	Delete(ctx stream.Scope, k K)
	All(ctx stream.Scope) iter.Seq2[K, V]
}

type memoryMap[K comparable, V any] map[K]V

func (m memoryMap[K, V]) Put(_ stream.Scope, k K, v V) { m[k] = v }

func (m memoryMap[K, V]) Delete(_ stream.Scope, k K) { delete(m, k) }

func (m memoryMap[K, V]) All(stream.Scope) iter.Seq2[K, V] { return maps.All(m) }

func (m memoryMap[K, V]) Get(_ stream.Scope, k K) (V, bool) {
	v, ok := m[k]
	return v, ok
}

// A truncater applies the truncations of one scan. Its rows have scan.PositionField after the scan's columns.
type truncater struct {
	key, kept []int // the columns of the key, and of liveKey.Row
	layout    *column.Layout
	position  int
	// marks says that a superseded change is emitted as such, and not dropped. A temporal join needs it as a version.
	marks bool

	keys      bucketMap[string, liveKey]
	truncated bucketMap[int64, debezium.Position] // the newest truncation of each table
}

// appliesTruncates is false in a replay of dead letters, which does not have the job's keys.
func (b *Builder) appliesTruncates(s source) bool { return s.TruncateKey != nil && !b.Replays }

// applyTruncates adds the operators that replace truncations by deletes.
func (b *Builder) applyTruncates(s source, rows Rows, name string) Rows {
	t, kept := &truncater{position: len(s.Columns.Fields), marks: b.SQL || b.Wanted != nil}, new(column.Schema)
	for _, col := range slices.Concat(s.TruncateKey, s.Identity) {
		i := s.Columns.Index(col)
		if !slices.Contains(t.kept, i) {
			t.kept, kept.Fields = append(t.kept, i), append(kept.Fields, column.Col(col, s.Columns.Fields[i].Type))
		}
	}
	for _, col := range s.TruncateKey {
		t.key = append(t.key, s.Columns.Index(col))
	}
	t.layout = column.NewLayout(kept)
	if b.Wanted != nil {
		rows = t.inMemory(rows, name+" truncates", b.Wanted)
	} else {
		keys := stream.NewMap[string, liveKey]("keys", b.SourceTTL())
		truncated := stream.NewMap[int64, debezium.Position]("truncated")
		t.keys, t.truncated = keys, truncated
		buckets := stream.KeyBy(stream.ProcessMany(rows, name+" buckets", t.toBuckets), bucketOf)
		actor := func() *bucketActor { return &bucketActor{t} }
		rows = stream.Actors(buckets, name+" truncates", actor, keys, truncated).Keeps(rowkey.LayoutOf(kept))
	}
	// Remove the position, order and bucket columns again.
	return stream.ProcessMany(rows, name+" truncates rows", func(out stream.Emitter[Row], rows []Row) error {
		for from, run := range record.Runs(rows) {
			batch := &column.Batch{Schema: s.Columns, Len: run.Batch.Len, Columns: slices.Clip(run.Batch.Columns[:t.position])}
			for i, made := 0, out.Extend(from, len(run.At)); i < len(made); i++ {
				made[i] = operator.Derive(rows[from+i], batch, int(run.At[i]))
			}
		}
		return nil
	})
}

var (
	orderField  = column.Col("*order", column.Of(column.KindBinary)) // the Order of an Origin is lost in an exchange
	bucketField = column.Col("*bucket", column.Of(column.KindInteger))
)

func orderOf(r Row) debezium.Order {
	if r.From == nil {
		return ""
	}
	return debezium.Order(r.From.Order)
}

// withOrder returns a row with another Order. Several rows may share an Origin.
func withOrder(r Row, o debezium.Order) Row {
	if r.From != nil && orderOf(r) != o {
		r.From = new(*r.From)
		r.From.Order = string(o)
	}
	return r
}

func bucketOf(r Row) int32 { return r.Batch.Columns[len(r.Batch.Columns)-1].Ints[r.At] }

// toBuckets adds orderField and bucketField to rows, and repeats a truncation for each bucket.
func (t *truncater) toBuckets(out stream.Emitter[Row], rows []Row) error {
	var key []byte
	for from, run := range record.Runs(rows) {
		var inputs []int
		picked, buckets := record.Run{Batch: run.Batch}, column.NewVector(bucketField.Type)
		orders := column.NewVector(orderField.Type)
		for i, at := range run.At {
			key = rowkey.Append(key[:0], run.Batch.Columns, t.key, int(at))
			first, n := int32(crc32.ChecksumIEEE(key)%truncateBuckets), int32(1)
			_, truncates := scan.PositionOf(rows[from+i], t.position)
			if truncates {
				first, n = 0, truncateBuckets
			}
			for k := range n {
				inputs, picked.At = append(inputs, from+i), append(picked.At, at)
				orders.AppendString(string(orderOf(rows[from+i])))
				buckets.AppendInt(first + k)
			}
		}
		schema := &column.Schema{Fields: append(slices.Clip(run.Batch.Schema.Fields), orderField, bucketField)}
		columns := append(slices.Clip(picked.Pick(nil).Columns), orders, buckets)
		batch := &column.Batch{Schema: schema, Len: len(inputs), Columns: columns}
		for at, i := range inputs {
			out.For(i)
			out.Emit(operator.Derive(rows[i], batch, at))
		}
	}
	return nil
}

// A bucketActor is the actor of a bucket.
//
// Stored: schemas have the name bucketActor and its exported fields. Never rename them.
type bucketActor struct {
	of *truncater `state:"-"`
}

// Receive implements stream.Actor.
func (a *bucketActor) Receive(ctx stream.Context[Row], r Row) {
	var order debezium.Order
	if v := r.Batch.Columns[a.of.position+1]; v.Type.Kind == column.KindBinary { // a task manager of 0.5.0 sends none
		order = debezium.Order(v.Bytes(int(r.At)))
	}
	switch at, truncates := scan.PositionOf(r, a.of.position); {
	case truncates:
		// A bucket may have more deletes than one call may emit, so they are emitted under backpressure.
		ctx.InPortions(func() { a.of.truncate(ctx, r, at, ctx.Emit) })
	case !a.of.isVoid(ctx, at):
		a.of.change(ctx, r, at, order, ctx.Emit)
	default:
		ctx.Count(truncatedChangesMetric, 1)
	}
}

// inMemory adds one operator that keeps the keys in memory instead of in keyed state, for a scan that is read without
// the engine. It passes only the wanted records.
func (t *truncater) inMemory(rows Rows, name string, wanted func(split string, offset int64) bool) Rows {
	t.keys, t.truncated = memoryMap[string, liveKey]{}, memoryMap[int64, debezium.Position]{}
	return stream.Process(rows, name, func(out stream.Emitter[Row], r Row) {
		switch at, truncates := scan.PositionOf(r, t.position); {
		case !wanted(r.From.Split, r.From.Offset):
		case truncates:
			t.truncate(nil, r, at, out.Emit)
		case !t.isVoid(nil, at):
			t.change(nil, r, at, orderOf(r), out.Emit)
		}
	})
}

// isVoid reports whether a change precedes a truncation that has already arrived.
func (t *truncater) isVoid(ctx stream.Scope, at debezium.Position) bool {
	last, ok := t.truncated.Get(ctx, at.Table())
	return ok && at.Precedes(&last)
}

// change updates the key of a change, and emits the change. Later operators need not order it again.
func (t *truncater) change(ctx stream.Scope, r Row, at debezium.Position, order debezium.Order, emit func(Row)) {
	key := string(rowkey.Append(nil, r.Batch.Columns, t.key, int(r.At)))
	old, _ := t.keys.Get(ctx, key)
	live := liveKey{Position: at, Newest: old.Newest, Gone: r.Gone()}
	if !live.Newest.Advance(order) {
		if t.marks {
			emit(withOrder(r, debezium.Superseded))
		}
		return
	}
	if live.Gone && live.Newest == "" {
		t.keys.Delete(ctx, key)
	} else {
		live.Row = column.Packed(t.layout.Append(nil, t.keptColumns(r.Batch), int(r.At)))
		if r.Envelope != nil {
			live.Key = bytes.Clone(r.Envelope.Key)
		}
		t.keys.Put(ctx, key, live)
	}
	emit(withOrder(r, ""))
}

func (t *truncater) keptColumns(b *column.Batch) []*column.Vector {
	kept := make([]*column.Vector, len(t.kept))
	for k, i := range t.kept {
		kept[k] = b.Columns[i]
	}
	return kept
}

// truncate records a truncation, and emits a delete for each key of its table that was last changed before it.
func (t *truncater) truncate(ctx stream.Scope, r Row, at debezium.Position, emit func(Row)) {
	if last, ok := t.truncated.Get(ctx, at.Table()); !ok || !at.Precedes(&last) {
		t.truncated.Put(ctx, at.Table(), at)
	}
	r = withOrder(r, "")
	var gone []liveKey
	for key, live := range t.keys.All(ctx) {
		table := live.Position.Table()
		// A table of 0 is unknown and matches any table.
		if table != at.Table() && table != 0 && at.Table() != 0 || at.Precedes(&live.Position) {
			continue
		}
		t.keys.Delete(ctx, key)
		if !live.Gone {
			gone = append(gone, live)
		}
		if len(gone) == operator.OutputRows {
			t.emitDeletes(r, gone, emit)
			gone = gone[:0]
		}
	}
	t.emitDeletes(r, gone, emit)
}

// emitDeletes emits a delete for each key. It is a copy of the truncation's row r with the key's columns filled in.
func (t *truncater) emitDeletes(r Row, gone []liveKey, emit func(Row)) {
	if len(gone) == 0 {
		return
	}
	batch := column.NewBatch(r.Batch.Schema)
	batch.Gather(r.Batch, slices.Repeat([]int32{r.At}, len(gone)))
	for _, i := range t.kept {
		batch.Columns[i] = column.NewVector(batch.Columns[i].Type)
	}
	rowOf := func(k *liveKey) column.Packed { return k.Row }
	operator.Must(operator.UnpackEach(t.keptColumns(batch), t.layout, gone, rowOf))
	for i, live := range gone {
		deleted := operator.Derive(r, batch, i)
		if r.Envelope != nil {
			deleted.Envelope = &record.Envelope{Key: live.Key}
		}
		emit(deleted)
	}
}
