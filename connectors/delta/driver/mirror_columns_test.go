package driver

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/deltalake/column"
)

// A new column and its default arrive without any change of a row.
func TestMirrorColumnsWithoutRows(t *testing.T) {
	k, fill := newKeeper(t), "web"
	k.add(0, changes.Begin, nil, nil, nil)
	k.add(0, changes.Copy, "1", "x", "7")
	k.add(-1, changes.Whole)
	k.commit()
	source := changes.Column{Name: "source", Type: column.Of(column.KindString), Fill: &fill}
	k.tables[0] = &changes.Table{Name: "a", Columns: append(slices.Clone(k.tables[0].Columns), source)}
	k.add(0, changes.Columns, nil, nil, nil, nil)
	k.commit()
	k.sources("1: 7 web")
}
