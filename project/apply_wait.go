package project

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/fsm"
)

const (
	// patience is how long an apply waits for a lost node, and for a job that does not advance.
	patience   = 2 * time.Minute
	retryEvery = 500 * time.Millisecond
	pollEvery  = 100 * time.Millisecond
)

// An unsettledError is the refusal of a request during which its job restarted or was about to end.
type unsettledError struct{ error }

func (e unsettledError) Unwrap() error { return e.error }

func (p *Plan) say(format string, args ...any) {
	if p.Say != nil {
		p.Say(format, args...)
	}
}

// retry repeats a step while there is no leader. Any other failure may follow from the loss of a node too, so after such
// a loss the step gets two more tries: one at once, and one when the cluster has its slots again.
func (a *application) retry(ctx context.Context, step func() error) error {
	wall := clock.Wall()
	for deadline, refusals := time.Duration(0), 0; ; {
		began := wall.Monotonic()
		err := step()
		if err == nil || ctx.Err() != nil || a.impatient {
			return err
		}
		leaderless := errors.Is(err, api.Unavailable) || errors.Is(err, api.Unreachable) || errors.Is(err, api.NoResponse)
		if a.disturbed = a.disturbed || leaderless; !leaderless {
			refusals++
			if !a.lacksSlots(ctx) && !a.disturbed && !errors.As(err, new(unsettledError)) || refusals > 2 {
				return err
			}
		}
		if now := wall.Monotonic(); deadline == 0 || now-began > patience {
			deadline = now + patience
			a.say("waiting up to %v for the cluster: %v", patience, err)
		} else if now > deadline {
			return err
		}
		for again := true; again; again = !leaderless && refusals == 2 && a.lacksSlots(ctx) {
			if clock.Sleep(ctx, wall, retryEvery) != nil {
				return err
			}
			if !leaderless && wall.Monotonic() > deadline {
				a.slots = 0 // later steps do not wait for the same task manager
			}
		}
		if leaderless {
			_ = a.cluster.Connect(ctx) // it chooses a job manager that responds
		}
	}
}

// taskManagers returns the names of those that respond, and their slots.
func (p *Plan) taskManagers(ctx context.Context) (names []string, slots int, err error) {
	all, err := p.cluster.TaskManagers(ctx)
	for _, m := range all.TaskManagers {
		if !m.Silent {
			names, slots = append(names, m.ID), slots+m.Slots
		}
	}
	slices.Sort(names)
	return names, slots, err
}

// lacksSlots reports whether the cluster has fewer slots than when the apply began, and notes any change of its nodes.
func (a *application) lacksSlots(ctx context.Context) bool {
	names, slots, err := a.taskManagers(ctx)
	a.disturbed = a.disturbed || err != nil || !slices.Equal(names, a.nodes)
	return err == nil && slots < a.slots
}

// settle waits until a job that this apply or an interrupted one has started has committed the input that there was.
// Its readers would otherwise publish results of a part of it.
func (a *application) settle(ctx context.Context, j *Job) error {
	if err, done := a.settled[j]; done || a.older {
		return err
	}
	s := a.stepOf[j]
	started := s != nil && s.sent && (!s.live || slices.ContainsFunc(s.Datasets, func(c api.OutputChange) bool {
		return c.Way == api.WayCreate && !c.View
	}))
	interrupted := a.before.State == api.Applying && a.selects(api.JobResource, j.Name) && a.jobs[j.Name] != nil
	if started || interrupted || a.isRestored(j) {
		a.progress.await(j.Name)
		defer a.progress.await("")
		a.settled[j] = a.retry(ctx, func() error { return a.catchUp(ctx, j.Name) })
	}
	return a.settled[j]
}

// catchUp waits until a job has read its backlog, and a checkpoint has committed that.
func (a *application) catchUp(ctx context.Context, name string) error {
	const hopelessRestarts = 4
	wall, restarts := clock.Wall(), math.MaxInt
	var read int64
	var covers dataflow.Epoch // from this one on, checkpoints have the backlog
	for advanced, said := wall.Monotonic(), wall.Monotonic(); ; {
		j, err := a.cluster.Job(ctx, name)
		if err != nil || j.Phase == fsm.Finished {
			return err
		}
		restarts = min(restarts, j.Restarts)
		if j.Phase.Terminal() || j.Restarts >= restarts+hopelessRestarts {
			return fmt.Errorf("it is %s: %s", j.Phase, j.Reason)
		}
		rows, done := backlogOf(&j, a.project.connectors)
		if done && covers == 0 {
			taken, _ := a.cluster.TakeCheckpoint(ctx, string(j.ID)) // if it fails, it is asked for again
			covers = taken.Epoch
		}
		committed := func(e fsm.EpochRecord) bool { return e.Epoch >= covers && e.Finished }
		switch now := wall.Monotonic(); {
		case covers != 0 && slices.ContainsFunc(j.Epochs, committed):
			return nil
		case now-said > 10*time.Second:
			a.say("waiting until %s has caught up with its input: it has read %d rows", name, rows)
			_, _ = a.cluster.TakeCheckpoint(ctx, string(j.ID)) // some sources read on only at one
			said = now
		case rows > read:
			read, advanced = rows, now
		case now-advanced > patience:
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

// awaitTables gives a job that has just started some seconds to create some tables. If it does not, the reader says so.
func (a *application) awaitTables(ctx context.Context, writer *Job, read []api.Dataset) {
	const tries = 100
	var g errgroup.Group
	g.SetLimit(requestsAtOnce)
	for _, o := range writer.Outputs {
		if o.Dataset.Kind != api.TableDataset || !isOwnable(o.Dataset) || !slices.Contains(read, o.Dataset) {
			continue
		}
		g.Go(func() error {
			for range tries {
				_, err := a.table(ctx, o.Dataset)
				if !errors.Is(err, api.NotFound) || clock.Sleep(ctx, clock.Wall(), pollEvery) != nil {
					break
				}
			}
			return nil
		})
	}
	_ = g.Wait() // none fails
}
