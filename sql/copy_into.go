package sql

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
)

// A fileLoad is one COPY INTO. Its commit records the files that it has loaded, so no file is loaded twice.
type fileLoad struct {
	s              *Session
	f              *fragment
	n              *syntax.CopyInto
	source         *fileSource
	force, evolves bool
}

func (s *Session) copyInto(ctx context.Context, f *fragment, n *syntax.CopyInto, out Output) error {
	if err := s.lake.guard.alone(); err != nil {
		return err
	}
	path, err := f.constant(n.Path, "a path in quotes", syntax.String)
	if err != nil {
		return err
	}
	l := &fileLoad{s: s, f: f, n: n}
	if l.source, err = newFileSource(n.Format.Name, path, n.FormatOptions); err != nil {
		return err
	}
	for _, o := range n.CopyOptions {
		flag := map[string]*bool{"force": &l.force, "mergeschema": &l.evolves}[strings.ToLower(o.Key)]
		if flag == nil || !column.ContainsFold(trueOrFalse, o.Value) {
			return fmt.Errorf("COPY_OPTIONS has force and mergeSchema, each true or false, and not %s = %q", o.Key, o.Value)
		}
		*flag = strings.EqualFold(o.Value, "true")
	}
	return evaluatorsError(s.retry(statementTries, func() error { return l.run(ctx, out) }))
}

func (l *fileLoad) run(ctx context.Context, out Output) error {
	s := l.s
	name, t, err := s.target(ctx, l.f, l.n.Table, catalog.Modify)
	if err != nil {
		return err
	}
	list, err := l.list(ctx)
	if err != nil {
		return err
	}
	inputs := list.keepNew(s.lake.seen[t], l.force)
	if len(list.files) == 0 {
		result := fmt.Sprintf("%s stays at version %d: there are no new files", name, s.lake.seen[t].Version())
		return out.Done(list.withSkipped(result), 0)
	}
	if l.n.Items == nil && l.n.Columns == nil {
		l.source.target = s.lake.seen[t].Schema().Fields
	}
	into := newTarget(t, &syntax.Insert{Columns: l.n.Columns, ByName: l.n.Columns == nil && (l.n.Items != nil || !l.source.positional())})
	into.evolves, into.matching = l.evolves, ducksql.Evolving
	if l.n.Items == nil && !into.byName {
		l.source.uninferred = len(into.columns)
	}
	rows, err := l.rows(ctx, list)
	if err != nil {
		return err
	}
	r, err := s.shaped(ctx, l.f, rows, into)
	if err != nil {
		return err
	}
	defer r.drop()
	warnings, err := l.check(ctx, rows, into)
	if err != nil {
		return fmt.Errorf("%s: %w", list.root, err)
	}
	w := s.writing(t)
	w.MergeSchema = l.evolves
	res, err := t.AppendInputs(ctx, slices.Compact(slices.Sorted(slices.Values(inputs))), r.all, w)
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	text := fmt.Sprintf("%s is at version %d, %d rows inserted from %d files", name, res.Version, r.n, len(list.files))
	return out.Done(withWarnings(list.withSkipped(text), append(warnings, l.source.warnings...)), r.n)
}

// check looks for values that the casts to the table's types have changed.
func (l *fileLoad) check(ctx context.Context, rows *selection, into *target) (warnings []string, err error) {
	from, err := l.s.typed(ctx, rows)
	if err != nil {
		return nil, err
	}
	names, err := into.namesFor(fieldNames(rows.columns))
	if err != nil {
		return nil, err
	}
	to := make([]deltalake.Field, len(names))
	for i, name := range names {
		to[i] = into.fields[column.FieldIndex(into.fields, name)]
	}
	return loadCheck{s: l.s}.run(ctx, rows.query, from, to)
}

// list returns the files that the statement names.
func (l *fileLoad) list(ctx context.Context) (*fileList, error) {
	list, err := l.s.external.search(ctx, l.source.path)
	switch {
	case err != nil:
		return nil, err
	case l.n.Pattern != nil:
		return list, list.keep(l.n.Pattern.Value)
	case l.n.Files == nil:
		return list, nil
	}
	clear(list.skipped) // a skipped file that FILES names is an error
	missing := map[string]bool{}
	for _, name := range l.n.Files {
		missing[name.Value] = true
	}
	list.files = slices.DeleteFunc(list.files, func(file deltalake.ObjectInfo) bool {
		defer delete(missing, file.Path)
		return !missing[file.Path]
	})
	if len(missing) > 0 {
		return nil, fmt.Errorf("%s has no data file %s: check FILES", list.root, slices.Sorted(maps.Keys(missing))[0])
	}
	return list, nil
}

// rows returns those of the files, after the statement's SELECT list.
func (l *fileLoad) rows(ctx context.Context, list *fileList) (*selection, error) {
	files, err := l.s.external.readList(ctx, l.source, list)
	if err != nil {
		return nil, err
	}
	if l.n.Items == nil {
		return &selection{query{text: "FROM " + files.From}, files.Columns}, nil
	}
	selecting := func(from syntax.Table) *syntax.Query {
		return &syntax.Query{Body: &syntax.Select{Items: l.n.Items, From: []syntax.Table{from}}}
	}
	if !l.f.spark {
		return l.s.language(l.f).query(ctx, l.f, nil, selecting(&syntax.DerivedTable{Query: &syntax.Query{Body: &syntax.Raw{Text: "FROM " + files.From}}}))
	}
	t := l.s.translator
	o := t.options(ctx, l.f)
	o.Table = func(x syntax.Table) (*ducksql.Table, error) {
		if file, ok := x.(*syntax.TableFile); ok && file.Path == l.source.path {
			return files, nil
		}
		return t.table(ctx, l.f, x)
	}
	return t.selection(ctx, l.f, selecting(&syntax.TableFile{Path: l.source.path}), o)
}
