package external

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/prune"
	"github.com/weirstream/weir/sql/internal/result"
)

// A hiveTable reads a Parquet, CSV or JSON table of the metastore for one statement.
type hiveTable struct {
	*hive.Table
	opener
	fields, keys []deltalake.Field // keys are the last of fields
	zone         *spark.LocalTime  // of timestamps in partition values
}

func newHiveTable(e *Reader, t *hive.Table) (*hiveTable, error) {
	fields, err := t.Columns()
	if err != nil {
		return nil, err
	}
	zone := spark.NewLocalTime(e.printer.Settings.Location())
	return &hiveTable{t, e.newOpener(catalog.Select), fields, fields[len(fields)-len(t.Keys):], zone}, nil
}

// fileFields returns the columns that the files have, all nullable.
func (h *hiveTable) fileFields() (fields []deltalake.Field) {
	for _, f := range without(h.fields, h.keys) {
		fields = append(fields, deltalake.Col(f.Name, f.Type))
	}
	return fields
}

// An opener opens the folders in which a statement needs some rights.
type opener struct {
	e       *Reader
	need    []catalog.Right
	options string                     // of URLs, with the question mark
	stores  map[string]deltalake.Store // by bucket
}

func (e *Reader) newOpener(need ...catalog.Right) opener {
	return opener{e: e, need: need, stores: map[string]deltalake.Store{}}
}

// A folder is a location that a session may use.
type folder struct {
	location string
	store    deltalake.Store
	prefix   string // within store
}

// mayUseFolder refuses a location where the session lacks some rights. Any file can be read as text, so a CSV table
// that somebody else has registered must not reach the user's local files.
func (e *Reader) mayUseFolder(ctx context.Context, location string, text bool, need ...catalog.Right) error {
	l := e.lake
	if strings.Contains(location+"/", "/../") || strings.Contains(location, "?") {
		return result.Refused("a location has .. or options: register the table with a plain path or URL")
	}
	if err := l.MayUseFiles(ctx, location, need...); err != nil {
		return err
	}
	rest, inside := strings.CutPrefix(location+"/", catalog.Canonical(l.Root)+"/")
	top, below, _ := strings.Cut(rest, "/")
	switch {
	case inside && (top == "" || top[0] == '_' || top[0] == '.'):
		return result.Refused("%s has the lake's own files, which no statement reads or writes", location)
	case inside:
		names, err := l.Catalog(ctx)
		if err != nil {
			return err
		}
		if _, err := names.Table(ctx, catalog.Default, top); err == nil { // the folder may be that of a table
			return cmp.Or(l.May(ctx, []string{top}, need...), l.MayIn(ctx, top, need...))
		}
		if table, _, _ := strings.Cut(below, "/"); l.MayIn(ctx, top, need...) != nil {
			if e, err := names.Table(ctx, top, table); err == nil && e.Managed { // its grants cover its own folder
				return l.May(ctx, []string{top, table}, need...)
			}
		}
		return l.MayIn(ctx, top, need...)
	case l.Confined:
		return result.Refused("%s is outside the lake, and this server uses only the lake", location)
	case text && path.IsAbs(location) && !e.db.Reaches(location):
		return duck.NotAllowed(location)
	}
	return nil
}

// open returns the folder at a location. That is a path of Hadoop's, in which a percent sign stands for itself.
func (o opener) open(ctx context.Context, location string, text bool) (f folder, err error) {
	f.location = catalog.Canonical(location)
	if err := o.e.mayUseFolder(ctx, f.location, text, o.need...); err != nil {
		return f, err
	}
	if path.IsAbs(f.location) {
		if localpath.Exists(f.location) && !localpath.IsFolder(f.location) {
			return f, fmt.Errorf("%s is a file: name a folder", f.location)
		}
		f.store = deltalake.NewFolderStore(f.location)
		return f, nil
	}
	parts := strings.SplitAfterN(f.location+"/", "/", 4)
	if len(parts) < 4 {
		return f, fmt.Errorf("the location %s names no bucket", location)
	}
	bucket := strings.Join(parts[:3], "")
	if o.stores[bucket] == nil {
		uri, _ := o.e.lake.Reach(bucket + o.options)
		o.stores[bucket], err = urlstore.Open(ctx, uri)
	}
	f.store, f.prefix = o.stores[bucket], parts[3]
	return f, err
}

