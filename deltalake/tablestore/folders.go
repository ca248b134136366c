package tablestore

import (
	"context"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
)

// Folders returns the names of the folders in dir, which is empty or ends with a slash. Some of them may be empty.
// It takes one request for a page of folders in S3, and elsewhere one for each folder.
func Folders(ctx context.Context, store deltalake.Store, dir string) (names []string, err error) {
	ctx = objstore.WithFolders(ctx)
	for after, more := "", true; more; {
		more = false
		for info, err := range store.List(ctx, dir, after) {
			if err != nil {
				return nil, err
			}
			name, below, isFolder := strings.Cut(strings.TrimPrefix(info.Path, dir), "/")
			if isFolder {
				names = append(names, name)
			}
			if below != "" {
				after, more = dir+name+"0", true // '0' follows the slash, so this skips the rest of the folder
				break
			}
		}
	}
	return slices.Compact(names), nil
}

// HasObjects reports whether the path of any object starts with prefix.
func HasObjects(ctx context.Context, store deltalake.Store, prefix string) (bool, error) {
	for _, err := range store.List(ctx, prefix, "") {
		return err == nil, err
	}
	return false, nil
}
