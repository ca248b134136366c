package job

import (
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// Expired checkpoints are given up in batches, and one sweep follows each batch, so that its requests are shared by
// many checkpoints. A batch that does not fill, as in an idle job, is given up after Times.Tidy.

// retention is when a running job next does something about its garbage. A zero time means that nothing is due.
type retention struct {
	tidyAt  time.Time
	sweepAt time.Time
	swept   time.Time // when the last sweep began
}

// retain is called when an epoch is finished.
func (d *Driver) retain() {
	r := &d.retention
	gone := d.pipe.Expired(d.job.Options.Retain)
	full := len(gone) >= d.opts.DropAtOnce
	if full {
		d.drop(gone)
	}
	if full || r.tidyAt.IsZero() {
		r.tidyAt = d.now.Add(d.opts.Times.Tidy)
	}
	if r.swept.IsZero() { // earlier jobs and leaders may have left something
		d.sweep()
	}
}

// tendRetention is called at each tick of a running attempt.
func (d *Driver) tendRetention() {
	switch r := &d.retention; {
	case !r.sweepAt.IsZero():
		if d.now.After(r.sweepAt) {
			d.sweep()
		}
	case !r.tidyAt.IsZero() && d.now.After(r.tidyAt):
		r.tidyAt = time.Time{}
		d.drop(d.pipe.Expired(d.job.Options.Retain))
	}
}

// drop gives epochs up, and plans their sweep. Even without epochs, the log's answer tells which savepoints users have
// disposed of.
func (d *Driver) drop(gone []dataflow.Epoch) {
	d.append(fsm.Command{Drop: &fsm.DropEpochs{Pipeline: d.pipe.Name, Epochs: gone}}, func(a Done) {
		if a.Err != nil {
			d.retention.tidyAt = d.now.Add(d.opts.Times.Tidy)
		}
		d.planSweep()
	})
}

// planSweep makes a sweep due when all objects that exist now are old enough for it, unless one is planned already.
func (d *Driver) planSweep() {
	r := &d.retention
	if r.sweepAt.IsZero() {
		r.sweepAt = d.now.Add(max(2*d.opts.Lease, d.opts.Times.Sweep-d.now.Sub(r.swept)))
	}
}

func (d *Driver) sweep() {
	d.retention.sweepAt, d.retention.swept = time.Time{}, d.now
	sweep := Sweep{d.pipe, d.now.Add(-2 * d.opts.Lease)}
	d.persist(BeforeSweep, func(err error) {
		if err != nil {
			d.planSweep()
			return
		}
		d.do(sweep)
	})
}
