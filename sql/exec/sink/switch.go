package sink

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/calc"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file lowers a plan.Switch, which moves a keyed sink from the result of an old query to that of a new one when
// the user changes an INSERT. Flink has no counterpart. Afterwards the sink must have exactly the rows of the new
// query, so keys that only the old query wrote ("former keys") must be deleted.
//
// The job manager takes the job through some of these phases (plan.Phase), and the plan is lowered again for each:
//
//	Staging     the new query builds its state, and the sink gets nothing from it
//	Clearing    as Staging, but former keys that the new sink cannot address are deleted by their own sink
//	Replacing   the sink gets all rows of the new query, and a delete for each former key without a row
//	Inheriting  the sink gets changes as usual, and former keys are only recorded for a later Replacing
//	Recalling   an earlier query runs again, only to find its keys
//	Switched    normal operation
//
// In Replacing, one checkpoint takes the sink from the old result to the new one. An Upserts is the operator that keeps
// the rows of each sink key (upserts.go). The old one, which has no input any more, sends its keys to the new one:
//
//	old Upserts --keys--> new Upserts --all rows, and deletes of the keys without a row--> sink
//
// Both use stream.Seed, which makes an operator emit its state exactly once. A former key's delete is decided by the
// same actor that emits the new rows of that key, so the delete cannot overtake a row.

// seedKeys is the argument of upserter.Seed that asks for a delete of each key that the sink may have.
const seedKeys = "keys"

// staleKey is the Kind of an upsert that deletes a former key in one sink only. The field Before has that sink's name.
const staleKey = stream.UpdateBefore

// A formerKey is a key that an earlier query has written to a sink. Row has only the columns of the key.
//
// Stored: schemas have the name formerKey and its exported fields. Never rename them.
type formerKey struct {
	Key  string
	Row  column.Packed
	Sink string // the sink that deletes the key unless it has a new row; "" to only record the key
}

// ReceiveLeft implements stream.Actor2.
func (a *upserter) ReceiveLeft(ctx stream.Context[upsert], c operator.KeyChange) { a.Receive(ctx, c) }

// ReceiveRight implements stream.Actor2. It handles a former key.
func (a *upserter) ReceiveRight(ctx stream.Context[upsert], k formerKey) {
	all, _ := a.versions.Get(ctx)
	_, has := newestRow(all)
	if !has && k.Sink != "" {
		ctx.Emit(upsert{staleKey, k.Key, column.Packed(k.Sink), k.Row})
	}
	switch {
	case len(all) > 0: // the key is already known
	case k.Sink == "": // a version with a count of 0 records the key (see isInherited)
		a.versions.Set(ctx, []operator.CountedRow{{Row: k.Row.Clone()}})
	default:
		ctx.Clear()
	}
}

// Seed emits the current row of the key. For the part seedKeys it emits a delete instead, also for an inherited key.
func (a *upserter) Seed(ctx stream.Context[upsert], part string) {
	all, _ := a.versions.Get(ctx)
	row, has := newestRow(all)
	kind := stream.UpdateAfter
	if part == seedKeys {
		kind = stream.Delete
		if isInherited(all) {
			row, has = all[0].Row, true
		}
	}
	if has {
		ctx.Emit(upsert{kind, strings.Clone(stream.KeyOf[string](ctx)), "", row})
	}
}

// isInherited reports whether a key has no row, and its state only records that an earlier query has written it.
func isInherited(all []operator.CountedRow) bool { return len(all) == 1 && all[0].Count == 0 }

// changesFor returns the changes for one of the sinks of an upserter. It turns the staleKey upserts for that sink into
// deletes, and drops those for other sinks.
func changesFor(changes stream.Stream[upsert], name, sink string) stream.Stream[upsert] {
	return stream.Process(changes, name, func(out stream.Emitter[upsert], c upsert) {
		if c.Kind != staleKey {
			out.Emit(c)
		} else if string(c.Before) == sink {
			out.Emit(upsert{stream.Delete, c.Key, "", c.Row})
		}
	})
}

// switchOf returns the switch of a node. A replay of dead letters takes no part in switches.
func (b *Builder) switchOf(n *plan.Node) plan.Switch {
	if b.Replays {
		return plan.Switch{}
	}
	return plan.SwitchOf(n)
}

// switchRole reports whether a plan.Upserts takes part in a switch, as the old or the new one, and whether its sink
// keeps rows of an earlier query.
func (b *Builder) switchRole(n *plan.Node) (switches, keepsRows bool) {
	for _, w := range b.Plan.Nodes {
		s, reads := b.switchOf(w), slices.Contains(w.Inputs, n)
		isFormer := slices.ContainsFunc(s.Former, func(f plan.FormerKeys) bool { return f.Name == n.Name })
		switches, keepsRows = switches || isFormer || reads && s.Phase != plan.Switched, keepsRows || reads && s.KeepsRows
	}
	return switches, keepsRows
}

