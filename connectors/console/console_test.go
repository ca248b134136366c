package console

import (
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

type total struct {
	Shop string
	N    int
}

// Each sink prints the changes of two attempts in its way, and nothing where there are none.
func TestPrints(t *testing.T) {
	text, err := jsoncodec.New(reflect.TypeFor[total]())
	if err != nil {
		t.Fatal(err)
	}
	attempts := [][]stream.Change[total]{
		{stream.Inserted(total{"b", 1}), stream.Inserted(total{"a", 1})},
		nil,
		{{Kind: stream.UpdateBefore, Row: total{"b", 1}}, {Kind: stream.UpdateAfter, Row: total{"b", 2}}},
	}
	for want, sink := range map[string]stream.Sink{
		"b1 a1 b1 b2 ":             Rows(),
		"+I b1 +I a1 -U b1 +U b2 ": Changes(),
		"-- out at checkpoint 1 a1 b1 -- out at checkpoint 3 a1 b2 ": Complete(),
	} {
		var out strings.Builder
		var kept []byte
		for i, changes := range attempts {
			w, err := sink.Driver.OpenWriter(t.Context(), spi.Env{Operator: "out", Value: text, Connector: dataflow.Connector{Options: sink.Options}}, map[int][]byte{0: kept})
			if err != nil {
				t.Fatal(err)
			}
			w.(*writer).out = &out
			var b batchtest.Batch[total]
			for j, c := range changes {
				*(*total)(b.Extend(1)) = c.Row
				b.Head().SetChange(j, c.Kind)
			}
			if n, err := w.Write(&b, 0); n != b.Len() || err != nil {
				t.Fatalf("%d of %d rows are written: %v", n, b.Len(), err)
			}
			w.Prepare(dataflow.Epoch(i+1), false, func(p spi.Prepared, _ error) { kept = p.Writer })
		}
		if got := strings.NewReplacer(`{"shop":"`, "", `","n":`, "", "}", "", "\n", " ").Replace(out.String()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestHasOneSubtask(t *testing.T) {
	_, err := stream.Build(nil, func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "totals", gen.Sequence(0, func(int64) total { return total{} })), "out", Rows()).Parallelism(2)
		return nil
	})
	if want := `stream: sink "out" has one subtask, not 2: leave Parallelism out`; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
