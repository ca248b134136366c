package access

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file holds running jobs to the grants. Other processes change the grants in the lake and tell no one, so the
// leader polls them, but only while a job runs whose submitter is no admin.
//
// Invariants:
//   - A job needs while it runs what it needed to be submitted.
//   - Only a denial suspends a job. While the lake or the job's pack cannot be read, the last decision stands.
//   - A job whose submitter an earlier release did not record is never suspended, because it may well have the right
//     to run. It fails the status instead, for as long as it needs more than everyone may do.

// How often the grants are read. Each request to an object store costs money.
const (
	watchFolderEvery = 250 * time.Millisecond
	watchStoreEvery  = 2 * time.Second
)

// LiveJobs is what a Watcher needs of the job manager.
type LiveJobs interface {
	RecordsAccess() bool
	Unfinished() []*fsm.Job
	SetAccess(context.Context, *fsm.Job, fsm.Access) error
}

// A Watcher suspends the jobs whose submitter has lost a privilege that they need, and resumes them when it is back.
type Watcher struct {
	Guard *Guard
	Jobs  LiveJobs
	// Owner is token.Keeper.Owner.
	Owner func(reference string) token.Caller
	// Submitters finds out who has submitted the jobs whose records do not say so. It is called until it succeeds.
	Submitters func(context.Context) (map[dataflow.JobID]string, error)

	attributed bool
	retryAt    int                         // the tick at which Submitters may be called again
	unknown    map[dataflow.Pipeline]bool  // those whose submitters were not found
	decisions  map[dataflow.JobID]decision // of the live jobs
	changing   sync.Map                    // the IDs of the jobs that are being suspended or resumed
	changes    sync.WaitGroup
}

// A decision is kept until the grants, the submitter or the job change.
type decision struct{ basis, denied string }

// UnknownSubmitter stands for the submitter of a job that has none. It may do only what is open to everyone.
var UnknownSubmitter = token.Caller{Name: "unknown user"}

// retryTicks is the pause after the submitters could not be found out.
const retryTicks = 60

// Start watches until stop is called.
func (w *Watcher) Start() (stop func()) {
	every := watchFolderEvery
	if isURL(w.Guard.opts.Lake) {
		every = watchStoreEvery
	}
	end := background.Every(every, func(ctx context.Context, tick int) {
		if w.Jobs.RecordsAccess() {
			w.attribute(ctx, tick)
			w.review(ctx)
		}
	})
	return func() {
		end()
		w.changes.Wait()
	}
}

// attribute records the submitters of the jobs that have none.
func (w *Watcher) attribute(ctx context.Context, tick int) {
	if w.attributed || tick < w.retryAt {
		return
	}
	submitters, err := w.Submitters(ctx)
	w.unknown = map[dataflow.Pipeline]bool{}
	for _, j := range w.Jobs.Unfinished() {
		switch {
		case j.Access.Submitter != "":
		case submitters[j.ID] == "":
			w.unknown[j.Pipeline] = true
		default:
			err = errors.Join(err, w.Jobs.SetAccess(ctx, j, fsm.Access{Submitter: submitters[j.ID]}))
		}
	}
	w.attributed, w.retryAt = err == nil, tick+retryTicks
	if err != nil && ctx.Err() == nil {
		w.Guard.opts.Log.Warn("the submitters of some jobs are not known yet", "err", w.Guard.opts.Secrets.HideError(err))
	}
}

// review decides about each live job.
func (w *Watcher) review(ctx context.Context) {
	anyone := sync.OnceValues(func() (*Permit, error) { return w.Guard.anonymousPermit(ctx) })
	before := w.decisions
	w.decisions = map[dataflow.JobID]decision{}
	for _, j := range w.Jobs.Unfinished() {
		who, known := UnknownSubmitter, j.Access.Submitter != ""
		if known {
			who = w.Owner(j.Access.Submitter)
		} else if !w.unknown[j.Pipeline] { // the cluster's own
			continue
		}
		var d decision
		if who.Role != token.Admin {
			p, err := anyone()
			if err != nil {
				continue
			}
			d.basis = fmt.Sprint(p.rights.Version(), who, j.PackHash, j.Params, j.Settings)
			if d.basis == before[j.ID].basis {
				d = before[j.ID]
			} else if d.denied, err = w.decide(ctx, p, who, j); err != nil {
				continue
			}
		}
		w.decisions[j.ID] = d
		if !known {
			w.mark(ctx, j, d.denied != "")
		} else if d.denied != j.Access.Denied || d.denied != "" && j.Phase != fsm.Suspended {
			w.enforce(ctx, j, d.denied)
		}
	}
}

