package driver

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/internal/clock"
)

// A decoder turns the pgoutput messages of one connection into changes.
type decoder struct {
	*reader
	tables    map[uint32]*loggedTable // nil for tables that are published but not read
	last      *loggedTable            // described by the previous message
	partition uint32                  // the next change is in this partition; 0 if the log has not said
	visibleAt pglogrepl.LSN           // of the last transaction that queries are known to see

	replay   *replay     // nil once the log has reached the source's position
	verified atomic.Bool // the same, for the goroutine that confirms positions

	sent    pglogrepl.LSN // in the last keepalive
	stalled int           // keepalives with that position
}

// A loggedTable is a table with the columns that the log's next rows have.
type loggedTable struct {
	message *pglogrepl.RelationMessage
	known   *changes.Relation
	rel     *changes.Relation // nil until the first change that the snapshot lacks
	places  []int             // of rel's columns in the log's rows
}

// decode handles a message of the log.
func (d *decoder) decode(ctx context.Context, m pglogrepl.Message) error {
	at := changes.Moment{Version: int64(d.tx.FinalLSN), Micros: d.tx.CommitTime.UnixMicro()}
	switch m := m.(type) {
	case *pglogrepl.TypeMessage, *pglogrepl.OriginMessage: // types are read from the catalog, and the origin does not matter
		return nil
	case *pglogrepl.RelationMessage:
		d.describe(m)
		return nil
	}
	defer func() { d.last, d.partition = nil, 0 }()
	if replayed, err := d.replayed(m); replayed || err != nil {
		return err
	}
	switch m := m.(type) {
	case *pglogrepl.BeginMessage:
		if d.open && transactionOf(m) != transactionOf(&d.tx) {
			return d.Diverged("the server no longer has the transaction that the job was reading when the connection broke")
		}
		d.Reader.Open(m.FinalLSN == d.tx.FinalLSN)
		d.tx, d.open, d.server.xid = *m, true, m.Xid
		return nil
	case *pglogrepl.CommitMessage:
		if d.visibleAt == d.tx.FinalLSN { // fillToast has read from a table
			aside, err := d.Aside(ctx)
			if err == nil {
				err = d.noteQuery(ctx, aside.(*session))
			}
			if err != nil {
				return err
			}
		}
		d.open, d.At.History.Last = false, transactionOf(&d.tx)
		return d.advance(ctx, m.TransactionEndLSN, at)
	case *pglogrepl.InsertMessage:
		return d.row(ctx, m.RelationID, at, changes.Change{Kind: changes.Insert}, nil, m.Tuple)
	case *pglogrepl.UpdateMessage:
		return d.row(ctx, m.RelationID, at, changes.Change{Kind: changes.After, Key: m.OldTupleType == pglogrepl.UpdateMessageTupleTypeKey}, m.OldTuple, m.NewTuple)
	case *pglogrepl.DeleteMessage:
		return d.row(ctx, m.RelationID, at, changes.Change{Kind: changes.Delete, Key: m.OldTupleType == pglogrepl.DeleteMessageTupleTypeKey}, m.OldTuple, nil)
	case *pglogrepl.TruncateMessage:
		d.partition = 0 // the messages before it were about the truncated tables
		for _, id := range m.RelationIDs {
			if err := d.truncate(ctx, id, at); err != nil {
				return err
			}
		}
		return nil
	}
	return d.unknown([]byte{byte(m.Type())})
}

// describe notes a table's columns. Before the first row of a partition, the log describes the table and then the partition.
func (d *decoder) describe(m *pglogrepl.RelationMessage) {
	var t *loggedTable
	candidates := append(d.There(), d.Relations...) // a renamed table belongs to its new name, if that is read too
	if i := slices.IndexFunc(candidates, func(rel *changes.Relation) bool { return rel.ID == m.RelationID }); i >= 0 {
		t = &loggedTable{message: m, known: candidates[i]}
	} else if d.last != nil {
		d.partition = m.RelationID
	}
	d.tables[m.RelationID], d.last = t, t
}

