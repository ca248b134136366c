package wordcount

import (
	"bytes"
	"maps"
	"os"
	"testing"

	"github.com/weirstream/weir/stream/streamtest"
)

func TestCounts(t *testing.T) {
	streamtest.Stress(t, 10, Build, nil, func(h *streamtest.Harness) {
		h.Push("lines", "To be or")
		h.Push("lines", "not to be")
		got := map[string]int64{}
		for _, c := range streamtest.Changes[Count](h, "table") {
			got[c.Row.Word] += c.Sign() * c.Row.N
		}
		if want := map[string]int64{"to": 2, "be": 2, "or": 1, "not": 1}; !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// The whole file stays under 30 lines, without a type assertion.
func TestIsShort(t *testing.T) {
	text, err := os.ReadFile("wordcount.go")
	if lines := bytes.Count(text, []byte("\n")); err != nil || lines >= 30 || bytes.Contains(text, []byte(".(")) {
		t.Errorf("it has %d lines, or a type assertion: %v", lines, err)
	}
}
