package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

const (
	slotsEvery = time.Second
	slotsAgain = 30 // looks until a release that has failed is repeated
)

// A slotReleaser is a source driver whose server retains its log for each source.
type slotReleaser interface {
	ReleaseSlots(ctx context.Context, env spi.Env, former []string, current func() ([]spi.Env, error)) error
}

var errUnsettled = errors.New("the job has no checkpoint of its current version")

// slots drops the replication slots that running jobs have given up with consent. A new leader finds those that are
// left in any database that the job still reads. One goroutine uses it.
type slots struct {
	c     *Cluster
	users map[dataflow.Pipeline]*slotUser
}

// A slotUser is a pipeline that reads a database, or did.
type slotUser struct {
	last     *fsm.Job
	due      []*fsm.Job     // the versions whose databases may have unused slots
	examined dataflow.Epoch // the checkpoint at which they were last tried
}

// releaseSlots runs slots until stop is called.
func (c *Cluster) releaseSlots() (stop func()) {
	s := slots{c, map[dataflow.Pipeline]*slotUser{}}
	var revision uint64
	return background.Every(slotsEvery, func(ctx context.Context, n int) {
		retry := n%slotsAgain == 0 && len(s.users) > 0
		now := c.Jobs.Revision()
		if now != revision || retry {
			revision = now
			for _, status := range c.Jobs.Statuses() {
				s.look(ctx, status, retry)
			}
		}
	})
}

func sameVersion(a, b *fsm.Job) bool {
	return a != nil && b != nil && a.PackHash == b.PackHash && maps.Equal(a.Settings, b.Settings) &&
		maps.Equal(a.Params, b.Params)
}

func (s slots) look(ctx context.Context, status jobmanager.Status, retry bool) {
	j, u := s.c.Jobs.Live(status.Pipeline), s.users[status.Pipeline]
	if j == nil || j.ID != status.ID || u == nil && !slices.ContainsFunc(j.Graph.Operators, readsDatabase) {
		return
	}
	if u == nil {
		u = &slotUser{last: j, due: []*fsm.Job{j}}
		s.users[j.Pipeline] = u
	}
	if !sameVersion(u.last, j) {
		u.last, u.due, u.examined = j, append(u.due, u.last, j), 0
	}
	if len(u.due) == 0 || status.Phase != fsm.Running || status.Committed <= u.examined && !retry {
		return
	}
	u.examined = status.Committed
	at, err := s.c.Jobs.Source(ctx, j.Pipeline, status.Committed)
	if err != nil || at.Manifest.Pack != j.PackHash || s.isPinned(j) { // a restore may still need the old slots
		return
	}
	u.due = slices.DeleteFunc(slices.Compact(u.due), func(version *fsm.Job) bool {
		err := s.release(ctx, version, j)
		if err != nil && !errors.Is(err, errUnsettled) && ctx.Err() == nil {
			u.examined = ^dataflow.Epoch(0)
			s.c.opts.Log.Warn("unused replication slots were not dropped; this is retried",
				"job", j.ID, "err", s.c.opts.Secrets.HideError(err))
		}
		return err == nil
	})
}

// isPinned reports whether a job may have a pinned checkpoint.
func (s slots) isPinned(j *fsm.Job) bool {
	info, err := s.c.Jobs.Job(string(j.ID))
	now := clock.Wall().Now().UnixMicro()
	return err != nil || slices.ContainsFunc(info.Epochs, func(e fsm.EpochRecord) bool { return e.PinnedUntil > now })
}

// released returns the sources whose earlier slots a job has given up.
func (s slots) released(ctx context.Context, j *fsm.Job) (names []string, err error) {
	for _, op := range j.Graph.Operators {
		if readsDatabase(op) && op.Connector.Options[spec.SnapshotOption] != "" {
			names = append(names, string(op.Name))
		}
	}
	job, err := s.c.Queries.Open(ctx, j.PackHash)
	if job != nil {
		names = append(names, job.Released...)
	}
	return names, err
}

// release drops the released slots in the databases of a version that the live job does not read.
func (s slots) release(ctx context.Context, version, live *fsm.Job) error {
	ctx, cancel := context.WithTimeout(ctx, systemTimeout)
	defer cancel()
	former, err := s.released(ctx, live)
	if err != nil || former == nil {
		return err
	}
	current := func() ([]spi.Env, error) {
		if !sameVersion(live, s.c.Jobs.Live(live.Pipeline)) {
			return nil, errUnsettled
		}
		return s.sources(live)
	}
	sources, err := s.sources(version)
	for _, env := range sources {
		driver := s.c.datasets.Source(env.Connector.Kind).(slotReleaser)
		err = errors.Join(err, driver.ReleaseSlots(ctx, env, former, current))
	}
	return err
}

// sources returns the sources of a job that may have a slot.
func (s slots) sources(j *fsm.Job) (all []spi.Env, err error) {
	for _, op := range j.Graph.Operators {
		if !readsDatabase(op) {
			continue
		}
		if _, ok := s.c.datasets.Source(op.Connector.Kind).(slotReleaser); !ok {
			continue
		}
		env, err := s.c.datasets.EnvOf(j, &j.Graph, op.Name)
		if err != nil {
			return nil, err
		}
		env.Settings = control.MergeSettings(env.Settings, s.c.identity())
		all = append(all, env)
	}
	return all, nil
}
