package clockfilter

import (
	"testing"

	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"416b5bdd": period{},
		"0c4b5835": schedule{},
		"ad6c4a16": arrivalTimes{},
	})
}
