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

// holding returns the columns with which a table keeps what it has, and takes the rows of its sinks. written has a
// column once for each sink.
func holding(has *column.Schema, written []column.Field) (*column.Schema, error) {
	fits := func(to, from *column.Type) bool { // a sink adds nested fields by itself
		return driver.Stores(to, from) || !from.Primitive() && from.Kind == to.Kind
	}
	fields := slices.Clone(has.Fields)
	for _, f := range written {
		switch i := column.FieldIndex(fields, f.Name); {
		case i < 0:
			fields = append(fields, f)
		case !fits(fields[i].Type, f.Type):
			fields[i].Type = f.Type
		}
	}
	for _, f := range written {
		if other := fields[column.FieldIndex(fields, f.Name)].Type; !fits(other, f.Type) {
			return nil, fmt.Errorf("the column %s is written both as %s and as %s: cast it to one type in all writers",
				f.Name, f.Type, other)
		}
	}
	return column.NewSchema(fields...), nil
}

// A conversion computes the rows of a table in other columns, and counts what that loses.
type conversion struct {
	table   string
	schema  *column.Schema
	columns []converted // as in schema
	dropped []column.Field
	mayLose bool // depending on the values
	rows    int
}

// A converted is one column of a conversion.
type converted struct {
	value *expr.Program // nil for a new column
	// reversible is true for the rows whose value converts back to the old one. It is nil if the type stays.
	reversible *expr.Program
	changed    int // the other rows
	deleted    int // the rows in which it is null and may not be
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
			if err == nil && b.Len == 0 {
				continue
			}
			if !yield(b, err) || err != nil {
				return
			}
			if l.dryRun && !c.mayLose {
				break
			}
		}
		if err := c.checkLosses(d.LoseHistory, change); err != nil {
			yield(nil, err)
		}
	}
	if !l.dryRun {
		return l.guard(ctx, []string{d.Dataset.Name}, func() error {
			_, err := t.Overwrite(ctx, rows, o)
			return err
		})
	}
	for _, err := range rows {
		if err != nil {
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
		columns: make([]converted, n),
	}
	say := func(format string, args ...any) { change.Alter = append(change.Alter, fmt.Sprintf(format, args...)) }
	gone := slices.DeleteFunc(slices.Clone(old.Fields), func(f column.Field) bool { return want.Index(f.Name) >= 0 })
	renames := len(gone) == 1 && len(old.Fields) == n
	for i, f := range want.Fields {
		from := old.Index(f.Name)
		if from < 0 && renames && old.Fields[i].Name == gone[0].Name && gone[0].Type.Equal(f.Type) {
			say("rename column %s to %s with its values (if it is a new column, declare it at another place)",
				gone[0].Name, f.Name)
			change.Renamed = map[string]string{strings.ToLower(gone[0].Name): strings.ToLower(f.Name)}
			from, gone = i, nil
		}
		c.mayLose = c.mayLose || !f.Nullable && (from < 0 || old.Fields[from].Nullable)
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
		if err := c.take(i, old, was); err != nil {
			return nil, fmt.Errorf("column %s cannot be converted to %s: give the new one another name: %w", f.Name, f.Type, err)
		}
	}
	for _, f := range gone {
		say("drop column %s", f.Name)
	}
	c.dropped = gone
	return c, nil
}

// take lets column i get the values of an old column. One that does not fit is rounded or becomes null.
func (c *conversion) take(i int, old *column.Schema, was column.Field) (err error) {
	f, to := &c.schema.Fields[i], &c.columns[i]
	stored := &expr.Expr{Op: "col", Name: []string{was.Name}}
	value := stored
	if was.Type.Equal(f.Type) {
		f.Metadata = was.Metadata
	} else {
		value, c.mayLose = expr.TryCastTo(stored, f.Type), c.mayLose || !column.Widens(was.Type, f.Type)
	}
	if to.value, err = value.Compile(old, expr.ANSI); err == nil && value != stored {
		back := expr.Binary("<=>", expr.TryCastTo(value, was.Type), stored)
		if to.reversible, err = back.Compile(old, expr.ANSI); err != nil { // without a cast back, each value counts
			to.reversible, err = (&expr.Expr{Op: "isnull", Args: []*expr.Expr{stored}}).Compile(old, expr.ANSI)
		}
	}
	return err
}

// convert leaves out the rows that have a null where there may be none.
func (c *conversion) convert(b *column.Batch) (out *column.Batch, err error) {
	out = column.NewBatch(c.schema)
	out.Len, c.rows = b.Len, c.rows+b.Len
	var violated []int
	for i, f := range c.schema.Fields {
		to := &c.columns[i]
		if to.reversible != nil {
			same, err := to.reversible.Rows(b)
			if err != nil {
				return nil, err
			}
			to.changed += b.Len - len(same)
		}
		if to.value == nil {
			out.Columns[i].AppendNulls(b.Len)
		} else if out.Columns[i], err = to.value.Column(b, f.Type, f.Name); err != nil {
			return nil, err
		}
		if !f.Nullable && slices.Contains(out.Columns[i].Valid, false) {
			violated = append(violated, i)
		}
	}
	if violated == nil {
		return out, nil
	}
	var kept []int32
	for row := range b.Len {
		if k := slices.IndexFunc(violated, func(i int) bool { return out.Columns[i].Null(row) }); k >= 0 {
			c.columns[violated[k]].deleted++
		} else {
			kept = append(kept, int32(row))
		}
	}
	rest := column.NewBatch(c.schema)
	if kept != nil {
		rest.Gather(out, kept)
	}
	return rest, nil
}

// checkLosses adds to change what the converted rows have lost, or refuses that. One consent covers all losses of a
// table, so the refusal lists them all.
func (c *conversion) checkLosses(consent bool, change *api.DatasetChange) error {
	var losses []string
	var lacking *column.Field // a new column, for which all rows would go
	for _, f := range c.dropped {
		losses = append(losses, fmt.Sprintf("the values of the column %s are deleted", f.Name))
	}
	for i, f := range c.schema.Fields {
		to := c.columns[i]
		if to.changed > 0 {
			losses = append(losses, fmt.Sprintf("%d of %d values of the column %s change or become null as %s",
				to.changed, c.rows, f.Name, f.Type))
		}
		if to.deleted > 0 {
			losses = append(losses, fmt.Sprintf(`%d of %d rows are deleted, because the column %s may not be null `+
				`(its declaration as "%s?" keeps them)`, to.deleted, c.rows, f.Name, f.Type))
		}
		if to.deleted > 0 && to.value == nil {
			lacking = &f
		}
	}
	switch {
	case losses == nil:
		return nil
	case lacking != nil && len(losses) > 1: // the consent may be meant for another loss, and the ? be forgotten
		return fmt.Errorf(`the new column %s has no value in any existing row: declare it as "%s?"`,
			lacking.Name, lacking.Type)
	case !consent:
		return fmt.Errorf("%s: accept that with --lose-history %s", strings.Join(losses, ", and "), c.table)
	}
	change.LosesHistory, change.Loses = true, strings.Join(append(losses, change.Loses), "; ")
	return nil
}
