package streaming

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// TimeFilters says when the conditions on the current time in a materialized view are evaluated.
type TimeFilters string

// The values of TimeFiltersSetting.
const (
	Continuous TimeFilters = "continuous" // at each commit
	OnArrival  TimeFilters = "arrival"    // once for each row
)

// TimeFiltersSetting is the key by which a file names its TimeFilters.
const TimeFiltersSetting = "sql.time-filters"

func parseTimeFilters(text string) (TimeFilters, error) {
	if mode := TimeFilters(strings.ToLower(text)); mode == Continuous || mode == OnArrival {
		return mode, nil
	}
	return "", errors.New("want continuous or arrival")
}

// timeFilters returns the mode of the file.
func (c *compiler) timeFilters() TimeFilters {
	switch {
	case c.settings.timeFilters != "":
		return c.settings.timeFilters
	case c.scope.Dialect == dialect.Flink:
		return OnArrival
	}
	return Continuous
}

// storedTimeFilters returns the setting for the definition of an object. It is empty without a time filter, and for
// the default of the dialect flink.
func (c *compiler) storedTimeFilters(o *object) TimeFilters {
	switch {
	case !o.hasTimeFilter(map[*object]bool{}):
		return ""
	case c.timeFilters() == Continuous:
		return Continuous
	}
	return c.settings.timeFilters
}

// hasTimeFilter reports whether the object, or one that it reads, is a materialized view with such a condition.
func (o *object) hasTimeFilter(seen map[*object]bool) bool {
	seen[o] = true
	for _, read := range o.reads {
		if !seen[read] && read.hasTimeFilter(seen) {
			return true
		}
	}
	return o.filtersByTime
}

// clockUses examines the queries of outputs, down to the tables and the stored views that they read.
func (c *compiler) clockUses() *optimize.ClockUses {
	tables := map[*plan.Node]bool{}
	for _, o := range c.defined {
		if o.table != nil {
			for _, s := range o.table.scans {
				tables[s.rows] = true
			}
		}
	}
	return optimize.NewClockUses(func(n *plan.Node) bool { return tables[n] || c.job.ViewRows[n] != "" })
}

// withTimeFilters returns the rows of a view, whose conditions on the current time follow the clock if they should.
func (c *compiler) withTimeFilters(v *View) *plan.Node {
	n, uses := v.Query, c.clockUses()
	switch filters := uses.Filters(n); {
	case filters == nil:
	case v.Syntax.Streaming:
		c.warnOfArrival(filters, v.Name)
		return n
	case c.timeFilters() == OnArrival:
		v.TimeFilters = OnArrival
		if c.settings.timeFilters == "" {
			c.warnAtEach(filters, fmt.Sprintf("as in Flink, now() and current_date are read only when a row arrives, "+
				"so old rows never leave %s: SET '%s' to '%s' to follow the clock, or to '%s' to keep this",
				v.Name, TimeFiltersSetting, Continuous, OnArrival))
		}
		return n
	default:
		v.TimeFilters, n = Continuous, c.followClock(v, uses)
	}
	if derived := uses.Derived(n); derived != nil && !v.Syntax.Streaming && c.timeFilters() != OnArrival {
		c.refuseUnlessStored(v.Syntax, "%s of %s is derived from now() or current_date when its row is computed, and "+
			"would not change as time passes: compute it in the query that reads the view, give the view a SCHEDULE, "+
			"or SET '%s' = '%s' to keep its first value", strings.Join(derived, ", "), v.Name, TimeFiltersSetting, OnArrival)
	}
	return n
}

func (c *compiler) followClock(v *View, uses *optimize.ClockUses) *plan.Node {
	n, unclosed, err := uses.Follow(v.Query)
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		e.Message += fmt.Sprintf("; or give the view a SCHEDULE; or, if its rows are never updated or deleted, "+
			"SET '%s' = '%s' to test each row only once", TimeFiltersSetting, OnArrival)
		c.stop(e)
	}
	if c.settings.ttl > 0 {
		c.warn(v.Syntax, "the time filter of %s cannot remove a row from an aggregate or a join whose state has "+
			"expired: remove '%s', because the filter frees that state itself", v.Name, ttlSetting)
	}
	c.warnAtEach(unclosed, "these windows never close, because a condition on now() or current_date adds and removes "+
		"their rows: put the condition into HAVING to keep recent windows, or into a streaming table to test rows once")
	return n
}

// orOnArrival returns a further cure for a refusal of changing rows, if a time filter may be why they change.
func (c *compiler) orOnArrival() string {
	at := slices.IndexFunc(c.job.Views, func(v *View) bool { return v.TimeFilters == Continuous })
	if at < 0 || c.settings.timeFilters != "" {
		return ""
	}
	return fmt.Sprintf("; or, so that the time filter of %s removes no rows, SET '%s' = '%s'",
		c.job.Views[at].Name, TimeFiltersSetting, OnArrival)
}

// warnOfArrival warns of the conditions on the current time of an output that is no materialized view.
func (c *compiler) warnOfArrival(filters []*plan.Node, output string) {
	if c.settings.timeFilters != OnArrival {
		c.warnAtEach(filters, "a condition on now() or current_date is evaluated only when a row arrives, so old rows "+
			"never leave "+output+": put it into a materialized view if they should")
	}
}

func (c *compiler) warnAtEach(nodes []*plan.Node, text string) {
	for _, n := range nodes {
		c.job.Warnings = append(c.job.Warnings, errorAt(n.Pos, Ignored, "%s", text))
	}
}
