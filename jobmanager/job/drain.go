package job

import "time"

// vacateAgain is how long it is waited after a handover that came to nothing.
const vacateAgain = 5 * time.Second

// vacate moves the job away from nodes that are to be left, as soon as there is room for it
// elsewhere.
func (d *Driver) vacate() {
	if d.stage != running || d.behind != nil || d.next != nil || d.mend != nil || d.now.Before(d.vacateAt) || !d.onDrained() {
		return
	}
	if _, err := d.place(d.job); err != nil {
		d.stays = err.Error()
		return
	}
	d.note(Info, "moving to other task managers", "attempt", d.job.Attempt)
	d.handOver(&handover{job: *d.job})
}

// Stays returns why the job has not left a drained node at the last try; "" if it need not, or has not
// tried.
func (d *Driver) Stays() string {
	if d.stays != "" && !d.onDrained() {
		d.stays = ""
	}
	n := d.next
	if n != nil && n.reason != "" && d.onDrained() {
		return "it leaves behind a checkpoint, and none is taken: " + n.reason + "; stop the task manager to restart it from the last one"
	}
	return d.stays
}

// onDrained reports whether a subtask runs where none should.
func (d *Driver) onDrained() bool {
	for i := range d.opts.Nodes {
		n := &d.opts.Nodes[i]
		if n.Drained && runsOn(d.placed, n.Name) {
			return true
		}
	}
	return false
}

// Placed returns where the subtasks of the attempt run. It is not to be changed.
func (d *Driver) Placed() []Placement { return d.placed }
