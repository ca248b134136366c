package driver

import (
	"context"
	"sync"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A seedReader reads the rows that a view of its own job had at the checkpoint from which the source first ran.
//
// When the source is opened, that checkpoint may not be committed yet. It is when the next one is due, and no later one
// can be while the reader holds up the barrier. So the reader chooses its version then, as a spi.Transactor.
type seedReader struct {
	begin  func() // opens the table in the background, once
	cancel context.CancelFunc

	opened chan struct{} // closed when the fields below are set
	table  spi.Reader    // nil in all subtasks but the first
	err    error
}

func (s Source) openSeed(
	ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner,
) spi.Reader {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r := &seedReader{cancel: cancel, opened: make(chan struct{})}
	env.Parallelism = 1
	open := func() {
		if r.err = ctx.Err(); r.err == nil && env.Index == 0 && (restored == nil || len(restored) > 0) {
			r.table, r.err = s.open(ctx, env, restored, gen)
		}
		close(r.opened)
		env.Wake()
	}
	r.begin = sync.OnceFunc(func() { go open() })
	if restored != nil {
		r.begin()
	}
	return r
}

func (r *seedReader) isOpen() bool {
	select {
	case <-r.opened:
		return true
	default:
		return false
	}
}

// Within implements spi.Transactor. The engine asks only when a checkpoint is due.
func (r *seedReader) Within() bool {
	r.begin()
	return !r.isOpen() || r.err != nil
}

// Splits implements spi.Reader.
func (*seedReader) Splits() (ids []string, version int) { return []string{"rows"}, 1 }

// Poll implements spi.Reader.
func (r *seedReader) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (split, n int, err error) {
	switch {
	case !r.isOpen():
		return 0, 0, nil
	case r.table == nil:
		return 0, 0, r.err
	}
	return r.table.Poll(b, most, bad)
}

// Ended implements spi.Reader.
func (r *seedReader) Ended() bool {
	return r.isOpen() && r.err == nil && (r.table == nil || r.table.Ended())
}

// Partial implements spi.VersionedReader.
func (r *seedReader) Partial() bool { return !r.Ended() }

// CaughtUp implements spi.VersionedReader.
func (r *seedReader) CaughtUp() bool { return r.Ended() }

// Snapshot implements spi.Reader.
func (r *seedReader) Snapshot() []dataflow.SplitState {
	if !r.isOpen() || r.table == nil {
		return nil
	}
	return r.table.Snapshot()
}

// Completed implements spi.Reader.
func (r *seedReader) Completed(epoch dataflow.Epoch, at []dataflow.SplitState) {
	if r.isOpen() && r.table != nil {
		r.table.Completed(epoch, at)
	}
}

// Lag implements spi.Reader.
func (r *seedReader) Lag() int64 {
	if !r.isOpen() || r.table == nil {
		return -1
	}
	return r.table.Lag()
}

// Close implements spi.Reader.
func (r *seedReader) Close() error {
	r.cancel()
	r.begin()
	<-r.opened
	if r.table == nil {
		return nil
	}
	return r.table.Close()
}
