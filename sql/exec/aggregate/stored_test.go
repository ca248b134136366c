package aggregate

import (
	"testing"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"68e48c3a": groupState{},
		"df6f2f01": partial{},
		"22271da4": slots{},
		"f3fd1720": slot{},
		"9c8e1bcc": totals{},
		"6e7bc2b7": operator.Value{},
		"daafcd32": splitRange{},
		"650800ca": sampledRow{},
		"7bfbb83d": slicePartial[rowkey.Long, [1]expr.Slot]{},
		"cc2c0bcb": packedRecord{},
		"f40af5b7": openGroup{},
		"2e6824cd": openWindow{},
	})
}
