package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
)

// This file finds out whether the checkpoint store is an older copy, and which jobs can resume all the same.
//
// A pipeline's journal has each checkpoint before a sink commits it. So a table with a later one proves that the store
// is older, and so does a later erasure of a job's state. The proof holds for the whole store. A live job is then
// outdated if its own tables are newer, if it has a sink or a source that cannot tell, or if it reads the table of an
// outdated job. Package queries decides how such a job continues.
//
// Without a proof, only the user knows. If that matters for some job, nothing is recovered until they have said it.

// An Advisor knows the sources and sinks of jobs. queries.OutdatedJobs implements it, and has the details.
type Advisor interface {
	Compare(ctx context.Context, j *fsm.Job, completed dataflow.Epoch) Comparison
	TableRead(reader, writer *fsm.Job) (table string, appends bool)
	Advise(context.Context, Outdated) (reason string, _ fsm.Continuation)
}

// A Comparison says how the outputs of a job relate to the last checkpoint that its pipeline has completed.
type Comparison struct {
	Epoch      dataflow.Epoch // the newest that a table has
	Newer      []string       // the tables that later checkpoints have changed
	NewerView  bool           // one of them is a materialized view
	Unchecked  []string       // the sinks and sources that cannot tell, or were not reached
	Rebuilding bool           // some rows go to staging logs, which are not compared
}

// An Outdated is a job that cannot resume from its checkpoint.
type Outdated struct {
	Comparison
	Job   *fsm.Job
	From  *checkpoint.Manifest // nil if it has none
	Cause string
	// ReadsAppends says that it reads only the appends of a table whose rows are going to be replaced.
	ReadsAppends bool
}

// A verdict says how a pipeline is taken over.
type verdict struct {
	Outdated // without a Cause if the job is not outdated
	history  *journal.History
	result   *api.RecoveredPipeline

	doubt  string // why it is not known whether the job may resume
	reason string // with which an outdated job fails
	next   fsm.Continuation
	wave   int // it is taken over after the outdated jobs whose tables it reads, so that it finds and awaits them
}

// judge returns the verdicts for the pipelines of a cluster, in their order.
func (r *Recoverer) judge(ctx context.Context, s *storedCluster, store string) ([]*verdict, error) {
	all := make([]*verdict, len(s.histories))
	for i, h := range s.histories {
		all[i] = &verdict{history: h, result: &s.Pipelines[i], Outdated: Outdated{Job: h.Job}}
	}
	withJobs := slices.DeleteFunc(slices.Clone(all), func(v *verdict) bool { return v.Job == nil })
	if err := r.findProofs(ctx, withJobs); err != nil {
		return nil, err
	}
	older := slices.ContainsFunc(all, func(v *verdict) bool { return v.Cause != "" || v.Epoch > v.completed() })
	for _, v := range withJobs {
		cannotTell := strings.Join(v.Unchecked, " and ")
		switch {
		case v.Cause != "" || !v.history.Live() || v.Unchecked == nil:
		case older || store == api.StoreIsBackup:
			v.Cause = "it is unknown what has passed through " + cannotTell + " since"
		case store != api.StoreIsCurrent:
			v.doubt = fmt.Sprintf("if the store is an older copy, rows would be repeated or missing, which cannot be "+
				"checked for %s: say which it is with --store current or --store backup", cannotTell)
		}
	}
	// Each round reaches one more job of a chain. The limit ends a cycle.
	for changed, round := true, 0; changed && round < len(all); round++ {
		changed = false
		for _, writer := range withJobs {
			if writer.Cause == "" || !writer.history.Live() {
				continue
			}
			for _, v := range withJobs {
				table, appends := r.Advisor.TableRead(v.Job, writer.Job)
				if table == "" || !v.history.Live() {
					continue
				}
				changed = changed || v.wave <= writer.wave
				v.wave, v.ReadsAppends = max(v.wave, writer.wave+1), v.ReadsAppends || appends
				v.Cause = cmp.Or(v.Cause, "the rows of its input "+table+" change")
			}
		}
	}
	return all, forEach(withJobs, func(v *verdict) error { return r.advise(ctx, v) })
}

