package jobmanager

import (
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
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

func TestABacklogShowsItsProgress(t *testing.T) {
	source := dataflow.Operator{Name: "in", Kind: dataflow.KindSource, Connector: &dataflow.Connector{}}
	g, v := &dataflow.Graph{Operators: []dataflow.Operator{source}}, new(statusView)
	want := map[int64]string{
		50:  ": 25% read, about 2m31s left",
		150: ": 75% read, about 51s left", // the start is older than all samples
		320: "",                           // it grows
		370: ": 20% read, about 1m21s left",
	}
	for s := range int64(371) {
		lag := max(0, 2_000_000-10_000*s) // the first load
		if s > 300 {                      // a later and smaller backlog, which is largest at 350
			lag = min(2000*(s-300), 100_000-1000*(s-350))
		}
		now, r := time.Unix(1e9+s, 0), control.OperatorReport{Operator: "in", In: 100 * s, Lag: lag}
		v.handleMessage(control.Report{Operators: []control.OperatorReport{r}}, now)
		v.updateConditions(g, "", now)
		end, checked := want[s]
		got := v.conditions(g, true, now)
		if checked && (len(got) != 1 || got[0].Text != "in is far behind its input"+end) {
			t.Errorf("after %d s: got %v, want the end %q", s, got, end)
		}
	}
}
