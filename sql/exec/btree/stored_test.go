package btree

import (
	"testing"

	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"d3a8e07b": tree{},
		"9ae8d510": storedPage{},
		"9ac12032": timedTree{},
		"b6a23af3": timedRow{},
		"3736e468": timedVersion{},
		"17f60654": joinState{},
		"150e6c8e": sideState{},
		"78108a95": chunk{},
	})
}
