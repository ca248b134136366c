package plan_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

func TestMaterializeRefusesWhatDeltaCannotStore(t *testing.T) {
	long := column.Of(column.KindLong)
	for _, c := range []struct {
		second *column.Type
		op     plan.Materialize
		want   string
	}{
		{column.ListOf(column.VoidType()), plan.Materialize{}, `column "b" has a NULL without a type`},
		{column.IntervalOf(column.Days, column.Days), plan.Materialize{}, "which Delta cannot store"},
		{long, plan.Materialize{PartitionBy: []string{"c"}}, "is not a column of the query"},
		{column.ListOf(long), plan.Materialize{PartitionBy: []string{"b"}}, "cannot partition a table"},
		{long, plan.Materialize{PartitionBy: []string{"a", "A"}}, "is named twice"},
		{long, plan.Materialize{PartitionBy: []string{"a", "b"}}, "every column is a partition column"},
		{long, plan.Materialize{Properties: map[string]string{"delta.columnMapping.mode": "name"}}, "cannot have the property delta.columnMapping.mode"},
		{long, plan.Materialize{Properties: map[string]string{"weir.view.owner": "me"}}, "is set by the view itself"},
		{long, plan.Materialize{PartitionBy: []string{"B"}, Properties: map[string]string{"team": "sales", "delta.targetFileSize": "1mb"}}, "<nil>"},
	} {
		var p plan.Plan
		in, err := p.Add("in", plan.Input{Schema: column.NewSchema(column.Col("a", long), column.Col("b", c.second))})
		if err == nil {
			_, err = p.Add("view", c.op, in)
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}
