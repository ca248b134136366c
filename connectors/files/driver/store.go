package driver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// listObjects is list for an object store.
func (r *reader) listObjects(ctx context.Context, store *objects) (out []*split, err error) {
	if r.ctx == nil { // the reader is being opened, so Close cannot interrupt it
		defer context.AfterFunc(ctx, store.cancel)()
	}
	all, err := store.Find(r.path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", sourceWho, err)
	}
	for _, f := range all {
		uncommitted := strings.Contains("/"+store.key(f.name), "/"+pendingFolder+"/")
		if r.wanted(f) && !uncommitted && (f.info.Size() > 0 || r.content == wholeFormat) {
			out = append(out, r.newSplit(f))
		}
	}
	if len(out) == 0 && r.watch == 0 && len(r.known) == 0 && !r.mayBeEmpty {
		return nil, fmt.Errorf("%s: no object matches %s: correct the path, or set watch to wait for objects", sourceWho, r.where())
	}
	return out, nil
}

// fetched returns a path on this machine to what in has, which is valid until free is called. It takes over in.
func fetched(in io.ReadCloser, from string) (name string, free func(), err error) {
	f, here := in.(*os.File)
	if !here {
		defer in.Close()
		f, err = tempFile()
		if err != nil {
			return "", nil, err
		}
		if _, err := io.Copy(f, in); err != nil {
			return "", nil, fmt.Errorf("%s: %w", from, errors.Join(err, f.Close()))
		}
	}
	return fmt.Sprintf("/proc/self/fd/%d", f.Fd()), func() { f.Close() }, nil
}
