package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/internal/landing"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/result"
)

// Begin deletes the copies of the last statement.
func (e *Reader) Begin() error {
	folder := e.folder
	e.folder, e.copies = "", map[string]string{}
	return errors.Join(os.RemoveAll(folder), e.dropUnusedTexts())
}

// CopyOf returns a file that DuckDB may read, whose path ends with name. It is written once for each key.
func (e *Reader) CopyOf(key, name string, write func(io.Writer) error) (_ string, err error) {
	if e.copies[key] != "" {
		return e.copies[key], nil
	}
	if e.folder == "" {
		if e.folder, err = os.MkdirTemp(e.db.Temp, "external-*"); err != nil {
			return "", err
		}
	}
	file := filepath.Join(e.folder, strconv.Itoa(len(e.copies)), filepath.Clean("/"+name))
	if err := writeFile(file, write); err != nil {
		return "", err
	}
	e.copies[key] = file
	return file, nil
}

func writeFile(name string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	w, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(w), w.Close())
}

// A FileList is data files below a folder.
type FileList struct {
	Store deltalake.Store
	Root  string // an absolute path, or a URL without its options
	Files []deltalake.ObjectInfo

	Skipped map[string]landing.SkipReason // the other files that may have records, by path

	depth  int  // the number of levels that the path's pattern has
	exists bool // Root has any object, if only _SUCCESS
}

// A FileError is a state of files that Spark reports during analysis, and that scripts catch.
type FileError struct{ Class, message string }

func (e *FileError) Error() string { return e.message }

// Classes of a FileError.
const (
	PathExists   = "PATH_ALREADY_EXISTS"
	pathNotFound = "PATH_NOT_FOUND"
)

func (l *FileList) location(file deltalake.ObjectInfo) string {
	return strings.TrimSuffix(l.Root, "/") + "/" + file.Path
}

// mayCopy reports whether the user has named the files of the current text, and may read them wherever they are. The
// files of a server or of a stored view are read only within DuckDB's limits.
func (e *Reader) mayCopy() bool {
	return !e.db.Confined && (!e.session.InStoredText() || !e.db.Limited)
}

// List is Search for a statement that cannot report skipped files. It fails if a data file cannot be read.
func (e *Reader) List(ctx context.Context, at string) (*FileList, error) {
	l, err := e.Search(ctx, at)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(l.Skipped)) {
		if l.Skipped[name] == landing.UnusualKey {
			return nil, fmt.Errorf("%q in %s cannot be read, because %s", name, l.Root, landing.UnusualKey)
		}
	}
	return l, nil
}

// Search finds the files that a path means: a file, all below a folder, or those of a pattern.
func (e *Reader) Search(ctx context.Context, at string) (*FileList, error) {
	l, err := e.search(ctx, at)
	if err != nil || !e.lake.GuardsFiles {
		return l, err
	}
	names := slices.Collect(maps.Keys(l.Skipped)) // a statement may report these
	for _, file := range l.Files {
		names = append(names, file.Path)
	}
	// Each file counts, because a pattern above the lake may match no closed one, and a link may lead to one.
	for _, name := range names {
		if err := e.lake.MayUseFiles(ctx, l.location(deltalake.ObjectInfo{Path: name}), catalog.Select); err != nil {
			return nil, err
		}
	}
	return l, nil
}

