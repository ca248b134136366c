package join

import (
	"testing"

	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"96500c9c": pair{},
		"ef8198e3": timedInput{},
		"e2a5bbc0": keyedVersion{},
		"c6d864cb": sidedRow{},
		"727feb27": windowRows{},
		"11e0159a": openJoiner{},
		"d9e39cc6": countedRow{},
	})
}
