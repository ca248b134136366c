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
	"github.com/weirstream/weir/sql/syntax"
)

// fresh is REFRESH TABLE and ANALYZE TABLE: each statement reads the newest version, with the statistics
// that its log has.
func (s *Session) fresh(ctx context.Context, f *fragment, n *syntax.Refresh, out Output) error {
	name, t, err := s.target(ctx, f, n.Table, catalog.Select)
	if err != nil {
		return err
	}
	return out.Done(fmt.Sprintf("%s is at version %d, and its log has the statistics: there was nothing to do", name, t.Latest().Version()), 0)
}

// showColumns is SHOW COLUMNS IN name [IN database].
func (s *Session) showColumns(ctx context.Context, path []string, out Output) error {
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
func (s *Session) showPartitions(ctx context.Context, f *fragment, n *syntax.Show, out Output) error {
	name, t, err := s.target(ctx, f, n.Name, catalog.Select)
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
func (s *Session) createLike(ctx context.Context, f *fragment, n *syntax.CreateTable, elsewhere string, out Output) error {
	if n.Replace {
		return errors.New("CREATE TABLE … LIKE makes a new table: DROP TABLE takes the old one away first")
	}
	_, t, err := s.target(ctx, f, n.Like, catalog.Select)
	if err != nil {
		return err
	}
	if n.PartitionBy != nil || n.ClusterBy != nil || n.Comment != nil || n.Properties != nil {
		return errors.New("a table that is LIKE another has its partitions, comment and properties: ALTER TABLE changes them then")
	}
	path := f.table(n.Table)
	if _, err := s.lake.open(ctx, path); err == nil && n.IfNotExists {
		return out.Done(strings.Join(path, ".")+" is a table already", 0)
	}
	for _, text := range Split(createText(nameOf(path), t.Latest(), elsewhere)) {
		if err := s.run(ctx, newFragment(text, ""), out); err != nil {
			return err
		}
	}
	return nil
}

// describeDatabase is DESCRIBE DATABASE name, in the rows that Spark has for it.
func (s *Session) describeDatabase(ctx context.Context, name string, out Output) error {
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

// describing returns out for the answer to DESCRIBE name, or SHOW name.
func (s *Session) describing(ctx context.Context, path []string, out Output) Output {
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
