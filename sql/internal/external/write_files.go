package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/result"
)

// Plain files have no log, so a write has three steps. The query runs to its end, into a temporary file. The new files
// are written under new names. Then the old files are deleted. A failure before that deletes the new files instead.

// onceFolder has an empty file for each statement that has finished under an idempotency key.
const onceFolder = "_weir_once/"

// A Query computes the rows to write. The caller drops them.
type Query func() (*duck.Rows, error)

// A fileWrite is the change that one statement makes to the files of a table or folder.
type fileWrite struct {
	opener
	format string
	root   folder
	named  bool   // the statement itself names the location
	nested bool   // a folder may have partition folders, which are replaced with it
	once   string // see Reader.onceID

	entered    map[string]folder // by location
	plain      map[string]bool   // the locations that are known to have no log
	added, old []storedFile
}

type storedFile struct {
	store deltalake.Store
	path  string
}

// onceID returns a name for the statement that is the same in each try, or "" if it has no idempotency key.
func (e *Reader) onceID() string {
	if key := e.session.Once(); key != "" {
		return uuid.NewSHA1(uuid.Nil, []byte(key)).String()
	}
	return ""
}

func (e *Reader) newWrite(format string, need ...catalog.Right) *fileWrite {
	return &fileWrite{
		opener: e.newOpener(need...), format: format, once: e.onceID(),
		entered: map[string]folder{}, plain: map[string]bool{},
	}
}

// run calls change, unless an earlier try of the statement has finished. change returns the number of new rows.
func (w *fileWrite) run(ctx context.Context, at, name string, out result.Output, change func() (int64, error)) error {
	err := w.e.lake.MayChangeNow()
	if err == nil {
		w.root, err = w.openPlain(ctx, at)
	}
	if err != nil {
		return err
	}
	markers := []string{"_SUCCESS"}
	if w.once != "" {
		markers = append(markers, onceFolder+w.once)
		switch _, err := w.root.store.Stat(ctx, w.root.prefix+onceFolder+w.once); {
		case err == nil:
			return out.Done(name+" was written by an earlier run of the statement", 0)
		case !errors.Is(err, deltalake.ErrNotFound):
			return err
		}
	}
	rows, err := change()
	ctx = context.WithoutCancel(ctx)
	if err != nil {
		for _, file := range w.added {
			if failure := file.store.Delete(ctx, file.path); failure != nil {
				err = errors.Join(err, fmt.Errorf("the new file %s may remain: %w", file.path, failure))
			}
		}
		return err
	}
	for _, marker := range markers {
		if err := w.root.store.Put(ctx, w.root.prefix+marker, nil); err != nil {
			return fmt.Errorf("%s has the new rows, but %s could not be written: %w", name, marker, err)
		}
	}
	return out.Done(fmt.Sprintf("%s: %d rows inserted, %d files removed", name, rows, len(w.old)), rows)
}

// openPlain opens a folder that neither holds the lake nor is part of a Delta table.
func (w *fileWrite) openPlain(ctx context.Context, location string) (folder, error) {
	f, err := w.open(ctx, location, !w.named && w.format != "parquet")
	if err != nil {
		return f, err
	}
	lake := catalog.Canonical(w.e.lake.Root)
	if localpath.Below(lake, f.location) {
		return f, result.Refused("%s holds the lake: write to a folder of its own", f.location)
	}
	for up := f; up.location != lake && !w.plain[up.location]; up = up.parent() {
		for _, err := range up.store.List(ctx, up.prefix+"_delta_log/", "") {
			// Other errors do not count, because a policy may open only a part of a bucket.
			if err == nil || errors.Is(err, objstore.ErrRetry) {
				return f, cmp.Or(err, fmt.Errorf("%s is a Delta table: write to a folder outside of it", up.location))
			}
		}
		w.plain[up.location] = true
	}
	return f, nil
}

