package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
)

// aside are statements of Spark's and DuckDB's that a lake has no need for, or says otherwise, and what to do instead.
var aside = []struct{ words, cure string }{
	{"show table extended", "DESCRIBE EXTENDED tells of one table, SHOW TABLES lists them"},
	{"msck repair table", "a Delta table knows its partitions: leave the statement out"},
	{"cache table", "nothing is kept in memory between statements: CREATE TEMP TABLE … AS SELECT keeps rows for those of one call"},
	{"uncache table", "nothing is kept in memory between statements: leave it out"},
	{"comment on", "COMMENT ON is not supported: write COMMENT 'text' in CREATE TABLE, or ALTER TABLE t ALTER COLUMN c COMMENT 'text'"},
	{"show functions", "queries have DuckDB's functions: SELECT * FROM duckdb_functions() lists them"},
	{"set temp_directory", "--temp says where queries put what does not fit into memory"},
	{"set allowed_directories", "--allow opens a folder to the statements, beside what they name"},
	{"set allowed_paths", "--allow opens a file to the statements, beside those that they name"},
}

// fresh is REFRESH TABLE and ANALYZE TABLE: each statement reads the newest version, with the statistics
// that its log has.
func (s *Session) fresh(ctx context.Context, p *parser, out Output) error {
	name, t, err := s.target(ctx, p, catalog.Select)
	if err == nil && p.is("compute statistics") {
		p.until()
	}
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return err
	}
	return out.Done(fmt.Sprintf("%s is at version %d, and its log has the statistics: there was nothing to do", name, t.Latest().Version()), 0)
}

// showColumns is SHOW COLUMNS IN name [IN database].
func (s *Session) showColumns(ctx context.Context, p *parser, out Output) error {
	if !p.is("in") && !p.is("from") {
		return p.fault("IN and the name of a table")
	}
	path, err := p.table()
	if err == nil && (p.is("in") || p.is("from")) {
		var database string
		database, err = p.name("the name of a database")
		path = inLake([]string{database, path[len(path)-1]})
	}
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return err
	}
	if err := s.lake.may(ctx, path, catalog.Select); err != nil {
		return err
	}
	fields, _, err := s.columnsOf(ctx, path)
	if err != nil {
		return err
	}
	return give(out, []Column{{"col_name", "VARCHAR"}}, func(row func(...any)) {
		for _, f := range fields {
			row(f.Name)
		}
	})
}

// showPartitions is SHOW PARTITIONS name: the values that files are sorted by, and how much there is of each.
func (s *Session) showPartitions(ctx context.Context, p *parser, out Output) error {
	name, t, err := s.target(ctx, p, catalog.Select)
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return err
	}
	by := t.Latest().FileSpec().PartitionFields()
	if len(by) == 0 {
		return fmt.Errorf("table %s has no partitions: CREATE TABLE … PARTITIONED BY makes one that has", name)
	}
	type part struct {
		values       []any
		key          string
		files, bytes int64
	}
	parts := map[string]*part{}
	for a := range t.Latest().AllFiles() {
		key := a.PartitionKey()
		if parts[key] == nil {
			parts[key] = &part{}
			for _, f := range by {
				v := a.PartitionValues[cmp.Or(said(f, "delta.columnMapping.physicalName"), f.Name)]
				if v == nil {
					parts[key].values, parts[key].key = append(parts[key].values, nil), parts[key].key+"\x00"
					continue
				}
				parts[key].values, parts[key].key = append(parts[key].values, *v), parts[key].key+*v+"\x01"
			}
		}
		parts[key].files++
		parts[key].bytes += a.Size
	}
	all := make([]*part, 0, len(parts))
	for _, one := range parts {
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b *part) int { return strings.Compare(a.key, b.key) })
	var cols []Column
	for _, f := range by {
		cols = append(cols, Column{f.Name, "VARCHAR"})
	}
	return give(out, append(cols, Column{"files", "BIGINT"}, Column{"bytes", "BIGINT"}), func(row func(...any)) {
		for _, one := range all {
			row(append(one.values, one.files, one.bytes)...)
		}
	})
}

