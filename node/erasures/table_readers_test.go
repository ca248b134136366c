package erasures

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
)

// An erasure releases only readers that are certainly former sources of this cluster's jobs.
func TestRetiredReaders(t *testing.T) {
	operators := map[dataflow.Pipeline][]dataflow.Operator{"gold": {{Name: "in@2"}}, "gold.s": {{Name: "t@3"}}}
	for reader, want := range map[string]bool{
		"gold.in": true, "gold.in@1": true, "gold.s.t@1": true,
		"gold.in@2": false, "gold.s.t@3": false, "gold.eu.in": false, "other.s.t": false, "pins": false,
	} {
		if got := isRetired(reader, "s.t", operators, nil); got != want {
			t.Errorf("isRetired(%s) = %v, want %v", reader, got, want)
		}
	}
}
