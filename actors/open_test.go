package actors

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

type boundedWriter struct {
	spi.Writer
	completed dataflow.Epoch
}

func (w *boundedWriter) Completed(epoch dataflow.Epoch) { w.completed = epoch }

// A writer applies its quota only once it knows of a complete checkpoint, so the fence must pass that on.
func TestFencedWriterIsBounded(t *testing.T) {
	inner := new(boundedWriter)
	var w spi.Bounded = fencedWriter{inner, t.Context()}
	if w.Completed(7); inner.completed != 7 {
		t.Errorf("the writer knows of checkpoint %d, want 7", inner.completed)
	}
}
