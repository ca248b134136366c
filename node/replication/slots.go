package replication

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/stream/spi"
)

// This file drops the replication slots that running jobs have given up with the user's consent, for example by taking
// a new snapshot. An unused slot makes its database retain its log without limit. One goroutine on the leader polls the
// jobs, and asks the source drivers to drop such slots.
//
// A slot is dropped only after the job has committed a checkpoint with its current pack (its code), and while it has no
// pinned checkpoint. Before that, a restore could still need the slot. A failed attempt is retried.

const (
	releaseTimeout = 20 * time.Second // for the databases of one version of a job
	pollInterval   = time.Second
	retryPolls     = 30 // a failed release is retried after this many polls
)

// A slotReleaser is a source driver whose server retains its log for each source.
type slotReleaser interface {
	ReleaseSlots(ctx context.Context, env spi.Env, former []string, current func() ([]spi.Env, error)) error
}

var errVersionChanged = errors.New("the job has no checkpoint of its current version")

// Jobs is what the release of slots needs of the job manager.
type Jobs interface {
	Job(idOrPipeline string) (jobmanager.Info, error)
	Live(dataflow.Pipeline) *fsm.Job
	Source(context.Context, dataflow.Pipeline, dataflow.Epoch) (*checkpoint.Source, error)
	Statuses() []jobmanager.Status
	Revision() uint64
}

// Options configures ReleaseSlots. All fields are required.
type Options struct {
	Jobs     Jobs
	Datasets *datasets.Resolver
	Identity Identity
	// Released returns the sources that earlier versions of the SQL job in a pack had, and whose slots it has given up.
	Released func(ctx context.Context, packHash string) ([]string, error)
}

// slotCleaner is the state of the goroutine that drops slots.
type slotCleaner struct {
	Options
	pipelines map[dataflow.Pipeline]*pipelineSlots
}

// pipelineSlots is the state for a pipeline that reads a database, or did so earlier.
type pipelineSlots struct {
	last     *fsm.Job       // the newest version of the job that was seen
	pending  []*fsm.Job     // the versions whose databases may have unused slots
	examined dataflow.Epoch // the committed checkpoint at the last try
}

// ReleaseSlots drops unused slots in the background until stop is called.
func ReleaseSlots(o Options) (stop func()) {
	s := slotCleaner{o, map[dataflow.Pipeline]*pipelineSlots{}}
	var revision uint64
	return background.Every(pollInterval, func(ctx context.Context, n int) {
		retry := n%retryPolls == 0 && len(s.pipelines) > 0
		now := s.Jobs.Revision()
		if now != revision || retry {
			revision = now
			for _, status := range s.Jobs.Statuses() {
				s.checkPipeline(ctx, status, retry)
			}
		}
	})
}

// sameVersion reports whether two jobs have the same code, settings and parameters.
func sameVersion(a, b *fsm.Job) bool {
	return a != nil && b != nil && a.PackHash == b.PackHash && maps.Equal(a.Settings, b.Settings) &&
		maps.Equal(a.Params, b.Params)
}

// checkPipeline drops the unused slots of one pipeline, if that is safe now. Without retry, it tries at most once per
// committed checkpoint.
func (s slotCleaner) checkPipeline(ctx context.Context, status jobmanager.Status, retry bool) {
	j, u := s.Jobs.Live(status.Pipeline), s.pipelines[status.Pipeline]
	if j == nil || j.ID != status.ID || u == nil && !slices.ContainsFunc(j.Graph.Operators, ReadsDatabase) {
		return
	}
	if u == nil {
		u = &pipelineSlots{last: j, pending: []*fsm.Job{j}}
		s.pipelines[j.Pipeline] = u
	}
	// The old version may have read a database that the new one does not, so both are examined.
	if !sameVersion(u.last, j) {
		u.last, u.pending, u.examined = j, append(u.pending, u.last, j), 0
	}
	if len(u.pending) == 0 || status.Phase != fsm.Running || status.Committed <= u.examined && !retry {
		return
	}
	u.examined = status.Committed
	at, err := s.Jobs.Source(ctx, j.Pipeline, status.Committed)
	if err != nil || at.Manifest.Pack != j.PackHash || s.isPinned(j) { // a restore may still need the old slots
		return
	}
	u.pending = slices.DeleteFunc(slices.Compact(u.pending), func(version *fsm.Job) bool {
		err := s.release(ctx, version, j)
		if err != nil && !errors.Is(err, errVersionChanged) && ctx.Err() == nil {
			// The largest epoch postpones the next try until the periodic retry.
			u.examined = ^dataflow.Epoch(0)
			s.Datasets.Log.Warn("unused replication slots were not dropped; this is retried",
				"job", j.ID, "err", s.Datasets.Secrets.HideError(err))
		}
		return err == nil
	})
}

// isPinned reports whether a job may have a pinned checkpoint.
func (s slotCleaner) isPinned(j *fsm.Job) bool {
	info, err := s.Jobs.Job(string(j.ID))
	now := clock.Wall().Now().UnixMicro()
	return err != nil || slices.ContainsFunc(info.Epochs, func(e fsm.EpochRecord) bool { return e.PinnedUntil > now })
}

// releasedSources returns the sources whose earlier slots a job has given up.
func (s slotCleaner) releasedSources(ctx context.Context, j *fsm.Job) (names []string, err error) {
	for _, op := range j.Graph.Operators {
		if ReadsDatabase(op) && op.Connector.Options[spec.SnapshotOption] != "" {
			names = append(names, string(op.Name))
		}
	}
	former, err := s.Released(ctx, j.PackHash)
	return append(names, former...), err
}

// release drops the slots that the live job has given up, in the databases that one of its versions reads.
func (s slotCleaner) release(ctx context.Context, version, live *fsm.Job) error {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	former, err := s.releasedSources(ctx, live)
	if err != nil || former == nil {
		return err
	}
	// The driver asks which sources are in use. If the job was upgraded meanwhile, the answer would be outdated.
	current := func() ([]spi.Env, error) {
		if !sameVersion(live, s.Jobs.Live(live.Pipeline)) {
			return nil, errVersionChanged
		}
		return s.sources(live)
	}
	sources, err := s.sources(version)
	for _, env := range sources {
		driver := s.Datasets.Source(env.Connector.Kind).(slotReleaser)
		err = errors.Join(err, driver.ReleaseSlots(ctx, env, former, current))
	}
	return err
}

// sources returns the sources of a job that may have a slot.
func (s slotCleaner) sources(j *fsm.Job) (all []spi.Env, err error) {
	for _, op := range j.Graph.Operators {
		if !ReadsDatabase(op) {
			continue
		}
		if _, ok := s.Datasets.Source(op.Connector.Kind).(slotReleaser); !ok {
			continue
		}
		env, err := s.Datasets.EnvOf(j, &j.Graph, op.Name)
		if err != nil {
			return nil, err
		}
		env.Settings = control.MergeSettings(env.Settings, s.Identity)
		all = append(all, env)
	}
	return all, nil
}
