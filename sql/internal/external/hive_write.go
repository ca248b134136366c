package external

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// An Insertion is new rows for a Parquet, CSV or JSON table.
type Insertion struct {
	Query     Query                // its rows have all columns of the table, in any order
	Partition []*syntax.Assignment // the PARTITION clause
	Overwrite bool
	Dynamic   bool // only the partitions that get rows are overwritten
}

// OverwritesDynamically reports whether that is the mode of a table, given the session's. Hive's own tables have no
// other mode.
func OverwritesDynamically(t *hive.Table, session bool) bool {
	if mode := optionOf(t.Options(), overwriteModeOption); mode != "" {
		return strings.EqualFold(mode, "dynamic")
	}
	return session || t.Provider() == "hive"
}

func checkOverwriteMode(mode string) error {
	if !column.ContainsFold([]string{"", "static", "dynamic"}, mode) {
		return fmt.Errorf("the option partitionOverwriteMode is static or dynamic, not %q", mode)
	}
	return nil
}

// Insert is INSERT INTO and INSERT OVERWRITE. The caller has checked the right to modify the table.
func (e *Reader) Insert(ctx context.Context, f *stmt.Fragment, t *hive.Table, in Insertion, out result.Output) error {
	w, err := e.newTableWrite(ctx, t, catalog.Modify)
	if err != nil {
		return err
	}
	return w.run(ctx, t.Location, t.String(), out, func() (int64, error) {
		rows, err := in.Query()
		if err != nil {
			return 0, err
		}
		defer rows.Drop()
		return rows.N, w.insert(ctx, f, in, rows)
	})
}

// truncate is TRUNCATE TABLE. The partitions stay registered.
func (h *hiveTable) truncate(ctx context.Context, f *stmt.Fragment, n *syntax.Truncate, out result.Output) error {
	if !h.Managed {
		return fmt.Errorf("%s is an external table, which TRUNCATE does not empty: use INSERT OVERWRITE without rows", h)
	}
	static, err := h.values(f, n.Partition)
	if err != nil {
		return err
	}
	w, err := h.e.newTableWrite(ctx, h.Table, catalog.Modify)
	if err != nil {
		return err
	}
	return w.run(ctx, h.Location, h.String(), out, func() (int64, error) {
		if err := w.loadPartitions(ctx, static, true); err != nil {
			return 0, err
		}
		if n.Partition != nil && w.emptied == nil {
			return 0, fmt.Errorf("%s has no such partition: SHOW PARTITIONS lists them", h)
		}
		return 0, w.commit(ctx)
	})
}

// A tableWrite is a fileWrite that also keeps the partitions of a table. A table without partition columns has one
// partition, whose name is empty.
type tableWrite struct {
	*fileWrite
	table   *hiveTable
	encoder *encoder

	existing map[string][]catalog.Partition // by their normalized names: n=09 and n=9 are both n=9
	emptied  []catalog.Partition
	written  []catalog.Partition
}

// newTableWrite refuses a table that cannot be written.
func (e *Reader) newTableWrite(ctx context.Context, t *hive.Table, need catalog.Right) (*tableWrite, error) {
	h, err := newHiveTable(e, t)
	if err != nil {
		return nil, err
	}
	format, err := t.WriteFormat(ctx, catalog.Partition{})
	if err != nil {
		return nil, err
	}
	if err := checkOverwriteMode(optionOf(t.Options(), overwriteModeOption)); err != nil {
		return nil, err
	}
	for _, f := range h.fields {
		if coldef.IsComputed(f) || duck.HasVariant(f) {
			return nil, fmt.Errorf("column %s is generated or has a variant, which needs a table with USING DELTA", f.Name)
		}
	}
	c, err := e.newEncoder(format, t.Options(), h.fileFields())
	return &tableWrite{fileWrite: e.newWrite(format, need), table: h, encoder: c}, err
}

func (w *tableWrite) insert(ctx context.Context, f *stmt.Fragment, in Insertion, rows *duck.Rows) error {
	h := w.table
	isDynamic := func(a *syntax.Assignment) bool { return a.Value == nil }
	static, err := h.values(f, slices.DeleteFunc(slices.Clone(in.Partition), isDynamic))
	if err == nil {
		err = w.loadPartitions(ctx, static, in.Overwrite && !in.Dynamic)
	}
	if err != nil {
		return err
	}
	if slices.Contains(static, "") {
		if rows, err = w.sorted(ctx, rows); err != nil {
			return err
		}
		defer rows.Drop()
	} else if _, err := w.enterPartition(ctx, static, in.Overwrite); err != nil { // It exists even without rows.
		return err
	}
	enter := func(values []string) (folder, error) { return w.enterPartition(ctx, values, in.Overwrite) }
	if err := w.addFiles(ctx, rows, enter); err != nil {
		return err
	}
	if len(h.Keys) == 0 || !h.ListsPartitions() {
		return w.commit(ctx)
	}
	if _, err := h.Add(ctx, w.written, true); err != nil {
		return err
	}
	if err := w.commit(ctx); err != nil {
		return err
	}
	return w.dropEmptied(context.WithoutCancel(ctx))
}

