// Package stores is the table of object stores by URL scheme. It also lends any of them
// to package deltalake, which has a small interface of its own.
//
// Concurrency: a table's store may be called from any goroutine, an ObjectWriter of it
// from one.
//
// Durability: that of the object store.
package stores

import (
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/azure"
	"github.com/weirstream/weir/internal/objstore/gcs"
	"github.com/weirstream/weir/internal/objstore/hdfs"
	"github.com/weirstream/weir/internal/objstore/s3"
)

// Openers returns the drivers by scheme. The map belongs to the caller. HDFS needs no probe, because it has no
// condition to ignore: it creates an object by a rename.
func Openers() objstore.Openers {
	o := objstore.Openers{"s3": probing(s3.Open), "s3a": probing(s3.Open), "gs": probing(gcs.Open), "hdfs": hdfs.Open}
	for _, scheme := range azure.Schemes() {
		o[scheme] = probing(azure.Open)
	}
	return followSecrets(o)
}