// dataFiles lists the files at any depth, except empty ones and those that writers hide, such as _SUCCESS.
func (f folder) dataFiles(ctx context.Context) (files []deltalake.ObjectInfo, err error) {
	for info, err := range f.store.List(ctx, f.prefix, "") {
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(info.Path, f.prefix)
		if strings.HasPrefix(name, "_delta_log/") {
			return nil, fmt.Errorf("%s has a Delta table, whose files include deleted rows: register it with USING DELTA", f.location)
		}
		if info.Size > 0 && !hiddenFile.MatchString(name) {
			files = append(files, info)
		}
	}
	return files, nil
}

// discover returns a partition for each folder of the table that has data files.
func (h *hiveTable) discover(ctx context.Context) (found []catalog.Partition, err error) {
	root, err := h.open(ctx, h.Location, false)
	if err != nil {
		return nil, err
	}
	files, err := root.dataFiles(ctx)
	folders := map[string]string{} // by the name of their partition
	for _, file := range files {
		dir := path.Dir(strings.TrimPrefix(file.Path, root.prefix))
		values, err := h.PartitionValues(dir)
		if err != nil {
			return nil, fmt.Errorf("%w: move %s away, or use ALTER TABLE … ADD PARTITION", err, file.Path)
		}
		switch name := h.PartitionName(values); folders[name] {
		case "":
			folders[name] = dir
			found = append(found, catalog.Partition{Values: values, Location: strings.TrimSuffix(h.Location, "/") + "/" + dir})
		case dir:
		default:
			return nil, fmt.Errorf("the folders %s and %s are the same partition: merge them", folders[name], dir)
		}
	}
	return found, err
}

func (h *hiveTable) partitions(ctx context.Context) ([]catalog.Partition, error) {
	switch {
	case len(h.Keys) == 0:
		return []catalog.Partition{{Location: h.Location}}, nil
	case h.ListsPartitions():
		return h.Partitions(ctx, nil)
	}
	return h.discover(ctx)
}

// nullable returns the values of a partition as a Delta log would have them.
func (h *hiveTable) nullable(p catalog.Partition) []*string {
	values := make([]*string, len(p.Values))
	for i, v := range p.Values {
		if t := h.keys[i].Type; t.Kind == column.KindTimestamp && !h.e.printer.Settings.InUTC() {
			if at, ok := h.zone.ReadText(v, t); ok {
				v = time.UnixMicro(at.Int).UTC().Format(time.RFC3339Nano)
			}
		}
		if v != hive.NullPartition {
			values[i] = &v
		}
	}
	return values
}

// typed returns a row for each partition. It refuses a value that does not fit its column.
func (h *hiveTable) typed(partitions []catalog.Partition) (*deltalake.Batch, error) {
	b := column.NewBatch(&deltalake.Schema{Fields: h.keys})
	b.Len = len(partitions)
	for _, p := range partitions {
		for i, value := range h.nullable(p) {
			if deltalake.ParsePartitionValue(b.Columns[i], value) != nil {
				return nil, fmt.Errorf("in the partition %s, %s is not of type %s", h.PartitionName(p.Values), h.Keys[i], h.keys[i].Type)
			}
		}
	}
	return b, nil
}

// prune returns the partitions that may have rows for a predicate.
func (h *hiveTable) prune(all []catalog.Partition, where Predicate) (some []catalog.Partition, err error) {
	b, err := h.typed(all)
	if err != nil {
		return nil, err
	}
	e := where(b.Schema)
	if e == nil || len(all) == 0 {
		return all, nil
	}
	if e, err = e.Bind(b.Schema); err != nil {
		return all, nil // DuckDB may still accept the comparison
	}
	rows, err := e.Matches(b)
	for _, i := range rows {
		some = append(some, all[i])
	}
	return some, err
}

// A hiveScan is the files of a table that have one format.
type hiveScan struct {
	duckscan.Table
	CSV    *hive.CSV // nil for Parquet and JSON
	isText bool
	texts  []textFile // Files, if they are text
}

