// Package urlstore opens the stores of Delta tables for Weir's own packages. Unlike the public package cloud, it links
// no optional store: the program decides about those.
//
// Concurrency and durability: those of the store.
package urlstore

import (
	"context"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/objstore/stores"
)

// Open returns the store whose root is the table at uri, as cloud.Open describes it.
func Open(ctx context.Context, uri string) (deltalake.Store, error) {
	return tablestore.Open(ctx, stores.Openers(), uri)
}
