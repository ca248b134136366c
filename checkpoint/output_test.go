package checkpoint

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A sink that records progress only with its rows must not cost a journal entry while it has none.
func TestProgressAloneIsNoOutput(t *testing.T) {
	for _, tt := range []struct {
		option string
		seq    int
		output bool
	}{{"", spi.ProgressSeq, false}, {"", 0, true}, {"true", spi.ProgressSeq, true}} {
		m := Manifest{Kind: Periodic, Parts: []dataflow.Part{{Commits: []dataflow.CommitHandle{{Sink: "out", Seq: tt.seq}}}}}
		sink := &dataflow.Connector{Options: map[string]string{spi.ProgressOption: tt.option}}
		m.Plan.Graph.Operators = []dataflow.Operator{{Name: "out", Connector: sink}}
		if got := m.Output(); (len(got) > 0) != tt.output || m.OnlyViewsCommit() == tt.output {
			t.Errorf("%+v: the output is %v", tt, got)
		}
	}
}