func (v *verdict) completed() dataflow.Epoch { return v.history.Pipeline.Completed }

// findProofs compares jobs with their tables and with the lake's erasures, and gives the outdated ones their cause.
func (r *Recoverer) findProofs(ctx context.Context, all []*verdict) error {
	_ = forEach(all, func(v *verdict) error { // nothing fails: what was not reached is unchecked
		v.Comparison = r.Advisor.Compare(ctx, v.Job, v.completed())
		return nil
	})
	erasures, ledgerErr := r.Erasures(ctx)
	// The journals are read once more. If one has moved on, its cluster still runs on this very store.
	now, err := r.Jobs.Histories(ctx)
	for _, v := range all {
		moved := func(h *journal.History) bool { return h.Pipeline.Name == v.Job.Pipeline && !h.At.Equal(v.history.At) }
		if slices.ContainsFunc(now, moved) {
			v.Newer, v.Epoch = nil, 0
			continue
		}
		if ledgerErr != nil {
			v.Unchecked = append(v.Unchecked, fmt.Sprintf("the lake's erasures (%v)", ledgerErr))
			continue
		}
		erasedState := func(s model.ErasureStep) bool {
			return s.Action == model.EraseState && s.Job == string(v.Job.Pipeline) && !s.Done.IsZero()
		}
		for _, e := range erasures.Records {
			if e.Began.After(v.history.At) && slices.ContainsFunc(e.Steps, erasedState) {
				v.Cause = fmt.Sprintf("its checkpoint is from before erasure %d", e.ID)
			}
		}
	}
	for _, v := range all {
		if v.Newer != nil {
			v.Cause = "its checkpoint lacks changes of " + strings.Join(v.Newer, " and ")
		}
	}
	return err
}

// advise decides how a job continues if it is outdated.
func (r *Recoverer) advise(ctx context.Context, v *verdict) (err error) {
	if v.Cause == "" {
		return nil
	}
	ref := v.history.Pipeline.RestoreRef(v.Job, nil)
	if ref != nil {
		v.From, err = r.Objects.Load(ctx, *ref)
	}
	if err != nil && !errors.Is(err, objstore.ErrNotFound) && !errors.As(err, new(*checkpoint.CorruptError)) {
		return err
	}
	v.reason, v.next = r.Advisor.Advise(ctx, v.Outdated)
	return nil
}

// apply changes the history that is about to be taken over.
func (v *verdict) apply(h *journal.History) {
	// The lost cluster may have used any number of further epochs, and sinks skip the commit of one that they have.
	// Where they cannot be asked, the bound is that a checkpoint takes at least a millisecond.
	h.Pipeline.SkipForeign(v.Epoch)
	if v.Unchecked != nil {
		h.Pipeline.SkipForeign(h.Pipeline.Epoch + dataflow.Epoch(max(0, clock.Wall().Now().Sub(h.At).Milliseconds())))
	}
	if v.reason != "" && h.Live() {
		h.End(fsm.Failed, v.reason)
		h.Job.Outdated = v.next
	}
}

// describe adds the verdict to the description of its pipeline.
func (v *verdict) describe() {
	switch p := v.result; {
	case v.next == fsm.Rebuild:
		p.Resumes, p.Rebuilds, p.Note = false, true, v.Cause
	case v.reason != "":
		p.Resumes, p.Problem = false, v.reason
	case v.doubt != "":
		p.Resumes, p.Problem = false, v.doubt
	}
}

// forEach calls f concurrently, and returns the first error.
func forEach(all []*verdict, f func(*verdict) error) error {
	var g errgroup.Group
	g.SetLimit(recoveriesAtOnce)
	for _, v := range all {
		g.Go(func() error { return f(v) })
	}
	return g.Wait()
}
