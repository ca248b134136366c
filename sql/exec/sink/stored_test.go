package sink

import (
	"testing"

	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"bcd3d0b7": upsert{},
		"03aacb41": formerKey{},
		"01fd6bbb": upserter{},
	})
}
