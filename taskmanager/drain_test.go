package taskmanager

import (
	"context"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

type opens struct {
	spi.SourceDriver
	reader spi.Reader
}

func (o opens) Open(context.Context, spi.Env, []dataflow.SplitState, spi.SourceRunner) (spi.Reader, error) {
	return o.reader, nil
}

type plainReader struct{ spi.Reader }

// The subtask finds the optional interfaces of a reader that can be drained.
func TestDrainKeepsReaders(t *testing.T) {
	inner := new(plainReader)
	r, err := drainDriver{opens{reader: inner}, new(drain)}.Open(t.Context(), spi.Env{}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if wrapper, ok := r.(interface{ Unwrap() spi.Reader }); !ok || wrapper.Unwrap() != inner {
		t.Errorf("%T hides its reader", r)
	}
}

// A transactor gives rows by threes.
type transactor struct {
	spi.Reader
	rows int
}

func (r *transactor) Poll(spi.Batch, int, *[]spi.Rejected) (split, n int, err error) {
	r.rows++
	return 0, 1, nil
}

func (r *transactor) Within() bool { return r.rows%3 > 0 }

func (r *transactor) Ended() bool { return false }

// The input of a reader that is drained ends behind its transaction.
func TestDrainBehindTransaction(t *testing.T) {
	d, inner := new(drain), new(transactor)
	r, err := drainDriver{opens{reader: inner}, d}.Open(t.Context(), spi.Env{Wake: func() {}}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for range 6 {
		if _, n, err := r.Poll(nil, 1, nil); n != 1 || err != nil {
			t.Fatalf("%d rows, %v", n, err)
		}
		if inner.rows == 4 {
			d.start()
		}
		if r.Ended() != (inner.rows == 6) {
			t.Errorf("behind row %d the input has ended: %v", inner.rows, r.Ended())
		}
	}
	if _, n, _ := r.Poll(nil, 1, nil); n != 0 { //nolint:errcheck // it has none
		t.Error("rows came behind the end")
	}
}
