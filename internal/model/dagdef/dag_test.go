package dagdef

import "testing"

func TestDescribeNamesEveryCondition(t *testing.T) {
	s := Schedule{After: &Wait{Table: "gold.sales", Topic: "orders"}}
	if got := s.Describe(); got != "after gold.sales & orders" {
		t.Errorf("got %q", got)
	}
}
