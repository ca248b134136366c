package streaming

import (
	"errors"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/sql/plan"
)

// tiesSetting says how a deduplication chooses between rows that its ORDER BY does not tell apart.
const tiesSetting = "sql.deduplication.ties"

func parseTies(text string) (byArrival bool, err error) {
	byArrival = strings.EqualFold(text, "arrival")
	if !byArrival && !strings.EqualFold(text, "values") {
		err = errors.New("want values or arrival")
	}
	return byArrival, err
}

// warnOfTies names the setting where Flink may keep another row, and says where the setting cannot be applied.
func (c *compiler) warnOfTies(p *plan.Plan) {
	_, chosen := c.job.Settings[tiesSetting]
	likeFlink := c.scope.Dialect == dialect.Flink || c.scope.Dialect == dialect.Either
	for _, n := range p.Nodes {
		var text string
		switch order := n.DeduplicatesBy(); {
		case order == nil:
		case n.Inputs[0].Mode != plan.Append:
			if c.settings.tiesByArrival {
				text = "'%s' has no effect here, because rows that are updated or deleted have no order of arrival: " +
					"read the table with STREAM, or add a column to ORDER BY"
			}
		case !chosen && likeFlink && len(order) == 1 && isTimestamp(fieldType(n, order[0].Column)):
			text = "Weir chooses between rows with the same time by their values, and Flink by their arrival: " +
				"SET '%s' = 'arrival' does that too, and 'values' ends this warning"
		}
		if text != "" {
			c.job.Warnings = append(c.job.Warnings, errorAt(n.Pos, Ignored, text, tiesSetting))
		}
	}
}
