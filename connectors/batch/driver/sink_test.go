package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/batch"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/stream"
)

type sale struct {
	N    int
	Shop string
}

// A batch that was not taken comes again with the same id and rows, also in another attempt; one that
// was does not.
func TestBatchesComeAgain(t *testing.T) {
	var ids []int64
	var rows [][]sale
	fail := fmt.Errorf("killed: %w", batch.ErrStop)
	sink, lake := batch.Call(func(_ context.Context, id int64, some []sale) error {
		ids, rows = append(ids, id), append(rows, some)
		return fail
	}), t.TempDir()
	var many []sale
	for n := range objectRows + 1 {
		many = append(many, sale{n, fmt.Sprint("shop", n%7)})
	}
	next := batchtest.Open[sale](t, Sink{}, sink, lake) // as the committer of the next attempt
	first := batchtest.Open[sale](t, Sink{}, sink, lake)
	handles := first.Prepare(many...)
	if len(ids) > 0 {
		t.Fatal("the function is called before the checkpoint is complete")
	}
	if err := first.Commit(handles); !errors.Is(err, fail) {
		t.Fatalf("got %v, want %v", err, fail)
	}
	fail = nil
	for range 2 {
		if err := batchtest.Commit(t, next.Committer, 1, handles); err != nil {
			t.Fatal(err)
		}
	}
	if err := first.Commit(first.Prepare(many[0])); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(ids, []int64{1, 1, 2}) || !slices.EqualFunc(rows, [][]sale{many, many, many[:1]}, slices.Equal) {
		t.Errorf("calls have the ids %v, want 1, 1 and 2, or other rows than were written", ids)
	}
}

func TestCallFaults(t *testing.T) {
	for want, sink := range map[string]stream.Sink{
		"has no function to call: pass one": batch.Call[sale](nil),
		"make it a function of driver.sale": batch.Call(func(context.Context, int64, []int) error { return nil }),
	} {
		_, err := stream.Build(nil, func(g *stream.Graph) error {
			stream.Write(stream.Read(g, "sales", gen.Sequence(0, func(int64) sale { return sale{} })), "out", sink)
			return nil
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
