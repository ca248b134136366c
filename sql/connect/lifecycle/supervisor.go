package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/connect/wire"
)

const (
	pollEvery  = 500 * time.Millisecond
	hurryEvery = 100 * time.Millisecond // while somebody waits for the job to catch up
	renewEvery = lease / 6
	checkEvery = 5 * time.Second  // the owner of the location
	tidyEvery  = 10 * time.Second // while batches return
	noteEvery  = time.Hour        // otherwise
	// pauseAfter is how long a job may read on while the queue is full. It bounds the size of the next batch.
	pauseAfter      = 30 * time.Second
	outagePatience  = 2 * time.Minute
	releasePatience = 20 * time.Second
)

// A supervisor is the goroutine that follows the job of a Query. Its times are of the monotonic clock.
type supervisor struct {
	*Query
	job         string
	positioned  chan struct{}
	setPosition func()      // closes positioned, once
	deferring   atomic.Bool // the queue is full; read by renew

	info      model.Info
	committed dataflow.Epoch // the newest whose output the queue knows
	queue     *queue         // stays empty unless the query is staged
	offered   bool           // the first batch of the queue is with the script
	goal      *catchUp       // may be nil
	paused    bool           // this supervisor may have suspended the job
	hasRun    bool
	released  bool
	meter     meter
	trouble   string // as it was logged last

	answered, checked, tidied, hadRoom time.Duration
}

func newSupervisor(ctx context.Context, o Options) *supervisor {
	o.Interval = cmp.Or(o.Interval, defaultInterval)
	q := &Query{Options: o, done: make(chan struct{})}
	q.offers, q.returns, q.catchUps = make(chan *Batch), make(chan int64), make(chan chan struct{})
	q.ctx, q.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	q.mu.status = wire.QueryStatus{StatusMessage: "Initializing sources", IsActive: true}
	s := &supervisor{Query: q, positioned: make(chan struct{}), queue: new(queue), goal: new(catchUp)}
	s.setPosition = sync.OnceFunc(func() { close(s.positioned) })
	began := now()
	s.answered, s.checked, s.tidied, s.hadRoom, s.meter.since = began, began, began, began, began
	return s
}

func now() time.Duration { return clock.Wall().Monotonic() }

// run returns why the query ends.
func (s *supervisor) run() (err error) {
	go s.renew()
	tick := clock.Wall().NewTimer(0)
	defer tick.Stop()
	for err == nil {
		if s.released && len(s.queue.waiting) == 0 {
			return errStopped
		}
		var offers chan *Batch
		var first *Batch
		if len(s.queue.waiting) > 0 && !s.offered {
			offers, first = s.offers, s.queue.waiting[0]
		}
		select {
		case offers <- first:
			s.offered = true
		case rows := <-s.returns:
			err = s.recordReturn(rows)
		case reached := <-s.catchUps:
			s.goal = s.goal.again(reached)
		case <-tick.C():
			err = s.poll()
			tick.Reset(s.pause())
		case <-s.ctx.Done():
			err = context.Cause(s.ctx)
		}
	}
	return err
}

func (s *supervisor) pause() time.Duration {
	if s.goal != nil && (s.goal.checkpoints > 0 || len(s.goal.waiters) > 0 || len(s.info.Operators) == 0) {
		return hurryEvery
	}
	return pollEvery
}

// renew has a goroutine of its own, because a checkpoint can take longer than the lease.
func (s *supervisor) renew() {
	renewed, deferred := now(), false
	for clock.Sleep(s.ctx, clock.Wall(), pollEvery) == nil {
		want := s.deferring.Load()
		if !want && !deferred && now()-renewed < renewEvery {
			continue
		}
		ctx, cancel := context.WithTimeout(s.ctx, 2*renewEvery)
		if s.Cluster.RenewLease(ctx, s.job, want) == nil { // poll finds out what is wrong
			renewed, deferred = now(), want
		}
		cancel()
	}
}

// recordReturn is not interrupted by a stop, after which the batch would be repeated without need.
func (s *supervisor) recordReturn(rows int64) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), outagePatience)
	defer cancel()
	id := s.queue.next.batch
	s.offered = false
	if err := s.queue.pop(ctx); err != nil {
		return err
	}
	s.reportBatch(true)
	s.meter.uncounted = &returnedBatch{id, rows, now()}
	s.reportBatch(false)
	return nil
}

