package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/weirstream/weir/sql/connect/wire"
)

// errStopped is the cause of a query that ends without a failure.
var errStopped = errors.New("the query was stopped")

// A Query is one run of a stream, as its script sees it.
type Query struct {
	Options

	ctx    context.Context // ends when it begins to stop
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when it has stopped, and err is set
	err    error

	// These lead to the supervisor, and have no buffers.
	offers   chan *Batch
	returns  chan int64         // the number of rows of the batch that was offered last
	catchUps chan chan struct{} // each is closed when the input so far has been processed

	mu struct {
		sync.Mutex
		status   wire.QueryStatus
		progress []string
	}
}

// Done is closed when the query has ended.
func (q *Query) Done() <-chan struct{} { return q.done }

// Active reports whether Done is open.
func (q *Query) Active() bool {
	select {
	case <-q.done:
		return false
	default:
		return true
	}
}

// Err returns why the query has failed, or nil.
func (q *Query) Err() error {
	if q.Active() {
		return nil
	}
	return q.err
}

// Stop ends the query with a failure or nil, unless it is ending already. It waits for the job, but not for a batch.
func (q *Query) Stop(failure error) {
	q.cancel(cmp.Or(failure, errStopped))
	<-q.done
}

// Next waits for the batch after the one that returned last. That is nil when the query ends.
func (q *Query) Next(ctx context.Context) (*Batch, error) {
	select {
	case b := <-q.offers:
		return b, nil
	case <-q.ctx.Done():
		return nil, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Return reports that the batch from Next, which had some number of rows, has been processed.
func (q *Query) Return(rows int64) {
	select {
	case q.returns <- rows:
	case <-q.done:
	}
}

// CatchUp waits until the input that exists now has reached the sink, or the query has ended.
func (q *Query) CatchUp(ctx context.Context) error {
	requests, reached := q.catchUps, make(chan struct{})
	if q.Finite {
		requests = nil
	}
	for {
		select {
		case requests <- reached:
			requests = nil
		case <-reached:
			return nil
		case <-q.done:
			return q.err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Status is StreamingQuery.status.
func (q *Query) Status() wire.QueryStatus {
	switch {
	case q.Active():
	case q.err != nil:
		return wire.QueryStatus{StatusMessage: "Terminated with exception: " + q.err.Error()}
	default:
		return wire.QueryStatus{StatusMessage: "Stopped"}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.status
}

// Progress is StreamingQuery.recentProgress, in JSON.
func (q *Query) Progress() []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.mu.progress)
}
