package changelog_test

import (
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/changelog"
	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"f89a24df": changelog.Normalizer{},
	})
}

// An earlier release takes a truncation for an insert. Its attempt must fail at that row, however narrow the table is,
// because a checkpoint would otherwise keep the truncated keys.
func TestATruncationIsNoRow(t *testing.T) {
	narrowest := column.NewSchema(column.Col("key", &column.Type{Kind: column.KindBoolean}))
	if column.NewLayout(narrowest).Unpack(column.NewBatch(narrowest).Columns, changelog.Truncation.Row) == nil {
		t.Error("the truncation was read as a row")
	}
}
