package operator_test

import (
	"testing"

	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"b3d13eea": operator.KeyChange{},
		"c7bdae97": operator.PackedChange{},
		"88efbb72": operator.CountedRow{},
		"ce576951": operator.Alarm{},
		"f4257bb9": operator.DeadLetter{},
		"4f1ae270": rowkey.Long{},
	})
}
