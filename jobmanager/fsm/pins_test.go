package fsm

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

func TestAPinnedEpochOutlastsRetention(t *testing.T) {
	l := newRecordsLog(t)
	take := func(e dataflow.Epoch, at int64) {
		p := l.s.Pipelines["p"]
		p.Epoch, p.Completed = e, e
		p.Epochs = append(p.Epochs, EpochRecord{Ref: checkpoint.Ref{Epoch: e}, Finished: true, At: at})
	}
	take(1, 10)
	l.do("", Command{Pin: &PinEpoch{Pipeline: "p", Until: 100}})
	take(2, 20)
	take(3, 99)
	l.do("", Command{Drop: &DropEpochs{Pipeline: "p", Epochs: []dataflow.Epoch{1, 2}}})
	if p := l.Pipeline("p"); p.Record(1) == nil || p.Record(2) != nil || len(p.Expired(1)) > 0 {
		t.Errorf("while the pin lasts, the pipeline has %+v", p.Epochs)
	}
	take(4, 100)
	if got := l.Pipeline("p").Expired(1); !slices.Equal(got, []dataflow.Epoch{1, 3}) {
		t.Errorf("afterwards %v expire", got)
	}
}
