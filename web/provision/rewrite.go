package provision

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// holding returns the columns and the partitioning with which a table keeps what it has, and takes the rows of a sink.
func holding(has *deltalake.Head, rows *column.Schema, partitionBy []string) (*column.Schema, []string) {
	fields := slices.Clone(has.Schema.Fields)
	for _, f := range rows.Fields {
		switch i := column.FieldIndex(fields, f.Name); {
		case i < 0:
			fields = append(fields, f)
		case driver.Stores(fields[i].Type, f.Type):
		case f.Type.Primitive() || f.Type.Kind != fields[i].Type.Kind: // a sink adds nested fields by itself
			fields[i].Type = f.Type
		}
	}
	if len(partitionBy) == 0 {
		partitionBy = has.Metadata.PartitionColumns
	}
	return column.NewSchema(fields...), partitionBy
}

// A conversion computes the rows of a table in other columns.
type conversion struct {
	table  string
	schema *column.Schema
	values []*expr.Program // by column; nil for a new one
	// reversible is true for the rows whose value converts back to the old one. It is nil if that is not checked.
	reversible []*expr.Program
	mayFail    bool
}

// rewrite replaces the rows of a table by the same rows in other columns or partitions, in one commit. A dry run reads
// them if one may not fit.
func (l *lake) rewrite(
	ctx context.Context, store deltalake.Store, want *column.Schema, d api.TableDefinition, change *api.DatasetChange,
) error {
	t, err := deltalake.Open(ctx, store, writer)
	if err != nil {
		return err
	}
	if t.Latest().Protocol().IsView() {
		return &deltalake.ViewError{Owner: t.Latest().Metadata().Configuration[deltalake.ViewOwnerProperty]}
	}
	old := t.Latest().Schema()
	c, err := newConversion(old, want, d, change)
	if err != nil {
		return err
	}
	o := deltalake.OverwriteOptions{Schema: c.schema, Definition: definitionOf(t.Latest(), d, change)}
	change.ReplacesRows, change.Loses = true, "all its rows are rewritten, which a reader of its appends cannot follow"
	rows := func(yield func(*column.Batch, error) bool) {
		s := t.Latest() // which Overwrite has refreshed
		if !s.Schema().Struct().Equal(old.Struct()) {
			yield(nil, fmt.Errorf("the columns of %s have just changed: run the command again", d.Dataset))
			return
		}
		for b, err := range s.Scan(ctx, deltalake.ScanOptions{}) {
			if err == nil {
				b, err = c.convert(b)
			}
			if !yield(b, err) || err != nil {
				return
			}
		}
	}
	if !l.dryRun {
		return l.guard(ctx, []string{d.Dataset.Name}, func() error {
			_, err := t.Overwrite(ctx, rows, o)
			return err
		})
	}
	for _, err := range rows {
		if err != nil || !c.mayFail {
			return err
		}
	}
	return nil
}

// definitionOf returns what a table has beside its columns after a rewrite, or nil if that stays as it is.
func definitionOf(s *deltalake.Snapshot, d api.TableDefinition, change *api.DatasetChange) *deltalake.Definition {
	m, before := s.Metadata(), len(change.Alter)
	def := &deltalake.Definition{
		Properties: map[string]string{}, Description: m.Description, ClusterBy: s.ClusteringColumns(),
		PartitionColumns: append([]string{}, d.PartitionBy...),
	}
	if !slices.EqualFunc(m.PartitionColumns, d.PartitionBy, strings.EqualFold) {
		change.Alter = append(change.Alter, fmt.Sprintf("partitioning from %v to %v", m.PartitionColumns, d.PartitionBy))
	}
	maps.Copy(def.Properties, m.Configuration)
	maps.DeleteFunc(def.Properties, func(key, _ string) bool { // the table keeps these by itself
		return key == "delta.columnMapping.maxColumnId" || strings.HasPrefix(key, "delta.rowTracking.") ||
			strings.HasPrefix(key, "delta.inCommitTimestampEnablement")
	})
	for _, key := range slices.Sorted(maps.Keys(d.Properties)) {
		if old, now := m.Configuration[key], d.Properties[key]; old != now {
			def.Properties[key], change.Alter = now, append(change.Alter, describeSetting(key, old, now))
		}
	}
	if len(change.Alter) == before {
		return nil
	}
	return def
}

