package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/landing"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/sql/duckscan"
)

// external gives one statement the rows that are in no version of a table: those of files and of change feeds.
type external struct {
	s      *Session
	folder string            // of the copies; "" until there is one
	copies map[string]string // their paths, by what they are copies of
}

// begin deletes the copies of the last statement.
func (e *external) begin() error {
	folder := e.folder
	e.folder, e.copies = "", map[string]string{}
	return os.RemoveAll(folder)
}

// copyOf returns a file that DuckDB may read, whose path ends with name. It is written once for each key.
func (e *external) copyOf(key, name string, write func(io.Writer) error) (_ string, err error) {
	if e.copies[key] != "" {
		return e.copies[key], nil
	}
	if e.folder == "" {
		if e.folder, err = os.MkdirTemp(e.s.temp, "external-*"); err != nil {
			return "", err
		}
	}
	file := filepath.Join(e.folder, strconv.Itoa(len(e.copies)), filepath.Clean("/"+name))
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return "", err
	}
	w, err := os.Create(file)
	if err != nil {
		return "", err
	}
	if err := errors.Join(write(w), w.Close()); err != nil {
		return "", err
	}
	e.copies[key] = file
	return file, nil
}

// A fileList is data files below a folder.
type fileList struct {
	store deltalake.Store
	root  string // an absolute path, or a URL without its options
	files []deltalake.ObjectInfo

	skipped map[string]landing.SkipReason // the other files that may have records, by path
}

func (l *fileList) location(file deltalake.ObjectInfo) string {
	return strings.TrimSuffix(l.root, "/") + "/" + file.Path
}

// mayCopy reports whether the user has named the files of the current text, and may read them wherever they are. The
// files of a server or of a stored view are read only by DuckDB, within its limits.
func (e *external) mayCopy() bool {
	return !e.s.opts.Confined && (len(e.s.open) == 0 || !e.s.limited)
}

// list is search for a statement that cannot report skipped files. It fails if a data file cannot be read.
func (e *external) list(ctx context.Context, at string) (*fileList, error) {
	l, err := e.search(ctx, at)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(l.skipped)) {
		if l.skipped[name] == landing.UnusualKey {
			return nil, fmt.Errorf("%q in %s cannot be read, because %s", name, l.root, landing.UnusualKey)
		}
	}
	return l, nil
}

