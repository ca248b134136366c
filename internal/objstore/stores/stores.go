// Package stores is the table of object stores by URL scheme. It links the AWS and Azure clients, so libraries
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
	"github.com/weirstream/weir/internal/objstore/s3"
)

// Openers returns the drivers by scheme, with those of the optional parts that are linked. The map belongs to the
// caller.
func Openers() objstore.Openers {
	o := objstore.Registered()
	o["s3"], o["s3a"], o["gs"] = probing(s3.Open), probing(s3.Open), probing(gcs.Open)
	for _, scheme := range azure.Schemes() {
		o[scheme] = probing(azure.Open)
	}
	return followSecrets(o)
}
