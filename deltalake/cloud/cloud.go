// Package cloud opens the stores of Delta tables by URI: folders (a path or
// file://), S3 and what speaks its protocol (s3://, s3a://), Google Cloud Storage
// (gs://) and Azure Blob Storage (az://, abfss:// and Azure's other schemes).
//
// Concurrency: stores are safe for concurrent use, also by several processes on
// the same table: put-if-absent is the server's conditional write.
//
// Durability: that of the folder (synced files) or of the object store.
package cloud

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/stores"
)

// Open returns the store whose root is the table at uri:
//
//	path, file:///path
//	s3://bucket/path
//	gs://bucket/path
//	hdfs://namenode:8020/path
//	az://container/path, abfss://container@account.dfs.core.windows.net/path
//
// Options such as endpoint, region, anonymous, account or part_bytes stand in the
// query, under delta-rs's names too; docs/reference/delta-tables.md lists them. Credentials come
// from the environment that AWS's, Google's and Azure's own tools read, where the
// query has none. It makes no request. Other schemes are refused by name.
func Open(ctx context.Context, uri string) (deltalake.Store, error) {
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
	openers := stores.Openers()
	if openers[scheme] == nil {
		return nil, fmt.Errorf("deltalake/cloud: scheme %q of %s is not supported, use a path, file://, s3://, gs://, az://, abfss:// or hdfs://", scheme, uri)
	}
	s, err := openers.Open(ctx, uri)
	if err != nil {
		return nil, fmt.Errorf("deltalake/cloud: %w", err)
	}
	return stores.ForTable(s, objstore.Backoff{}), nil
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
