package job

import (
	"errors"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file decides when the pipeline's journal is written. The journal is a copy of the pipeline's Raft records in the
// checkpoint store. The Raft log may be lost, or replaced by an older copy, and the journal survives that. A write to
// the journal also proves that this cluster still owns the pipeline, so it fences a cluster that has lost it.
//
// Invariant: a decision that sinks can see, or that deletes objects, takes effect only after the journal has it. Each
// Purpose names one such decision. BeforeReply is weaker: the end of a job is reported even if that write fails, and
// the job manager then retries it.
//
// Every write is a request that costs money, so one is saved where that is safe: the fact that a view's epoch is
// finished waits for the next checkpoint's entry. Until then a recovery would commit the epoch again, so its writers
// are not told that it is finished.

// A Purpose says what waits for a Record.
type Purpose string

// The purposes, each with what it guarantees.
const (
	BeforeDeploy Purpose = "deploy" // an attempt's number is never used again
	BeforeStart  Purpose = "start"  // writers discard what earlier attempts prepared
	BeforeOpen   Purpose = "open"   // an epoch's number is never used again
	BeforeWrite  Purpose = "write"  // after a skipped checkpoint, only the owner's sinks begin transactions
	BeforeCommit Purpose = "commit" // output is visible only if a recovery resumes after it
	BeforeFinish Purpose = "finish" // sinks forget a transaction only if no recovery commits it again
	BeforeSweep  Purpose = "sweep"  // objects are deleted only if no recovery needs them
	BeforeReply  Purpose = "reply"  // what a user was told survives the loss of the Raft log
)

// journal tracks what the pipeline's journal is known to have, and the writes that wait for a retry.
type journal struct {
	*env
	onFenced       func(error)          // another cluster owns the pipeline
	notifyFinished func(dataflow.Epoch) // tells the writers of an epoch that was deferred

	epoch   dataflow.Epoch // the newest epoch that the journal has as opened
	err     error          // of the last Record
	retries []func()       // failed writes, which are repeated at retryAt
	retryAt time.Time

	deferrable    dataflow.Epoch // the newest epoch that a restore accepts without knowing that it is finished
	deferredEpoch dataflow.Epoch // an epoch that only the Raft log has as finished, or 0
	flushAt       time.Time      // when that is written if no checkpoint comes first; zero: the write has begun
	needsProof    bool           // a checkpoint was skipped, so writers wait for a proof of ownership
}

// A finished epoch waits for the next entry for so many checkpoint intervals, and at most for maxDeferral.
const (
	deferralIntervals = 6
	maxDeferral       = time.Minute
)

// reset forgets what only a running attempt waits for. It is called when the deployment changes its stage.
func (j *journal) reset() { j.retries, j.deferredEpoch, j.needsProof = nil, 0, false }

func (j *journal) hasDeferred() bool { return j.deferredEpoch != 0 }

// isUpToDate reports whether no write is deferred or waits for a retry.
func (j *journal) isUpToDate() bool { return !j.hasDeferred() && j.retries == nil }

// persist writes the journal once, and calls then with the result. If another cluster owns the pipeline, it fails the
// job first.
func (j *journal) persist(why Purpose, then func(error)) {
	if !j.opts.Journal {
		then(nil)
		return
	}
	// The write is only certain to include what the Raft log has now, and not what it has when the answer comes.
	epoch, finished := j.pipe.Epoch, j.deferredEpoch
	j.call(func(id int) Effect { return Record{id, why} }, func(a Done) {
		j.err = a.Err
		if a.Err == nil {
			j.epoch = epoch
			j.releaseFinished(finished)
		}
		if errors.Is(a.Err, fsm.ErrNotOwner) && !j.job.Phase.Terminal() {
			j.onFenced(a.Err)
		}
		then(a.Err)
	})
}

// persistWithRetry is persist for a running attempt that cannot continue without it. It retries for as long as the
// attempt runs, and calls then after a success.
func (j *journal) persistWithRetry(why Purpose, then func()) {
	attempt := j.job.Attempt
	j.persist(why, func(err error) {
		if err == nil {
			then()
			return
		}
		j.retryAt = j.now.Add(j.opts.Times.Repeat)
		j.retries = append(j.retries, func() {
			if j.job.Attempt == attempt {
				j.persistWithRetry(why, then)
			}
		})
	})
}

// onManifest notes whether the epoch of a new manifest may be deferred.
func (j *journal) onManifest(m *checkpoint.Manifest) {
	if m.OnlyViewsCommit() {
		j.deferrable = m.Epoch
	}
}

// deferFinished lets the fact that an epoch is finished wait for the next entry if it may, and reports whether it
// does. The caller has checked that the writers allow it.
func (j *journal) deferFinished(ref checkpoint.Ref) bool {
	interval := checkpointInterval(j.job)
	switch {
	case !j.opts.Journal, ref.Kind != checkpoint.Periodic, interval < 0:
		return false
	case ref.Epoch != j.deferrable && !j.opts.AnySinkLate:
		return false
	case j.pipe.Completed != ref.Epoch: // a later epoch has its entry already, and sinks would commit it next
		return false
	}
	j.deferredEpoch = ref.Epoch
	j.flushAt = j.now.Add(deferralIntervals * min(interval, maxDeferral/deferralIntervals))
	return true
}

// releaseFinished is called when the journal has a deferred epoch as finished. e may be 0.
func (j *journal) releaseFinished(e dataflow.Epoch) {
	if e == 0 || !j.hasDeferred() {
		return
	}
	if j.deferredEpoch == e {
		j.deferredEpoch = 0
	}
	j.notifyFinished(e)
}

// tick begins the writes that are due. It is called only while an attempt runs.
func (j *journal) tick() {
	if j.hasDeferred() && !j.flushAt.IsZero() && !j.now.Before(j.flushAt) {
		j.flushAt = time.Time{}
		j.persistWithRetry(BeforeFinish, func() {})
	}
	if j.now.Before(j.retryAt) {
		return
	}
	retries := j.retries
	j.retries = nil
	for _, retry := range retries {
		retry()
	}
}

// onCheckpointSkipped notes that an interval has passed without a write, and so without a proof of ownership.
func (j *journal) onCheckpointSkipped(allows control.Allowance) {
	j.needsProof = !allows.Has(control.AllowUnprovenWrites)
}

// beforeOpen calls then when the next epoch may be opened. Mostly that needs no write.
func (j *journal) beforeOpen(then func()) {
	switch {
	case j.needsProof: // the epoch's Trigger releases the rows that wait for the proof
		j.persistWithRetry(BeforeWrite, func() {
			j.needsProof = false
			then()
		})
	case j.pipe.Epoch >= j.epoch+fsm.EpochGap/2: // a later owner skips only EpochGap numbers beyond the journal's
		j.persistWithRetry(BeforeOpen, then)
	default:
		then()
	}
}
