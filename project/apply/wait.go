package apply

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file has what the step of a job waits for before it begins.

const pollEvery = 100 * time.Millisecond

// awaitInputs waits until the inputs of a job are ready for it.
func (a *Runner) awaitInputs(ctx context.Context, s *step) error {
	for _, writer := range s.Job.Writers {
		if err := a.settle(ctx, writer); err != nil {
			return fmt.Errorf("it was left out, because it reads from the job %s: %w", writer.Job, err)
		}
		for _, table := range writer.Tables {
			a.awaitTable(ctx, table)
		}
	}
	for _, m := range s.Job.Mirrors {
		if err := a.cluster.retry(ctx, func() error { return a.awaitMirror(ctx, m) }); err != nil {
			return err
		}
	}
	return nil
}

// settle waits until a job that this apply or an interrupted one has started has committed the input that there was.
// Its readers would otherwise publish results of a part of it.
func (a *Runner) settle(ctx context.Context, writer api.Upstream) error {
	creates := func(c api.OutputChange) bool { return c.Way == api.WayCreate && !c.View }
	started := slices.ContainsFunc(a.steps, func(s *step) bool {
		return s.Job != nil && s.Name == writer.Job && s.hasEnded() && s.job.sent &&
			(!s.job.upgraded || slices.ContainsFunc(s.Datasets, creates))
	})
	if !started && !writer.Behind {
		return nil
	}
	once, _ := a.settled.LoadOrStore(writer.Job, sync.OnceValue(func() error {
		a.reporter.Await(writer.Job)
		defer a.reporter.Await("")
		return a.cluster.retry(ctx, func() error { return a.catchUp(ctx, writer.Job) })
	}))
	return once.(func() error)()
}

// catchUp waits until a job has read its backlog, and a checkpoint has committed that.
func (a *Runner) catchUp(ctx context.Context, name string) error {
	const hopelessRestarts = 4
	wall, restarts := clock.Wall(), math.MaxInt
	var read int64
	var covers dataflow.Epoch // from this one on, checkpoints have the backlog
	for advanced, said := wall.Monotonic(), wall.Monotonic(); ; {
		j, err := a.Client.Job(ctx, name)
		if err != nil || j.Phase == fsm.Finished {
			return err
		}
		restarts = min(restarts, j.Restarts)
		if j.Phase.Terminal() || j.Restarts >= restarts+hopelessRestarts {
			return fmt.Errorf("it is %s: %s", j.Phase, j.Reason)
		}
		rows, done := backlogOf(&j, a.Connectors)
		if done && covers == 0 {
			taken, _ := a.Client.TakeCheckpoint(ctx, string(j.ID)) // if it fails, it is asked for again
			covers = taken.Epoch
		}
		committed := func(e fsm.EpochRecord) bool { return e.Epoch >= covers && e.Finished }
		switch now := wall.Monotonic(); {
		case covers != 0 && slices.ContainsFunc(j.Epochs, committed):
			return nil
		case now-said > 10*time.Second:
			a.journal.say("waiting until %s has caught up with its input: it has read %d rows", name, rows)
			_, _ = a.Client.TakeCheckpoint(ctx, string(j.ID)) // some sources read on only at one
			said = now
		case rows > read:
			read, advanced = rows, now
		case now-advanced > Patience:
			return fmt.Errorf("it has not caught up with its input, and does not advance: weir why %s shows the cause", name)
		}
		if err := clock.Sleep(ctx, wall, pollEvery); err != nil {
			return err
		}
	}
}

// backlogOf returns the rows that a job has read, and whether those are all that its inputs had when it started.
func backlogOf(j *api.Job, connectors *spec.Registry) (rows int64, done bool) {
	done = j.Phase == fsm.Running
	for _, op := range j.Plan.Graph.Operators {
		if !connectors.CatchesUp(op) {
			continue // other sources have no backlog, or may never catch up
		}
		i := slices.IndexFunc(j.Operators, func(o model.OperatorInfo) bool { return o.Operator == op.Name })
		if i < 0 {
			return 0, false
		}
		rows, done = rows+j.Operators[i].Out, done && !j.Operators[i].Backlog
	}
	return rows, done
}

// Table describes a table of the lake.
func Table(ctx context.Context, cluster *api.Client, table string) (api.Table, error) {
	database, name, qualified := strings.Cut(table, ".")
	if !qualified {
		database, name = tablename.DefaultDatabase, table
	}
	return cluster.Table(ctx, database, name, api.TableParams{})
}

// awaitTable gives a job that has just started some seconds to create a table. If it does not, the reader says so.
func (a *Runner) awaitTable(ctx context.Context, table string) {
	const tries = 100
	for range tries {
		_, err := Table(ctx, a.Client, table)
		unknown := errors.Is(err, api.NotFound) || errors.Is(err, api.Unavailable)
		if !unknown || clock.Sleep(ctx, clock.Wall(), pollEvery) != nil {
			return
		}
	}
}

// HasColumns reports whether the table of a mirror has the columns of its database.
func HasColumns(t api.Table, m api.Mirror) bool {
	return !slices.ContainsFunc(m.Columns, func(want api.Column) bool {
		return !slices.ContainsFunc(t.Columns, func(c api.Column) bool {
			return strings.EqualFold(c.Name, want.Name) && c.Type == want.Type
		})
	})
}

// awaitMirror waits until the table of a mirror has those columns.
func (a *Runner) awaitMirror(ctx context.Context, m api.Mirror) error {
	const hopelessRestarts = 5
	for restarts := math.MaxInt; ; {
		t, err := Table(ctx, a.Client, m.Table)
		if err != nil && !errors.Is(err, api.NotFound) || err == nil && HasColumns(t, m) {
			return err
		}
		j, err := a.Client.Job(ctx, m.Job)
		restarts = min(restarts, j.Restarts)
		switch {
		case err != nil:
			return err
		case j.Phase.Terminal() || j.Restarts-restarts >= hopelessRestarts:
			return fmt.Errorf("%s lacks columns of its database, and the job %s is %s: %s", m.Table, m.Job, j.Phase, j.Reason)
		case j.Phase == fsm.Running:
			_, _ = a.Client.TakeCheckpoint(ctx, m.Job) // its interval may be long; if this fails, another follows
		}
		if err := clock.Sleep(ctx, clock.Wall(), retryEvery); err != nil {
			return err
		}
	}
}
