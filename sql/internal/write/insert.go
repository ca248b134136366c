package write

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Insert is INSERT INTO and INSERT OVERWRITE.
func (w *Writer) Insert(ctx context.Context, f *stmt.Fragment, n *syntax.Insert, out result.Output) error {
	hint, err := schemaHintOf(f, n)
	if err != nil {
		return err
	}
	if hint != nil && hint.overwrites {
		return w.overwriteSchema(ctx, f, n, hint, out)
	}
	name, t, err := w.session.Target(ctx, f, n.Table, catalog.Modify)
	if other, ok := errors.AsType[*lake.NotDeltaError](err); ok && hint == nil {
		return w.insertFiles(ctx, f, n, other.Table, out)
	}
	if err != nil {
		return err
	}
	if n.ReplaceWhere != nil {
		if err := w.lake.MayTestRows(ctx, f.Table(n.Table)); err != nil {
			return err
		}
	}
	into := newTarget(t, n)
	if err := into.partition(f, n.Partition); err != nil {
		return err
	}
	if hint != nil {
		if err := into.enforce(hint, t.Latest()); err != nil {
			return err
		}
	}
	into.evolves = n.EvolveSchema || w.settings.Is(sparksql.AutoMergeSetting, "true")
	replaced, err := into.replaced(f, n.Overwrite, w.settings.Is(sparksql.OverwriteModeSetting, "dynamic"))
	if err != nil {
		return err
	}
	r, err := w.insertedRows(ctx, f, n, into)
	if err != nil {
		return err
	}
	defer r.Drop()
	if into.where != nil {
		res, err := w.replaceWhere(ctx, f, name, t, into, r)
		if err != nil {
			return fmt.Errorf("table %s: %w", name, w.lake.Censor(ctx, f.Table(n.Table), err))
		}
		return out.Done(insertSummary(name, res, r.N))
	}
	options := w.lake.WriteOptions(t)
	options.MergeSchema = into.evolves
	var res *deltalake.CommitResult
	if replaced != nil {
		replaced.WriteOptions = options
		res, err = t.Overwrite(ctx, r.All, *replaced)
	} else {
		res, err = t.Append(ctx, r.All, options)
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	return out.Done(insertSummary(name, res, r.N))
}

// insertSummary says what a write of some rows did, and how many it has inserted. A write that is repeated with the
// same transaction identifier inserts none.
func insertSummary(name string, res *deltalake.CommitResult, rows int64) (string, int64) {
	if res.AlreadyCommitted {
		return fmt.Sprintf("%s stays at version %d: this write was committed before", name, res.Version), 0
	}
	return fmt.Sprintf("%s is at version %d, %d rows inserted", name, res.Version, rows), rows
}

// insertFiles is Insert for a Parquet, CSV or JSON table.
func (w *Writer) insertFiles(
	ctx context.Context, f *stmt.Fragment, n *syntax.Insert, t *hive.Table, out result.Output,
) error {
	if n.EvolveSchema || n.ReplaceWhere != nil {
		return &lake.NotDeltaError{Table: t}
	}
	fields, err := t.Columns()
	if err != nil {
		return err
	}
	into := targetOf(fields, t.Keys, n)
	if err := into.partition(f, n.Partition); err != nil {
		return err
	}
	dynamic := external.OverwritesDynamically(t, w.settings.Is(sparksql.OverwriteModeSetting, "dynamic"))
	replaced, err := into.replaced(f, n.Overwrite, dynamic)
	if err != nil {
		return err
	}
	return w.external.Insert(ctx, f, t, external.Insertion{
		Query:     func() (*duck.Rows, error) { return w.insertedRows(ctx, f, n, into) },
		Partition: n.Partition, Overwrite: n.Overwrite, Dynamic: n.Overwrite && replaced.Dynamic,
	}, out)
}

// InsertDirectory is INSERT OVERWRITE DIRECTORY.
func (w *Writer) InsertDirectory(
	ctx context.Context, f *stmt.Fragment, n *syntax.InsertDirectory, out result.Output,
) error {
	query := func() (*duck.Rows, error) { return w.TableRows(ctx, f, n.With, n.Query) }
	return w.external.WriteDirectory(ctx, f, n, query, out)
}

// insertedRows runs the query of an INSERT.
func (w *Writer) insertedRows(
	ctx context.Context, f *stmt.Fragment, n *syntax.Insert, into *target,
) (*duck.Rows, error) {
	q, err := into.withDefaults(w.printer, f, n.Query)
	if err != nil {
		return nil, err
	}
	if !f.Spark {
		q = into.withTypedValues(f, q)
	}
	selected, err := w.language(f).query(ctx, f, n.With, q)
	if err != nil {
		return nil, err
	}
	return w.shaped(ctx, f, selected, into)
}

// A target says which columns the rows of an INSERT are for, and which rows they replace.
type target struct {
	fields  []deltalake.Field
	parts   []string        // the partition columns
	columns []string        // in the order of the query's
	byName  bool            // the query's names tell
	fixed   [][2]string     // columns of PARTITION, and SQL for their values as strings
	dynamic bool            // PARTITION names a column without a value
	inFixed *deltalake.Expr // the rows of the partition that fixed names
	where   syntax.Expr     // of REPLACE WHERE

	listed   bool                // the statement lists the columns
	evolves  bool                // the table gets the columns that it lacks
	enforced bool                // by EnforceSchemaHint
	metadata *deltalake.Metadata // nil unless it is a Delta table
	matching ducksql.Matching
}

func newTarget(t *deltalake.Table, n *syntax.Insert) *target {
	to := targetOf(t.Latest().Schema().Fields, t.Latest().Metadata().PartitionColumns, n)
	to.metadata = t.Latest().Metadata()
	return to
}

func targetOf(fields []deltalake.Field, parts []string, n *syntax.Insert) *target {
	to := &target{fields: fields, parts: parts, columns: syntax.Names(n.Columns), byName: n.ByName, where: n.ReplaceWhere}
	to.listed = to.columns != nil
	if to.listed {
		return to
	}
	for _, f := range to.fields {
		if !slices.ContainsFunc(n.Partition, func(p *syntax.Assignment) bool { return p.Value != nil && strings.EqualFold(p.Column.String(), f.Name) }) {
			to.columns = append(to.columns, f.Name)
		}
	}
	return to
}

// replaced returns which rows the INSERT replaces, or nil if it only appends. PARTITION
// alone never deletes a row: that takes OVERWRITE or REPLACE WHERE.
func (to *target) replaced(f *stmt.Fragment, overwrite, dynamic bool) (*deltalake.OverwriteOptions, error) {
	switch {
	case to.where != nil && (to.dynamic || to.inFixed != nil):
		return nil, sqltext.Mistakef("",
			"PARTITION and REPLACE WHERE cannot be combined: put the partition into the condition, and select its columns")
	case to.where != nil, !overwrite:
		return nil, nil
	case dynamic && len(to.fixed) < len(to.parts), !f.Spark && to.dynamic && to.fixed == nil:
		return &deltalake.OverwriteOptions{Dynamic: true}, nil
	case to.dynamic && !f.Spark:
		return nil, sqltext.Mistakef("",
			"PARTITION has values for some columns and none for others: say all of them, or none, or SET "+sparksql.OverwriteModeSetting+" = dynamic")
	}
	return &deltalake.OverwriteOptions{Where: to.inFixed}, nil
}

// withDefaults replaces the word DEFAULT among the values of a query. If there is any, the result has no span.
func (to *target) withDefaults(p *sparksql.Printer, f *stmt.Fragment, q *syntax.Query) (_ *syntax.Query, err error) {
	columns := map[syntax.Node]string{}
	note := func(i int, x syntax.Expr) {
		if sqltext.IsDefault(x) && !to.byName && i < len(to.columns) {
			columns[x] = to.columns[i]
		}
	}
	switch body := q.Body.(type) {
	case *syntax.Values:
		for _, row := range body.Rows {
			for i, x := range row.Items {
				note(i, x)
			}
		}
	case *syntax.Select:
		for i, item := range body.Items {
			if _, several := item.X.(*syntax.Star); several {
				break
			}
			note(i, item.X)
		}
	}
	if len(columns) == 0 {
		return q, nil
	}
	q = syntax.Replace(q, func(n syntax.Node) (value syntax.Node) {
		if columns[n] == "" || err != nil {
			return nil
		}
		var c deltalake.Field
		if c, err = coldef.Find(to.fields, columns[n]); err == nil {
			value, err = p.DefaultIn(f, n.Pos(), c)
		}
		return value
	})
	q.Span = syntax.Span{}
	return q, err
}

// partition takes (day = '2026-01-31', shop): all new rows get the values that it has,
// and the query supplies the other columns.
func (to *target) partition(f *stmt.Fragment, clause []*syntax.Assignment) error {
	for _, p := range clause {
		name := p.Column.String()
		if !slices.ContainsFunc(to.parts, func(c string) bool { return strings.EqualFold(c, name) }) {
			if len(to.parts) == 0 {
				return sqltext.Mistakef("NON_PARTITION_COLUMN",
					"the table has no partitions, by %s or another column: leave out PARTITION to replace all rows, or use REPLACE WHERE", name)
			}
			return sqltext.Mistakef("NON_PARTITION_COLUMN",
				"the table is not partitioned by %s: it is by %s", name, strings.Join(to.parts, ", "))
		}
		if p.Value == nil {
			to.dynamic = true
			continue
		}
		if null, ok := p.Value.(*syntax.Literal); ok && null.Kind == syntax.Null {
			to.fixed = append(to.fixed, [2]string{name, "NULL"})
			to.inFixed = deltalake.And(to.inFixed, &expr.Expr{Op: "isnull", Args: []*expr.Expr{{Op: "col", Name: []string{name}}}, Text: name + " IS NULL"})
			continue
		}
		value, err := f.Constant(p.Value, "a string or a number", syntax.String, syntax.Number, syntax.Bool)
		if err != nil {
			return err
		}
		kind := to.fields[column.FieldIndex(to.fields, name)].Type.Kind
		if n, ok := p.Value.(*syntax.Literal); ok && n.Kind == syntax.Number && f.Spark && kind == column.KindString {
			if x, ok := column.NumberOf(value); ok {
				value = x.Text() // In Spark, 01 is the partition 1.
			}
		}
		isInstant := kind == column.KindTimestamp
		if at, ok := f.Instant(value); ok && isInstant && !f.Settings.InUTC() {
			value = sqltext.InstantNode(at).Value
		}
		to.fixed = append(to.fixed, [2]string{name, sqltext.Literal(value)})
		e := expr.Binary("=", &expr.Expr{Op: "col", Name: []string{name}}, &expr.Expr{Op: "lit", Val: column.TextOf(value)})
		e.Text = name + " = " + sqltext.Literal(value) // for the table's history alone
		to.inFixed = deltalake.And(to.inFixed, e)
	}
	return nil
}

// namesFor returns the column of the table that each column of a query is for.
func (to *target) namesFor(have []string) ([]string, error) {
	names := to.columns
	if to.byName {
		names = have
	} else if to.evolves && !to.listed && len(have) > len(names) {
		names = slices.Concat(names, have[len(names):])
	}
	if len(names) != len(have) {
		return nil, sqltext.Mistakef("DELTA_INSERT_COLUMN_ARITY_MISMATCH",
			"the query has %d columns, and %d are wanted: %s", len(have), len(names), strings.Join(names, ", "))
	}
	return slices.Clone(names), nil
}

// evolve gives the target the columns that it has after rows with some names and types are written.
func (to *target) evolve(names []string, types []deltalake.Field) error {
	var incoming []deltalake.Field
	for i, name := range names {
		t := types[i].Type
		if old, err := coldef.Find(to.fields, name); err == nil && to.matching == ducksql.ByPosition {
			t = namedLike(t, old.Type)
		}
		incoming = append(incoming, deltalake.Col(name, t))
	}
	_, after, err := evolved(to.metadata, to.fields, incoming)
	if err == nil {
		to.fields = after.Fields
	}
	return err
}

// checkFieldOrder refuses a struct with its column's fields in another order, unless Spark is certain to match them by
// position. It is if the columns are matched by position, and one has another name or needs a cast.
func (to *target) checkFieldOrder(names []string, columns []deltalake.Field) (err error) {
	for i, from := range columns {
		c, missing := coldef.Find(to.fields, names[i])
		if missing != nil {
			continue
		}
		cast := from.Type.IsVoid() || from.Type.Kind != c.Type.Kind && !(to.evolves && column.Widens(c.Type, from.Type))
		if !to.byName && !to.listed && (from.Name != c.Name || cast) {
			return nil
		}
		if reordered(from.Type, c.Type) {
			err = fmt.Errorf("column %s is %s, and the query has these fields in another order, which Spark matches sometimes by name and sometimes by position: build the struct in the column's order", c.Name, c.Type)
		}
	}
	return err
}

// reordered reports whether a struct within a type has all fields of its counterpart, but not at the same positions.
func reordered(t, other *deltalake.Type) (moved bool) {
	if t == nil || other == nil {
		return false
	}
	for i, f := range other.Fields {
		at := column.FieldIndex(t.Fields, f.Name)
		if at < 0 {
			return false
		}
		moved = moved || at != i || reordered(t.Fields[at].Type, f.Type)
	}
	return moved || reordered(t.Elem, other.Elem) || reordered(t.Key, other.Key)
}

// shaped runs a query, and gives its columns the names and types of the table's.
func (w *Writer) shaped(ctx context.Context, f *stmt.Fragment, q *duck.Selection, to *target) (*duck.Rows, error) {
	names, err := to.namesFor(coldef.Names(q.Columns))
	if err == nil && to.enforced {
		err = to.checkEnforced(q.Columns)
	}
	if err != nil {
		return nil, err
	}
	if f.Spark && to.matching == ducksql.ByPosition {
		if err := to.checkFieldOrder(names, q.Columns); err != nil {
			return nil, err
		}
	}
	if to.evolves {
		if !f.Spark {
			to.matching = ducksql.Evolving // as DuckDB's CAST
		}
		types, err := w.db.Typed(ctx, q)
		if err == nil {
			err = to.evolve(names, types)
		}
		if err != nil {
			return nil, err
		}
	}
	var items, aliases, values []string
	from := slices.Clone(q.Columns)
	for _, name := range names {
		// DuckDB's errors have the name
		aliases, values = append(aliases, sqltext.Ident(name)), append(values, "q."+sqltext.Ident(name))
	}
	for _, v := range to.fixed {
		names, values, from = append(names, v[0]), append(values, v[1]), append(from, deltalake.Col(v[0], deltalake.Of(deltalake.KindString)))
	}
	for i, name := range names {
		if column.ContainsFold(names[:i], name) {
			return nil, sqltext.Mistakef("COLUMN_ALREADY_EXISTS",
				"column %s gets two values: leave out one", name)
		}
		c, err := coldef.Find(to.fields, name)
		if err == nil {
			values[i], err = w.language(f).store(values[i], from[i], c, to.matching)
		}
		if err != nil {
			return nil, err
		}
		items = append(items, coldef.Normalized(c, values[i])+" AS "+sqltext.Ident(c.Name))
	}
	defaults := omitted(f, to.fields, names)
	if to.metadata == nil { // No later step completes the rows.
		isGiven := func(c deltalake.Field) bool { return column.ContainsFold(names, c.Name) }
		defaults = slices.DeleteFunc(slices.Clone(to.fields), isGiven)
	}
	for _, c := range defaults {
		_, value, err := w.printer.DefaultOf(c)
		if err != nil {
			return nil, err
		}
		items = append(items, value+" AS "+sqltext.Ident(c.Name))
	}
	text := fmt.Sprintf("SELECT %s FROM (%s\n) AS q(%s)", strings.Join(items, ", "), q.Text, strings.Join(aliases, ", "))
	allCast := !f.Spark && len(items) == len(names)
	r, err := w.db.Spool(ctx, duck.Query{Text: text, Args: q.Args, DeltaTypes: allCast})
	if err == nil {
		r.Retype(to.fields)
	}
	return r, err
}

// omitted returns the columns that new rows lack, and whose defaults the statement computes. deltalake computes the others.
func omitted(f *stmt.Fragment, columns []deltalake.Field, given []string) []deltalake.Field {
	return slices.DeleteFunc(slices.Clone(columns), func(c deltalake.Field) bool {
		if !coldef.HasDefault(c) || column.ContainsFold(given, c.Name) {
			return true
		}
		_, err := dialect.Rule(coldef.Metadata(c, coldef.DefaultKey), new(column.Schema), c.Type)
		return !f.Spark && c.Type.Primitive() && err == nil
	})
}

// TableRows runs the query of a new table or folder. with, which may be nil, stands before the statement.
func (w *Writer) TableRows(
	ctx context.Context, f *stmt.Fragment, with *syntax.With, q *syntax.Query,
) (*duck.Rows, error) {
	selected, err := w.language(f).query(ctx, f, with, q)
	if err == nil {
		err = cmp.Or(coldef.Storable(selected.Columns), w.db.CheckDistinct(ctx, selected.Query))
	}
	if err != nil {
		return nil, err
	}
	r, err := w.db.Spool(ctx, selected.Query)
	if err == nil && f.Spark {
		r.Retype(selected.Columns)
	}
	return r, err
}

// PartitionFilter returns the filter for the rows that a PARTITION clause names. An empty clause names all.
func PartitionFilter(t *deltalake.Table, f *stmt.Fragment, clause []*syntax.Assignment) (*deltalake.Expr, error) {
	to := newTarget(t, &syntax.Insert{})
	err := to.partition(f, clause)
	return cmp.Or(to.inFixed, &deltalake.Expr{Op: "lit", Val: column.BoolOf(true)}), err
}