func (h *hiveTable) query(ctx context.Context, scan *hiveScan) (string, error) {
	if scan.texts != nil && scan.CSV == nil {
		return h.jsonQuery(ctx, scan.texts)
	}
	if scan.texts != nil {
		return h.csvQuery(ctx, scan.CSV, scan.texts)
	}
	text, err := h.e.db.Scanner.Query(ctx, &scan.Table)
	return text, h.e.db.Explain(err)
}

// scanOf returns the scan, without files, for the format of a partition.
func (h *hiveTable) scanOf(ctx context.Context, p catalog.Partition) (*hiveScan, error) {
	csv, err := h.Format(ctx, p)
	for _, f := range h.fields[:len(h.fields)-len(h.keys)] {
		if csv != nil && (!f.Type.Primitive() || f.Type.Kind == column.KindBinary) {
			return nil, fmt.Errorf("weir sql does not read the column %s of type %s from text files: store the table as Parquet", f.Name, f.Type)
		}
	}
	table := duckscan.Table{ID: h.Location, Fields: h.fields, Partition: h.keys, Untyped: true}
	return &hiveScan{Table: table, CSV: csv, isText: csv != nil || strings.EqualFold(h.Provider(), "json")}, err
}

// scans lists the files of some partitions, and groups them by their format.
func (h *hiveTable) scans(ctx context.Context, partitions []catalog.Partition) (_ map[string]*hiveScan, err error) {
	byFormat := map[string]*hiveScan{}
	folders, files := make([]folder, len(partitions)), make([][]deltalake.ObjectInfo, len(partitions))
	for i, p := range partitions {
		if byFormat[string(p.Format)] == nil {
			if byFormat[string(p.Format)], err = h.scanOf(ctx, p); err != nil {
				return nil, err
			}
		}
		if folders[i], err = h.open(ctx, p.Location, byFormat[string(p.Format)].isText); err != nil {
			return nil, err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for i, f := range folders {
		g.Go(func() (err error) {
			files[i], err = f.dataFiles(ctx)
			return err
		})
	}
	err = g.Wait()
	for i, p := range partitions {
		t, f := byFormat[string(p.Format)], folders[i]
		for _, file := range files[i] {
			if name := strings.TrimPrefix(file.Path, f.prefix); strings.Contains(name, "/") {
				return nil, fmt.Errorf("%s has files in the subfolder %s: declare the table with PARTITIONED BY, or move them up", f.location, path.Dir(name))
			}
			listed := duckscan.ListedFile(f.store, file, h.nullable(p))
			t.Files = append(t.Files, listed)
			if t.isText {
				t.texts = append(t.texts, textFile{File: listed, location: f.location + "/" + path.Base(file.Path)})
			}
		}
	}
	return byFormat, err
}

// A Predicate returns a condition on some columns that all wanted rows satisfy, or nil if it knows none.
type Predicate func(*deltalake.Schema) *deltalake.Expr

// HiveQuery returns a query for the partitions of a table that a predicate needs, and how much it reads.
func (e *Reader) HiveQuery(
	ctx context.Context, table *hive.Table, where Predicate,
) (text string, read prune.Scan, err error) {
	h, err := newHiveTable(e, table)
	if err != nil {
		return "", read, err
	}
	all, err := h.partitions(ctx)
	if err != nil {
		return "", read, err
	}
	some, err := h.prune(all, where)
	if err != nil {
		return "", read, err
	}
	scans, err := h.scans(ctx, some)
	if err == nil && len(scans) == 0 {
		scans[""], err = h.scanOf(ctx, catalog.Partition{})
	}
	if err != nil {
		return "", read, fmt.Errorf("table %s: %w", h, err)
	}
	var parts []string
	read = prune.Scan{Files: len(some), Of: len(all), Partitions: true}
	for _, format := range slices.Sorted(maps.Keys(scans)) {
		text, queryErr := h.query(ctx, scans[format])
		parts, err = append(parts, text), cmp.Or(err, queryErr)
		for _, f := range scans[format].Files {
			read.Bytes += f.Size
		}
	}
	if err != nil {
		return "", read, fmt.Errorf("table %s: %w", h, err)
	}
	return strings.Join(parts, " UNION ALL "), read, nil
}
