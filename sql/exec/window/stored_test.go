package window

import (
	"testing"

	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"815d0cbf": pane[string, int64]{},
		"9a35f6e7": sessions{},
		"098163de": rowAt{},
		"63c85931": sessionRow{},
		"7c3af093": dueChange{},
		"61082f3c": dueResult{},
	})
}
