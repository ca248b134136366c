package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/taskmanager/pack"
)

// recoveriesAtOnce is how many pipelines are taken over at a time.
const recoveriesAtOnce = 16

// Jobs is what a recovery needs of the job manager.
type Jobs interface {
	Journals() *journal.Cluster
	Histories(ctx context.Context) ([]*journal.History, error)
	Recover(ctx context.Context, name dataflow.Pipeline, accept func(*journal.History) error) error
	Job(name string) (model.Info, error)
}

// Packs is what a recovery needs of a packs.Library.
type Packs interface {
	BlockCleanup() (release func())
	Fetch(ctx context.Context, name string) (path string, _ error)
}

// A Recoverer takes over the work of other clusters. All fields but Linked and Signers are required.
type Recoverer struct {
	Jobs    Jobs
	Backups *Backups
	Store   string // the location of the checkpoint store, for messages
	Packs   Packs
	Linked  map[string]packs.Build // the jobs that are linked into this program
	Signers []string               // the keys, one of which must have signed a pack; with none, any pack runs
	Log     *slog.Logger

	Objects  checkpoint.Objects // of the checkpoint store
	Advisor  Advisor
	Erasures func(context.Context) (*erasure.Ledger, error)
}

// A storedCluster is another cluster as the checkpoint store has it.
type storedCluster struct {
	api.RecoveredCluster
	backup *State // nil if it has none, or if a cluster has taken it over already
	active bool   // it has a live job, or a DAG that is not paused

	histories []*journal.History // of Pipelines
}

// Recover takes over the work of another cluster from the checkpoint store: its pipelines with their
// jobs, its DAGs with their runs, and its tokens. If that cluster still runs, it can no longer commit.
// After an error, Recover may be called again and does what is left.
func (r *Recoverer) Recover(ctx context.Context, req api.RecoveryRequest) (done api.Recovery, err error) {
	if err := r.Backups.Open(); err != nil {
		return done, err
	}
	all, err := r.storedClusters(ctx, req.From)
	if err != nil {
		return done, err
	}
	if done.Unjournaled, err = r.Jobs.Journals().Unjournaled(ctx); err != nil {
		return done, err
	}
	chosen, err := r.choose(all, req.From, len(done.Unjournaled) > 0)
	if err != nil {
		return done, err
	}
	if chosen != nil && chosen.backup != nil {
		if err := r.Backups.opts.State.mayTake(*chosen.backup); err != nil {
			return done, err
		}
	}
	var verdicts []*verdict
	if chosen != nil {
		if verdicts, err = r.judge(ctx, chosen, req.Store); err != nil {
			return done, err
		}
	}
	for _, v := range verdicts {
		if v.doubt != "" && v.reason == "" && !req.DryRun {
			return done, api.Errorf(api.Refused, "nothing was recovered, because of the job %s: %s", v.result.Name, v.doubt)
		}
		v.describe()
	}
	if chosen != nil && !req.DryRun {
		err = r.takeOver(ctx, chosen, verdicts)
	}
	for _, s := range all {
		if s == chosen {
			done.Cluster = &s.RecoveredCluster
		} else {
			done.Others = append(done.Others, s.RecoveredCluster)
		}
	}
	return done, err
}

// storedClusters returns the other clusters that have something to recover. named is the one that the
// user asks for, or "".
func (r *Recoverer) storedClusters(ctx context.Context, named string) ([]*storedCluster, error) {
	byID := map[string]*storedCluster{}
	cluster := func(id string, seen time.Time) *storedCluster {
		if byID[id] == nil {
			byID[id] = &storedCluster{RecoveredCluster: api.RecoveredCluster{ID: id}}
		}
		if seen.After(byID[id].LastSeen) {
			byID[id].LastSeen = seen.UTC()
		}
		return byID[id]
	}
	histories, err := r.Jobs.Histories(ctx)
	if err != nil {
		return nil, err
	}
	for _, h := range histories {
		if !h.Own {
			s := cluster(h.Cluster, h.At)
			s.Pipelines, s.active = append(s.Pipelines, describe(h.Record)), s.active || h.Live()
			s.histories = append(s.histories, h)
		}
	}
	backups, err := r.Backups.journal.Others(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range backups {
		continued := slices.ContainsFunc(backups, func(next journal.Stored) bool { return slices.Contains(next.Recovered, b.Cluster) })
		if b.Taken || continued && b.Cluster != named {
			continue
		}
		state, err := readBackup(b.Machines)
		if err != nil {
			return nil, fmt.Errorf("cluster %s: %w", b.Cluster, err)
		}
		s, dags := cluster(b.Cluster, b.At), state.dags()
		s.backup, s.DAGs, s.Tokens = &state, slices.Sorted(maps.Keys(dags)), state.tokens.Names()
		for _, d := range dags {
			s.active = s.active || !d.Paused
		}
		for _, name := range r.Backups.opts.State.tokens.Names() {
			if slices.Contains(s.Tokens, name) && !r.Jobs.Journals().Succeeds(b.Backup) {
				s.TokensKept = append(s.TokensKept, name)
			}
		}
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b *storedCluster) int { return cmp.Compare(a.ID, b.ID) }), nil
}

