package tablestore

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
)

// An Opener returns the store whose root is at a path or URL, as cloud.Open does.
type Opener func(ctx context.Context, uri string) (deltalake.Store, error)

// NewOpener returns an Opener for local folders and the given object stores.
func NewOpener(stores objstore.Openers) Opener {
	return func(ctx context.Context, uri string) (deltalake.Store, error) { return Open(ctx, stores, uri) }
}

// Open calls o. A nil Opener opens only local folders.
func (o Opener) Open(ctx context.Context, uri string) (deltalake.Store, error) {
	if o == nil {
		return Open(ctx, nil, uri)
	}
	return o(ctx, uri)
}

// Open returns the store whose root is at uri, which is a path, a file URI, or a URL with a scheme of stores. It makes
// no request.
func Open(ctx context.Context, stores objstore.Openers, uri string) (deltalake.Store, error) {
	if rest, ok := strings.CutPrefix(uri, "file:"); ok && strings.HasPrefix(rest, "/") {
		path := filePath(rest)
		if path == "" {
			return nil, fmt.Errorf("deltalake/cloud: %s names a host or a path that is not absolute, write file:///path", uri)
		}
		return deltalake.NewFolderStore(filepath.FromSlash(path)), nil
	}
	scheme, _, ok := strings.Cut(uri, "://")
	if !ok {
		return deltalake.NewFolderStore(uri), nil
	}
	if stores[scheme] == nil {
		return nil, fmt.Errorf("deltalake/cloud: scheme %q of %s is not supported, use a path, file://, s3://, gs://, az://, abfss:// or hdfs://", scheme, uri)
	}
	s, err := stores.Open(ctx, uri)
	if err != nil {
		return nil, fmt.Errorf("deltalake/cloud: %w", err)
	}
	return Adapt(s, objstore.Backoff{}), nil
}

// filePath is the folder that a file URI without its scheme names, "" when that is on
// another host. Escapes are undone, unless a folder has the very name: Hadoop's tools
// do not escape.
func filePath(rest string) string {
	path := rest
	if host, ok := strings.CutPrefix(rest, "//"); ok {
		if path = strings.TrimPrefix(host, "localhost"); !strings.HasPrefix(path, "/") {
			return ""
		}
	}
	if plain, err := url.PathUnescape(path); err == nil && plain != path {
		if _, err := os.Stat(filepath.FromSlash(path)); err != nil {
			return plain
		}
	}
	return path
}