// decide returns why a job must be suspended and how it goes on, or "".
func (w *Watcher) decide(ctx context.Context, anyone *Permit, who token.Caller, j *fsm.Job) (string, error) {
	if !anyone.rights.AnyClosed() {
		return "", nil
	}
	g, s := w.Guard, &jobmanager.Submission{Graph: j.Graph}
	s.Params, s.Settings = j.Params, j.Settings
	var endpoints Endpoints
	var unplanned error
	if j.PackHash != "" && g.opts.Plans.IsPlanned(&j.Graph) {
		var path string
		if path, unplanned = g.opts.Plans.Fetch(ctx, j.PackHash+pack.Suffix); unplanned == nil {
			endpoints, unplanned = g.opts.Plans.Endpoints(path, j.Params)
		}
	}
	lost, err := g.lostAccess(ctx, anyone, who, s, endpoints)
	switch {
	case lost == "":
		return "", errors.Join(err, unplanned)
	case who.Role == token.Anyone:
		return lost + ". A new token of that name does not resume it: it goes on from its state when a user with the " +
			"privilege applies or upgrades it", nil
	}
	return lost + ". It goes on from its state when the privilege is back, or when a user who has it applies or " +
		"upgrades the job", nil
}

// mark records whether a job without a submitter needs a privilege.
func (w *Watcher) mark(ctx context.Context, j *fsm.Job, unchecked bool) {
	if j.Access.Unchecked == unchecked {
		return
	}
	if err := w.Jobs.SetAccess(ctx, j, fsm.Access{Unchecked: unchecked}); err != nil && ctx.Err() == nil {
		w.Guard.opts.Log.Debug("the job is not marked yet", "job", j.ID, "err", err) // the next review tries again
	}
}

// enforce suspends or resumes a job in the background, because one job's checkpoint must not delay the next job.
func (w *Watcher) enforce(ctx context.Context, j *fsm.Job, denied string) {
	if _, busy := w.changing.LoadOrStore(j.ID, true); busy {
		return
	}
	log, to := w.Guard.opts.Log.With("job", j.ID, "pipeline", j.Pipeline), j.Access
	to.Denied = denied
	if denied == "" {
		log.Info("the job goes on, because its submitter has the privileges again")
	} else if denied != j.Access.Denied {
		log.Error("the job is suspended", "reason", denied)
	}
	w.changes.Go(func() {
		defer w.changing.Delete(j.ID)
		if err := w.Jobs.SetAccess(ctx, j, to); err != nil && ctx.Err() == nil {
			log.Debug("the job is not suspended or resumed yet", "err", err) // the next review tries again
		}
	})
}

// anonymousPermit reads the grants, which the Permit of an admin does not have.
func (g *Guard) anonymousPermit(ctx context.Context) (*Permit, error) {
	a := g.LakeAccess(ctx)
	a.Person = catalog.Person{}
	return g.grants.permit(ctx, a)
}

// LostAccess says which privilege a job that was admitted earlier needs and its submitter lacks, or returns "". A
// submitter with the role token.Anyone was revoked.
func (g *Guard) LostAccess(
	ctx context.Context, who token.Caller, s *jobmanager.Submission, endpoints Endpoints,
) (string, error) {
	p, err := g.anonymousPermit(ctx)
	if err != nil || who.Role == token.Admin || !p.rights.AnyClosed() {
		return "", err
	}
	return g.lostAccess(ctx, p, who, s, endpoints)
}

func (g *Guard) lostAccess(
	ctx context.Context, anyone *Permit, who token.Caller, s *jobmanager.Submission, endpoints Endpoints,
) (string, error) {
	p, cause := *anyone, who.Name+" submitted it, and lacks a privilege that it needs"
	p.who, p.skipLinkScan = personOf(who), true
	if who.Role == token.Anyone { // what is open to all stays so, and no grantee has this ID
		p.who = catalog.Person{Name: who.Name, ID: "revoked"}
		cause = who.Name + " submitted it, and that token was revoked"
	}
	err := g.checkJob(catalog.Unobserved(ctx), &p, s, endpoints)
	denial := firstDenial(err)
	if denial == nil {
		return "", err
	}
	text := g.opts.Secrets.Redact(denial.Error())
	return cause + ": " + text, nil
}

// firstDenial returns the first of some joined errors that denies access, or nil.
func firstDenial(err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, err := range joined.Unwrap() {
			if denial := firstDenial(err); denial != nil {
				return denial
			}
		}
		return nil
	}
	refusal, ok := errors.AsType[*api.Error](err)
	if ok && refusal.Code == api.Forbidden || errors.As(err, new(*catalog.DeniedError)) {
		return err
	}
	return nil
}