func describe(r journal.Record) api.RecoveredPipeline {
	p := api.RecoveredPipeline{Name: r.Pipeline.Name}
	if last := r.Pipeline.Latest(); last != nil {
		p.Checkpoint = last.Epoch
	}
	if j := r.Job; j != nil {
		p.Job, p.Phase, p.Resumes = j.ID, j.Phase, r.Live()
	}
	return p
}

// choose returns the cluster to recover, or nil if there is nothing left to do. older tells that the
// store has pipelines without a journal.
func (r *Recoverer) choose(all []*storedCluster, named string, older bool) (*storedCluster, error) {
	recovered := r.Jobs.Journals().Recovered()
	var active []*storedCluster
	var known []string
	for _, s := range all {
		if s.ID == named {
			return s, nil
		}
		// After a recovery, only its remainder is chosen without being named: the others may be at work.
		if s.active && len(recovered) == 0 || len(s.Pipelines) > 0 && slices.Contains(recovered, s.ID) {
			active = append(active, s)
		}
		known = append(known, fmt.Sprintf("%s (last seen at %s; pipelines: %d, DAGs: %d)", s.ID, s.LastSeen.Format(time.RFC3339), len(s.Pipelines), len(s.DAGs)))
	}
	store := objstore.Redact(r.Store)
	switch {
	case named != "" && slices.Contains(recovered, named):
		return nil, nil
	case named != "":
		return nil, fmt.Errorf("%s has nothing to recover from a cluster %q; it has: %s", store, named, cmp.Or(strings.Join(known, ", "), "no other cluster"))
	case len(active) == 1:
		return active[0], nil
	case len(active) == 0 && len(recovered) > 0:
		return nil, nil
	case len(all) == 1:
		return all[0], nil
	case len(all) > 1:
		return nil, fmt.Errorf("%s has several other clusters, so name one with --from: %s", store, strings.Join(known, ", "))
	case older:
		return nil, fmt.Errorf("the pipelines in %s were written by an older weir, which kept no jobs there: resume each with weir run --take-over", store)
	}
	return nil, fmt.Errorf("%s has no other cluster to recover: start the job managers with the --checkpoints of the lost cluster", store)
}

// takeOver recovers a cluster, and updates its description with the outcome. Pipelines come first,
// because runs of DAGs wait for their jobs.
func (r *Recoverer) takeOver(ctx context.Context, s *storedCluster, left []*verdict) error {
	for wave := 0; len(left) > 0; wave++ {
		_ = forEach(left, func(v *verdict) error { // each pipeline has its outcome
			if v.wave == wave {
				r.takePipeline(ctx, s.ID, v)
			}
			return nil
		})
		left = slices.DeleteFunc(left, func(v *verdict) bool { return v.wave == wave })
	}
	r.Log.Warn("this cluster takes over from another one", "from_cluster", s.ID, "pipelines", len(s.Pipelines), "dags", len(s.DAGs))
	return r.Backups.journal.TakeOver(ctx, s.ID, s.backup != nil)
}

func (r *Recoverer) takePipeline(ctx context.Context, from string, v *verdict) {
	defer r.Packs.BlockCleanup()()
	p := v.result
	err := r.Jobs.Recover(ctx, p.Name, func(h *journal.History) error {
		if h.Cluster != from {
			return h
		}
		unfit, err := r.unfit(ctx, h.Record)
		if unfit != "" {
			h.End(fsm.Failed, unfit)
		}
		*p = describe(h.Record)
		v.apply(h)
		v.describe()
		if unfit != "" {
			p.Rebuilds, p.Note, p.Problem = false, "", unfit
		}
		return err
	})
	if err != nil {
		p.Resumes, p.Rebuilds, p.Problem = false, false, "it was not taken over: "+err.Error()
	} else if j, err := r.Jobs.Job(string(p.Name)); err == nil {
		p.Job = j.ID
	}
}

// unfit returns why this cluster can never resume the live job of a record, or "".
func (r *Recoverer) unfit(ctx context.Context, record journal.Record) (string, error) {
	const cure = ": submit the job again with weir run, and it resumes from its checkpoint"
	if !record.Live() || record.Job.PackHash == "" && r.Linked[record.Job.Pack] != nil {
		return "", nil
	}
	if record.Job.PackHash == "" {
		return "its code was linked into another program" + cure, nil
	}
	kept, err := r.Packs.Fetch(ctx, record.Job.Pack)
	if errors.Is(err, objstore.ErrNotFound) {
		return "the checkpoint store does not have its code" + cure, nil
	}
	if err != nil {
		return "", err
	}
	if err := pack.CheckSigned(kept, string(record.Pipeline.Name), r.Signers); err != nil {
		return err.Error() + cure, nil
	}
	return "", nil
}
