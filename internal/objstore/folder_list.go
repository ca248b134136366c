package objstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"

	"github.com/weirstream/weir/internal/keywalk"
)

// List implements Store. Symbolic links to folders are not followed.
func (f *Folder) List(ctx context.Context, prefix, startAfter string, limit int) ([]Info, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if limit <= 0 {
		limit = localPage
	}
	if i := strings.LastIndexByte(prefix, '/'); i >= 0 && CheckKey(prefix[:i]) != nil {
		return nil, nil // no key begins so
	}
	var page []Info
	open := func(dir string) (*os.File, error) { return f.openToList(ctx, dir) }
	for e, err := range keywalk.Files(open, prefix, startAfter) {
		var fi fs.FileInfo
		if err == nil {
			fi, err = e.Info()
		}
		if err == nil && fi.Mode()&fs.ModeSymlink != 0 {
			fi, err = f.root.Stat(e.Key)
		}
		switch {
		case errors.Is(err, fs.ErrNotExist): // deleted since
		case err != nil:
			return nil, fmt.Errorf("objstore: list %s: %w", path.Join(f.name, prefix), err)
		case fi.Mode().IsRegular() && Listable(ctx, e.Key, fi.Size(), CheckKey):
			page = append(page, fileInfo(e.Key, fi))
		}
		if len(page) == limit {
			break
		}
	}
	return page, nil
}

// openToList opens a folder. It returns fs.ErrNotExist for the folder of unfinished objects, and for a path that is an
// object or lies below one.
func (f *Folder) openToList(ctx context.Context, dir string) (*os.File, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if dir == tempDir+"/" {
		return nil, fs.ErrNotExist
	}
	d, err := f.root.OpenFile(path.Clean(dir), os.O_RDONLY|syscall.O_DIRECTORY, 0) // "." for the root
	if errors.Is(err, syscall.ENOTDIR) {
		return nil, fs.ErrNotExist
	}
	return d, err
}
