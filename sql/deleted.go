package sql

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
)

// The virtual columns by which a scan finds a row's bit. DuckDB's file_index is of no use here, because it is
// counted anew when a filter on a partition column skips files.
const (
	scannedFile = "weir: file"
	scannedRow  = "file_row_number"
)

// A dataFile is a file of a table at a path that DuckDB can open.
type dataFile struct {
	path string
	add  *deltalake.AddFile // nil for a file that Weir exported
}

// A parquetScan writes the FROM item that reads data files without their deleted rows.
type parquetScan struct {
	snap    *deltalake.Snapshot
	options string // of read_parquet, each after a comma
	bitmaps string // the folder with one bitmap for each deletion vector that the session has met
}

// of returns the item. Files without a deletion vector are read as they are.
func (p parquetScan) of(ctx context.Context, files []dataFile) (string, error) {
	var whole []string
	var marked []dataFile
	for _, f := range files {
		if f.add == nil || f.add.DeletionVector == nil {
			whole = append(whole, f.path)
		} else {
			marked = append(marked, f)
		}
	}
	plain := fmt.Sprintf("read_parquet(%s, union_by_name = true%s)", literals(whole), p.options)
	if len(marked) == 0 {
		return plain, nil
	}
	live, err := p.live(ctx, marked)
	if len(whole) == 0 {
		return "(" + live + ")", err
	}
	return "(SELECT * FROM " + plain + " UNION ALL BY NAME " + live + ")", err
}

// live returns the query that joins each file with its bitmap and keeps the rows whose bit is clear.
func (p parquetScan) live(ctx context.Context, files []dataFile) (string, error) {
	if err := os.MkdirAll(p.bitmaps, 0o700); err != nil {
		return "", err
	}
	paths, bitmaps, pairs := make([]string, len(files)), make([]string, len(files)), make([]string, len(files))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(8)
	for i, f := range files {
		name := sha256.Sum256([]byte(plain([]any{p.snap.Metadata().ID, f.add.Path, f.add.DeletionVector})))
		paths[i], bitmaps[i] = absolute(f.path), absolute(filepath.Join(p.bitmaps, fmt.Sprintf("%x", name[:16])))
		pairs[i] = "(" + literal(paths[i]) + ", " + literal(bitmaps[i]) + ")"
		g.Go(func() error { return p.store(ctx, f.add, bitmaps[i]) })
	}
	return fmt.Sprintf(`SELECT d.* EXCLUDE (%[1]s) FROM read_parquet(%[2]s, union_by_name = true, filename = %[3]s%[4]s) d
		JOIN (SELECT file, CAST(content AS BIT) AS bits, 8 * octet_length(content) - 1 AS last
			FROM (VALUES %[5]s) pairs(file, bitmap) JOIN read_blob(%[6]s) ON filename = bitmap) v ON v.file = d.%[1]s
		WHERE get_bit(v.bits, CAST(least(d.%[7]s, v.last) AS INTEGER)) = 0`,
		ident(scannedFile), literals(paths), literal(scannedFile), p.options, strings.Join(pairs, ", "), literals(bitmaps), scannedRow), g.Wait()
}

// store writes the bitmap of a file's deletion vector, unless it is there.
func (p parquetScan) store(ctx context.Context, add *deltalake.AddFile, name string) error {
	if exists(name) {
		return nil
	}
	bitmap, err := p.snap.DeletedBitmap(ctx, add)
	if err == nil {
		err = os.WriteFile(name+".part", bitmap, 0o600)
	}
	if err != nil {
		return err
	}
	return os.Rename(name+".part", name)
}
