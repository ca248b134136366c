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
	"github.com/weirstream/weir/deltalake/cloud"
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
		as := rewritten(c.Type, func(src string, t token) string {
			if to := exactly[t.text]; t.kind == word && to != "" {
				return to
			}
			return src[t.from:t.to]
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

// options are the clauses of CREATE TABLE.
func (p *parser) options(o *deltalake.CreateOptions, at *string) (err error) {
	for err == nil {
		switch {
		case p.is("using"):
			if format, e := p.name("DELTA"); e != nil || !strings.EqualFold(format, "delta") {
				return fmt.Errorf("a table is a Delta table: write USING DELTA, or leave it out")
			}
		case p.is("partitioned by"):
			o.PartitionColumns, err = p.names("a column")
		case p.is("cluster by"):
			o.ClusterBy, err = p.names("a column")
		case p.is("comment"):
			t := p.take()
			if t.kind != text {
				return p.amiss("a comment in quotes")
			}
			o.Description = t.text
		case p.is("tblproperties"):
			o.Properties, err = p.properties()
		case p.is("location"):
			if t := p.take(); t.kind != text {
				return p.amiss("a folder or URL in quotes")
			} else {
				*at = t.text
			}
		default:
			return nil
		}
	}
	return err
}

// properties reads ('key' = 'value', ...).
func (p *parser) properties() (map[string]string, error) {
	out := map[string]string{}
	if err := p.need("("); err != nil {
		return nil, err
	}
	for {
		key, err := p.property()
		if err == nil {
			err = p.need("=")
		}
		if err != nil {
			return nil, err
		}
		value := p.take()
		if value.kind != text && value.kind != word && value.kind != number && value.kind != name {
			return nil, p.amiss("a value in quotes")
		}
		out[key] = value.text
		if p.is(")") {
			return out, nil
		}
		if err := p.need(","); err != nil {
			return nil, err
		}
	}
}

// property reads a key, in quotes or not.
func (p *parser) property() (string, error) {
	key := p.take()
	if key.kind != text && key.kind != word {
		return "", p.amiss("the name of a property")
	}
	for p.is(".") {
		key.text += "." + p.take().text
	}
	return key.text, nil
}

// create is CREATE [OR REPLACE] TABLE.
func (s *Session) create(ctx context.Context, p *parser, out Output) error {
	replace := p.toks[1].is("or")
	o := deltalake.CreateOptions{IfNotExists: p.is("if not exists"), Table: deltalake.TableOptions{Engine: "weir-sql"}}
	path, err := p.table()
	if err != nil {
		return err
	}
	if p.is("like") {
		if replace {
			return errors.New("CREATE TABLE … LIKE makes a new table: DROP TABLE takes the old one away first")
		}
		return s.createLike(ctx, path, p, o.IfNotExists, out)
	}
	if p.peek().is("(") {
		cols, err := p.group()
		if err == nil {
			o.Schema, err = deltalake.ParseColumns(cols)
		}
		if err != nil {
			return err
		}
	}
	elsewhere := ""
	if err := p.options(&o, &elsewhere); err != nil {
		return err
	}
	at, err := s.lake.location(ctx, path)
	if err == nil {
		err = s.lake.may(ctx, path, catalog.Create)
	}
	if err != nil {
		return err
	}
	var r *rows
	if p.is("as") || p.peek().is("select") || p.peek().is("with") {
		if o.Schema != nil {
			return errors.New("a table is made from columns or from a query: leave out one of them")
		}
		q, err := s.prepare(ctx, p, p.i, len(p.toks)-1)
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
	if err := p.end(); err != nil {
		return err
	}
	if o.Schema == nil && elsewhere == "" {
		return p.fault("its columns, or AS and a query,")
	}
	if elsewhere != "" {
		return s.createAt(ctx, path, elsewhere, o, r, out)
	}
	store, err := cloud.Open(ctx, at)
	if err != nil {
		return err
	}
	switch t, err := s.lake.open(ctx, path); {
	case err == nil && replace:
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
	s.lake.tables[catalog.Canonical(at)] = t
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
