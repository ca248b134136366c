package changelog_test

import (
	"testing"

	"github.com/weirstream/weir/sql/exec/changelog"
	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"8b2e9fe5": changelog.Normalizer{},
	})
}
