package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A Result is an Output that keeps the answer to one statement as column batches. A query in Spark's dialect has
// exactly Spark's types, and its rows are in a file of the session. The caller must call Close.
type Result struct {
	Schema  *column.Schema // nil if the statement has no result
	Changed int64          // rows that such a statement has changed, where that is known
	Report  result.Report  // of a statement outside a transaction

	spooled *duck.Rows
	cols    []Column
	few     *column.Batch // of another statement, such as SHOW
}

// Batches yields the rows, in at least one batch that is valid until the next. It may be called again, and while the
// session runs other statements.
func (r *Result) Batches(ctx context.Context) iter.Seq2[*column.Batch, error] {
	if r.spooled == nil {
		return deltalake.Batches(r.few)
	}
	folder, name := filepath.Split(r.spooled.File)
	return asSchema(r.Schema, deltalake.ReadParquet(ctx, deltalake.NewFolderStore(filepath.Clean(folder)), name))
}

// Close deletes the rows.
func (r *Result) Close() {
	if r.spooled != nil {
		r.spooled.Drop()
	}
}

// spool runs a query. DuckDB writes its vectors as Parquet, so no value passes through the driver.
func (r *Result) spool(ctx context.Context, db *duck.DB, q *duck.Selection) (rows int64, err error) {
	text := sqltext.SelectByPosition([]string{"*"}, q.Text, len(q.Columns))
	r.Close()
	if r.spooled, err = db.Spool(ctx, duck.Query{Text: text, Args: q.Args, DeltaTypes: true}); err != nil {
		return 0, err
	}
	r.Schema = column.NewSchema(q.Result...)
	return r.spooled.N, nil
}

// listedKinds are the types that other statements than queries keep. The rest become strings.
var listedKinds = map[string]column.Kind{
	"BOOLEAN": column.KindBoolean, "INTEGER": column.KindInteger, "BIGINT": column.KindLong,
	"DOUBLE": column.KindDouble, "TIMESTAMPTZ": column.KindTimestamp,
}

// Columns implements Output.
func (r *Result) Columns(cols []Column) error {
	fields := make([]column.Field, len(cols))
	for i, c := range cols {
		fields[i] = column.Col(c.Name, column.Of(cmp.Or(listedKinds[c.Type], column.KindString)))
	}
	r.cols, r.Schema = cols, column.NewSchema(fields...)
	r.few = column.NewBatch(r.Schema)
	return nil
}

// Row implements Output.
func (r *Result) Row(values []any) error {
	for i, v := range r.few.Columns {
		x := result.Scalar(values[i])
		if values[i] != nil && (x.Kind == column.NullScalar || v.Type.Kind == column.KindString) {
			x = column.TextOf(Text(values[i], r.cols[i].Type))
		}
		if !v.AppendScalar(x) {
			return fmt.Errorf("sql: the value %v of column %s is no %s", values[i], r.cols[i].Name, v.Type)
		}
	}
	r.few.Len++
	return nil
}

// SetReport keeps what result.SendReport passes.
func (r *Result) SetReport(report result.Report) { r.Report = report }

// End implements Output.
func (r *Result) End() error { return nil }

// Done implements Output.
func (r *Result) Done(_ string, rows int64) error {
	r.Changed += rows
	return nil
}

// Keep stores rows as a temporary view of the session's dialect, which must not be DuckDB's. The view's columns are
// named by their positions. It lasts until drop is called between two statements, or the session ends.
func (s *Session) Keep(
	ctx context.Context, name string, schema *column.Schema, rows iter.Seq2[*column.Batch, error],
) (drop func(), err error) {
	if s.translator == nil {
		return nil, errors.New("sql: only the dialects spark and flink can keep rows")
	}
	if err := s.start(ctx); err != nil {
		return nil, err
	}
	fields := slices.Clone(schema.Fields)
	for i := range fields {
		fields[i].Name = fmt.Sprint("c", i)
	}
	file, err := os.CreateTemp(s.db.Temp, "kept-*.parquet")
	if err != nil {
		return nil, err
	}
	stored := column.NewSchema(storedType(column.StructOf(fields...)).Fields...)
	_, err = deltalake.WriteParquet(file, stored, asSchema(stored, rows))
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, errors.Join(err, os.Remove(file.Name()))
	}
	views, key := s.translator.views, sqltext.NameKey(syntax.NewName(name))
	view := &temporaryView{kept: &ducksql.Table{From: sqltext.ReadParquet(file.Name()), Columns: fields}}
	views[key], s.pinned = view, true
	return func() {
		if views[key] == view { // and not a later one of that name
			delete(views, key)
		}
		os.Remove(file.Name())
	}, nil
}

// storedType returns the type in which DuckDB holds the values of t: void, intervals and variants are their kinds.
func storedType(t *column.Type) *column.Type {
	if t == nil {
		return nil
	}
	stored := &column.Type{Kind: t.Kind, Precision: t.Precision, Scale: t.Scale}
	stored.Key, stored.Elem, stored.ContainsNull = storedType(t.Key), storedType(t.Elem), t.Elem != nil
	for _, f := range t.Fields {
		stored.Fields = append(stored.Fields, column.Col(f.Name, storedType(f.Type)))
	}
	return stored
}

// asSchema gives the first columns of batches the types of a schema, which have the same storedType.
func asSchema(schema *column.Schema, rows iter.Seq2[*column.Batch, error]) iter.Seq2[*column.Batch, error] {
	return func(yield func(*column.Batch, error) bool) {
		for b, err := range rows {
			if err == nil {
				row := asType(&column.Vector{Children: b.Columns}, schema.Struct())
				b = &column.Batch{Schema: schema, Len: b.Len, Columns: row.Children}
			}
			if !yield(b, err) {
				return
			}
		}
	}
}

func asType(v *column.Vector, t *column.Type) *column.Vector {
	typed := *v
	typed.Type, typed.Children = t, nil
	add := func(inner *column.Type) {
		if inner != nil {
			typed.Children = append(typed.Children, asType(v.Children[len(typed.Children)], inner))
		}
	}
	add(t.Key)
	add(t.Elem)
	for _, f := range t.Fields {
		add(f.Type)
	}
	return &typed
}
