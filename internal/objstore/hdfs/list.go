package hdfs

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

const (
	// pageSize is large because each page reads its folders in full: HDFS sorts names in another order than keys.
	pageSize = 100_000
	// abandonedAfter is the age at which a temporary file is taken for that of a killed process.
	abandonedAfter = 7 * 24 * time.Hour
)

// List implements objstore.Store.
func (s *Store) List(ctx context.Context, prefix, startAfter string, limit int) ([]objstore.Info, error) {
	if err := check(ctx); err != nil {
		return nil, err
	}
	dir, _ := path.Split(prefix)
	if dir != "" && objstore.CheckKey(dir[:len(dir)-1]) != nil {
		return nil, nil
	}
	if limit <= 0 {
		limit = pageSize
	}
	l := lister{store: s, prefix: prefix, after: startAfter, limit: limit}
	if err := l.walk(ctx, dir); err != nil {
		return nil, err
	}
	return l.page, nil
}

type lister struct {
	store         *Store
	prefix, after string
	limit         int
	page          []objstore.Info
}

// walk adds the objects below dir, which is empty or ends with a slash.
func (l *lister) walk(ctx context.Context, dir string) error {
	children, err := l.store.children(ctx, dir)
	for _, key := range slices.Sorted(maps.Keys(children)) {
		switch fi := children[key]; {
		case err != nil || len(l.page) == l.limit:
			return err
		case !strings.HasPrefix(key, l.prefix):
		case fi.IsDir() && (key > l.after || strings.HasPrefix(l.after, key)):
			err = l.walk(ctx, key)
		case key > l.after && objstore.Listable(ctx, key, fi.Size(), objstore.CheckKey):
			l.page = append(l.page, infoOf(key, fi))
		}
	}
	return err
}

// children returns the entries of a folder by key. That of a subfolder ends with a slash.
func (s *Store) children(ctx context.Context, dir string) (map[string]fs.FileInfo, error) {
	if err := check(ctx); err != nil {
		return nil, err
	}
	children := map[string]fs.FileInfo{}
	err := s.do(ctx, "list", dir, func(c *connection) error {
		f, err := c.Open(s.path(dir))
		if err != nil || !f.Stat().IsDir() {
			return c.lookupError(s.path(dir), err)
		}
		entries, err := f.Readdir(0)
		for _, fi := range entries {
			switch key := dir + strings.ReplaceAll(fi.Name(), storedColon, ":"); {
			case fi.IsDir():
				children[key+"/"] = fi
			case !strings.HasPrefix(fi.Name(), tempPrefix):
				children[key] = fi
			case s.written.Load() && clock.Wall().Now().Sub(fi.ModTime()) > abandonedAfter:
				_ = c.Remove(s.path(key)) // the next listing tries again
			}
		}
		return c.classify(err)
	})
	if errors.Is(err, objstore.ErrNotFound) {
		return nil, nil
	}
	return children, err
}
