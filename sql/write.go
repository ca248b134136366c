package sql

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/syntax"
)

// existing opens a table that must be there.
func (s *Session) existing(ctx context.Context, path []string) (*deltalake.Table, error) {
	t, err := s.lake.open(ctx, path)
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, s.lake.unknown(strings.Join(path, "."))
	}
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", strings.Join(path, "."), err)
	}
	return t, nil
}

// rows are those of a query, in a file of the session.
type rows struct {
	n      int64
	file   string
	schema *deltalake.Schema
	all    iter.Seq2[*deltalake.Batch, error]
	drop   func()
}

// written runs a query and keeps its rows in a file, so that they are read as often as a
// commit is tried.
func (s *Session) written(ctx context.Context, q query) (*rows, error) {
	f, err := os.CreateTemp(s.temp, "rows-*.parquet")
	if err != nil {
		return nil, err
	}
	name := f.Name()
	r := &rows{file: name, drop: func() { os.Remove(name) }}
	if err = f.Close(); err == nil {
		r.n, err = s.copy(ctx, q, name)
	}
	if err != nil {
		r.drop()
		return nil, err
	}
	r.all = deltalake.ReadParquet(ctx, deltalake.NewFolderStore(s.temp), filepath.Base(name))
	for b, err := range r.all {
		if err != nil {
			r.drop()
			return nil, err
		}
		r.schema = b.Schema
		break
	}
	return r, nil
}

// copy writes the rows of a query to a file and returns how many they are.
func (s *Session) copy(ctx context.Context, q query, name string) (int64, error) {
	q, err := s.exact(ctx, q)
	var res driver.Result
	if err == nil {
		res, err = s.conn.ExecContext(ctx, "COPY ("+q.text+"\n) TO "+literal(name)+" (FORMAT parquet, COMPRESSION lz4_raw)", q.args...)
	}
	if err != nil {
		return 0, withoutLine(s.explain(err))
	}
	return res.RowsAffected()
}

// withoutLine removes the excerpt from an error of DuckDB's, for a query that the user did not write.
func withoutLine(err error) error {
	said, _, cut := strings.Cut(err.Error(), "\n\nLINE")
	if !cut {
		return err
	}
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		return &duckdb.Error{Type: e.Type, Msg: said}
	}
	return errors.New(said)
}

// exactly are the types that hold what Parquet would round or make bytes of.
var exactly = map[string]string{"HUGEINT": "DECIMAL(38, 0)", "UHUGEINT": "DECIMAL(38, 0)", "UUID": "VARCHAR", "ENUM": "VARCHAR"}

// exact gives the columns of a query types whose values a file keeps as they are.
func (s *Session) exact(ctx context.Context, q query) (query, error) {
	r := &shape{}
	if err := s.answer(ctx, query{"SELECT * FROM (" + q.text + "\n) LIMIT 0", q.args}, r); err != nil {
		return q, err
	}
	var cols, names []string
	changed := false
	for i, c := range r.cols {
		from := "c" + strconv.Itoa(i)
		as := rewritten(c.Type, func(t syntax.Token, written string) string {
			if to := exactly[t.Text]; t.Kind == syntax.WordToken && to != "" {
				return to
			}
			return written
		})
		names = append(names, from)
		if as != c.Type {
			from, changed = "CAST("+from+" AS "+as+")", true
		}
		cols = append(cols, from+" AS "+ident(c.Name))
	}
	if changed {
		q.text = fmt.Sprintf("SELECT %s FROM (%s\n) AS q(%s)", strings.Join(cols, ", "), q.text, strings.Join(names, ", "))
	}
	return q, nil
}

// createOptions returns what the clauses of CREATE TABLE say, apart from its location.
func createOptions(f *fragment, n *syntax.CreateTable) (o deltalake.CreateOptions, err error) {
	if n.Using.Name != "" && !strings.EqualFold(n.Using.Name, "delta") {
		return o, f.errorAt(n.Using.Span, "a table is a Delta table: write USING DELTA, or leave it out")
	}
	o = deltalake.CreateOptions{IfNotExists: n.IfNotExists, Table: deltalake.TableOptions{Engine: "weir-sql"},
		PartitionColumns: syntax.Names(n.PartitionBy), ClusterBy: syntax.Names(n.ClusterBy)}
	if n.Comment != nil {
		o.Description = n.Comment.Value
	}
	if n.Properties != nil {
		o.Properties = map[string]string{}
		for _, p := range n.Properties {
			o.Properties[p.Key] = p.Value
		}
	}
	if n.Columns != nil {
		o.Schema, err = deltalake.DeclaredSchema(n.Columns, f.src)
	}
	return o, f.located(err)
}

