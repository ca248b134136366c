package streaming

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// The allowed lateness of windows is a setting of the file, under Flink's name, or an option of one view.
const (
	latenessSetting = "table.exec.emit.allow-lateness"
	latenessOption  = "allowed-lateness"

	lateFireSetting      = "table.exec.emit.late-fire.enabled"
	lateFireDelaySetting = "table.exec.emit.late-fire.delay"
)

func parseLateness(text string) (time.Duration, error) {
	d, err := parseDuration(text)
	if err == nil && d > plan.MaxDuration {
		err = errors.New("the most is 36500 d")
	}
	return d.Truncate(time.Microsecond), err
}

// checkLateFire refuses a value of Flink's switch for late rows that contradicts the allowed lateness, which decides.
func (c *compiler) checkLateFire(value string) error {
	enabled, err := strconv.ParseBool(value)
	switch _, allowed := c.job.Settings[latenessSetting]; {
	case err != nil:
		return errors.New("want true or false")
	case enabled && !allowed:
		return errors.New("say how late a row may be with SET '" + latenessSetting + "'")
	case !enabled && allowed:
		return errors.New("late rows update their windows if '" + latenessSetting + "' is set: remove one of the two")
	}
	return nil
}

// viewLateness returns the allowed lateness of a view with some options.
func (c *compiler) viewLateness(options *optionSet) time.Duration {
	o := options.take(latenessOption)
	if o == nil {
		return c.settings.lateness
	}
	d, err := parseLateness(o.Value)
	options.reject(o, err)
	return d
}

// withLateness returns the rows of a logical node whose windows of event time have an allowed lateness. That is the
// node itself if it has no such windows. The materialized views that it reads keep their own lateness.
func (c *compiler) withLateness(at syntax.Node, root *plan.Node, lateness time.Duration) *plan.Node {
	done := map[*plan.Node]*plan.Node{}
	var rewrite func(n *plan.Node) *plan.Node
	rewrite = func(n *plan.Node) *plan.Node {
		if lateness == 0 || c.job.ViewRows[n] != "" || done[n] != nil {
			return cmp.Or(done[n], n)
		}
		done[n] = n
		op, inputs := n.Op, mapped(n.Inputs, rewrite)
		if w, ok := op.(plan.Windows); ok && inputs[0].TimeOf(w.Window.Time) != plan.ProcessingTime {
			w.Window.Lateness = lateness
			op = w
		} else if slices.Equal(inputs, n.Inputs) {
			return n
		}
		late, err := n.With(op, inputs...)
		c.check(at, err)
		done[n] = late
		return late
	}
	return rewrite(root)
}
