package sqlstate

import (
	"testing"

	"github.com/weirstream/weir/test/rig/plantest"
)

// The tests of what the old layouts mean run whole operators, in the packages join and aggregate.
func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"fffaf278": timedState{},
		"342d1242": releasedBuffer{},
		"3aef1666": rangeState{},
		"3cce8fda": releasedTotal{},
	})
}