// ttlInSwitch returns the TTL option of a plan.Upserts in a switch. Its state must not expire, or former keys would be
// lost. It must also keep the layout, with or without expiry times, in which it was written.
func (b *Builder) ttlInSwitch(n *plan.Node) stream.StateOption {
	for _, w := range b.Plan.Nodes {
		for _, f := range b.switchOf(w).Former {
			if f.Name == n.Name {
				return operator.NeverExpires(f.Timed)
			}
		}
	}
	return operator.NeverExpires(b.TTL > 0)
}

func nodeNamed(p *plan.Plan, name string) *plan.Node {
	i := slices.IndexFunc(p.Nodes, func(n *plan.Node) bool { return n.Name == name })
	if i >= 0 {
		return p.Nodes[i]
	}
	return nil
}

// LoweringOrder returns the nodes of a plan in topological order, with each Upserts after those that have its former
// keys, because it reads their streams.
func LoweringOrder(p *plan.Plan) (order []*plan.Node) {
	after := map[*plan.Node][]*plan.Node{}
	for _, w := range p.Nodes {
		for _, f := range plan.SwitchOf(w).Former {
			after[w.Inputs[0]] = append(after[w.Inputs[0]], nodeNamed(p, f.Name))
		}
	}
	if len(after) == 0 {
		return p.Nodes
	}
	// nil stands for a former Upserts that is no longer in the plan.
	seen := map[*plan.Node]bool{nil: true}
	var visit func(nodes []*plan.Node)
	visit = func(nodes []*plan.Node) {
		for _, n := range nodes {
			if !seen[n] {
				seen[n] = true
				visit(slices.Concat(n.Inputs, after[n]))
				order = append(order, n)
			}
		}
	}
	visit(p.Nodes)
	return order
}

// detachedNode returns the last of a chain of nodes that is not part of the plan. The chain applies ops in order to an
// input with the schema rows.
func detachedNode(name string, rows *column.Schema, ops ...plan.Op) (*plan.Node, error) {
	n, err := (&plan.Node{Name: name}).With(plan.Input{Schema: rows})
	for _, op := range ops {
		if err == nil {
			n, err = n.With(op, n)
		}
	}
	return n, err
}

// formerKeys returns the streams of former keys that a plan.Upserts receives from the earlier queries of its sinks. It
// also adds the operators that keep the state of those queries in the job. rows is the input of the Upserts.
func (b *Builder) formerKeys(n *plan.Node, key []int, rows Rows) (all []stream.Stream[formerKey], err error) {
	layout := column.NewLayout(n.Schema)
	for _, w := range b.Plan.Nodes {
		s := b.switchOf(w)
		for _, f := range s.Former {
			if w.Inputs[0] != n || f.Name == n.Name {
				continue
			}
			if err := b.keepFormerState(f, rows); err != nil {
				return nil, err
			}
			_, lowered := b.upserters[f.Name]
			// The former Upserts is not lowered yet if two sinks have swapped their queries, which makes a cycle.
			if !lowered || !s.Phase.Writes() {
				continue
			}
			keys, name, err := b.formerDeletes(s, f, n.Schema, n.Key, f.As)
			if err != nil {
				return nil, err
			}
			all = append(all, operator.Pack(keys, name+" packed", func(p *operator.RowPacker, r Row) (formerKey, bool) {
				k := formerKey{Key: p.Key(r, key), Row: p.Row(r, layout)}
				if s.Phase == plan.Replacing {
					k.Sink = s.Sink
				}
				return k, !rowkey.AnyNull(r, key)
			}))
		}
	}
	return all, nil
}

// keepFormerState adds the operator of a former Upserts whose node has left the plan, so that its state is restored.
// Its input is rows with all rows dropped, which keeps it running for as long as that stream does.
func (b *Builder) keepFormerState(f plan.FormerKeys, rows Rows) error {
	_, lowered := b.upserters[f.Name]
	if lowered || nodeNamed(b.Plan, f.Name) != nil {
		return nil
	}
	n, err := detachedNode(f.Name, f.Columns, f.Upserts)
	if err == nil {
		rows, err = b.AddUpserts(n, f.Upserts, operator.DropAll(rows, f.Name+" idle"))
	}
	stream.Discard(rows, f.Name+" end")
	return err
}

