package job

import (
	"errors"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// The Raft log may be lost, or replaced by an older copy. So a decision that the outside world can see
// takes effect only when the pipeline's journal in the checkpoint store has it too. Writing to the
// journal also proves that this cluster still owns the pipeline.

// A Purpose says what waits for a Record.
type Purpose string

// The purposes.
const (
	BeforeDeploy Purpose = "deploy" // an attempt's number is never used again
	BeforeStart  Purpose = "start"  // writers discard what earlier attempts prepared
	BeforeOpen   Purpose = "open"   // an epoch's number is never used again
	BeforeWrite  Purpose = "write"  // after a skipped checkpoint, only the owner's sinks begin transactions
	BeforeCommit Purpose = "commit" // output is visible only if a recovery resumes behind it
	BeforeFinish Purpose = "finish" // sinks forget a transaction only if no recovery commits it again
	BeforeSweep  Purpose = "sweep"  // objects are deleted only if no recovery needs them
	BeforeReply  Purpose = "reply"  // what a user was told survives the log
)

// journal is what the Driver knows of the pipeline's journal.
type journal struct {
	epoch   dataflow.Epoch // the newest that is known to be opened there
	err     error          // of the last Record
	retries []func()       // what waits for the store to come back
	retryAt time.Time

	late dataflow.Epoch // the newest that a restore accepts without knowing that it is finished

	// withheld is an epoch that only the log has as finished, or 0. Writers are told when the next entry has it too.
	withheld dataflow.Epoch
	flushAt  time.Time // when that entry is written, if no checkpoint has written one; zero: it is under way
	unproven bool      // a checkpoint was skipped, so writers wait for a proof of ownership
}

// A finished epoch waits so many intervals for the next entry, and at most so long.
const (
	withheldIntervals = 6
	withheldAtMost    = time.Minute
)

// persist writes the journal once, and calls then with the outcome. If another cluster owns the
// pipeline, the job fails first.
func (d *Driver) persist(why Purpose, then func(error)) {
	if !d.opts.Journal {
		then(nil)
		return
	}
	epoch, finished := d.pipe.Epoch, d.journal.withheld
	d.ask(func(id int) Effect { return Record{id, why} }, func(a Done) {
		d.journal.err = a.Err
		if a.Err == nil {
			d.journal.epoch = epoch
			d.releaseFinished(finished)
		}
		if errors.Is(a.Err, fsm.ErrNotOwner) && !d.job.Phase.Terminal() {
			d.disowned(a.Err)
		}
		then(a.Err)
	})
}

// insist is persist for a running attempt that cannot go on without it. It tries again for as long as
// the attempt runs, and calls then when it has succeeded.
func (d *Driver) insist(why Purpose, then func()) {
	attempt := d.job.Attempt
	d.persist(why, func(err error) {
		if err == nil {
			then()
			return
		}
		d.journal.retryAt = d.now.Add(d.opts.Times.Repeat)
		d.journal.retries = append(d.journal.retries, func() {
			if d.job.Attempt == attempt {
				d.insist(why, then)
			}
		})
	})
}

// withhold reports whether the record that an epoch is finished may wait for the next entry. Until then a recovery
// commits the epoch again, so nothing may happen first that makes such a commit fail.
func (d *Driver) withhold(ref checkpoint.Ref) bool {
	interval := d.job.Options.Checkpoint.WithDefaults().Interval
	switch {
	case !d.opts.Journal, ref.Kind != checkpoint.Periodic, interval < 0:
		return false
	case ref.Epoch != d.journal.late && !d.opts.AnySinkLate:
		return false
	case !d.coord.Allows().Has(control.AllowLateFinish): // also before the attempt's writers have started
		return false
	case d.mend != nil: // writers that start fence its transactions
		return false
	case d.pipe.Completed != ref.Epoch: // a later epoch has its entry already, and sinks would commit it next
		return false
	}
	d.journal.withheld = ref.Epoch
	d.journal.flushAt = d.now.Add(withheldIntervals * min(interval, withheldAtMost/withheldIntervals))
	return true
}

// releaseFinished is called when the journal has an epoch as finished that was withheld. e may be 0.
func (d *Driver) releaseFinished(e dataflow.Epoch) {
	if e == 0 || d.journal.withheld == 0 {
		return
	}
	if d.journal.withheld == e {
		d.journal.withheld = 0
	}
	d.tellFinished(e)
}

// durablyFinished reports whether writers may be told that an epoch is finished.
func (d *Driver) durablyFinished(e dataflow.Epoch) bool {
	return e != 0 && d.coord.Finished(e) && d.journal.withheld == 0
}

func (d *Driver) tellFinished(e dataflow.Epoch) {
	d.tell(func(to control.To) control.Message { return control.Finished{To: to, Epoch: e} })
}

// tendJournal is called at each tick of a running attempt.
func (d *Driver) tendJournal() {
	j := &d.journal
	if j.withheld != 0 && !j.flushAt.IsZero() && !d.now.Before(j.flushAt) {
		j.flushAt = time.Time{}
		d.insist(BeforeFinish, func() {})
	}
	if d.now.Before(d.journal.retryAt) {
		return
	}
	retries := d.journal.retries
	d.journal.retries = nil
	for _, retry := range retries {
		retry()
	}
}

// mayOpen calls then when the next epoch is one that a later owner of the pipeline would skip, and when its Trigger may
// release the rows that wait for a proof of ownership.
func (d *Driver) mayOpen(then func()) {
	switch {
	case d.journal.unproven:
		d.insist(BeforeWrite, func() {
			d.journal.unproven = false
			then()
		})
	case d.pipe.Epoch >= d.journal.epoch+fsm.EpochGap/2:
		d.insist(BeforeOpen, then)
	default:
		then()
	}
}

// disowned fails the job, because another cluster continues its pipeline.
func (d *Driver) disowned(err error) {
	if d.ending == nil {
		d.note(Error, "the job stops", "reason", err)
	}
	d.end(ending{phase: fsm.Failed, reason: err.Error()})
}

// Unrecorded says why a running job waits for the checkpoint store, or returns "".
func (d *Driver) Unrecorded() string {
	if d.stage != running || d.journal.err == nil {
		return ""
	}
	return "output waits until the checkpoint store can be written: " + d.journal.err.Error()
}
