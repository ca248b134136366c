package runner

import (
	"time"

	"github.com/weirstream/weir/schedule/book"
)

// upgrade moves the state to the newest rules. A state without DAGs stays as it is
// until there is a command for it.
func (r *Runner) upgrade(next []book.Command) error {
	var c *book.Upgrade
	r.opts.Book.Look(func(b *book.State) {
		if b.Upgraded() || len(b.DAGs)+len(next) == 0 {
			return
		}
		c = &book.Upgrade{Ran: map[string]book.Intervals{}}
		for name := range b.DAGs {
			if b.MayHaveForgotten(name) {
				c.Ran[name] = forgotten(b, name, r.opts.Clock.Now())
			}
		}
	})
	if c == nil {
		return nil
	}
	_, err := r.append([]book.Command{{Upgrade: c}})
	return err
}

// forgotten returns the intervals that must have run, although version 1 of the state has dropped their
// runs. With catch-up, that is everything from the start of the schedule to where it has got to.
// Without it, that is the time from the last change of the DAG to the oldest scheduled run that is known.
func forgotten(b *book.State, name string, now time.Time) book.Intervals {
	d := b.DAGs[name]
	s := b.Definitions[d.Definition].Schedule
	times, err := s.Times()
	if err != nil || s.When == "" {
		return nil // nothing is ever due
	}
	first := times.First(time.UnixMicro(d.Submitted), s.Catchup)
	if first.IsZero() {
		return nil
	}
	from, _ := times.Interval(first)
	reached := times.LastDue(now)
	if d.Next != 0 {
		reached, _ = times.Interval(time.UnixMicro(d.Next))
	}
	to := reached.UnixMicro()
	for _, run := range b.Of(name) {
		switch {
		case run.Kind != book.Scheduled:
		case s.Catchup: // a submission may have moved the schedule back
			to = max(to, run.End)
		default:
			to = min(to, run.Start)
		}
	}
	if to <= from.UnixMicro() {
		return nil
	}
	return book.Intervals{{from.UnixMicro(), to}}
}
