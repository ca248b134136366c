package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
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
	chosen := newTarget(t, &syntax.Insert{})
	if err := chosen.partition(f, n.Partition); err != nil {
		return err
	}
	files, err := t.Latest().FilesFor(cmp.Or(chosen.inFixed, truth(true).rows))
	if err != nil {
		return err
	}
	for _, a := range files {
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

// matching returns an Output that keeps the names that match the pattern of a SHOW. In that, * stands for any
// characters, and | separates alternatives.
func matching(n *syntax.Show, out Output) Output {
	if n.Like == nil {
		return out
	}
	pattern := strings.NewReplacer(`\*`, "[^.]*", `\|`, "|", `\.`, ".").Replace(regexp.QuoteMeta(strings.ToValidUTF8(strings.TrimSpace(n.Like.Value), "")))
	names, err := regexp.Compile(`(?i)(^|\.)(` + pattern + ")$")
	return &matchingNames{out, names, err}
}

type matchingNames struct {
	Output
	pattern *regexp.Regexp
	invalid error
}

func (m *matchingNames) Row(values []any) error {
	if m.invalid != nil || !m.pattern.MatchString(fmt.Sprint(values[0])) {
		return m.invalid
	}
	return m.Output.Row(values)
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
	if other, ok := errors.AsType[*notDeltaError](err); ok {
		fields, err := other.table.Columns()
		return fields, nil, err
	}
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
