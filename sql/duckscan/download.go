package duckscan

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/lazyfile"
)

// downloadChunk is the size of the requests that download a whole file.
const downloadChunk = 16 << 20

// checkLazyFiles has DuckDB read a lazy file.
func (s *Scanner) checkLazyFiles(ctx context.Context) error {
	var empty bytes.Buffer
	schema := deltalake.NewSchema(deltalake.Col("n", deltalake.Of(deltalake.KindLong)))
	if _, err := deltalake.WriteParquet(&empty, schema, deltalake.Batches()); err != nil {
		return err
	}
	if err := os.MkdirAll(s.opts.Dir, 0o700); err != nil {
		return err
	}
	path := filepath.Join(s.opts.Dir, "check.parquet")
	return lazyfile.Check(path, empty.Bytes(), func() error { // the query fails on a file of zeros
		_, err := s.conn.ExecContext(ctx, "FROM read_parquet(?, hive_partitioning = false)", path)
		return err
	})
}

// download copies a whole file to a path, in place of a lazy file.
func (s *Scanner) download(f File, path string) error {
	if !s.warned && s.opts.Warn != nil {
		s.warned = true
		s.opts.Warn("data files are downloaded whole, which takes more time and temporary space: " + s.notLazy.Error())
	}
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	from, buffer := &object{File: f}, make([]byte, min(f.Size, downloadChunk))
	for off := int64(0); off < f.Size && err == nil; off += downloadChunk {
		chunk := buffer[:min(f.Size-off, downloadChunk)]
		if err = from.fetch(s.context(), chunk, off); err == nil {
			_, err = to.Write(chunk)
		}
	}
	if err := errors.Join(err, to.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
