package connect

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/connect/lifecycle"
	"github.com/weirstream/weir/sql/connect/wire"
)

// Cluster returns the REST API for the holder of a token, which may be replaced while a stream runs.
type Cluster func(token func() string) (ClusterClient, error)

// A ClusterClient calls the REST API as one user.
type ClusterClient interface {
	lifecycle.Cluster
	Me(ctx context.Context) (catalog.Person, error)
}

// endedQueriesKept bounds the queries that a script can still ask about after their end.
const endedQueriesKept = 100

// queries has the streaming queries of a session.
type queries struct {
	starting sync.Mutex // held during a start; comes before the session's turn
	// calling is held while a worker has a batch. Functions take turns, because they share the temporary views.
	calling sync.Mutex

	mu          sync.Mutex
	all         []*streamingQuery
	cancelStart context.CancelFunc // of the last start; may be nil
	terminated  bool               // since resetTerminated
	failure     error              // the last one since then
	ended       chan struct{}      // closed at the next termination; nil while nobody waits
}

// isQueryCommand reports whether a command, which may be nil, is for queryCommand.
func isQueryCommand(c *wire.Command) bool {
	return c != nil && (c.WriteStreamOperationStart != nil || c.StreamingQueryCommand != nil ||
		c.StreamingQueryManagerCommand != nil || extension[wire.NextBatch](c.Extension) != nil)
}

// queryCommand may wait, so it runs outside of session.do, and calls that for SQL.
func (s *session) queryCommand(ctx context.Context, c *wire.Command) (_ answer, err error) {
	out := new(wire.ExecutePlanResponse)
	switch {
	case c.WriteStreamOperationStart != nil:
		out.WriteStreamOperationStartResult, err = s.startQuery(ctx, c.WriteStreamOperationStart)
	case c.StreamingQueryCommand != nil:
		out.StreamingQueryCommandResult, err = s.queries.ask(ctx, c.StreamingQueryCommand)
	case c.StreamingQueryManagerCommand != nil:
		out.StreamingQueryManagerCommandResult, err = s.queries.manage(ctx, c.StreamingQueryManagerCommand)
	default:
		out.StreamingQueryCommandResult, err = s.queries.nextBatch(ctx, extension[wire.NextBatch](c.Extension))
	}
	return answer{response: out}, err
}

// stopQueries is called when the client is gone, and when the session ends. The session's context may have ended.
func (s *session) stopQueries() {
	all := &s.queries
	all.mu.Lock()
	if all.cancelStart != nil {
		all.cancelStart()
	}
	all.mu.Unlock()
	all.starting.Lock()
	defer all.starting.Unlock()
	var stopping sync.WaitGroup
	for _, q := range all.active() {
		stopping.Go(func() { q.Stop(nil) })
	}
	stopping.Wait()
}

func (all *queries) add(q *streamingQuery) {
	all.mu.Lock()
	defer all.mu.Unlock()
	oldest := slices.IndexFunc(all.all, func(q *streamingQuery) bool { return q.counted })
	if oldest >= 0 && len(all.all) >= endedQueriesKept {
		all.all = slices.Delete(all.all, oldest, oldest+1)
	}
	all.all = append(all.all, q)
	go func() {
		select {
		case <-q.Done():
		case <-q.session.ctx.Done(): // its start came after stopQueries
			q.Stop(nil)
		}
		all.active()
	}()
}

// active returns the queries that run, and counts the others as terminated.
func (all *queries) active() (running []*streamingQuery) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, q := range all.all {
		if q.Active() {
			running = append(running, q)
		} else if !q.counted {
			q.counted, all.terminated = true, true
			if q.Err() != nil {
				all.failure = q.Err()
			}
		}
	}
	if all.terminated && all.ended != nil {
		close(all.ended)
		all.ended = nil
	}
	return running
}

