package job

import (
	"sort"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/autoscale"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// scaling is the autoscaler of the running attempt. It is zero for a job with a fixed parallelism.
type scaling struct {
	scaler  *autoscale.Scaler
	verdict model.Scaling
}

// Scaling returns the autoscaler's newest verdict.
func (d *Driver) Scaling() model.Scaling { return d.scaling.verdict }

// autoscale takes the report of a node, and carries out a decision if one is due.
func (d *Driver) autoscale(r control.Report) {
	if d.job.Options.Autoscale == nil || d.stage != running {
		return
	}
	s := &d.scaling
	if s.scaler == nil {
		s.scaler = autoscale.New(d.job, d.now)
	}
	ends := d.stopping || d.job.Drain || d.behind != nil || d.cancelling != nil
	if ends || d.next != nil || d.mend != nil || d.coord.CommitsInTrouble(d.now) {
		s.scaler.Disturb(d.now)
	}
	s.scaler.Observe(r)
	decision, ok := s.scaler.Decide(d.now, d.fit)
	if !ok {
		return
	}
	s.verdict = model.Scaling{}
	if decision.To != 0 {
		d.scaleTo(decision)
	} else if decision.Reason != "" {
		d.noteLimit(decision.Reason)
	}
	if decision.Wanted != 0 {
		wanted, _ := d.job.At(decision.Wanted) // it is within the key groups
		s.verdict.Slots = Slots(&wanted.Plan)
	}
}

// fit returns the highest parallelism, up to most, for which the nodes have slots, or 0.
func (d *Driver) fit(most int) int {
	return sort.Search(most, func(below int) bool {
		j, err := d.job.At(below + 1)
		if err == nil {
			_, err = Layout{}.PlaceState(&j, d.pipe, d.opts.Nodes)
		}
		return err != nil
	})
}

func (d *Driver) scaleTo(decision autoscale.Decision) {
	j, err := d.job.At(decision.To)
	if err != nil {
		d.noteLimit(err.Error())
		return
	}
	d.note(Info, "autoscaling", "from", d.job.Parallelism(), "to", decision.To, "reason", decision.Reason)
	change := &fsm.Scaling{Bounds: j.Options.Autoscale, Memory: decision.Memory, Reason: decision.Reason}
	d.handOver(&handover{job: j, scaling: change})
}

// noteLimit shows why the job is not rescaled, and adds that to its history once.
func (d *Driver) noteLimit(reason string) {
	d.scaling.verdict.Limit = reason
	c := (&fsm.ScalingLimit{Job: d.job.ID, Reason: reason})
	if !d.pipe.HasNoted(c) {
		d.note(Warn, "the job is not rescaled", "reason", reason)
		d.append(fsm.Command{Limit: c}, nil)
	}
}

// shrink lets a job that would wait for slots run on those that are left, if its bounds allow that.
func (d *Driver) shrink() bool {
	bounds := d.job.Options.Autoscale
	if bounds == nil {
		return false
	}
	to := d.fit(d.job.Parallelism())
	if bounds.Clamp(to) != to || to == d.job.Parallelism() {
		return false
	}
	d.scaleTo(autoscale.Decision{To: to, Memory: d.job.Scaling, Reason: "the cluster has lost slots"})
	return true
}

// rescale carries out a user's request, which also turns autoscaling on or off.
func (d *Driver) rescale(ev Rescale) {
	n := &handover{asked: ev.ID, job: *d.job, fromLast: ev.FromLast}
	n.job.Plan, n.job.Options.Autoscale = ev.Plan, ev.Autoscale
	if ev.Autoscale == nil && ev.Plan.Chains == nil {
		next, err := d.job.At(ev.Parallelism)
		if err != nil {
			d.reply(ev.ID, checkpoint.Ref{}, err)
			return
		}
		n.job.Plan = next.Plan
	}
	if ev.Autoscale != nil {
		n.scaling = &fsm.Scaling{Bounds: ev.Autoscale, Reason: "the parallelism was set to " + ev.Autoscale.String()}
	} else if d.job.Options.Autoscale != nil {
		n.scaling = &fsm.Scaling{Reason: fsm.AutoscalingOff}
	}
	d.handOverAsked(n)
}

// handOverAsked begins a user's handover. With autoscaling, the job keeps the parallelism that it has now, which may
// have changed since the request was made.
func (d *Driver) handOverAsked(n *handover) {
	bounds := n.job.Options.Autoscale
	if bounds != nil {
		j, err := n.job.At(bounds.Clamp(d.job.Parallelism()))
		if err != nil {
			d.reply(n.asked, checkpoint.Ref{}, err)
			return
		}
		n.job = j
	}
	d.handOver(n)
}
