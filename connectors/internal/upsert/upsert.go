// Package upsert writes rows to tables of databases, exactly once.
//
// Rows wait in the lake for their checkpoint. Its commit is one transaction of the database, which also notes the
// epoch, in the table weir_epochs: one that is noted is not written again.
//
// Concurrency: a Committer belongs to one goroutine. Durability: the database's.
package upsert

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// rowsAtOnce is how many rows one statement writes.
const rowsAtOnce = 500

// A Dialect is what databases write differently.
type Dialect struct {
	changes.Server
	Literal  func(text string, t *column.Type) string // of a value that is no number
	Conflict func(key, others []string) string        // what ends an INSERT so that it changes rows that are there
	Unfit    func(err error) bool                     // whether a value is at fault, and nothing but it
	// Settle checks at once, and from then on, what is otherwise checked at the end of a transaction; "" if there is nothing.
	Settle string
	// CheckKey refuses a table in which rows with some columns never conflict; nil if the database itself does.
	CheckKey func(ctx context.Context, s changes.Session, table string, columns []string) error
}

// Options are those of a sink.
type Options struct {
	Who, Connection, Table string
	Key, Columns           []string
	set                    option.Set
	stores                 objstore.Openers
}

// readOptions checks a declaration.
func readOptions(who string, c dataflow.Connector) (Options, error) {
	o, err := option.Read(who, sinkOptions, c.Options, nil)
	if err == nil {
		err = checkMatching(c.Options)
	}
	return Options{Who: who, Table: o.Text("table"), Key: o.List("key"), Columns: o.List("columns"), set: o}, err
}

// A target is the table with the columns that rows bring.
type target struct {
	Options
	dialect  Dialect
	rel      *changes.Relation
	columns  []changes.Column  // under the names that the rows have
	inTable  map[string]string // their names in the table, which may differ in letter case
	matcher  *matcher          // nil without match_columns
	matchKey []string          // nil if the option statement is insert
}

// open finds the table and refuses rows that do not fit it.
func open(ctx context.Context, o Options, d Dialect, env spi.Env) (*target, changes.Session, error) {
	t := &target{Options: o, dialect: d, inTable: map[string]string{}}
	if env.Elem != nil && !codec.IsRow(env.Elem) {
		cols, err := rowtype.Columns(env.Elem)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: table %s: %w", o.Who, o.Table, err)
		}
		for _, c := range cols {
			t.Columns = append(t.Columns, c.Name)
		}
	}
	s, err := d.Connect(ctx)
	if err == nil {
		t.rel, err = d.Find(ctx, s, o.Table)
	}
	if err == nil && o.set.Switch("match_columns") {
		t.Columns, t.columns, t.matcher = nil, t.rel.Columns, newMatcher(o, t.rel.Columns)
		err = t.findMatchKey(ctx, s)
	}
	for _, name := range t.Columns {
		if err != nil {
			break
		}
		i := t.rel.ColumnIndex(name)
		if i < 0 {
			err = changes.Stop("table %s has no column %s, which the rows have: add it, or leave it out of the rows", o.Table, name)
			break
		}
		col := t.rel.Columns[i]
		t.inTable[name], col.Name = col.Name, name
		t.columns = append(t.columns, col)
	}
	for _, k := range o.Key {
		if err == nil && !slices.Contains(t.Columns, k) {
			err = changes.Stop("key names %s, which the rows do not have", k)
		}
	}
	if err == nil && len(o.Key) > 0 && d.CheckKey != nil {
		err = d.CheckKey(ctx, s, o.Table, t.Columns)
	}
	if err != nil {
		if s != nil {
			s.Close()
		}
		return nil, nil, fmt.Errorf("%s: %w", o.Who, err)
	}
	return t, s, nil
}

// newWriter returns the writer of a subtask.
func newWriter(ctx context.Context, o Options, d Dialect, env spi.Env) (spi.Writer, error) {
	t, s, err := open(ctx, o, d, env)
	if err != nil {
		return nil, err
	}
	s.Close()
	w, err := outbox.Open(ctx, o.stores, o.Who, o.Table, env, o.set)
	if err != nil {
		return nil, err
	}
	w.Key = o.Key
	if t.matcher != nil || slices.ContainsFunc(t.columns, func(c changes.Column) bool { return c.Type.Kind == column.KindBinary }) {
		w.Check = t.checkRow
	}
	return w, nil
}

// checkRow refuses a row whose fields do not match the columns, or that has no Base64 for a binary column.
func (t *target) checkRow(text []byte) error {
	row, err := t.matcher.byColumn(text)
	if err != nil {
		return err
	}
	for _, c := range t.columns {
		value := row[c.Name]
		if c.Type.Kind == column.KindBinary && bytes.HasPrefix(value, []byte(`"`)) && json.Unmarshal(value, new([]byte)) != nil {
			return fmt.Errorf("column %s is binary, and the row has a string that is not Base64: cast it to binary", c.Name)
		}
	}
	return t.checkMatchKey(row)
}

// A Committer is the spi.Committer of a sink.
type Committer struct {
	*target
	env spi.Env
	app string // as a literal
	s   changes.Session
	// refuses tells that the sink has a policy for rows that the database can never take.
	refuses bool
	noted   *outbox.Epoch // the last that had such rows
}