// loadPartitions reads the table's partitions. With replace it empties those that have some values.
func (w *tableWrite) loadPartitions(ctx context.Context, static []string, replace bool) error {
	h := w.table
	static, err := h.normalized(static)
	if err != nil {
		return err
	}
	all, err := h.partitions(ctx)
	w.existing = map[string][]catalog.Partition{}
	for _, p := range all {
		values, err := h.normalized(p.Values)
		if err == nil && replace && hive.Matching(static)(values) {
			w.emptied = append(w.emptied, p)
			_, err = w.enter(ctx, p.Location, true)
		}
		if err != nil {
			return err
		}
		name := h.PartitionName(values)
		w.existing[name] = append(w.existing[name], p)
	}
	return err
}

// enterPartition returns the folder for the rows with some partition values.
func (w *tableWrite) enterPartition(ctx context.Context, values []string, replace bool) (f folder, err error) {
	if values, err = w.table.normalized(values); err != nil {
		return f, err
	}
	name := w.table.PartitionName(values)
	all := w.existing[name]
	if all == nil {
		all = []catalog.Partition{{Values: values, Location: strings.TrimSuffix(w.table.Location, "/") + "/" + name}}
	}
	for _, p := range all {
		if _, err := w.table.WriteFormat(ctx, p); err != nil {
			return f, err
		}
		if f, err = w.enter(ctx, p.Location, replace); err != nil {
			return f, err
		}
	}
	w.written = append(w.written, all[len(all)-1])
	return f, nil
}

// dropEmptied drops the partitions that were overwritten and got no rows.
func (w *tableWrite) dropEmptied(ctx context.Context) error {
	written := map[string]bool{}
	for _, p := range w.written {
		written[p.Location] = true
	}
	empty := slices.DeleteFunc(w.emptied, func(p catalog.Partition) bool { return written[p.Location] })
	if err := w.table.Drop(ctx, empty, false); err != nil {
		return fmt.Errorf("%s has the new rows, but its empty partitions are still registered: %w", w.table, err)
	}
	for _, p := range empty {
		w.removeEmpty(catalog.Canonical(p.Location))
	}
	return nil
}

// sorted groups rows by partition, so that one file is open at a time. They keep their order within a partition.
func (w *tableWrite) sorted(ctx context.Context, rows *duck.Rows) (*duck.Rows, error) {
	text := "SELECT * FROM " + sqltext.ReadParquet(rows.File) + " ORDER BY "
	for _, key := range w.table.keys {
		text += sqltext.Ident(key.Name) + ", "
	}
	return w.e.db.Spool(ctx, duck.Query{Text: text + "row_number() OVER ()", DeltaTypes: true})
}

// addFiles writes a file for each partition of rows that are grouped by partition.
func (w *tableWrite) addFiles(ctx context.Context, rows *duck.Rows, enter func(values []string) (folder, error)) error {
	next, stop := iter.Pull2(w.runs(rows))
	defer stop()
	run, failure, more := next()
	for more && failure == nil {
		values := run.values
		f, err := enter(values)
		if err != nil {
			return err
		}
		err = w.add(ctx, f, w.encoder, func(yield func(*deltalake.Batch, error) bool) {
			for more && (failure != nil || slices.Equal(run.values, values)) && yield(run.rows, failure) {
				run, failure, more = next()
			}
		})
		if err != nil {
			return err
		}
	}
	return failure
}

// A partitionRun is consecutive rows of one partition, without the partition columns.
type partitionRun struct {
	values []string
	rows   *deltalake.Batch
}

func (w *tableWrite) runs(rows *duck.Rows) iter.Seq2[partitionRun, error] {
	return func(yield func(partitionRun, error) bool) {
		for b, err := range rows.All {
			var columns []*deltalake.Vector
			if err == nil {
				columns, err = w.table.columnsOf(b)
			}
			if err != nil {
				yield(partitionRun{}, err)
				return
			}
			n := len(w.encoder.schema.Fields)
			data, keys := &deltalake.Batch{Schema: w.encoder.schema, Len: b.Len, Columns: columns[:n]}, columns[n:]
			for from, to := 0, 0; from < b.Len; from = to {
				values := w.table.valuesAt(keys, from)
				for to < b.Len && slices.Equal(w.table.valuesAt(keys, to), values) {
					to++
				}
				if !yield(partitionRun{values, data.Slice(from, to)}, nil) {
					return
				}
			}
		}
	}
}

// columnsOf returns the columns of new rows in the table's order, and enforces NOT NULL.
func (h *hiveTable) columnsOf(b *deltalake.Batch) (columns []*deltalake.Vector, err error) {
	for _, f := range h.fields {
		v := duck.WithType(*b.Column(f.Name), f.Type)
		if name := v.NullIn(f.Name, f.Nullable, nil); name != "" {
			return nil, fmt.Errorf("column %s of %s: %w", name, h, deltalake.ErrNotNullable)
		}
		columns = append(columns, v)
	}
	return columns, nil
}

// valuesAt returns the partition values of a row as Spark writes them.
func (h *hiveTable) valuesAt(keys []*deltalake.Vector, row int) []string {
	values := make([]string, len(keys))
	for i, v := range keys {
		if !v.Null(row) {
			values[i] = string(spark.Display{Zone: h.zone}.AppendText(nil, v, row))
		}
		values[i] = cmp.Or(values[i], hive.NullPartition)
	}
	return values
}

// normalized returns partition values as valuesAt writes them. A missing value, which is "", stays missing.
func (h *hiveTable) normalized(values []string) ([]string, error) {
	b, err := h.typed([]catalog.Partition{{Values: values}})
	if err != nil {
		return nil, err
	}
	normal := h.valuesAt(b.Columns, 0)
	for i, value := range values {
		if value == "" {
			normal[i] = ""
		}
	}
	return normal, nil
}
