package rel_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/rel"
)

func TestMaterializeRefusesWhatDeltaCannotStore(t *testing.T) {
	long := column.Of(column.KindLong)
	for _, c := range []struct {
		second *column.Type
		op     rel.Materialize
		want   string
	}{
		{column.ListOf(column.VoidType()), rel.Materialize{}, `column "b" has a NULL without a type`},
		{column.IntervalOf(column.Days, column.Days), rel.Materialize{}, "which Delta cannot store"},
		{long, rel.Materialize{PartitionBy: []string{"c"}}, "is not a column of the query"},
		{column.ListOf(long), rel.Materialize{PartitionBy: []string{"b"}}, "cannot partition a table"},
		{long, rel.Materialize{PartitionBy: []string{"a", "A"}}, "is named twice"},
		{long, rel.Materialize{PartitionBy: []string{"a", "b"}}, "every column is a partition column"},
		{long, rel.Materialize{Properties: map[string]string{"delta.columnMapping.mode": "name"}}, "cannot have the property delta.columnMapping.mode"},
		{long, rel.Materialize{Properties: map[string]string{"weir.view.owner": "me"}}, "is set by the view itself"},
		{long, rel.Materialize{PartitionBy: []string{"B"}, Properties: map[string]string{"team": "sales", "delta.targetFileSize": "1mb"}}, "<nil>"},
	} {
		var p rel.Plan
		in, err := p.Add("in", rel.Input{Schema: column.NewSchema(column.Col("a", long), column.Col("b", c.second))})
		if err == nil {
			_, err = p.Add("view", c.op, in)
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}
