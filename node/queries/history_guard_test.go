package queries

import (
	"context"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// onlyCopies is the driver of views that have all continued across a change.
type onlyCopies struct {
	spi.SinkDriver
	historyKeeper
}

func (onlyCopies) IsOnlyCopy(context.Context, spi.Env) (bool, error) { return true, nil }

func viewGraph(sink dataflow.OperatorID) dataflow.Graph {
	connector := &dataflow.Connector{Kind: view.Kind, Options: map[string]string{view.TableOption: "gold.totals"}}
	return dataflow.Graph{Operators: []dataflow.Operator{{Name: sink, Kind: dataflow.KindSink, Connector: connector}}}
}

// The only copy of some rows is replaced only with consent. A sink that resumes its state replaces nothing.
func TestOnlyCopyNeedsConsent(t *testing.T) {
	last := &fsm.Job{Phase: fsm.Running, Graph: viewGraph("totals")}
	for _, tt := range []struct {
		name    string
		sink    dataflow.OperatorID
		request jobmanager.Request
		lost    bool // the pipeline's checkpoints
		refused bool
	}{
		{name: "it resumes", sink: "totals"},
		{name: "it restores a savepoint", sink: "totals@2", request: jobmanager.Request{Restore: "key"}},
		{name: "it gets a new sink", sink: "totals@2", refused: true},
		{name: "its checkpoints are gone", sink: "totals", lost: true, refused: true},
		{name: "it starts from scratch", sink: "totals", request: jobmanager.Request{Fresh: true}, refused: true},
		{name: "the user agrees", sink: "totals@2", request: jobmanager.Request{LoseHistory: []string{"Gold/Totals"}}},
	} {
		views := spec.Spec{Name: view.Kind, Sink: &spec.Sink{Driver: onlyCopies{}}}
		s := jobmanager.Submission{Request: tt.request, Graph: viewGraph(tt.sink)}
		err := plannerOf(fakeJobs{last: last, lost: tt.lost}, views).History.CheckOnlyCopies(t.Context(), &s)
		if (err != nil) != tt.refused || err != nil && !strings.Contains(err.Error(), "--lose-history gold.totals") {
			t.Errorf("%s: got %v, want it refused: %v", tt.name, err, tt.refused)
		}
	}
}
