package external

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
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// onceProperty has the onceID of the statement that created a table.
const onceProperty = "weir.once"

// CreateTable is CREATE TABLE .. USING PARQUET, CSV or JSON. query is called only for AS SELECT.
func (e *Reader) CreateTable(
	ctx context.Context, f *stmt.Fragment, n *syntax.CreateTable, query Query, out result.Output,
) error {
	path := f.Table(n.Table)
	_, err := e.lake.CatalogToChange(ctx, path)
	if err := cmp.Or(err, checkClauses(f, n)); err != nil {
		return err
	}
	_, err = e.lake.Open(ctx, path)
	other, isHive := errors.AsType[*lake.NotDeltaError](err)
	retried := isHive && e.onceID() != "" && other.Table.Property(onceProperty) == e.onceID()
	switch {
	case errors.Is(err, deltalake.ErrNotFound):
	case err != nil && !isHive:
		return err
	case retried && n.Query != nil:
		return e.Insert(ctx, f, other.Table, Insertion{Query: query}, out)
	case retried, n.IfNotExists:
		return out.Done(n.Table.String()+" is a table already", 0)
	default:
		return fmt.Errorf("table %s exists: drop it first, or write IF NOT EXISTS", n.Table)
	}
	x, err := e.definition(ctx, f, n)
	if err != nil {
		return err
	}
	var rows *duck.Rows
	if n.Query != nil {
		if rows, err = query(); err != nil {
			return err
		}
		defer rows.Drop()
		x.Columns = slices.Clone(rows.Schema.Fields)
	}
	if err := e.defineColumns(ctx, n, &x); err != nil {
		return err
	}
	entry, err := x.Entry(ctx)
	if err != nil {
		return err
	}
	entry.Database, entry.Name = stmt.InCatalog(path)
	if x.Managed || rows != nil {
		return e.createFiles(ctx, f, path, entry, rows, out)
	}
	return e.registerFiles(ctx, f, n, entry, len(x.Keys) > 0, out)
}

func checkClauses(f *stmt.Fragment, n *syntax.CreateTable) error {
	switch {
	case n.Replace:
		return f.ErrorAt(n.Using.Span, "only a Delta table can be replaced: use INSERT OVERWRITE, or DROP TABLE first")
	case n.Like != nil, n.ClusterBy != nil:
		return f.ErrorAt(n.Using.Span, "LIKE and CLUSTER BY are for Delta tables: write USING DELTA, or leave them out")
	case n.Query != nil && n.Columns != nil:
		return errors.New("a table is made from columns or from a query: leave out one of them")
	case n.Location != nil:
		return checkLocation(n.Location.Value)
	case n.External:
		return errors.New("an EXTERNAL table needs a LOCATION")
	}
	return nil
}

// definition returns what the clauses of a statement say, apart from the partitioning.
func (e *Reader) definition(ctx context.Context, f *stmt.Fragment, n *syntax.CreateTable) (x hive.External, err error) {
	x.Format, x.Options, x.Params = strings.ToLower(n.Using.Name), propertyMap(n.Options), propertyMap(n.Properties)
	if n.Comment != nil {
		x.Params["comment"] = n.Comment.Value
	}
	if id := e.onceID(); id != "" {
		x.Params[onceProperty] = id
	}
	format := slices.IndexFunc(f.Toks, func(t syntax.Token) bool { return t.From == n.Using.From })
	if f.Token(format-1).Is("as") && optionOf(x.Options, overwriteModeOption) == "" { // STORED AS has Hive's meaning.
		x.Options[overwriteModeOption] = "dynamic"
	}
	if x.Columns, err = f.DeclaredFields(n.Columns); err != nil {
		return x, err
	}
	if n.Location != nil {
		x.Location = hiveLocation(n.Location.Value)
		return x, e.mayUseFolder(ctx, catalog.Canonical(x.Location), false, catalog.Select)
	}
	database, name := stmt.InCatalog(f.Table(n.Table))
	if d, err := e.lake.Names.Database(ctx, database); err == nil {
		database = d.Database // in its own letter case
	}
	if database == catalog.Default {
		if _, err := e.lake.Names.Database(ctx, name); !errors.Is(err, catalog.ErrNotFound) {
			return x, cmp.Or(err, fmt.Errorf("the folder %s of the lake is a database: give the table another name", name))
		}
	}
	x.Location, x.Managed = e.lake.Names.Location(database, name), true
	return x, nil
}

