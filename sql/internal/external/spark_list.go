package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A sparkFile is a file that Spark's reader may read.
type sparkFile struct {
	textFile
	below  string // its path from the folder at which partition discovery starts
	nested bool   // it is in a subfolder of the folder that was named or matched
}

// listOptions are those that listAsSpark applies.
const listOptions = "basepath recursivefilelookup pathglobfilter modifiedbefore modifiedafter snapshot"

// A fileHistory applies the option snapshot, with which a DataFrame keeps to the files that it found first.
type fileHistory struct {
	listings  int
	since     map[string]int // the listing that first had each current file
	snapshots map[string]fileSnapshot
}

type fileSnapshot struct{ listing, files int }

// ForgetSnapshots lets the readers with the option snapshot find new files.
func (e *Reader) ForgetSnapshots() { clear(e.histories) }

// DropSnapshot frees a snapshot that no query names any more.
func (e *Reader) DropSnapshot(name string) {
	for key, h := range e.histories {
		delete(h.snapshots, name)
		if len(h.snapshots) == 0 {
			delete(e.histories, key)
		}
	}
}

// keep returns the files of a snapshot. If that is new or has lost a file, it becomes all the listed files.
func (h *fileHistory) keep(name string, listed []sparkFile) (kept []sparkFile) {
	h.listings++
	snapshot, known := h.snapshots[name]
	since := make(map[string]int, len(listed))
	for _, f := range listed {
		since[f.location] = cmp.Or(h.since[f.location], h.listings)
		if since[f.location] <= snapshot.listing {
			kept = append(kept, f)
		}
	}
	h.since = since
	if known && len(kept) == snapshot.files {
		return kept
	}
	h.snapshots[name] = fileSnapshot{h.listings, len(listed)}
	return listed
}

// listAsSpark returns the files of some paths with their partition values, and the partition columns.
func (e *Reader) listAsSpark(
	ctx context.Context, paths []string, o sparkOptions, declared []deltalake.Field,
) (files []textFile, keys []deltalake.Field, err error) {
	var all []sparkFile
	for _, at := range paths {
		found, err := e.sparkFiles(ctx, at, o)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, found...)
	}
	if name := o["snapshot"]; name != "" {
		key := sqltext.JSON([]any{paths, o["pathglobfilter"], o["modifiedbefore"], o["modifiedafter"]})
		if e.histories[key] == nil {
			e.histories[key] = &fileHistory{snapshots: map[string]fileSnapshot{}}
		}
		all = e.histories[key].keep(name, all)
	}
	layout := new(FileList)
	for _, f := range all {
		layout.Files = append(layout.Files, deltalake.ObjectInfo{Path: f.below})
	}
	keys = layout.Partitions()
	for i, key := range keys {
		if at := column.FieldIndex(declared, key.Name); at >= 0 {
			keys[i].Type = declared[at].Type
		}
	}
	h := e.folderTable(nil, keys)
	for i, f := range all {
		var p catalog.Partition
		var names []string
		for name, value := range partitionOf(layout.Files[i]) {
			names, p.Values = append(names, name), append(p.Values, *cmp.Or(value, new(hive.NullPartition)))
		}
		if !slices.Equal(names, h.Keys) {
			return nil, nil, fmt.Errorf("%s has the partition columns %q, and the folder has %q: read such files apart",
				f.location, names, h.Keys)
		}
		f.Partition = h.nullable(p)
		if keys != nil || !f.nested {
			files = append(files, f.textFile)
		}
	}
	if len(all) > len(files) {
		e.warnOnce("the files in subfolders of " + paths[0] + " are skipped: recursiveFileLookup reads them")
	}
	return files, keys, nil
}

// warnOnce is for listings, of which each action of a script makes several.
func (e *Reader) warnOnce(text string) {
	if e.lake.Warn != nil && !e.warned[text] {
		e.warned[text] = true
		e.lake.Warn(text)
	}
}

// folderTable returns the columns of a folder as a table that no catalog has. Only its partition values can be used.
func (e *Reader) folderTable(data, keys []deltalake.Field) *hiveTable {
	return &hiveTable{
		Table: &hive.Table{Keys: coldef.Names(keys)}, opener: e.newOpener(),
		fields: slices.Concat(data, keys), keys: keys,
		zone: spark.NewLocalTime(e.printer.Settings.Location()),
	}
}

// sparkFiles lists one path, which must exist but may be empty.
func (e *Reader) sparkFiles(ctx context.Context, at string, o sparkOptions) (files []sparkFile, err error) {
	l, err := e.List(ctx, at)
	isEmpty := errors.As(err, new(*FileError)) || err == nil && len(l.Files) == 0
	switch {
	case isEmpty && (localpath.Exists(at) || l != nil && l.exists && l.depth == 0):
		return nil, nil
	case isEmpty:
		return nil, &FileError{pathNotFound, "Path does not exist: " + objstore.Redact(at)}
	case err != nil:
		return nil, err
	}
	if err := e.keepCommitted(ctx, l); err != nil {
		return nil, err
	}
	if err := e.filterFiles(l, o); err != nil {
		return nil, err
	}
	for _, file := range l.Files {
		parts := strings.Split(file.Path, "/")
		f := sparkFile{below: path.Join(parts[min(l.depth, len(parts)):]...), nested: len(parts) > l.depth+1}
		f.File, f.location = duckscan.ListedFile(l.Store, file, nil), l.location(file)
		switch base := o["basepath"]; {
		case o.has("recursivefilelookup"):
			f.below, f.nested = "", false
		case base != "":
			f.below = strings.TrimPrefix(f.location, strings.TrimSuffix(localpath.Absolute(base), "/")+"/")
			if f.below == f.location {
				return nil, fmt.Errorf("the basePath %s is not a folder above %s", base, f.location)
			}
		}
		files = append(files, f)
	}
	return files, nil
}

// filterFiles applies the options that choose files by their names and times.
func (e *Reader) filterFiles(l *FileList, o sparkOptions) error {
	names, err := compileGlob(cmp.Or(o["pathglobfilter"], "*"))
	if err != nil {
		return err
	}
	l.Files = slices.DeleteFunc(l.Files, func(f deltalake.ObjectInfo) bool {
		return !names.MatchString(path.Base(f.Path))
	})
	for option, side := range map[string]int{"modifiedbefore": -1, "modifiedafter": 1} {
		if o[option] == "" {
			continue
		}
		zone, err := spark.LocalTimeOf(cmp.Or(o["timezone"], e.printer.Settings.Zone, "UTC"))
		if err != nil {
			return err
		}
		limit, ok := zone.ReadText(o[option], deltalake.Of(deltalake.KindTimestamp))
		if !ok {
			return fmt.Errorf("the option %s takes a time such as 2026-01-31T12:00:00, not %q", option, o[option])
		}
		l.Files = slices.DeleteFunc(l.Files, func(f deltalake.ObjectInfo) bool {
			return cmp.Compare(f.Modified.UnixMicro(), limit.Int) != side
		})
	}
	return nil
}