// table returns the table of a change, or nil if the change is left out.
func (d *decoder) table(ctx context.Context, id uint32) (*loggedTable, error) {
	t, described := d.tables[id]
	if !described {
		return nil, changes.Stop("the log of %s has a change of relation %d, which it has not described: %s", d.tableNames(), id, startAfresh)
	}
	if t == nil {
		return nil, nil
	}
	seen, err := d.Seen(t.known)
	if err == nil && !seen && t.rel == nil && d.watch.stale[t.known.Name] == "" {
		err = d.resolve(ctx, t)
	}
	if err != nil {
		return nil, err
	}
	if seen || d.watch.stale[t.known.Name] != "" {
		d.Skip()
		return nil, nil
	}
	return t, nil
}

// skip leaves out a change and all later ones of its table, which gets a new snapshot instead.
func (d *decoder) skip(t *loggedTable, why string) error {
	d.watch.stale[t.known.Name] = why
	d.Skip()
	return nil
}

func (d *decoder) truncate(ctx context.Context, id uint32, at changes.Moment) error {
	t, err := d.table(ctx, id)
	if t == nil {
		return err
	}
	if d.Resumed(t.known) {
		return d.skip(t, "it was truncated while its snapshot was interrupted")
	}
	d.watch.truncated[t.known.Name] = fmt.Sprint(d.tx.Xid)
	return d.Emptied(ctx, t.rel, at)
}

func (d *decoder) row(ctx context.Context, id uint32, at changes.Moment, c changes.Change, old, now *pglogrepl.TupleData) error {
	t, err := d.table(ctx, id)
	if t == nil {
		return err
	}
	if c.Old, err = t.values(old); err != nil {
		return err
	}
	if c.New, err = t.values(now); err != nil {
		return err
	}
	for i := range min(len(c.Old), len(c.New)) {
		switch {
		case !c.New[i].Absent:
		case c.Old[i].Text != nil: // an unchanged TOAST value, which may be part of the key
			c.New[i] = c.Old[i]
		case d.Resumed(t.known): // the snapshot may lack the row under its old key
			return d.skip(t, "a key was changed while its snapshot was interrupted")
		default: // a partition has logged only the key, although the table's identity is FULL
			c.Old[i].Absent = true
		}
	}
	if err := d.fillToast(ctx, t.rel, &c); err != nil {
		return err
	}
	return d.Changed(ctx, t.rel, at, c)
}

// values reads a row of the log.
func (t *loggedTable) values(row *pglogrepl.TupleData) ([]changes.Value, error) {
	if row == nil {
		return nil, nil
	}
	if len(row.Columns) != len(t.message.Columns) {
		return nil, changes.Stop("the log has a row of table %s with %d values for %d columns: %s", t.known.Name, len(row.Columns), len(t.message.Columns), startAfresh)
	}
	out := make([]changes.Value, len(t.places))
	for i, k := range t.places {
		switch c := row.Columns[k]; c.DataType {
		case pglogrepl.TupleDataTypeNull:
		case pglogrepl.TupleDataTypeToast:
			out[i].Absent = true
		case pglogrepl.TupleDataTypeText:
			if out[i].Text = c.Data; c.Data == nil {
				out[i].Text = []byte{}
			}
		default:
			return nil, changes.Stop("the log has a value of table %s in the unknown form %q: report it with the server's version", t.known.Name, c.DataType)
		}
	}
	return out, nil
}

// resolve completes the log's description of a table from the catalog, or marks the table as stale.
func (d *decoder) resolve(ctx context.Context, t *loggedTable) error {
	w, name := d.watch, t.known.Name
	def := w.definition(t.known)
	unseen := def != nil && d.partition != 0 && def.member(d.partition) == nil
	if unseen && !slices.Contains(def.Written, d.partition) {
		def.Written = append(def.Written, d.partition)
	}
	if last, ok := w.inspected[name]; unseen || def == nil || !ok || !last.has(d.tx.Xid) {
		var err error
		if def, err = d.current(ctx, t.known); err != nil || w.stale[name] != "" {
			return err
		}
		if err := w.save(); err != nil {
			return err
		}
	}
	if def != nil && w.exact(t.known) {
		if why := mismatch(t.message, def); why != "" {
			w.stale[name] = why
			return nil
		}
	}
	t.build(def)
	if d.Keeps {
		exactKeys(t.rel.Columns)
	}
	if len(t.rel.Key) == 0 && d.Keeps {
		w.stale[name] = "the log has rows without a key"
	}
	return nil
}