// createLike is CREATE TABLE name LIKE other: its columns, partitions and properties, and no rows.
func (s *Session) createLike(ctx context.Context, path []string, p *parser, lenient bool, out Output) error {
	_, t, err := s.target(ctx, p, catalog.Select)
	var o deltalake.CreateOptions
	elsewhere := ""
	if err == nil {
		err = p.options(&o, &elsewhere)
	}
	if err == nil {
		err = p.end()
	}
	if err == nil && (o.PartitionColumns != nil || o.ClusterBy != nil || o.Description != "" || o.Properties != nil) {
		err = errors.New("a table that is LIKE another has its partitions, comment and properties: ALTER TABLE changes them then")
	}
	if err != nil {
		return err
	}
	if _, err := s.lake.open(ctx, path); err == nil && lenient {
		return out.Done(strings.Join(path, ".")+" is a table already", 0)
	}
	text := createText(nameOf(path), t.Latest(), elsewhere)
	for _, toks := range split(text) {
		if err := s.run(ctx, &parser{src: text, toks: toks}, out); err != nil {
			return err
		}
	}
	return nil
}

// describeDatabase is DESCRIBE DATABASE name, in the rows that Spark has for it.
func (s *Session) describeDatabase(ctx context.Context, p *parser, out Output) error {
	p.is("extended")
	name, err := p.databaseName()
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return err
	}
	if err := s.lake.mayIn(ctx, name, catalog.See); err != nil {
		return err
	}
	c, err := s.lake.catalog(ctx)
	if err != nil {
		return err
	}
	e, err := c.Database(ctx, name)
	if err != nil {
		return s.lake.near(ctx, name, err)
	}
	tables, err := s.lake.listOf(ctx, func(n string) bool {
		database, _ := inCatalog(strings.Split(n, "."))
		return database == e.Database
	})
	if err != nil {
		return err
	}
	return give(out, []Column{{"info_name", "VARCHAR"}, {"info_value", "VARCHAR"}}, func(row func(...any)) {
		row("Namespace Name", e.Database)
		row("Location", e.Location)
		row("Tables", fmt.Sprint(len(tables)))
		if !s.lake.guard.rights.Binds(name) {
			row("Rights", "open to all")
		}
		for _, r := range s.lake.guard.rights.Rows() {
			switch {
			case !strings.EqualFold(r[0], catalog.Top(name)):
			case r[2] == "own":
				row("Owner", r[1])
			default:
				row("Rights of "+r[1], r[2])
			}
		}
	})
}

// columnsOf returns the columns of a table or view, and that view.
func (s *Session) columnsOf(ctx context.Context, path []string) ([]deltalake.Field, *catalog.View, error) {
	_, err := s.lake.open(ctx, path)
	if v, ok := errors.AsType[*viewError](err); ok {
		fields, err := v.fields()
		return fields, v.view, err
	}
	t, err := s.existing(ctx, path)
	if err != nil {
		return nil, nil, err
	}
	return t.Latest().Schema().Fields, nil, nil
}

// described is an Output for DESCRIBE, which DuckDB answers of views: those have no columns that are never
// null.
type described struct {
	Output
	never map[string]bool // columns
}

func (d *described) Row(values []any) error {
	if name, ok := values[0].(string); ok && len(values) > 2 && d.never[name] && values[2] == "YES" {
		values = slices.Clone(values)
		values[2] = "NO"
	}
	return d.Output.Row(values)
}

// describing returns out for the answer to DESCRIBE name, or SHOW name, and for all else.
func (s *Session) describing(ctx context.Context, p *parser, out Output) Output {
	if len(s.named) != 1 || !p.toks[0].is("describe") && !p.toks[0].is("desc") && !p.toks[0].is("show") || slices.ContainsFunc(p.toks, func(t token) bool { return t.is("select") || t.is("from") }) {
		return out
	}
	path := s.named[0].path
	if len(path) == 1 && p.within != "" {
		path = []string{p.within, path[0]}
	}
	t, err := s.lake.open(ctx, path)
	if err != nil {
		return out
	}
	d := &described{out, map[string]bool{}}
	for _, f := range t.Latest().Schema().Fields {
		d.never[f.Name] = !f.Nullable
	}
	return d
}
