package write

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A fileLoad is one COPY INTO. Its commit records the files that it has loaded, so no file is loaded twice.
type fileLoad struct {
	w              *Writer
	f              *stmt.Fragment
	n              *syntax.CopyInto
	source         *external.FileSource
	force, evolves bool
}

// CopyInto is COPY INTO.
func (w *Writer) CopyInto(ctx context.Context, f *stmt.Fragment, n *syntax.CopyInto, out result.Output) error {
	if err := w.lake.MayChangeNow(); err != nil {
		return err
	}
	path, err := f.Constant(n.Path, "a path in quotes", syntax.String)
	if err != nil {
		return err
	}
	l := &fileLoad{w: w, f: f, n: n}
	if l.source, err = external.NewFileSource(n.Format.Name, path, n.FormatOptions); err != nil {
		return err
	}
	for _, o := range n.CopyOptions {
		flag := map[string]*bool{"force": &l.force, "mergeschema": &l.evolves}[strings.ToLower(o.Key)]
		if flag == nil || !column.ContainsFold(sqltext.TrueOrFalse, o.Value) {
			return fmt.Errorf("COPY_OPTIONS has force and mergeSchema, each true or false, and not %s = %q", o.Key, o.Value)
		}
		*flag = strings.EqualFold(o.Value, "true")
	}
	return duck.CleanError(l.run(ctx, out))
}

func (l *fileLoad) run(ctx context.Context, out result.Output) error {
	w := l.w
	name, t, err := w.session.Target(ctx, l.f, l.n.Table, catalog.Modify)
	if err != nil {
		return err
	}
	list, err := l.list(ctx)
	if err != nil {
		return err
	}
	inputs := list.KeepNew(w.lake.Pinned(t), l.force)
	if len(list.Files) == 0 {
		text := fmt.Sprintf("%s stays at version %d: there are no new files", name, w.lake.Pinned(t).Version())
		return out.Done(list.WithSkipped(text), 0)
	}
	into := newTarget(t, &syntax.Insert{Columns: l.n.Columns, ByName: l.n.Columns == nil &&
		(l.n.Items != nil || !l.source.Positional())})
	into.evolves, into.matching = l.evolves, ducksql.Evolving
	if err := l.setTarget(into); err != nil {
		return err
	}
	rows, err := l.rows(ctx, list)
	if err != nil {
		return err
	}
	r, err := w.shaped(ctx, l.f, rows, into)
	if err != nil {
		return err
	}
	defer r.Drop()
	warnings, err := l.check(ctx, rows, into)
	if err != nil {
		return fmt.Errorf("%s: %w", list.Root, err)
	}
	options := w.lake.WriteOptions(t)
	options.MergeSchema = l.evolves
	res, err := t.AppendInputs(ctx, slices.Compact(slices.Sorted(slices.Values(inputs))), r.All, options)
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	text, inserted := insertSummary(name, res, r.N)
	if !res.AlreadyCommitted {
		text += fmt.Sprintf(" from %d files", len(list.Files))
	}
	return out.Done(result.WithWarnings(list.WithSkipped(text), append(warnings, l.source.Warnings...)), inserted)
}

// setTarget tells the source the columns that take its values, unless a SELECT list stands between them.
func (l *fileLoad) setTarget(into *target) error {
	if l.n.Items != nil {
		return nil
	}
	l.source.ByPosition, l.source.Evolves = !into.byName, l.evolves
	if into.byName {
		l.source.Target = into.fields
		return nil
	}
	for _, name := range into.columns {
		c, err := coldef.Find(into.fields, name)
		if err != nil && !l.evolves {
			return err
		} else if err != nil {
			c = deltalake.Col(name, deltalake.Of(deltalake.KindString))
		}
		l.source.Target = append(l.source.Target, c)
	}
	return nil
}

// check looks for values that the casts to the table's types have changed.
func (l *fileLoad) check(ctx context.Context, rows *duck.Selection, into *target) (warnings []string, err error) {
	from, err := l.w.db.Typed(ctx, rows)
	if err != nil {
		return nil, err
	}
	names, err := into.namesFor(coldef.Names(rows.Columns))
	if err != nil {
		return nil, err
	}
	to := make([]deltalake.Field, len(names))
	for i, name := range names {
		to[i] = into.fields[column.FieldIndex(into.fields, name)]
	}
	return external.LoadCheck{Db: l.w.db}.Run(ctx, rows.Query, from, to)
}

// list returns the files that the statement names.
func (l *fileLoad) list(ctx context.Context) (*external.FileList, error) {
	list, err := l.w.external.Search(ctx, l.source.Path)
	switch {
	case err != nil:
		return nil, err
	case l.n.Pattern != nil:
		return list, list.Keep(l.n.Pattern.Value)
	case l.n.Files == nil:
		return list, nil
	}
	clear(list.Skipped) // a skipped file that FILES names is an error
	missing := map[string]bool{}
	for _, name := range l.n.Files {
		missing[name.Value] = true
	}
	list.Files = slices.DeleteFunc(list.Files, func(file deltalake.ObjectInfo) bool {
		defer delete(missing, file.Path)
		return !missing[file.Path]
	})
	if len(missing) > 0 {
		return nil, fmt.Errorf("%s has no data file %s: check FILES", list.Root, slices.Sorted(maps.Keys(missing))[0])
	}
	return list, nil
}

// rows returns those of the files, after the statement's SELECT list.
func (l *fileLoad) rows(ctx context.Context, list *external.FileList) (*duck.Selection, error) {
	files, err := l.w.external.ReadList(ctx, l.source, list)
	if err != nil {
		return nil, err
	}
	if l.n.Items == nil {
		return &duck.Selection{Query: duck.Query{Text: "FROM " + files.From}, Columns: files.Columns}, nil
	}
	selecting := func(from syntax.Table) *syntax.Query {
		return &syntax.Query{Body: &syntax.Select{Items: l.n.Items, From: []syntax.Table{from}}}
	}
	if !l.f.Spark {
		return l.w.language(l.f).query(ctx, l.f, nil,
			selecting(&syntax.DerivedTable{Query: &syntax.Query{Body: &syntax.Raw{Text: "FROM " + files.From}}}))
	}
	o := l.w.session.SparkOptions(ctx, l.f)
	other := o.Table
	o.Table = func(x syntax.Table) (*ducksql.Table, error) {
		if file, ok := x.(*syntax.TableFile); ok && file.Path == l.source.Path {
			return files, nil
		}
		return other(x)
	}
	return l.w.session.SelectSpark(ctx, l.f, selecting(&syntax.TableFile{Path: l.source.Path}), o)
}