// formerDeletes returns a stream with a delete for each former key, and the name of its seed. The deletes have the
// schema to. The columns in key get the values of the old columns in from, and all other columns are null.
func (b *Builder) formerDeletes(
	s plan.Switch, f plan.FormerKeys, to *column.Schema, key, from []string,
) (Rows, string, error) {
	var op plan.Project
	for _, field := range to.Fields {
		value := plan.Null(field.Type)
		i := slices.Index(key, field.Name)
		if i >= 0 {
			value = plan.Formatted(expr.TryCastTo(plan.Col(from[i]), field.Type))
		}
		op.Columns = append(op.Columns, plan.Column{Name: field.Name, Value: value})
	}
	// A seed is emitted once for each name, so the name is unique to the sink, the switch and the former Upserts.
	name := fmt.Sprintf("%s keys %d %08x", s.Sink, s.ID, crc32.ChecksumIEEE([]byte(f.Name)))
	rows := unpackUpserts(stream.Seed(b.upserters[f.Name], name, seedKeys), name, f.Columns)
	n, err := detachedNode(name, f.Columns, op)
	if err == nil {
		rows, err = (&calc.Builder{Builder: b.Infallible()}).AddProject(n, op, rows)
	}
	return rows, name, err
}

// AddWrite adds the operators of a plan.Write, according to the phase of its switch.
func (b *Builder) AddWrite(n *plan.Node, op plan.Write, rows Rows) error {
	s, in := b.switchOf(n), n.Inputs[0]
	if s.Phase == plan.Switched {
		return b.addSink(n, op, rows)
	}
	if err := b.addProgressSink(n, s, rows); err != nil {
		return err
	}
	switch {
	case s.Phase == plan.Replacing:
		name := fmt.Sprint(s.Sink, " all ", s.ID)
		changes := changesFor(stream.Seed(b.upserters[in.Name], name, ""), name, s.Sink)
		return b.addSink(n, op, b.upsertRows(in, name, changes, true))
	case s.Phase == plan.Inheriting:
		return b.addSink(n, op, rows)
	case s.Phase == plan.Clearing:
		return b.addClearingSink(n, s)
	case s.Phase == plan.Recalling || nodeNamed(b.Plan, s.Sink) != nil:
		return nil
	}
	// The sink is there without rows, so that it can commit what the old query has prepared.
	idle, err := detachedNode(s.Sink, n.Schema, in.Op, op)
	if err != nil {
		return err
	}
	return b.addSink(idle, op, operator.DropAll(rows, s.Sink+" idle"))
}

// addClearingSink adds the sink that deletes former keys with the key and the format that their own query used.
func (b *Builder) addClearingSink(n *plan.Node, s plan.Switch) error {
	f := s.Former[s.ToClear()]
	op, key := plan.Write{Sink: f.Sink, Changes: true, Format: f.Format, KeyFormat: f.KeyFormat}, f.Upserts.Key
	schema := column.NewSchema(slices.Clone(f.Columns.Fields)...)
	sink := b.Endpoints.Connectors.Sink(f.Sink.Name)
	if sink != nil && sink.WritesTable() { // the table has the columns of the new query by now
		schema = column.NewSchema(slices.Clone(n.Schema.Fields)...)
		for _, name := range key {
			if schema.Index(name) < 0 {
				schema.Fields = append(schema.Fields, f.Columns.Fields[f.Columns.Index(name)])
			}
		}
		op.Sink.Options = maps.Clone(n.Op.(plan.Write).Sink.Options)
		op.Sink.Options[sink.KeyOption] = key
	}
	rows, _, err := b.formerDeletes(s, f, schema, schema.Spelled(key), key)
	if err != nil {
		return err
	}
	old, err := detachedNode(s.Sink, schema, plan.Upserts{Key: key}, op)
	if err != nil {
		return err
	}
	return b.addSink(old, op, rows)
}

// addProgressSink adds a sink that discards the query's rows and only reports its progress. The job manager finds it by
// its options, and advances the switch when it has caught up.
func (b *Builder) addProgressSink(n *plan.Node, s plan.Switch, rows Rows) error {
	out, err := b.Endpoints.OpenSink(plan.Connector{Name: "blackhole"}, spec.Rows{Schema: n.Schema})
	if err != nil {
		return err
	}
	to := out.Stream()
	table, _, _ := strings.Cut(s.Sink, "@")
	to.Options = map[string]string{spi.ProgressOption: "true", spec.SwitchOption: table}
	if s.Phase == plan.Recalling {
		to.Options[spec.RecallOption] = n.Name
	}
	if slices.ContainsFunc(b.Plan.Nodes, func(n *plan.Node) bool { return n.Predecessor() != nil }) {
		to.Options[spec.CarryOption] = "true"
	}
	if !s.Phase.Writes() && waitsForWatermark(n, map[*plan.Node]bool{}) {
		to.Options[spec.WatermarkOfOption] = s.Sink
	}
	stream.Write(rows, n.Name+" switch", to)
	return nil
}