// createFiles creates a table in a folder without data files. rows may be nil. The name is taken first, so that only
// one of two statements writes to the folder.
func (e *Reader) createFiles(
	ctx context.Context, f *stmt.Fragment, path []string, entry catalog.Entry, rows *duck.Rows, out result.Output,
) error {
	t, err := hive.OpenTable(ctx, e.lake.Names, new(entry))
	if err != nil {
		return err
	}
	w, err := e.newTableWrite(ctx, t, catalog.Create)
	if err != nil {
		return err
	}
	w.named, w.nested = true, true
	if _, err := w.enter(ctx, t.Location, true); err != nil || w.old != nil {
		return cmp.Or(err, fmt.Errorf("%s has data files already: delete them, or name it in LOCATION without AS SELECT",
			t.Location))
	}
	if entry.Managed {
		entry.Location = "" // The folder moves with the name.
	}
	if err := e.lake.Register(ctx, path, entry); err != nil {
		return err
	}
	if rows == nil {
		return out.Done(t.String()+" has its files in "+t.Location, 0)
	}
	if t.Entry, err = e.lake.Names.Table(ctx, entry.Database, entry.Name); err != nil {
		return err
	}
	filled := false
	err = w.run(ctx, t.Location, t.String(), out, func() (int64, error) {
		err := w.insert(ctx, f, Insertion{}, rows)
		filled = err == nil
		return rows.N, err
	})
	if err != nil && !filled {
		return errors.Join(err, e.lake.Names.Drop(context.WithoutCancel(ctx), t.Database, t.Name, true))
	}
	return err
}

// registerFiles creates a table over the files that a folder may have.
func (e *Reader) registerFiles(
	ctx context.Context, f *stmt.Fragment, n *syntax.CreateTable, entry catalog.Entry, partitioned bool,
	out result.Output,
) error {
	repairs := partitioned && n.Columns == nil // the files have named the partition columns
	if err := e.checkLayout(ctx, &entry, repairs); err != nil {
		return err
	}
	if err := e.lake.Register(ctx, f.Table(n.Table), entry); err != nil {
		return err
	}
	if repairs {
		repair := &syntax.AlterTable{Table: n.Table, Change: &syntax.RepairPartitions{Mode: "ADD"}}
		_, err := e.RunOnHive(ctx, f, repair, out)
		return err
	}
	text := n.Table.String() + " reads the files in " + entry.Location
	if partitioned {
		text += "; MSCK REPAIR TABLE registers its partitions"
	}
	return out.Done(text, 0)
}

// checkLayout refuses a new table whose folders do not fit its partition columns.
func (e *Reader) checkLayout(ctx context.Context, entry *catalog.Entry, repairs bool) error {
	t, err := hive.OpenTable(ctx, e.lake.Names, entry)
	if err != nil {
		return err
	}
	h, err := newHiveTable(e, t)
	switch {
	case err != nil:
	case len(h.Keys) == 0:
		_, err = h.scans(ctx, []catalog.Partition{{Location: h.Location}})
	case repairs:
		_, err = h.discover(ctx)
	}
	return err
}

// defineColumns gives a table without columns those of its files, and sets the partition columns apart.
func (e *Reader) defineColumns(ctx context.Context, n *syntax.CreateTable, x *hive.External) error {
	keys := syntax.Names(n.PartitionBy)
	for i, c := range x.Columns {
		if x.Managed && column.FieldIndex(x.Columns[:i], c.Name) >= 0 {
			return fmt.Errorf("column %s is named twice: rename one", c.Name)
		}
	}
	if x.Columns == nil {
		source, err := NewFileSource(x.Format, x.Location, n.Options)
		if err != nil {
			return err
		}
		rows, err := e.Read(ctx, source)
		if err != nil {
			return err
		}
		files, err := e.List(ctx, x.Location)
		if err != nil {
			return err
		}
		x.Columns = rows.Columns
		if len(keys) == 0 {
			for _, key := range files.Partitions() {
				keys = append(keys, key.Name)
			}
		}
	}
	for _, key := range keys {
		i := column.FieldIndex(x.Columns, key)
		if i < 0 || !x.Columns[i].Type.Primitive() || len(x.Columns) == 1 {
			return fmt.Errorf("%s cannot be a partition column: name a column with a simple type, "+
				"and leave one for the files", key)
		}
		x.Keys = append(x.Keys, x.Columns[i])
		x.Columns = slices.Delete(x.Columns, i, i+1)
	}
	return nil
}
