// Package baskets is the Go job of the retail project. Its code is outside the project, so that it can also be
// submitted alone to any cluster.
package baskets

import (
	"github.com/weirstream/weir/examples/retail/baskets"
	"github.com/weirstream/weir/stream"
)

// Build is the job.
func Build(g *stream.Graph) error { return baskets.Build(g) }