// newConversion compares the columns of a table with those that it is to have, and describes the difference in change.
func newConversion(old, want *column.Schema, d api.TableDefinition, change *api.DatasetChange) (*conversion, error) {
	if len(want.Fields) == 0 {
		want = old
	}
	n := len(want.Fields)
	c := &conversion{
		table: d.Dataset.String(), schema: column.NewSchema(slices.Clone(want.Fields)...),
		values: make([]*expr.Program, n), reversible: make([]*expr.Program, n),
	}
	say := func(format string, args ...any) { change.Alter = append(change.Alter, fmt.Sprintf(format, args...)) }
	gone := slices.DeleteFunc(slices.Clone(old.Fields), func(f column.Field) bool { return want.Index(f.Name) >= 0 })
	renames := len(gone) == 1 && len(old.Fields) == n && !d.LoseHistory
	for i, f := range want.Fields {
		from := old.Index(f.Name)
		if from < 0 && renames && old.Fields[i].Name == gone[0].Name && gone[0].Type.Equal(f.Type) {
			say("rename column %s to %s with its values (--lose-history %s drops them)", gone[0].Name, f.Name, c.table)
			change.Renamed = map[string]string{strings.ToLower(gone[0].Name): strings.ToLower(f.Name)}
			from, gone = i, nil
		}
		c.mayFail = c.mayFail || !f.Nullable && (from < 0 || old.Fields[from].Nullable)
		if from < 0 {
			say("add column %s %s", f.Name, f.Type)
			continue
		}
		was := old.Fields[from]
		if was.Nullable != f.Nullable {
			say("%s nulls in column %s", map[bool]string{true: "allow", false: "forbid"}[f.Nullable], f.Name)
		}
		if !was.Type.Equal(f.Type) {
			say("convert column %s from %s to %s", f.Name, was.Type, f.Type)
		}
		if err := c.take(i, old, was, d.LoseHistory); err != nil {
			return nil, fmt.Errorf("column %s cannot be converted to %s: give the new one another name: %w", f.Name, f.Type, err)
		}
	}
	for _, f := range gone {
		if !d.LoseHistory {
			return nil, fmt.Errorf("the values of the column %s would be lost: declare it, or accept that with "+
				"--lose-history %s", f.Name, c.table)
		}
		say("drop column %s with its values", f.Name)
	}
	return c, nil
}

// take lets column i get the values of an old column. With lossy, one that does not fit is rounded or becomes null.
func (c *conversion) take(i int, old *column.Schema, was column.Field, lossy bool) (err error) {
	f := &c.schema.Fields[i]
	stored := &expr.Expr{Op: "col", Name: []string{was.Name}}
	value := stored
	if was.Type.Equal(f.Type) {
		f.Metadata = was.Metadata
	} else {
		value, c.mayFail = expr.TryCastTo(stored, f.Type), c.mayFail || !column.Widens(was.Type, f.Type)
	}
	if c.values[i], err = value.Compile(old, expr.ANSI); err == nil && value != stored && !lossy {
		c.reversible[i], err = expr.Binary("<=>", expr.TryCastTo(value, was.Type), stored).Compile(old, expr.ANSI)
	}
	return err
}

func (c *conversion) convert(b *column.Batch) (out *column.Batch, err error) {
	out = column.NewBatch(c.schema)
	out.Len = b.Len
	for i, f := range c.schema.Fields {
		if c.reversible[i] != nil {
			same, err := c.reversible[i].Rows(b)
			if err != nil {
				return nil, err
			}
			if len(same) < b.Len {
				return nil, fmt.Errorf("some values of the column %s would change or become null as %s: "+
					"accept that with --lose-history %s", f.Name, f.Type, c.table)
			}
		}
		if c.values[i] == nil {
			out.Columns[i].AppendNulls(b.Len)
		} else if out.Columns[i], err = c.values[i].Column(b, f.Type, f.Name); err != nil {
			return nil, err
		}
		if !f.Nullable && slices.Contains(out.Columns[i].Valid, false) {
			return nil, fmt.Errorf("the column %s has no value in some existing rows: let it be null", f.Name)
		}
	}
	return out, nil
}