func (e *Reader) search(ctx context.Context, at string) (*FileList, error) {
	options := ""
	if strings.HasPrefix(at, "file:") || !strings.Contains(at, "://") {
		at = localpath.Absolute(strings.TrimPrefix(at, "file:"))
	} else if i := strings.IndexByte(at, '?'); i >= 0 {
		at, options = at[:i], at[i:]
	}
	at = strings.TrimRight(at, "/")
	fixed := strings.IndexAny(at+"/*", localpath.Wildcards+"{")
	cut := strings.LastIndexByte((at + "/")[:fixed], '/')
	l, pattern := &FileList{Root: cmp.Or(at[:cut], "/")}, strings.TrimPrefix(at[cut:], "/")
	l.Skipped, l.depth = map[string]landing.SkipReason{}, strings.Count(at[cut:], "/")
	if !e.mayCopy() && !e.db.Reaches(l.Root) {
		if e.db.Confined {
			return nil, cmp.Or(e.lake.WhyUnreadable(ctx, at),
				result.Refused("%s is outside of what this server reads: run the statement with weir sql", at))
		}
		return nil, duck.NotAllowed(at)
	}
	open := func(root string) (deltalake.Store, error) {
		e.lake.WarnOfURL(root + options)
		return urlstore.Open(ctx, catalog.Reach(e.lake.URI(), root+options))
	}
	if folder, name := path.Split(at); pattern == "" && !strings.HasSuffix(folder, "//") && !localpath.IsFolder(at) {
		store, err := open(folder)
		if err != nil {
			return nil, err
		}
		if info, err := store.Stat(ctx, name); err == nil && info.Size > 0 {
			return &FileList{Store: store, Root: folder, Files: []deltalake.ObjectInfo{info}, Skipped: l.Skipped}, nil
		} else if at[0] == '/' && (err == nil || errors.Is(err, deltalake.ErrNotFound)) {
			return nil, &FileError{pathNotFound, "there is no data at " + at + ": check the path"}
		} else if at[0] == '/' {
			return nil, err
		}
	}
	var err error
	if l.Store, err = open(l.Root); err != nil {
		return nil, err
	}
	listing := objstore.WithUnlisted(ctx, func(key string) {
		if !hiddenFile.MatchString(path.Clean("/" + key)) {
			l.Skipped[key] = landing.UnusualKey
		}
	})
	for info, err := range l.Store.List(listing, "", "") {
		l.exists = true
		switch {
		case err != nil:
			return nil, err
		case strings.HasPrefix(info.Path, "_delta_log/"):
			return nil, fmt.Errorf("%s is a Delta table, whose files also hold deleted rows: read it as delta.`%[1]s`", l.Root)
		case info.Size == 0, landing.IsBookkeeping(info.Path):
		case hiddenFile.MatchString(path.Base(info.Path)):
			l.Skipped[info.Path] = landing.HiddenName
		case hiddenFile.MatchString(info.Path):
			l.Skipped[info.Path] = landing.HiddenFolder
		case landing.IsUpload(info.Path, pattern):
			l.Skipped[info.Path] = landing.UploadName
		default:
			l.Files = append(l.Files, info)
		}
	}
	return l, l.Keep(cmp.Or(pattern, "*"))
}

// hiddenFile matches the paths that Spark skips, such as _SUCCESS and .part.crc.
var hiddenFile = regexp.MustCompile(`(^|/)(\.|_[^=/]*(/|$))`)

// compileGlob matches the paths of a pattern of Hadoop's, and those below them.
func compileGlob(pattern string) (*regexp.Regexp, error) {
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
		return nil, fmt.Errorf("%q is not a pattern for files: check its brackets", pattern)
	}
	return matcher, nil
}

// Keep removes the files that neither match a pattern of Hadoop's nor lie in a folder that does.
func (l *FileList) Keep(pattern string) error {
	matcher, err := compileGlob(pattern)
	if err != nil {
		return err
	}
	l.Files = slices.DeleteFunc(l.Files, func(f deltalake.ObjectInfo) bool { return !matcher.MatchString(f.Path) })
	maps.DeleteFunc(l.Skipped, func(name string, _ landing.SkipReason) bool {
		return !matcher.MatchString(name) && !matcher.MatchString(path.Clean("/" + name)[1:])
	})
	return nil
}

var globEscaper = strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]")

// paths returns Parquet files as DuckDB can open them.
func (e *Reader) paths(ctx context.Context, l *FileList) (paths []string, err error) {
	t, direct := &duckscan.Table{ID: l.Root}, true
	for _, file := range l.Files {
		at := l.location(file)
		paths, direct = append(paths, at), direct && at[0] == '/' && e.db.Reaches(at)
		t.Files = append(t.Files, duckscan.ListedFile(l.Store, file, nil))
	}
	if !direct && e.mayCopy() {
		e.db.Scanner.Begin(ctx)
		paths, err = e.db.Scanner.Mirror(ctx, t)
	}
	for i, at := range paths {
		paths[i] = globEscaper.Replace(at)
	}
	return paths, err
}

// Partitions returns the columns that folders such as day=2026-01-31 stand for.
func (l *FileList) Partitions() (fields []deltalake.Field) {
	types := map[string]*infer.Text{}
	for _, file := range l.Files {
		for name, value := range partitionOf(file) {
			if types[name] == nil {
				types[name], fields = &infer.Text{Dialect: infer.Spark}, append(fields, deltalake.Col(name, stringType))
			}
			if value != nil {
				types[name].Add([]byte(*value), cell.Style{})
			}
		}
	}
	for i, f := range fields {
		if t := types[f.Name].Type(); t.Kind != deltalake.KindBoolean {
			fields[i].Type = t
		}
	}
	return fields
}

// partitionOf yields the names and values in the folders of a file. A null is nil.
func partitionOf(file deltalake.ObjectInfo) iter.Seq2[string, *string] {
	return func(yield func(string, *string) bool) {
		for folder := range strings.SplitSeq(path.Dir(file.Path), "/") {
			name, text, ok := strings.Cut(folder, "=")
			value := &text
			if text == "" || text == hive.NullPartition {
				value = nil
			} else if plain, err := url.PathUnescape(text); err == nil {
				value = &plain
			}
			if ok && !yield(name, value) {
				return
			}
		}
	}
}
