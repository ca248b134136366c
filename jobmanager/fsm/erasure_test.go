package fsm

import (
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// The entries are frozen as protocol version 18 writes them.
func TestErasureEntries(t *testing.T) {
	l := newRecordsLog(t)
	for range 2 {
		e := l.do("", Command{Open: &OpenEpoch{Job: l.job}}).Epoch
		l.do("", Command{Complete: &CompleteEpoch{Job: l.job, Ref: checkpoint.Ref{Epoch: e}}})
		l.do("", Command{Finish: &FinishEpoch{Pipeline: "p", Epoch: e}})
		l.do("", Command{Pin: &PinEpoch{Pipeline: "p", Until: 1}})
	}
	corrected := []dataflow.Override{{Letter: "a", Record: "anna"}, {Letter: "b", Record: "bert"}}
	l.do("", Command{Skip: &SetSkip{Job: l.job, Overrides: corrected}})
	for _, tt := range []struct {
		entry, records string
		epochs         int
	}{
		{`{"drop":{"pipeline":"p","epochs":[1]}}`, "annabert", 2},
		{`{"drop":{"pipeline":"p","epochs":[1],"unpin":true}}`, "annabert", 1},
		{`{"skip":{"job":"` + string(l.job) + `","blank":["a"]}}`, "bert", 1},
	} {
		err := l.ApplyBytes([]byte(tt.entry)).Err
		o, epochs := l.Job(l.job).Overrides, l.Pipeline("p").Epochs
		if err != nil || o[0].Record+o[1].Record != tt.records || len(epochs) != tt.epochs {
			t.Errorf("%s: got %v, %v and %v", tt.entry, err, o, epochs)
		}
	}
}
