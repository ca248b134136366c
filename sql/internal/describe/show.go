package describe

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/internal/write"
)

// Refresh is REFRESH TABLE and ANALYZE TABLE: each statement reads the newest version, with the statistics
// that its log has.
func (d *Describer) Refresh(ctx context.Context, f *stmt.Fragment, n *syntax.Refresh, out result.Output) error {
	name, t, err := d.session.Target(ctx, f, n.Table, catalog.Select)
	if err != nil {
		return err
	}
	return out.Done(fmt.Sprintf("%s is at version %d, and its log has the statistics: there was nothing to do", name, t.Latest().Version()), 0)
}

// ShowColumns is SHOW COLUMNS IN name [IN database].
func (d *Describer) ShowColumns(ctx context.Context, path []string, out result.Output) error {
	if err := d.lake.May(ctx, path, catalog.See); err != nil {
		return err
	}
	fields, _, err := d.lake.ColumnsOf(ctx, path)
	if err != nil {
		return err
	}
	return result.Send(out, result.TextColumns("col_name"), func(row func(...any)) {
		for _, f := range fields {
			row(f.Name)
		}
	})
}

// ShowPartitions is SHOW PARTITIONS name: the values that files are sorted by, and how much there is of each.
func (d *Describer) ShowPartitions(ctx context.Context, f *stmt.Fragment, n *syntax.Show, out result.Output) error {
	name, t, err := d.session.Target(ctx, f, n.Name, catalog.Select)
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
	chosen, err := write.PartitionFilter(t, f, n.Partition)
	if err != nil {
		return err
	}
	files, err := t.Latest().FilesFor(chosen)
	if err != nil {
		return err
	}
	for _, a := range files {
		key := a.PartitionKey()
		if parts[key] == nil {
			parts[key] = &part{}
			for _, f := range by {
				v := a.PartitionValues[cmp.Or(coldef.Metadata(f, "delta.columnMapping.physicalName"), f.Name)]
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
	var cols []result.Column
	for _, f := range by {
		cols = append(cols, result.Column{Name: f.Name, Type: "VARCHAR"})
	}
	return result.Send(out, append(cols, result.Column{Name: "files", Type: "BIGINT"},
		result.Column{Name: "bytes", Type: "BIGINT"}), func(row func(...any)) {
		for _, one := range all {
			row(append(one.values, one.files, one.bytes)...)
		}
	})
}

// Matching returns an Output that keeps the names that match the pattern of a SHOW. In that, * stands for any
// characters, and | separates alternatives.
func Matching(n *syntax.Show, out result.Output) result.Output {
	if n.Like == nil {
		return out
	}
	pattern := strings.NewReplacer(`\*`, "[^.]*", `\|`, "|", `\.`, ".").Replace(regexp.QuoteMeta(strings.ToValidUTF8(strings.TrimSpace(n.Like.Value), "")))
	names, err := regexp.Compile(`(?i)(^|\.)(` + pattern + ")$")
	return &matchingNames{out, names, err}
}

type matchingNames struct {
	result.Output
	pattern *regexp.Regexp
	invalid error
}

func (m *matchingNames) Row(values []any) error {
	if m.invalid != nil || !m.pattern.MatchString(fmt.Sprint(values[0])) {
		return m.invalid
	}
	return m.Output.Row(values)
}

// Database is DESCRIBE DATABASE name, in the rows that Spark has for it.
func (d *Describer) Database(ctx context.Context, name string, out result.Output) error {
	if err := d.lake.MayIn(ctx, name, catalog.See); err != nil {
		return err
	}
	c, err := d.lake.Catalog(ctx)
	if err != nil {
		return err
	}
	e, err := c.Database(ctx, name)
	if err != nil {
		return d.lake.SuggestDatabase(ctx, name, err)
	}
	tables, err := d.lake.ListOf(ctx, func(n string) bool {
		database, _ := stmt.InCatalog(strings.Split(n, "."))
		return database == e.Database
	})
	if err != nil {
		return err
	}
	return result.Send(out, result.TextColumns("info_name", "info_value"), func(row func(...any)) {
		row("Namespace Name", e.Database)
		row("Location", e.Location)
		row("Tables", fmt.Sprint(len(tables)))
		if !d.lake.Rights().Binds(name) {
			row("Rights", "open to all")
		}
		for _, r := range d.lake.Rights().Rows() {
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

// described is an Output for DESCRIBE, which DuckDB answers of views: those have no columns that are never
// null.
type described struct {
	result.Output
	never map[string]bool // columns
}

func (d *described) Row(values []any) error {
	if name, ok := values[0].(string); ok && len(values) > 2 && d.never[name] && values[2] == "YES" {
		values = slices.Clone(values)
		values[2] = "NO"
	}
	return d.Output.Row(values)
}

// WithNotNull returns out for the answer to DESCRIBE name, or SHOW name.
func (d *Describer) WithNotNull(ctx context.Context, path []string, out result.Output) result.Output {
	t, err := d.lake.Open(ctx, path)
	if err != nil {
		return out
	}
	marked := &described{out, map[string]bool{}}
	for _, f := range t.Latest().Schema().Fields {
		marked.never[f.Name] = !f.Nullable
	}
	return marked
}

// ShowNames lists the names of the lake that are wanted.
func (d *Describer) ShowNames(
	ctx context.Context, n *syntax.Show, out result.Output, wanted func(name string) (bool, error),
) error {
	names, err := d.lake.ListIn(ctx, strings.Join(stmt.InLake(n.Name.Parts()), "."))
	if err != nil {
		return err
	}
	if err := out.Columns(result.TableColumns); err != nil {
		return err
	}
	for _, name := range names {
		ok, err := wanted(name)
		if err == nil && ok {
			err = out.Row([]any{name})
		}
		if err != nil {
			return err
		}
	}
	return out.End()
}

// ShowViews is SHOW VIEWS.
func (d *Describer) ShowViews(ctx context.Context, n *syntax.Show, out result.Output) error {
	return d.ShowNames(ctx, n, out, func(name string) (bool, error) {
		e, err := d.lake.Entry(ctx, name)
		return err == nil && e.View != nil, err
	})
}

// ShowDatabases lists those that who asks may see.
func (d *Describer) ShowDatabases(ctx context.Context, out result.Output) error {
	all, err := d.lake.Databases(ctx)
	if err != nil {
		return err
	}
	return result.Send(out, result.TextColumns("database"), func(row func(...any)) {
		for _, name := range all {
			row(name)
		}
	})
}
