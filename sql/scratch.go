package sql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"cmp"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/rangecache"
	"os"
)

const defaultCacheBytes = 2 << 30

// NewCache returns a cache for Options.Cache in the folder Options.Temp. A size of 0 means 2 GiB, or a quarter of the
// free space if that is less.
func NewCache(temp string, size int64) (*rangecache.Cache, error) {
	temp = cmp.Or(temp, os.TempDir())
	var disk syscall.Statfs_t
	if err := syscall.Statfs(temp, &disk); err != nil {
		return nil, fmt.Errorf("the temporary folder %s: %w", temp, err)
	}
	return rangecache.New(temp, cmp.Or(size, min(defaultCacheBytes, int64(disk.Bavail)*int64(disk.Bsize)/4)))
}

// scratch is what a session keeps on the local disk. None of it outlives the process.
type scratch struct {
	folder  *child.Folder
	cache   *rangecache.Cache // nil if the session shares one
	scanner *duckscan.Scanner
}

// create makes the folder, and returns its path.
func (c *scratch) create(parent string) (path string, err error) {
	if c.folder, err = child.NewFolder(parent, "weir-sql-"); err != nil {
		return "", err
	}
	return c.folder.Path, nil
}

// connect makes the scanner. cache may be nil.
func (c *scratch) connect(ctx context.Context, conn *sql.Conn, cache *rangecache.Cache, reaches func(string) bool, warn func(string)) (err error) {
	if cache == nil {
		if c.cache, err = NewCache(c.folder.Path, 0); err != nil {
			return err
		}
	}
	c.scanner, err = duckscan.New(ctx, conn, duckscan.Options{Dir: filepath.Join(c.folder.Path, "files"), Reaches: reaches, Cache: cmp.Or(cache, c.cache), Warn: warn})
	return err
}

func (c *scratch) close() (err error) {
	if c.scanner != nil {
		err = c.scanner.Close()
	}
	if c.cache != nil {
		err = errors.Join(err, c.cache.Close())
		c.cache = nil
	}
	return errors.Join(err, c.folder.Close())
}
