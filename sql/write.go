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
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/deltalake/column"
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
	r := &rows{drop: func() { os.Remove(name) }}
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
		said, _, _ := strings.Cut(s.explain(err).Error(), "\n\nLINE") // of a text that nobody wrote
		return 0, errors.New(said)
	}
	return res.RowsAffected()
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

// insert is INSERT INTO and INSERT OVERWRITE.
func (s *Session) insert(ctx context.Context, p *parser, out Output) error {
	overwrite := p.toks[1].is("overwrite")
	p.is("table")
	name, t, err := s.target(ctx, p, catalog.Modify)
	if err != nil {
		return err
	}
	into := &target{fields: t.Latest().Schema().Fields, parts: t.Latest().Metadata().PartitionColumns}
	if err := into.clauses(p, s); err != nil {
		return err
	}
	replaced, err := into.replaced(overwrite)
	if err != nil {
		return err
	}
	q, err := s.prepare(ctx, p, p.i, len(p.toks)-1)
	if err == nil {
		q, err = s.shaped(ctx, q, into)
	}
	if err != nil {
		return err
	}
	r, err := s.written(ctx, q)
	if err != nil {
		return err
	}
	defer r.drop()
	w := s.writing(t)
	var res *deltalake.CommitResult
	if replaced != nil {
		replaced.WriteOptions = w
		res, err = t.Overwrite(ctx, r.all, *replaced)
	} else {
		res, err = t.Append(ctx, r.all, w)
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	return out.Done(fmt.Sprintf("%s is at version %d, %d rows inserted", name, res.Version, r.n), r.n)
}

// inserting returns the types of the parameters that stand alone as values of an INSERT:
// those of their columns.
func (s *Session) inserting(ctx context.Context, p *parser) (types map[string]string, err error) {
	p.is("table")
	_, t, err := s.target(ctx, p, catalog.Modify)
	if err != nil {
		return nil, err
	}
	into := &target{fields: t.Latest().Schema().Fields, parts: t.Latest().Metadata().PartitionColumns}
	if err := into.clauses(p, s); err != nil || !p.is("values") {
		return nil, err
	}
	names := into.names()
	types = map[string]string{}
	for depth, at := 0, 0; p.peek().kind != end; {
		before := p.toks[p.i-1]
		switch t := p.take(); {
		case t.is("("):
			if depth++; depth == 1 {
				at = 0
			}
		case t.is(")"):
			depth--
		case t.is(",") && depth == 1:
			at++
		case t.kind == param && depth == 1 && at < len(names) && (before.is("(") || before.is(",")) && (p.peek().is(",") || p.peek().is(")")):
			f, err := into.field(names[at])
			if err != nil {
				return nil, err
			}
			if types[t.text], err = duckType(f.Type); err != nil {
				return nil, err
			}
		}
	}
	return types, nil
}

// comparing returns the types of the parameters that an UPDATE or DELETE compares with a
// column, or gives to one.
func (s *Session) comparing(ctx context.Context, p *parser) (map[string]string, error) {
	_, t, err := s.target(ctx, p, catalog.Modify)
	if err != nil {
		return nil, err
	}
	of, types := &target{fields: t.Latest().Schema().Fields}, map[string]string{}
	for i, t := range p.toks[p.i:] {
		at := p.i + i - 1
		for p.toks[at].kind == symbol && strings.Contains("=<>!", p.toks[at].text) {
			at--
		}
		if t.kind != param || at == p.i+i-1 || !p.toks[at].named() {
			continue
		}
		if f, err := of.field(p.toks[at].text); err == nil {
			if types[t.text], err = duckType(f.Type); err != nil {
				return nil, err
			}
		}
	}
	return types, nil
}

// A target says which columns the rows of an INSERT are for, and which rows they replace.
type target struct {
	fields  []deltalake.Field
	parts   []string        // the partition columns
	columns []string        // in the order of the query's; nil: all
	byName  bool            // the query's names tell
	fixed   [][2]string     // columns and their values
	dynamic bool            // PARTITION names a column without a value
	inFixed *deltalake.Expr // the rows of the partition that fixed names
	where   *deltalake.Expr // of REPLACE WHERE
}

// replaced returns which rows the INSERT replaces, or nil if it only appends. PARTITION
// alone never deletes a row: that takes OVERWRITE or REPLACE WHERE.
func (to *target) replaced(overwrite bool) (*deltalake.OverwriteOptions, error) {
	switch {
	case to.where != nil && (to.dynamic || to.inFixed != nil):
		return nil, errors.New("PARTITION and REPLACE WHERE cannot be combined: put the partition into the condition, and select its columns")
	case to.where != nil:
		return &deltalake.OverwriteOptions{Where: to.where}, nil
	case !overwrite:
		return nil, nil
	case to.dynamic && to.inFixed != nil:
		return nil, errors.New("PARTITION has values for some columns and none for others: say all of them, or none")
	}
	return &deltalake.OverwriteOptions{Where: to.inFixed, Dynamic: to.dynamic}, nil
}

// names returns the columns that a query's are for, in its order.
func (to *target) names() []string {
	names := to.columns
	if names != nil {
		return names
	}
	for _, f := range to.fields {
		if !slices.ContainsFunc(to.fixed, func(v [2]string) bool { return strings.EqualFold(v[0], f.Name) }) {
			names = append(names, f.Name)
		}
	}
	return names
}

func (to *target) field(name string) (deltalake.Field, error) {
	i := slices.IndexFunc(to.fields, func(f deltalake.Field) bool { return strings.EqualFold(f.Name, name) })
	if i < 0 {
		names := make([]string, len(to.fields))
		for i, f := range to.fields {
			names[i] = f.Name
		}
		if near := dataflow.Nearest(name, names); near != "" {
			return deltalake.Field{}, fmt.Errorf("the table has no column %s: did you mean %s?", name, near)
		}
		return deltalake.Field{}, fmt.Errorf("the table has no column %s: it has %s", name, strings.Join(names, ", "))
	}
	return to.fields[i], nil
}

// clauses reads what stands between the table and the query.
func (to *target) clauses(p *parser, s *Session) (err error) {
	for {
		switch {
		case p.is("partition"):
			if err := to.partition(p, s); err != nil {
				return err
			}
		case p.is("by name"):
			to.byName = true
		case p.is("replace where"):
			if to.where, err = s.needed(p, "select", "with", "values", "table", "from"); err != nil {
				return err
			}
		case p.peek().is("(") && !p.toks[p.i+1].is("select") && !p.toks[p.i+1].is("with") && !p.toks[p.i+1].is("("):
			if to.columns, err = p.names("a column"); err != nil {
				return err
			}
		default:
			return nil
		}
	}
}

// partition reads (day = '2026-01-31', shop): all new rows get the values that it has,
// and the query supplies the other columns.
func (to *target) partition(p *parser, s *Session) error {
	if err := p.need("("); err != nil {
		return err
	}
	for {
		name, err := p.name("a column")
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(to.parts, func(c string) bool { return strings.EqualFold(c, name) }) {
			if len(to.parts) == 0 {
				return fmt.Errorf("the table has no partitions, by %s or another column: leave out PARTITION to replace all rows, or use REPLACE WHERE", name)
			}
			return fmt.Errorf("the table is not partitioned by %s: it is by %s", name, strings.Join(to.parts, ", "))
		}
		if p.is("=") {
			v := p.take()
			value := v.text
			if v.kind == param {
				value = fmt.Sprint(s.args[v.text])
			} else if v.kind != text && v.kind != number {
				return p.amiss("a value")
			}
			to.fixed = append(to.fixed, [2]string{name, value})
			e, err := deltalake.ParseExpr("`" + strings.ReplaceAll(name, "`", "``") + "` = :value")
			if err != nil {
				return err
			}
			e = e.With(map[string]column.Scalar{"value": column.TextOf(value)})
			e.Text = name + " = " + literal(value) // for the table's history alone
			if to.inFixed != nil {
				e = deltalake.And(to.inFixed, e)
			}
			to.inFixed = e
		} else {
			to.dynamic = true
		}
		if p.is(")") {
			return nil
		}
		if err := p.need(","); err != nil {
			return err
		}
	}
}

// distinct refuses a query two of whose columns have one name, where they get names in the lake.
func (s *Session) distinct(ctx context.Context, q query) error {
	return s.examined(ctx, q.text, func(st *duckdb.Stmt) error {
		n, err := st.ColumnCount()
		seen := map[string]bool{}
		for i := 0; i < n && err == nil; i++ {
			var name string
			if name, err = st.ColumnName(i); err == nil && seen[strings.ToLower(name)] {
				return fmt.Errorf("%w by the query: say AS and another name for one", twice(name))
			}
			seen[strings.ToLower(name)] = true
		}
		return err
	})
}

// columns returns the names of a query's columns.
func (s *Session) columns(ctx context.Context, q query) ([]string, error) {
	probe, err := s.conn.QueryContext(ctx, "SELECT * FROM ("+q.text+"\n) LIMIT 0", q.args...)
	if err != nil {
		return nil, s.explain(err)
	}
	names, err := probe.Columns()
	return names, errors.Join(err, probe.Close())
}

// shaped gives the columns of a query the names and types of the table's.
func (s *Session) shaped(ctx context.Context, q query, to *target) (query, error) {
	have, err := s.columns(ctx, q)
	if err != nil {
		return q, err
	}
	names := to.names()
	if to.byName {
		names = have
	}
	if len(names) != len(have) {
		return q, fmt.Errorf("the query has %d columns, and %d are wanted: %s", len(have), len(names), strings.Join(names, ", "))
	}
	var cols, as []string
	add := func(name, from string) error {
		f, err := to.field(name)
		if err != nil {
			return err
		}
		t, err := duckType(f.Type)
		cols = append(cols, fmt.Sprintf("CAST(%s AS %s) AS %s", from, t, ident(f.Name)))
		return err
	}
	for _, name := range names {
		as = append(as, ident(name)) // errors say it
		if err := add(name, ident(name)); err != nil {
			return q, err
		}
	}
	for _, v := range to.fixed {
		if err := add(v[0], literal(v[1])); err != nil {
			return q, err
		}
	}
	q.text = fmt.Sprintf("SELECT %s FROM (%s\n) AS q(%s)", strings.Join(cols, ", "), q.text, strings.Join(as, ", "))
	return q, nil
}
