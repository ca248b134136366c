package job

import (
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// retention deletes the expired checkpoints of a running job, in two steps. It drops their epochs in the Raft log, and
// later a sweep deletes their objects from the checkpoint store.
//
// Epochs are dropped in batches, and one sweep follows each batch, so that many checkpoints share its requests. A batch
// that does not fill, as in an idle job, is dropped after Times.Tidy.
//
// Invariant: a sweep begins only after the journal has the drop, so no recovery needs what it deletes. It spares
// objects that are younger than twice Options.Lease.
type retention struct {
	*env
	journal *journal

	dropAt  time.Time // when an incomplete batch is dropped; zero: none is due
	sweepAt time.Time // zero: no sweep is due
	sweptAt time.Time // when the last sweep began
}

func (r *retention) onEpochFinished() {
	expired := r.pipe.Expired(r.job.Options.Retain)
	full := len(expired) >= r.opts.DropAtOnce
	if full {
		r.drop(expired)
	}
	if full || r.dropAt.IsZero() {
		r.dropAt = r.now.Add(r.opts.Times.Tidy)
	}
	if r.sweptAt.IsZero() { // earlier jobs and leaders may have left garbage
		r.sweep()
	}
}

// onGarbage makes a drop due now, and so a sweep.
func (r *retention) onGarbage() { r.dropAt = r.now }

// tick is called only while an attempt runs.
func (r *retention) tick() {
	switch {
	case !r.sweepAt.IsZero():
		if r.now.After(r.sweepAt) {
			r.sweep()
		}
	case !r.dropAt.IsZero() && r.now.After(r.dropAt):
		r.dropAt = time.Time{}
		r.drop(r.pipe.Expired(r.job.Options.Retain))
	}
}

// drop proposes to drop epochs, and schedules their sweep. Even without epochs, the answer tells which savepoints users
// have disposed of.
func (r *retention) drop(expired []dataflow.Epoch) {
	r.propose(fsm.Command{Drop: &fsm.DropEpochs{Pipeline: r.pipe.Name, Epochs: expired}}, func(a Done) {
		if a.Err != nil {
			r.dropAt = r.now.Add(r.opts.Times.Tidy)
		}
		r.scheduleSweep()
	})
}

// scheduleSweep makes a sweep due when all objects that exist now are old enough for it, unless one is due already.
func (r *retention) scheduleSweep() {
	if r.sweepAt.IsZero() {
		r.sweepAt = r.now.Add(max(2*r.opts.Lease, r.opts.Times.Sweep-r.now.Sub(r.sweptAt)))
	}
}

func (r *retention) sweep() {
	r.sweepAt, r.sweptAt = time.Time{}, r.now
	// The record is taken before the journal is written, so the sweep knows of no drop that the journal lacks.
	sweep := Sweep{r.pipe, r.now.Add(-2 * r.opts.Lease)}
	r.journal.persist(BeforeSweep, func(err error) {
		if err != nil {
			r.scheduleSweep()
			return
		}
		r.emit(sweep)
	})
}
