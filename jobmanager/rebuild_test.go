package jobmanager

import (
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
)

func TestRebuildProgressAllowsForArrivingRecords(t *testing.T) {
	sink := &dataflow.Connector{Options: map[string]string{"path": "gold.v", "view": `{"staged":true}`}}
	i := Info{Operators: []OperatorInfo{{Operator: "old", Out: 7}, {Operator: "new", Out: 500}}}
	i.Plan.Graph = dataflow.Graph{
		Operators: []dataflow.Operator{
			{Name: "old", Kind: dataflow.KindSource}, {Name: "new", Kind: dataflow.KindSource},
			{Name: "v", Kind: dataflow.KindSink, Connector: sink},
		},
		Edges: []dataflow.Edge{{From: "new", To: "v"}},
	}
	m := conditionMonitor{operators: map[dataflow.OperatorID]*operatorHistory{"old": {}, "new": {}}}
	for n, c := range []struct {
		lag  int64
		want string
	}{{1000, " (33%)"}, {750, " (40%), about 31s left"}, {0, " (100%)"}} {
		now := time.Unix(int64(10*n), 0)
		m.operators["new"].backlog.add(c.lag, 500, now)
		if p := m.rebuildProgress(&i, now); p.Text != "500 records read"+c.want || p.Tables[0] != "gold.v" {
			t.Errorf("with a lag of %d: %+v", c.lag, p)
		}
	}
}
