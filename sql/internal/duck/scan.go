package duck

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// ViewOf returns the query for the rows of a version, or of a part of it. Files that DuckDB would misread are first
// exported.
func (db *DB) ViewOf(
	ctx context.Context, table *deltalake.Table, snap *deltalake.Snapshot, only *Part,
) (string, error) {
	adds := snap.AllFiles()
	if only != nil {
		adds = slices.Values(only.Files)
	}
	if err := db.CheckOwned(adds); err != nil {
		return "", err
	}
	spec := snap.FileSpec()
	t := &duckscan.Table{ID: snap.Metadata().ID, Fields: snap.Schema().Fields, Partition: spec.PartitionFields()}
	if mode := snap.Metadata().Configuration["delta.columnMapping.mode"]; mode != "none" {
		t.Mapping = mode
	}
	for a := range adds {
		store, path, err := table.Locate(a)
		if err != nil {
			return "", err
		}
		f := duckscan.File{Store: store, Path: path, Size: a.Size, Modified: a.ModificationTime, Partition: spec.PartitionValues(a)}
		if a.DeletionVector != nil {
			f.Vector = sqltext.JSON(a.DeletionVector)
			f.Deleted = func(ctx context.Context) (deltalake.RowBitmap, error) { return table.ReadVector(ctx, a) }
		}
		t.Files = append(t.Files, f)
	}
	text, err := db.Scanner.Query(ctx, t)
	if !errors.Is(err, duckscan.ErrUnsupported) {
		return text, db.Explain(err)
	}
	name, err := db.exported(ctx, snap, only)
	if err != nil {
		return "", err
	}
	return db.Scanner.Query(ctx, &duckscan.Table{Fields: t.Fields,
		Files: []duckscan.File{{Store: deltalake.NewFolderStore(db.Temp), Path: filepath.Base(name)}}})
}

// A Part of a table is what a WHERE lets through, and perhaps more.
type Part struct {
	Files []*deltalake.AddFile
	Where *deltalake.Expr
	Name  string // that of no other part of the version
}

const exportPrefix = "export-"

// ForgetFiles deletes the links and copies that ViewOf has made. Its earlier results no longer run.
func (db *DB) ForgetFiles() error {
	files, err := os.ReadDir(db.Temp)
	for _, f := range files {
		if strings.HasPrefix(f.Name(), exportPrefix) {
			err = errors.Join(err, os.Remove(filepath.Join(db.Temp, f.Name())))
		}
	}
	return errors.Join(err, db.Scanner.Reset())
}

// exported writes a version, or a part of it, to one file of the session.
func (db *DB) exported(ctx context.Context, snap *deltalake.Snapshot, only *Part) (string, error) {
	sum := sha256.Sum256(fmt.Append(nil, snap.Fingerprint()))
	name := filepath.Join(db.Temp, fmt.Sprintf("%s%x.parquet", exportPrefix, sum))
	if localpath.Exists(name) {
		return name, nil
	}
	var o deltalake.ScanOptions
	if only != nil {
		o.Filter = only.Where
		if name = strings.TrimSuffix(name, ".parquet") + "-" + only.Name + ".parquet"; localpath.Exists(name) {
			return name, nil
		}
	}
	f, err := os.Create(name + ".part")
	if err != nil {
		return "", err
	}
	_, err = snap.Export(ctx, f, o)
	if e := f.Close(); err == nil {
		err = e
	}
	if err == nil {
		err = os.Rename(name+".part", name)
	}
	return name, err
}
