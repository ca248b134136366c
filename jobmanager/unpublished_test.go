package jobmanager

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
)

func TestRemovedQueueIsNamed(t *testing.T) {
	sink := func(name dataflow.OperatorID, kind string) dataflow.Operator {
		return dataflow.Operator{Name: name, Kind: dataflow.KindSink, Connector: &dataflow.Connector{Kind: kind}}
	}
	was := []dataflow.Operator{sink("kept", "standby.kept"), sink("gone", "standby.gone"), sink("plain", "delta")}
	got := abandonedQueues(&dataflow.Graph{Operators: was}, &dataflow.Graph{Operators: was[:1]})
	if len(got) != 1 || !strings.Contains(got[0], `"gone"`) {
		t.Errorf("got %q, want one warning about the sink gone", got)
	}
}