func (all *queries) find(runID string) (*streamingQuery, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, q := range all.all {
		if q.Location.RunID == runID {
			return q, nil
		}
	}
	return nil, wire.Errorf(wire.IllegalArgumentException, "", "this session has no streaming query with run id %s", runID)
}

func (q *streamingQuery) id() *wire.QueryID {
	return &wire.QueryID{ID: q.Location.ID, RunID: q.Location.RunID}
}

// ask is a method of StreamingQuery.
func (all *queries) ask(ctx context.Context, c *wire.QueryCommand) (*wire.QueryResult, error) {
	if c.QueryID == nil {
		return nil, errNoPlan
	}
	q, err := all.find(c.QueryID.RunID)
	if err != nil {
		return nil, err
	}
	out := &wire.QueryResult{QueryID: q.id()}
	switch {
	case c.Status:
		out.Status = new(q.Status())
	case c.LastProgress || c.RecentProgress:
		entries := q.Progress()
		if c.LastProgress {
			entries = entries[max(0, len(entries)-1):]
		}
		out.RecentProgress = &wire.QueryProgress{RecentProgressJSON: entries}
	case c.Stop:
		q.Stop(nil)
	case c.ProcessAllAvailable:
		err = q.CatchUp(ctx)
	case c.Explain != nil:
		out.Explain = &wire.Result[string]{Result: q.Script}
	case c.Exception:
		if e, ok := errors.AsType[*wire.Error](q.Err()); ok {
			out.Exception = &wire.QueryException{ExceptionMessage: string(e.Exception) + ": " + e.Error(), ErrorClass: e.Class}
		}
	case c.AwaitTermination != nil:
		if out.AwaitTermination, err = awaitClosed(ctx, q.Done(), c.AwaitTermination.TimeoutMs); err == nil {
			err = q.Err()
		}
	default:
		err = errNoPlan
	}
	return out, err
}

// manage is a method of spark.streams.
func (all *queries) manage(ctx context.Context, c *wire.QueryManagerCommand) (_ *wire.QueryManagerResult, err error) {
	out := new(wire.QueryManagerResult)
	var running []*wire.QueryInstance
	for _, q := range all.active() {
		running = append(running, &wire.QueryInstance{ID: q.id(), Name: q.Name})
	}
	switch {
	case c.Active:
		out.Active = &wire.ActiveQueries{ActiveQueries: running}
	case c.GetQuery != nil:
		for _, q := range running {
			if q.ID.ID == *c.GetQuery {
				out.Query = q
			}
		}
	case c.AwaitAnyTermination != nil:
		out.AwaitAnyTermination, err = all.awaitAny(ctx, c.AwaitAnyTermination.TimeoutMs)
	case c.ResetTerminated:
		all.mu.Lock()
		defer all.mu.Unlock()
		all.terminated, all.failure, out.ResetTerminated = false, nil, true
	default:
		err = errNoPlan
	}
	return out, err
}

func (all *queries) awaitAny(ctx context.Context, timeoutMs *int64) (*wire.Terminated, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.terminated {
		return &wire.Terminated{Terminated: true}, all.failure
	}
	if all.ended == nil {
		all.ended = make(chan struct{})
	}
	ended := all.ended
	all.mu.Unlock()
	out, err := awaitClosed(ctx, ended, timeoutMs)
	all.mu.Lock()
	return out, errors.Join(err, all.failure)
}

// awaitClosed waits without a limit if timeoutMs is nil.
func awaitClosed(ctx context.Context, done <-chan struct{}, timeoutMs *int64) (*wire.Terminated, error) {
	var timeout <-chan time.Time
	if timeoutMs != nil {
		const century = 100 * 365 * 24 * time.Hour // more would overflow
		timeout = clock.After(clock.Wall(), time.Duration(min(*timeoutMs, century.Milliseconds()))*time.Millisecond)
	}
	select {
	case <-done:
		return &wire.Terminated{Terminated: true}, nil
	case <-timeout:
		return &wire.Terminated{}, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