// current reads a table's definition once the catalog shows the transaction that is being read. If the table has lost
// its name, it returns the stored definition, which may be nil.
func (d *decoder) current(ctx context.Context, rel *changes.Relation) (*definition, error) {
	aside, err := d.Aside(ctx)
	if err != nil {
		return nil, err
	}
	c, w := aside.(*session), d.watch
	if err := d.visible(ctx, c); err != nil {
		return nil, err
	}
	now, err := d.server.readCatalog(ctx, c, rel)
	if err != nil {
		return nil, err
	}
	if t := now.tables[0]; t.is(rel) && !w.exact(rel) {
		return t, nil
	} else if t.is(rel) && w.copied(rel) {
		why, err := w.inspect(ctx, c, rel, t, now.seen)
		if err != nil {
			return nil, err
		}
		if why != "" {
			w.stale[rel.Name] = why
		}
	}
	return w.definition(rel), nil
}

// visible waits until queries see the transaction that is being read: the log tells of it a moment before.
func (r *reader) visible(ctx context.Context, c *session) error {
	for {
		seen, err := one(ctx, c, `SELECT pg_current_snapshot()::text AS catalog`)
		if err != nil {
			return err
		}
		if has, err := r.server.Has(seen); has || err != nil {
			return err
		}
		if err := clock.Sleep(ctx, r.Clock, 5*time.Millisecond); err != nil {
			return err
		}
	}
}

// identity returns the columns by which the log identifies rows, or nil if it has whole rows or no key.
func identity(m *pglogrepl.RelationMessage) (names []string) {
	for _, c := range m.Columns {
		if c.Flags&1 != 0 && m.ReplicaIdentity != 'f' {
			names = append(names, c.Name)
		}
	}
	return names
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// mismatch returns how the log's description of a table contradicts a later definition, or "". That reveals DDL which
// was undone before the catalog was read.
func mismatch(m *pglogrepl.RelationMessage, def *definition) string {
	if m.ReplicaIdentity != 'f' && !sameSet(identity(m), def.key()) {
		return "its key was changed"
	}
	last := 0
	for _, c := range m.Columns {
		a := def.named(c.Name)
		switch {
		case a == nil || a.Number <= last:
			return "column " + c.Name + " was renamed or dropped"
		case (c.DataType != a.Type || a.Type == a.Base) && !sameValues(c.DataType, c.TypeModifier, a):
			return "the type of column " + c.Name + " was changed"
		}
		last = a.Number
	}
	return ""
}

// build makes the relation of the log's rows. def is nil for a table that was dropped before its definition was stored.
func (t *loggedTable) build(def *definition) {
	t.rel = &changes.Relation{Table: &changes.Table{Name: t.known.Name}, ID: t.known.ID, SQL: t.known.SQL}
	var names []string
	for i, c := range t.message.Columns {
		col := changes.Column{Name: c.Name}
		if def != nil {
			if a := def.named(c.Name); a != nil && a.Generated && def.numbered(a.Number) != nil {
				continue // newer servers can publish it, but the snapshot lacks it
			} else if a != nil && (a.Type == c.DataType && a.Type != a.Base || sameValues(c.DataType, c.TypeModifier, a)) {
				col = a.column()
			}
		}
		if col.Type == nil {
			col.Type, col.Parse = typeOf(c.DataType, c.TypeModifier)
		}
		var attr changes.Attribute
		if k := slices.IndexFunc(t.known.Columns, func(k changes.Column) bool { return k.Name == c.Name }); k >= 0 {
			attr = t.known.Attributes[k]
		}
		t.rel.Columns, t.rel.Attributes = append(t.rel.Columns, col), append(t.rel.Attributes, attr)
		t.places, names = append(t.places, i), append(names, c.Name)
	}
	key := identity(t.message)
	if def != nil && (key == nil || sameSet(key, def.key())) {
		key = def.key() // in the order of the index
	}
	for _, name := range key {
		if i := slices.Index(names, name); i >= 0 {
			t.rel.Key, t.rel.Columns[i].Key = append(t.rel.Key, i), true
		}
	}
}
