package source

import (
	"testing"

	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"32dd9fa2": liveKey{},
		"356424de": bucketActor{},
	})
}
