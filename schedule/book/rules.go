package book

import (
	"cmp"

	"github.com/weirstream/weir/schedule"
)

// A tally counts task instances by their state.
type tally struct{ succeeded, skipped, failed, upstreamFailed, open int }

func (c *tally) count(p Phase) {
	switch p {
	case Succeeded:
		c.succeeded++
	case Skipped:
		c.skipped++
	case Failed, Cancelled:
		c.failed++
	case UpstreamFailed:
		c.upstreamFailed++
	default:
		c.open++
	}
}

func (c *tally) add(o tally) {
	*c = tally{c.succeeded + o.succeeded, c.skipped + o.skipped, c.failed + o.failed, c.upstreamFailed + o.upstreamFailed, c.open + o.open}
}

func (c *tally) anyFailed() bool { return c.failed+c.upstreamFailed > 0 }

// given returns a phase if a condition holds, for cmp.Or to choose the first.
func given(condition bool, p Phase) Phase {
	if condition {
		return p
	}
	return ""
}

// applyRule returns what a trigger rule of Airflow 3 makes of the upstream instances, of which some are setups.
func applyRule(rule schedule.Trigger, all, setups tally) Phase {
	succeeded, skipped, failed := all.succeeded > 0, all.skipped > 0, all.anyFailed()
	var early, atEnd Phase // whether or not instances are open, and once none is
	switch rule {
	case schedule.Always:
		early = Ready
	case schedule.AllDone:
	case schedule.AllFailed:
		early = given(succeeded || skipped, Skipped)
	case schedule.AllSkipped:
		early = given(succeeded || failed, Skipped)
	case schedule.OneSucceeded:
		early, atEnd = given(succeeded, Ready), cmp.Or(given(failed, UpstreamFailed), Skipped)
	case schedule.OneFailed:
		early, atEnd = given(failed, Ready), Skipped
	case schedule.OneDone:
		early, atEnd = given(succeeded || all.failed > 0, Ready), Skipped
	case schedule.NoneFailed:
		early = given(failed, UpstreamFailed)
	case schedule.NoneSkipped:
		early = given(skipped, Skipped)
	case schedule.OneOfAll:
		early, atEnd = given(failed, UpstreamFailed), given(!succeeded, Skipped)
	case schedule.AllDoneOne:
		early, atEnd = given(skipped, Skipped), given(!succeeded, UpstreamFailed)
	case schedule.AfterSetup:
		atEnd = cmp.Or(given(setups.succeeded > 0, Ready), given(setups.anyFailed(), UpstreamFailed), given(setups.skipped > 0, Skipped))
	default:
		early = cmp.Or(given(failed, UpstreamFailed), given(skipped, Skipped))
	}
	return cmp.Or(early, given(all.open > 0, Waiting), atEnd, Ready)
}

// needsOne reports whether a rule asks for at least one upstream instance in some state. In a mapped group, such a
// task looks at the instances of all elements until it is expanded.
func needsOne(rule schedule.Trigger) bool {
	return rule == schedule.OneSucceeded || rule == schedule.OneFailed || rule == schedule.OneDone || rule == schedule.OneOfAll
}
