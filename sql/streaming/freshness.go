package streaming

import (
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// freshness returns the goal of a view, or 0 if it has none of its own.
func (c *compiler) freshness(s *syntax.CreateMaterialized) (goal time.Duration) {
	if s.Freshness == nil {
		return 0
	}
	if s.Schedule != nil {
		c.fail(s.Freshness, resolve.Invalid, "a view with a SCHEDULE is as fresh as its last refresh: "+
			"remove the freshness goal or the schedule")
	}
	var ok bool
	switch text, isText := s.Freshness.(*syntax.Literal); {
	case !isText:
		goal, ok = plan.Duration(c.rowValue(s.Freshness, new(column.Schema)))
	case strings.EqualFold(text.Value, "DOWNSTREAM"):
		return 0
	default:
		d, err := duration.Parse(strings.ToLower(text.Value))
		goal, ok = d, err == nil
	}
	if !ok || goal <= 0 {
		c.fail(s.Freshness, resolve.Invalid, "a freshness goal is a positive number of seconds, minutes, hours or days: "+
			"write FRESHNESS = INTERVAL '5' MINUTE or TARGET_LAG = '5 minutes'")
	}
	return goal
}

// withoutFreshness returns a statement as the definition of a view has it. A goal changes no row, so it is left out.
func withoutFreshness(s syntax.Statement) syntax.Statement {
	view, ok := s.(*syntax.CreateMaterialized)
	if !ok {
		return s
	}
	plain := *view
	plain.Freshness = nil
	return &plain
}
