package sql

import (
	"context"
	"crypto/sha256"
	"fmt"
	"iter"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/ducksql"
)

// viewOf returns the query that gives the rows of a version. DuckDB reads data files
// itself where each holds the table's columns under their names;
// another version is first written to one such file. With a part, nothing else need be there.
func (s *Session) viewOf(ctx context.Context, store deltalake.Store, snap *deltalake.Snapshot, only *part) (string, error) {
	fields := snap.Schema().Fields
	var cols, none []string
	types := map[string]string{}
	for _, f := range fields {
		t := ducksql.TypeName(f.Type)
		types[f.Name] = t
		cols = append(cols, ident(f.Name))
		none = append(none, fmt.Sprintf("CAST(NULL AS %s) AS %s", t, ident(f.Name)))
	}
	empty := fmt.Sprintf("SELECT %s WHERE false", strings.Join(none, ", "))
	adds := snap.AllFiles()
	if only != nil {
		adds = slices.Values(only.files)
	}
	if snap.NumFiles() == 0 || only != nil && len(only.files) == 0 {
		return empty, nil
	}
	files, hive, ok, err := s.files(ctx, store, snap, adds)
	if err != nil {
		return "", err
	}
	options := ", hive_partitioning = false"
	if !ok {
		if err := s.owned(adds); err != nil {
			return "", err
		}
		if files, err = s.exported(ctx, snap, only); err != nil {
			return "", err
		}
	} else if len(hive) > 0 {
		of := make([]string, len(hive))
		for i, name := range hive {
			of[i] = literal(name) + ": " + literal(types[name])
		}
		options = ", hive_partitioning = true, hive_types = {" + strings.Join(of, ", ") + "}"
	}
	all, err := parquetScan{snap, options, filepath.Join(s.temp, "deleted")}.of(ctx, files)
	if err != nil {
		return "", err
	}
	r := &shape{}
	if err := s.answer(ctx, query{text: "SELECT * FROM " + all + " LIMIT 0"}, r); err != nil {
		return "", err
	}
	for _, f := range fields {
		if !slices.Contains(r.cols, Column{f.Name, spelled(types[f.Name])}) {
			// Files from before a column was added, or from before its type was widened.
			return fmt.Sprintf("SELECT %s FROM (%s UNION ALL BY NAME SELECT * FROM %s)", strings.Join(cols, ", "), empty, all), nil
		}
	}
	return fmt.Sprintf("SELECT %s FROM %s", strings.Join(cols, ", "), all), nil
}

// spelled is a type as results name it.
func spelled(of string) string { return strings.ReplaceAll(of, ", ", ",") }

// files returns the data files of a version as local paths, and the partition columns,
// whose values the paths tell. ok is false where the files do not tell all.
func (s *Session) files(ctx context.Context, store deltalake.Store, snap *deltalake.Snapshot, adds iter.Seq[*deltalake.AddFile]) (files []dataFile, hive []string, ok bool, err error) {
	if mode := snap.Metadata().Configuration["delta.columnMapping.mode"]; mode != "" && mode != "none" {
		return nil, nil, false, nil
	}
	hive = snap.Metadata().PartitionColumns
	for _, f := range snap.FileSpec().PartitionFields() {
		if f.Type.Kind == column.KindBinary {
			return nil, nil, false, nil // a path's text is no bytes to DuckDB
		}
	}
	var paths []string
	var bytes int64
	hidden := snap.Schema().Index(scannedRow) >= 0 || snap.Schema().Index(scannedFile) >= 0 // by the table's own columns
	for a := range adds {
		p, err := url.PathUnescape(a.Path)
		if err != nil || a.DeletionVector != nil && hidden || strings.Contains(p, "://") || strings.HasPrefix(p, "/") || !tells(p, hive, a.PartitionValues) {
			return nil, nil, false, nil
		}
		paths, files, bytes = append(paths, p), append(files, dataFile{add: a}), bytes+a.Size
	}
	if folder, ok := store.(*deltalake.FolderStore); ok && s.reaches(folder.Root()) {
		for i, p := range paths {
			paths[i] = filepath.Join(folder.Root(), filepath.FromSlash(p))
		}
	} else if paths, err = s.copies.of(ctx, store, snap.Metadata().ID, paths, bytes); err != nil {
		return nil, nil, false, err
	}
	for i, p := range paths {
		files[i].path = p
	}
	return files, hive, true, nil
}

// tells reports whether a path says the value of every partition column, as Hive does.
func tells(path string, columns []string, values map[string]*string) bool {
	parts := strings.Split(path, "/")
	parts = parts[:len(parts)-1]
	if len(parts) != len(columns) {
		return false
	}
	for i, name := range columns {
		key, value, ok := strings.Cut(parts[i], "=")
		if text, err := url.PathUnescape(value); !ok || err != nil || !strings.EqualFold(key, name) {
			return false
		} else if v := values[name]; v == nil && text != "__HIVE_DEFAULT_PARTITION__" || v != nil && text != *v {
			return false
		}
	}
	return true
}

// A part of a table is what a WHERE lets through, and perhaps more.
type part struct {
	files []*deltalake.AddFile
	where *deltalake.Expr
	name  string // that of no other part of the version
}

// exported writes a version, or a part of it, to one file of the session.
func (s *Session) exported(ctx context.Context, snap *deltalake.Snapshot, only *part) (files []dataFile, err error) {
	name := filepath.Join(s.temp, fmt.Sprintf("%x.parquet", sha256.Sum256(fmt.Append(nil, snap.Fingerprint()))))
	if exists(name) {
		return []dataFile{{path: name}}, nil
	}
	var o deltalake.ScanOptions
	if only != nil {
		o.Filter = only.where
		if name = strings.TrimSuffix(name, ".parquet") + "-" + only.name + ".parquet"; exists(name) {
			return []dataFile{{path: name}}, nil
		}
	}
	f, err := os.Create(name + ".part")
	if err != nil {
		return nil, err
	}
	_, err = snap.Export(ctx, f, o)
	if e := f.Close(); err == nil {
		err = e
	}
	if err == nil {
		err = os.Rename(name+".part", name)
	}
	return []dataFile{{path: name}}, err
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
