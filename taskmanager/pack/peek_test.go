package pack

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
)

// Peek agrees with Open. It leaves out the graph, unless the members before that are unusually long.
func TestPeek(t *testing.T) {
	for name, short := range map[string]bool{"shop": true, ",\n  \"graph\": ": true, strings.Repeat("x", 5000): false} {
		path := filepath.Join(t.TempDir(), "job"+Suffix)
		graph := dataflow.Graph{Operators: []dataflow.Operator{{Name: "in"}}}
		if err := WriteText(path, Text{Kind: KindSQL, Name: name, Content: []byte("{}"), Graph: graph}, ""); err != nil {
			t.Fatal(err)
		}
		want, err := Open(path)
		if err != nil || len(want.Graph.Operators) != 1 {
			t.Fatal(want, err)
		}
		if short {
			want.Graph, want.Code = dataflow.Graph{}, nil
		}
		if got, err := Peek(path); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v: %v", got, want, err)
		}
	}
}
