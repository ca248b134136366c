package attempt

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file has the Roster, which decides what a task manager does with each incoming message: start an attempt,
// deliver the message to one, answer it or drop it. Messages may arrive late or twice.
//
// Invariants:
//   - Only a Deploy with a higher number than all earlier ones of its job starts an attempt, so a late duplicate cannot
//     bring an ended attempt back.
//   - A new attempt ends all older attempts of its job. A standby attempt, which runs beside its predecessor during a
//     handover, spares that one until it is confirmed.

// A Roster lists the attempts of one task manager. The zero value is an empty Roster.
type Roster struct {
	live   []control.To
	newest map[dataflow.JobID]dataflow.Attempt // the highest Deploy.Number of each job
}

// A Verdict says what to do with a message.
type Verdict int

// The verdicts.
const (
	Drop     Verdict = iota // it is stale
	Begin                   // start a new attempt, after the job's older ones have ended
	Deliver                 // pass it to its attempt, which is here
	Confirms                // promote the standby attempt, after the job's older ones have ended
	Missed                  // answer Failed: the standby attempt that it confirms or advances is not here
	Gone                    // answer Stopped: the attempt that it cancels is not here
)

// NotAhead is the reason of the failure that answers Missed. "Head start" is the messages' term for a standby attempt.
const NotAhead = "its head start is gone"

// Judge decides what to do with a message. With Begin and Confirms it also returns the attempts that must end first.
func (r *Roster) Judge(m control.Message) (v Verdict, before []control.To) {
	to := m.Target()
	d, deploys := m.(control.Deploy)
	for _, o := range r.live {
		if deploys && o.Job == to.Job && o.Attempt < to.Attempt && (d.Beside == nil || o.Attempt != d.Beside.Attempt) {
			before = append(before, o)
		}
	}
	switch here := slices.Contains(r.live, to); {
	case d.Confirms && here:
		return Confirms, before
	// A Deploy with Kept omits files that the standby attempt already has, so it cannot start a new one.
	case d.Confirms || d.Kept != nil && !here:
		return Missed, nil
	case here:
		if deploys {
			r.newest[to.Job] = max(r.newest[to.Job], d.Number())
		}
		return Deliver, nil
	}
	switch m.(type) {
	case control.Deploy:
		if d.Number() <= r.newest[to.Job] {
			return Drop, nil // that attempt has ended or was superseded
		}
		if r.newest == nil {
			r.newest = map[dataflow.JobID]dataflow.Attempt{}
		}
		r.newest[to.Job], r.live = d.Number(), append(r.live, to)
		return Begin, before
	case control.Cancel:
		return Gone, nil
	}
	return Drop, nil
}

// Over removes an attempt that has ended.
func (r *Roster) Over(to control.To) {
	r.live = slices.DeleteFunc(r.live, func(o control.To) bool { return o == to })
}