// create is CREATE [OR REPLACE] TABLE.
func (s *Session) create(ctx context.Context, f *fragment, n *syntax.CreateTable, out Output) error {
	o, err := createOptions(f, n)
	if err != nil {
		return err
	}
	path, elsewhere := f.table(n.Table), ""
	if n.Location != nil {
		if elsewhere = n.Location.Value; elsewhere == "" {
			return f.expected("a folder or URL", n.Location)
		}
	}
	if n.Like != nil {
		return s.createLike(ctx, f, n, elsewhere, out)
	}
	at, err := s.lake.location(ctx, path)
	if err == nil {
		err = s.lake.may(ctx, path, catalog.Create)
	}
	if err != nil {
		return err
	}
	var r *rows
	if n.Query != nil {
		if o.Schema != nil {
			return errors.New("a table is made from columns or from a query: leave out one of them")
		}
		q, err := s.prepare(ctx, f.part(n.Query.Span))
		if err == nil {
			err = s.distinct(ctx, q)
		}
		if err == nil {
			r, err = s.written(ctx, q)
		}
		if err != nil {
			return err
		}
		defer r.drop()
		o.Schema = r.schema
	}
	if elsewhere != "" {
		return s.createAt(ctx, path, elsewhere, o, r, out)
	}
	store, err := s.lake.storeAt(ctx, at)
	if err != nil {
		return err
	}
	switch t, err := s.lake.open(ctx, path); {
	case err == nil && n.Replace:
		return s.replace(ctx, t, path, o, r, out)
	case err == nil && !o.IfNotExists && !s.did(t):
		return fmt.Errorf("table %s exists: CREATE OR REPLACE TABLE replaces it, IF NOT EXISTS leaves it", strings.Join(path, "."))
	case err == nil:
		return out.Done(fmt.Sprintf("%s is at version %d", strings.Join(path, "."), t.Latest().Version()), 0)
	case !errors.Is(err, deltalake.ErrNotFound):
		return err
	}
	var t *deltalake.Table
	if r == nil {
		t, err = deltalake.Create(ctx, store, o)
	} else {
		t, err = deltalake.CreateFrom(ctx, store, o, r.all, deltalake.WriteOptions{TimeZone: time.UTC})
	}
	if errors.Is(err, deltalake.ErrExists) {
		return fmt.Errorf("table %s exists: CREATE OR REPLACE TABLE replaces it, IF NOT EXISTS leaves it", strings.Join(path, "."))
	}
	if err != nil {
		return err
	}
	return out.Done(fmt.Sprintf("%s is at version %d", strings.Join(path, "."), t.Latest().Version()), 0)
}

// did tells whether the statement that runs wrote to t before.
func (s *Session) did(t *deltalake.Table) bool {
	_, ok := t.Latest().TxnVersion(s.once)
	return ok && s.once != ""
}

// replace gives a table other columns, properties and rows in one commit.
func (s *Session) replace(ctx context.Context, t *deltalake.Table, path []string, o deltalake.CreateOptions, r *rows, out Output) error {
	if have := t.Latest().Metadata().PartitionColumns; !slices.EqualFunc(have, o.PartitionColumns, strings.EqualFold) {
		return fmt.Errorf("table %s is partitioned by (%s): CREATE OR REPLACE keeps that, so say PARTITIONED BY (%s), or use another name",
			strings.Join(path, "."), strings.Join(have, ", "), strings.Join(have, ", "))
	}
	source := deltalake.Batches()
	if r != nil {
		source = r.all
	}
	def := &deltalake.Definition{Properties: o.Properties, Description: o.Description, ClusterBy: o.ClusterBy}
	res, err := t.Overwrite(ctx, source, deltalake.OverwriteOptions{Schema: o.Schema, Definition: def, WriteOptions: s.writing(t)})
	if err != nil {
		return fmt.Errorf("table %s: %w", strings.Join(path, "."), err)
	}
	return out.Done(fmt.Sprintf("%s is at version %d", strings.Join(path, "."), res.Version), 0)
}