// search finds the files that a path means: a file, all below a folder, or those of a pattern.
func (e *external) search(ctx context.Context, at string) (*fileList, error) {
	options := ""
	if strings.HasPrefix(at, "file:") || !strings.Contains(at, "://") {
		at = absolute(strings.TrimPrefix(at, "file:"))
	} else if i := strings.IndexByte(at, '?'); i >= 0 {
		at, options = at[:i], at[i:]
	}
	at = strings.TrimRight(at, "/")
	fixed := strings.IndexAny(at+"/*", wild+"{")
	cut := strings.LastIndexByte((at + "/")[:fixed], '/')
	l, pattern := &fileList{root: cmp.Or(at[:cut], "/")}, strings.TrimPrefix(at[cut:], "/")
	l.skipped = map[string]landing.SkipReason{}
	if !e.mayCopy() && !e.s.reaches(l.root) {
		if e.s.opts.Confined {
			return nil, cmp.Or(e.s.lake.shut(ctx, at), refused("%s is outside of what this server reads: run the statement with weir sql", at))
		}
		return nil, closed(at)
	}
	open := func(root string) (deltalake.Store, error) {
		return cloud.Open(ctx, catalog.Reach(e.s.lake.root+e.s.lake.query, root+options))
	}
	if folder, name := path.Split(at); pattern == "" && !strings.HasSuffix(folder, "//") && !isFolder(at) {
		store, err := open(folder)
		if err != nil {
			return nil, err
		}
		if info, err := store.Stat(ctx, name); err == nil && info.Size > 0 {
			return &fileList{store, folder, []deltalake.ObjectInfo{info}, l.skipped}, nil
		} else if at[0] == '/' {
			return nil, fmt.Errorf("there is no data at %s: check the path", at)
		}
	}
	var err error
	if l.store, err = open(l.root); err != nil {
		return nil, err
	}
	listing := objstore.WithUnlisted(ctx, func(key string) {
		if !hiddenFile.MatchString(path.Clean("/" + key)) {
			l.skipped[key] = landing.UnusualKey
		}
	})
	for info, err := range l.store.List(listing, "", "") {
		switch {
		case err != nil:
			return nil, err
		case strings.HasPrefix(info.Path, "_delta_log/"):
			return nil, fmt.Errorf("%s is a Delta table, whose files also hold deleted rows: read it as delta.`%[1]s`", l.root)
		case info.Size == 0, landing.IsBookkeeping(info.Path):
		case hiddenFile.MatchString(path.Base(info.Path)):
			l.skipped[info.Path] = landing.HiddenName
		case hiddenFile.MatchString(info.Path):
			l.skipped[info.Path] = landing.HiddenFolder
		case landing.IsUpload(info.Path, pattern):
			l.skipped[info.Path] = landing.UploadName
		default:
			l.files = append(l.files, info)
		}
	}
	return l, l.keep(cmp.Or(pattern, "*"))
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// hiddenFile matches the paths that Spark skips, such as _SUCCESS and .part.crc.
var hiddenFile = regexp.MustCompile(`(^|/)(\.|_[^=/]*(/|$))`)

// keep removes the files that neither match a pattern of Hadoop's nor lie in a folder that does.
func (l *fileList) keep(pattern string) error {
	var text strings.Builder
	braces := 0
	for _, c := range strings.ReplaceAll(pattern, "[!", "[^") {
		switch {
		case c == '*':
			text.WriteString("[^/]*")
		case c == '?':
			text.WriteString("[^/]")
		case c == '{':
			braces++
			text.WriteString("(")
		case c == '}':
			braces--
			text.WriteString(")")
		case c == ',' && braces > 0:
			text.WriteString("|")
		case strings.ContainsRune(`[]^\`, c):
			text.WriteRune(c)
		default:
			text.WriteString(regexp.QuoteMeta(string(c)))
		}
	}
	matcher, err := regexp.Compile("^" + text.String() + "(/|$)")
	if err != nil {
		return fmt.Errorf("%q is not a pattern for files: check its brackets", pattern)
	}
	l.files = slices.DeleteFunc(l.files, func(f deltalake.ObjectInfo) bool { return !matcher.MatchString(f.Path) })
	maps.DeleteFunc(l.skipped, func(name string, _ landing.SkipReason) bool {
		return !matcher.MatchString(name) && !matcher.MatchString(path.Clean("/" + name)[1:])
	})
	return nil
}

var globEscaper = strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]")

// paths returns the files as DuckDB can open them.
func (e *external) paths(ctx context.Context, l *fileList, parquet bool) (paths []string, err error) {
	t, direct := &duckscan.Table{ID: l.root}, true
	for _, file := range l.files {
		at := l.location(file)
		if err := duckscan.CheckCompression(at); err != nil && !parquet {
			return nil, err
		}
		paths, direct = append(paths, at), direct && at[0] == '/' && e.s.reaches(at)
		t.Files = append(t.Files, duckscan.ListedFile(l.store, file, nil))
	}
	if !direct && e.mayCopy() {
		e.s.scratch.scanner.Begin(ctx)
		paths, err = e.s.scratch.scanner.Mirror(ctx, t, parquet)
	}
	for i, at := range paths {
		paths[i] = globEscaper.Replace(at)
	}
	return paths, err
}

// partitions returns the columns that folders such as day=2026-01-31 stand for.
func (l *fileList) partitions() (fields []deltalake.Field) {
	var names []string
	values := map[string][]string{}
	for _, file := range l.files {
		for folder := range strings.SplitSeq(path.Dir(file.Path), "/") {
			name, value, ok := strings.Cut(folder, "=")
			if ok && !slices.Contains(names, name) {
				names = append(names, name)
			}
			if ok && value != "" && value != "__HIVE_DEFAULT_PARTITION__" {
				values[name] = append(values[name], strings.NewReplacer("%3A", ":", "%20", " ").Replace(value))
			}
		}
	}
	for _, name := range names {
		i := slices.IndexFunc(textTypes, func(t textType) bool {
			return t.kind != deltalake.KindBoolean && !slices.ContainsFunc(values[name], func(v string) bool { return !t.holds(v) })
		})
		fields = append(fields, deltalake.Col(name, deltalake.Of(textTypes[i].kind)))
	}
	return fields
}