// newCommitter makes the table of epochs if there is none.
func newCommitter(ctx context.Context, o Options, d Dialect, env spi.Env) (*Committer, error) {
	t, s, err := open(ctx, o, d, env)
	if err != nil {
		return nil, err
	}
	c := &Committer{target: t, env: env, s: s, app: d.Literal(string(env.Pipeline)+"/"+string(env.Operator), column.Of(column.KindString))}
	policy := spi.BadRecords(env.Connector.Options[spi.BadRecordsOption])
	c.refuses = policy == spi.BadDrop || policy == spi.BadRoute
	if err := c.register(ctx); err != nil {
		s.Close()
		return nil, fmt.Errorf("%s: %w", o.Who, err)
	}
	return c, nil
}

// register gives the sink its row in the table of epochs. Other sinks may do so at the same time.
func (c *Committer) register(ctx context.Context) error {
	const create = "CREATE TABLE IF NOT EXISTS weir_epochs (sink varchar(400) PRIMARY KEY, epoch bigint NOT NULL)"
	// This can fail although the table exists: the user may not create tables, or another sink has just won the race.
	// It still comes first, so that a table further down PostgreSQL's search path is not preferred to the user's own.
	notCreated := c.do(ctx, create)
	err := c.do(ctx, "INSERT INTO weir_epochs (sink, epoch) VALUES ("+c.app+", 0)"+c.dialect.Conflict([]string{"sink"}, nil))
	switch {
	case err == nil:
		return nil
	case notCreated != nil:
		return fmt.Errorf("cannot create the table weir_epochs (%w) or write to it: %w", notCreated, err)
	}
	return fmt.Errorf("table weir_epochs: %w", err)
}

func (c *Committer) do(ctx context.Context, statements ...string) error {
	for _, sql := range statements {
		if err := c.s.Query(ctx, sql, nil, func([][]byte) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// epoch returns the newest that the database has.
func (c *Committer) epoch(ctx context.Context, clause string) (n int64, err error) {
	err = c.s.Query(ctx, "SELECT epoch FROM weir_epochs WHERE sink = "+c.app+clause, nil, func(row [][]byte) (err error) {
		n, err = strconv.ParseInt(string(row[0]), 10, 64)
		return err
	})
	return n, err
}

// Check refuses to go on from an epoch that the database is ahead of.
func (c *Committer) Check(ctx context.Context, restored dataflow.Epoch) error {
	have, err := c.epoch(ctx, "")
	if err == nil && have > int64(restored) && len(c.Key) == 0 {
		err = changes.Stop("table %s already has the rows of epoch %d, and the job goes on from epoch %d: they would be there twice. Restore a later checkpoint, give the sink a key, or run under another name", c.Table, have, restored)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.Who, err)
	}
	return nil
}

// Close ends the connection.
func (c *Committer) Close() error {
	c.s.Close()
	return nil
}

// Commit writes the rows of an epoch in one transaction.
func (c *Committer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	said, err := c.commit(ctx, epoch, handles)
	if err == nil || errors.As(err, new(*spi.RowsError)) {
		return said, err
	}
	c.s.Close() // and so its transaction
	if c.dialect.Lasting(err) {
		err = fmt.Errorf("%w: %w", err, spi.ErrStop)
	}
	return "", fmt.Errorf("%s: table %s: epoch %d: %w", c.Who, c.Table, epoch, err)
}

func (c *Committer) commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	if c.s.Closed() {
		s, err := c.dialect.Connect(ctx)
		if err != nil {
			return "", err
		}
		c.s = s
	}
	batches, err := outbox.EpochOf(ctx, c.stores, c.Who, c.env, handles)
	if err != nil {
		return "", err
	}
	if err := c.do(ctx, "BEGIN"); err != nil {
		return "", err
	}
	have, err := c.epoch(ctx, " FOR UPDATE")
	if err != nil {
		return "", err
	}
	rows, no := 0, outbox.NewRefused(c.env)
	if have < int64(epoch) {
		w := c.writing()
		if rows, err = w.epoch(ctx, batches); err != nil {
			return "", err
		}
		for _, l := range w.lasting() {
			no.Add(l.row, l.why)
		}
		if err := batches.Note(ctx, no); err != nil {
			return "", err
		}
		if err := c.do(ctx, fmt.Sprintf("UPDATE weir_epochs SET epoch = %d WHERE sink = %s", epoch, c.app)); err != nil {
			return "", err
		}
	} else if err := batches.Noted(ctx, no); err != nil {
		return "", err
	}
	if err := c.do(ctx, "COMMIT"); err != nil {
		return "", err
	}
	said := no.Err()
	if said == nil { // otherwise the batches may be the only copy of the rejected rows
		if err := batches.Delete(ctx); err != nil {
			return "", err
		}
	}
	if c.noted != nil && have < int64(epoch) { // its rows are elsewhere by now
		if err := errors.Join(c.noted.Delete(ctx), c.noted.Forget(ctx)); err != nil {
			return "", err
		}
		c.noted = nil
	}
	if said != nil {
		c.noted = batches
	}
	return fmt.Sprintf("%d rows", rows), said
}
