package attempt

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// A Roster knows the attempts of one node and what becomes of a message for one. The zero
// value is an empty one.
type Roster struct {
	live   []control.To
	newest map[dataflow.JobID]dataflow.Attempt
}

// A Verdict says what becomes of a message.
type Verdict int

// The verdicts.
const (
	Drop     Verdict = iota // it came too late
	Begin                   // an attempt begins, when those before it, of the same job, are over
	Deliver                 // it is for an attempt that is here
	Confirms                // it is for one that is here with a head start, when those before it are over
	Missed                  // the head start that it confirms or adds to is not here: answer Failed
	Gone                    // nothing of the attempt is here: answer Stopped
)

// NotAhead is the reason to answer Missed with.
const NotAhead = "its head start is gone"

// Judge says what becomes of a message. With Begin and Confirms it names the attempts that are to end.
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
			return Drop, nil // that attempt is over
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

// Over says that nothing of an attempt is left.
func (r *Roster) Over(to control.To) {
	r.live = slices.DeleteFunc(r.live, func(o control.To) bool { return o == to })
}
