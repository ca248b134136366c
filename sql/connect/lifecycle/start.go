package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/retry"
)

// Cluster is the REST API, as one user. Its calls may overlap.
type Cluster interface {
	// Submit compiles and starts an SQL job, and returns its id.
	Submit(ctx context.Context, script string, r model.Request) (string, error)
	// Job returns a job by its id, or the newest one of a pipeline.
	Job(ctx context.Context, job string) (model.Info, error)
	// Checkpoint returns when a new checkpoint is complete. Its output may not be committed yet.
	Checkpoint(ctx context.Context, job string) (dataflow.Epoch, error)
	RenewLease(ctx context.Context, job string, deferCheckpoints bool) error
	ChangeLease(ctx context.Context, job string, action model.LeaseAction) error
}

// The errors of a Cluster wrap these. Any other one is final.
var (
	ErrNotFound    = errors.New("not found")
	ErrConflict    = errors.New("the job's state does not allow it")
	ErrUnavailable = errors.New("the cluster does not answer")
)

const (
	lease = 30 * time.Second
	// startPatience is how long Start waits for the job to fix its starting positions.
	startPatience = time.Minute
	// defaultInterval stands for Spark's default trigger, which starts a batch as soon as it can.
	defaultInterval = time.Second
)

// restarts let a job outlive a task manager. An error that repeats ends the query, as any error does in Spark.
var restarts = model.Restart{Strategy: model.FailureRate, Failures: 3, Interval: 5 * time.Minute}

// Options describe a query.
type Options struct {
	Cluster  Cluster
	Location *Location
	Anchor   string // Location.Anchor, as the cluster finds it
	Log      *slog.Logger

	Name    string   // may be empty
	Script  string   // of the job
	Sources []string // for people; the job's scans are named source_1 and so on
	Sink    string   // for people
	Output  Output
	// Watermarked says that closed windows come a checkpoint after the rows that close them.
	Watermarked bool
	// Limited says that a source reads only so much between two checkpoints.
	Limited bool

	Interval time.Duration // between batches; 1s
	Finite   bool          // it ends when it has processed the input that there is

	// Prepare is called when no earlier job runs any more, before the new one starts.
	Prepare func(context.Context) error
	// Discard is nil unless the location is temporary. It deletes that when the job has ended.
	Discard func(context.Context) error
}

func (o *Options) staged() bool { return o.Output.Mode != "" }

// NeedsCluster explains the failure of a query's first request.
func NeedsCluster(err error) error {
	return fmt.Errorf("a stream runs as a job on a cluster, so run weir dev or set --job-manager: %w", err)
}

// Start fences the earlier run of a query, and starts this one. It returns when rows that arrive later are sure to be
// read, or after startPatience. The query lasts until it is stopped, and uses the values of ctx.
func Start(ctx context.Context, o Options) (*Query, error) {
	if _, err := o.Cluster.Job(ctx, o.Location.Pipeline); err != nil && !errors.Is(err, ErrNotFound) {
		return nil, NeedsCluster(err)
	}
	if err := o.Location.checkOutput(ctx, o.Output); err != nil {
		return nil, err
	}
	s := newSupervisor(ctx, o)
	if err := s.launch(ctx); err != nil {
		s.finish(err)
		return nil, err
	}
	go func() { s.finish(s.run()) }()
	select {
	case <-s.positioned:
	case <-s.done: // awaitTermination reports its error, as in Spark
	case <-clock.After(clock.Wall(), startPatience):
		o.Log.Warn("the stream is not reading yet", "job", s.job, "status", s.Status().StatusMessage)
	case <-ctx.Done():
		s.Stop(nil)
		return nil, context.Cause(ctx)
	}
	return s.Query, nil
}

func (s *supervisor) launch(ctx context.Context) (err error) {
	if err := s.Location.claim(ctx); err != nil {
		return err
	}
	if s.staged() {
		if s.queue, err = openQueue(ctx, s.Location, s.Output.Mode == "complete"); err != nil {
			return err
		}
	}
	// A conflict comes from the submission of a script that was fenced or killed meanwhile.
	transient := func(err error) bool { return errors.Is(err, ErrConflict) || errors.Is(err, ErrUnavailable) }
	policy := retry.Policy{First: time.Second, Tries: 5}
	if err := policy.Do(ctx, clock.Wall(), transient, func() error { return s.replaceJob(ctx) }); err != nil {
		return err
	}
	return s.Location.own.Put(ctx, outputFile, encode(s.Output))
}

func (s *supervisor) replaceJob(ctx context.Context) error {
	old, err := s.Cluster.Job(ctx, s.Location.Pipeline)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return err
	}
	// The owner is checked after the job was seen, so that is not the job of a later owner.
	if err := s.Location.Check(ctx); err != nil {
		return err
	}
	if err == nil && !old.Phase.Terminal() {
		if err := s.Cluster.ChangeLease(ctx, string(old.ID), model.LeaseRelease); err != nil {
			return err
		}
	}
	if err := s.Prepare(ctx); err != nil {
		return err
	}
	r := model.Request{Name: s.Location.Pipeline, MustResume: s.Location.Started, Anchor: s.Anchor}
	r.Options = model.JobOptions{Lease: lease, Restart: restarts, RetainOnCancel: s.Discard == nil}
	r.Options.Checkpoint.Interval = s.Interval
	if s.Finite && s.staged() && !s.Limited { // all input is one batch
		r.Options.Checkpoint.Interval = -1
	}
	s.job, err = s.Cluster.Submit(ctx, s.Script, r)
	if r.MustResume && errors.Is(err, ErrNotFound) {
		return fmt.Errorf("the stream of %s has run on another cluster, so use that one, or %s: %w",
			s.Location.Path, startOver, err)
	}
	return err
}