// poll returns an error only if the query must end.
func (s *supervisor) poll() error {
	if now()-s.checked >= checkEvery {
		s.checked = now()
		if err := s.Location.Check(s.ctx); err != nil {
			return err
		}
	}
	if since := now() - s.tidied; since >= noteEvery || since >= tidyEvery && s.queue.returned != nil {
		s.tidied = now()
		err := s.queue.tidy(s.ctx)
		if err == nil && since >= noteEvery {
			err = s.Location.touch(s.ctx)
		}
		if err != nil {
			return err
		}
	}
	if s.released {
		return nil
	}
	err := s.observe()
	if err == nil {
		err = s.pursue()
	}
	if err == nil && !s.released {
		err = s.pace()
	}
	s.reportStatus(err)
	if errors.Is(err, ErrConflict) || errors.Is(err, ErrUnavailable) && now()-s.answered < outagePatience {
		return nil
	}
	return err
}

// observe reads the job, and finds the batches that it has committed.
func (s *supervisor) observe() error {
	info, err := s.Cluster.Job(s.ctx, s.job)
	if err != nil {
		return err
	}
	s.info, s.answered = info, now()
	switch {
	case string(info.Pipeline) != s.Location.Pipeline:
		s.released = true // the id means another job
		return errors.New("the cluster was replaced by one that does not know the stream")
	case info.Phase == model.Failed:
		return fmt.Errorf("%s has failed: %s", s.job, info.Reason)
	case info.Phase.Terminal():
		return fmt.Errorf("%s was stopped on the cluster, or had not heard from the script for %v: "+
			"run the script again to continue", s.job, lease)
	}
	// Once the job runs, the staging table has its columns.
	s.hasRun = s.hasRun || info.Phase == model.Running
	for _, e := range slices.Backward(info.Epochs) {
		if s.hasRun && e.Finished && e.Epoch > s.committed {
			s.committed = e.Epoch
			return s.collect()
		}
	}
	return nil
}

func (s *supervisor) collect() error {
	if err := s.Location.markStarted(s.ctx); err != nil {
		return err
	}
	s.setPosition()
	if !s.staged() {
		return nil
	}
	if err := s.queue.refresh(s.ctx); err != nil {
		return err
	}
	return s.queue.fill(s.ctx)
}

// pace applies backpressure. While the queue is full, the job takes no checkpoints, so its rows gather in one larger
// batch. If that lasts, it is suspended. It is also suspended once for a goal that needs a new attempt.
func (s *supervisor) pace() error {
	s.deferring.Store(s.queue.full())
	if !s.queue.full() {
		s.hadRoom = now()
	}
	blocked := now()-s.hadRoom >= pauseAfter
	switch {
	case s.info.Phase == model.Running && (blocked || s.goal.predates(&s.info)):
		s.paused = true
		return asConflict(s.Cluster.ChangeLease(s.ctx, s.job, model.LeasePause))
	case s.info.Phase == model.Suspended && s.paused && !blocked:
		return asConflict(s.Cluster.ChangeLease(s.ctx, s.job, model.LeaseResume))
	}
	return nil
}

// asConflict leaves it to the next poll to explain a job that has just ended or been suspended.
func asConflict(err error) error {
	if errors.Is(err, ErrNotFound) {
		return ErrConflict
	}
	return err
}

// finish ends the job, and then the query. A job that cannot be reached ends with its lease.
func (s *supervisor) finish(cause error) {
	defer close(s.done)
	s.cancel(cause)
	cause = context.Cause(s.ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), releasePatience)
	defer cancel()
	var err error
	fenced := s.job != "" && errors.Is(s.Location.Check(ctx), ErrFenced)
	if s.job != "" && !s.released {
		err = s.Cluster.ChangeLease(ctx, s.job, model.LeaseRelease)
	}
	switch {
	case s.Discard != nil:
		err = errors.Join(err, s.Discard(ctx))
	case s.job != "" && !fenced:
		select {
		case rows := <-s.returns: // the function has finished meanwhile
			err = errors.Join(err, s.recordReturn(rows))
		default:
		}
		err = errors.Join(err, s.queue.tidy(ctx))
	}
	s.reportBatch(true)
	if err != nil {
		s.Log.Warn("the stream did not end cleanly", "job", s.job, "reason", err)
	}
	if errors.Is(cause, errStopped) {
		return
	}
	class := "STREAM_FAILED"
	if fenced { // which explains any other error
		class, cause = "CONCURRENT_STREAM_LOG_UPDATE", ErrFenced
	}
	if s.job != "" { // the script may never ask
		s.Log.Error("the stream has failed", "job", s.job, "reason", cause)
	}
	s.err = wire.Errorf(wire.StreamingQueryException, class, "Query %s terminated with exception: %v",
		cmp.Or(s.Name, s.Location.Pipeline), cause)
}