// parent returns the folder above. That of a bucket or of / is itself.
func (f folder) parent() folder {
	if path.IsAbs(f.location) {
		return folder{location: path.Dir(f.location), store: deltalake.NewFolderStore(path.Dir(f.location))}
	}
	prefix, name := path.Split(strings.TrimSuffix(f.prefix, "/"))
	return folder{strings.TrimSuffix(f.location, "/"+name), f.store, prefix}
}

var (
	partFile         = regexp.MustCompile(`^(part-(\w-)?\d{5}|\d{6,}_\d[^.]*$)`) // as Spark, Hive and Trino name theirs
	dataExtension    = regexp.MustCompile(`\.(parquet|csv|json)l?(\.(gz|zst|bz2))?$`)
	partitionFolders = regexp.MustCompile(`^([^/=]+=[^/]*/)+$`)
	tableLog         = regexp.MustCompile(`(^|/)(_delta_log|_spark_metadata|\.hoodie)/`)
)

func (w *fileWrite) isDataFile(name string) bool {
	return partFile.MatchString(name) || slices.Contains(dataExtension.FindStringSubmatch(strings.ToLower(name)), w.format)
}

// enter opens a folder for writing, and notes its old files: those of an interrupted try, and with replace all.
func (w *fileWrite) enter(ctx context.Context, location string, replace bool) (folder, error) {
	if f, ok := w.entered[catalog.Canonical(location)]; ok {
		return f, nil
	}
	f, err := w.openPlain(ctx, location)
	if err != nil {
		return f, err
	}
	for file, err := range f.store.List(ctx, f.prefix, "") {
		dir, name := path.Split(strings.TrimPrefix(file.Path, f.prefix))
		switch {
		case err != nil:
			return f, err
		case tableLog.MatchString(dir):
			return f, fmt.Errorf("%s has the log of a table in %s: write to another folder", f.location, dir)
		case hiddenFile.MatchString(dir + name), file.Size == 0 && !partFile.MatchString(name):
		case dir != "" && !(w.nested && partitionFolders.MatchString(dir)), replace && !w.isDataFile(name):
			return f, fmt.Errorf("%s has %s, which is not one of its %s data files: move it away, or use another folder",
				f.location, dir+name, w.format)
		case replace, w.once != "" && strings.Contains(name, w.once):
			w.old = append(w.old, storedFile{f.store, file.Path})
		}
	}
	w.entered[f.location] = f
	return f, nil
}

// add writes a new file into a folder that was entered.
func (w *fileWrite) add(ctx context.Context, f folder, c *encoder, rows batches) error {
	id := strings.TrimSuffix(uuid.NewString()+"-"+w.once, "-")
	name := f.prefix + "part-00000-" + id + c.extension()
	file, err := f.store.Create(ctx, name)
	if err != nil {
		return err
	}
	if err := c.encode(file, rows); err != nil {
		return errors.Join(err, file.Abort())
	}
	w.added = append(w.added, storedFile{f.store, name})
	return file.Close()
}

// commit deletes the old files. Once one of them is gone, the new files stay whatever happens.
func (w *fileWrite) commit(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	for i, file := range w.old {
		err := file.store.Delete(ctx, file.path)
		if err == nil {
			continue
		}
		if _, missing := file.store.Stat(ctx, file.path); i == 0 && missing == nil {
			return fmt.Errorf("the old files in %s cannot be deleted, so its rows stay: %w", w.root.location, err)
		}
		w.added = nil
		return fmt.Errorf("%s has the new rows, but %d old files remain and must be deleted: %w",
			w.root.location, len(w.old)-i, err)
	}
	w.added = nil
	return nil
}

// checkLocation refuses a text that would be taken for a folder that it does not mean.
func checkLocation(at string) error {
	if at == "" || strings.HasPrefix(at, "dbfs:") {
		return fmt.Errorf("the location is %q: name a folder, or the URL of an object store", at)
	}
	return nil
}

// optionOf returns the value of an option, whatever the letter case of its name is.
func optionOf(options map[string]string, name string) string {
	for key, value := range options {
		if strings.EqualFold(key, name) {
			return value
		}
	}
	return ""
}
