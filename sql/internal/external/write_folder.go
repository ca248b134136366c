package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// WriteDirectory is INSERT OVERWRITE DIRECTORY and INSERT INTO DIRECTORY.
func (e *Reader) WriteDirectory(
	ctx context.Context, f *stmt.Fragment, n *syntax.InsertDirectory, query Query, out result.Output,
) (err error) {
	options := propertyMap(n.Options)
	at := optionOf(options, "path")
	if n.Path != nil && at != "" {
		return f.ErrorAt(n.Path.Pos(), "the folder is named twice: leave out the option path")
	} else if n.Path != nil {
		at, err = f.Constant(n.Path, "a folder or URL in quotes", syntax.String)
	}
	if err := cmp.Or(err, checkLocation(at)); err != nil {
		return err
	}
	w := e.newWrite(strings.ToLower(n.Format.Name), catalog.Create, catalog.Modify)
	w.named, w.nested = true, true
	at = localpath.Absolute(strings.TrimPrefix(at, "file:"))
	if n.Local && (e.lake.Confined || !path.IsAbs(at)) {
		return errors.New("LOCAL means the disk of the machine that runs weir sql, and no server or bucket: leave it out")
	}
	if i := strings.IndexByte(at, '?'); i >= 0 && !path.IsAbs(at) && !e.lake.Confined {
		at, w.options = at[:i], at[i:]
	}
	return w.run(ctx, at, at, out, func() (int64, error) {
		if n.New {
			if err := w.checkNew(ctx); err != nil {
				return 0, err
			}
		}
		rows, err := query()
		if err != nil {
			return 0, err
		}
		defer rows.Drop()
		if err := w.addToFolder(ctx, n, rows); err != nil {
			return 0, err
		}
		if err := w.commit(ctx); err != nil {
			return 0, err
		}
		for _, file := range w.old {
			w.removeEmpty(path.Dir(path.Join(duckscan.Folder(file.store), file.path)))
		}
		return rows.N, nil
	})
}

// checkNew applies the word NEW. A folder without files counts as new, as do the files of an interrupted try.
func (w *fileWrite) checkNew(ctx context.Context) error {
	for file, err := range w.root.store.List(ctx, w.root.prefix, "") {
		if err != nil || w.once == "" || !strings.Contains(file.Path, w.once) {
			return cmp.Or[error](err, &FileError{PathExists, w.root.location + " already exists: append to it, or overwrite it"})
		}
	}
	return nil
}

func (w *fileWrite) addToFolder(ctx context.Context, n *syntax.InsertDirectory, rows *duck.Rows) error {
	fields, options := rows.Schema.Fields, propertyMap(n.Options)
	var keys []deltalake.Field
	for _, name := range syntax.Names(n.PartitionBy) {
		at := column.FieldIndex(fields, name)
		if at < 0 || len(fields) == 1 || !isParsed(fields[at].Type) {
			return fmt.Errorf("the rows cannot be partitioned by %s: name columns of primitive types, and not all", name)
		}
		keys = append(keys, fields[at])
		fields = without(fields, keys)
	}
	dynamic := false
	if keys != nil {
		mode := cmp.Or(optionOf(options, overwriteModeOption), w.e.settings[sparksql.OverwriteModeSetting])
		if err := checkOverwriteMode(mode); err != nil {
			return err
		}
		dynamic = strings.EqualFold(mode, "dynamic")
	}
	c, err := w.e.newEncoder(w.format, options, fields)
	if err != nil {
		return err
	}
	if _, err := w.enter(ctx, w.root.location, !n.Append && !dynamic); err != nil {
		return err
	}
	if keys == nil {
		return w.add(ctx, w.root, c, rows.All)
	}
	t := &tableWrite{fileWrite: w, table: w.e.folderTable(fields, keys), encoder: c}
	sorted, err := t.sorted(ctx, rows)
	if err != nil {
		return err
	}
	defer sorted.Drop()
	return t.addFiles(ctx, sorted, func(values []string) (folder, error) {
		return w.enter(ctx, w.root.location+"/"+t.table.PartitionName(values), !n.Append && dynamic)
	})
}

// removeEmpty removes a local partition folder and those above it, as far as they are empty.
func (w *fileWrite) removeEmpty(dir string) {
	for path.IsAbs(dir) && strings.HasPrefix(dir, w.root.location+"/") && os.Remove(dir) == nil {
		dir = path.Dir(dir)
	}
}
