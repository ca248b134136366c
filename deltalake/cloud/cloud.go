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

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	_ "github.com/weirstream/weir/internal/objstore/hdfs" // registers an optional part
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
	return urlstore.Open(ctx, uri)
}
