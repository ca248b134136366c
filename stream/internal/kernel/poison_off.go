//go:build !invariants

package kernel

import "github.com/weirstream/weir/stream/spi"

// poison does nothing: see the build with tag invariants.
func poison(spi.Batch, int, bool) {}
