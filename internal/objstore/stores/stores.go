// Package stores is the table of object stores by URL scheme. It links the AWS, Azure and HDFS clients, so libraries
// take an objstore.Openers from their caller instead of importing it.
//
// Concurrency: the stores are safe for concurrent use.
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
