package audit

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
)

const (
	dir          = "_audit/"
	batchSuffix  = ".jsonl"
	mergedSuffix = ".jsonl.gz"

	parallelRequests = 32
)

type file = deltalake.ObjectInfo

// pathAt returns how the path of a batch begins whose last entry has a time.
func pathAt(t time.Time) string { return dir + t.UTC().Format("2006-01-02/150405.000") }

func dayOf(name string) string { return path.Base(path.Dir(name)) }

// list returns the files that may have entries from one time to another, which may be zero.
func list(ctx context.Context, store deltalake.Store, since, until time.Time) (files []file, _ error) {
	lastDay := dayOf(pathAt(until.Add(-1)))
	for f, err := range store.List(ctx, dir, pathAt(since)) {
		if err != nil || !until.IsZero() && dayOf(f.Path) > lastDay {
			return files, err
		}
		if strings.HasSuffix(f.Path, batchSuffix) || strings.HasSuffix(f.Path, mergedSuffix) {
			files = append(files, f)
		}
	}
	return files, nil
}

// firstOf returns the first files, until they reach a number or a size.
func firstOf(files []file, count int, size int64) []file {
	n := 0
	for ; n < min(count, len(files)) && size > 0; n++ {
		size -= files[n].Size
	}
	return files[:n]
}

// forEach makes a request for every file, and returns the first error.
func forEach(files []file, request func(i int, path string) error) error {
	var g errgroup.Group
	g.SetLimit(parallelRequests)
	for i, f := range files {
		g.Go(func() error { return request(i, f.Path) })
	}
	return g.Wait()
}

// readFiles returns the lines of each file. With an error, it returns those that it could read.
func readFiles(ctx context.Context, store deltalake.Store, files []file) ([][]byte, error) {
	texts := make([][]byte, len(files))
	return texts, forEach(files, func(i int, path string) error {
		stored, err := store.Get(ctx, path)
		if err != nil || !strings.HasSuffix(path, mergedSuffix) {
			texts[i] = stored
			return err
		}
		r, err := gzip.NewReader(bytes.NewReader(stored))
		if err == nil {
			texts[i], err = io.ReadAll(r)
		}
		if err != nil {
			return fmt.Errorf("%s is damaged: %w", path, err)
		}
		return nil
	})
}
