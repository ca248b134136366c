package driver

import (
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/stream/spi"
)

// A ruleCheck finds the rows that break a rule of the table, such as a CHECK constraint. It belongs to the turn.
type ruleCheck struct {
	batch   *deltalake.Batch // the columns that the rules read
	fillers []filler
	check   func(*deltalake.Batch) error
}

// newRuleCheck returns nil if the table has no rules, or if a bad row fails the job anyway. The file's writer checks the
// rules in any case, and also reports those that cannot be evaluated at all.
func newRuleCheck(env spi.Env, cols []rowtype.Column, spec *deltalake.FileSpec) *ruleCheck {
	if policy := spi.BadRecords(env.Connector.Options[spi.BadRecordsOption]); policy != spi.BadDrop && policy != spi.BadRoute {
		return nil
	}
	from, check, err := spec.RowCheck(func(name string) bool { return columnFor(cols, name) != nil })
	if err != nil || check == nil {
		return nil
	}
	c := &ruleCheck{batch: deltalake.NewBatch(from), check: check}
	for _, f := range from.Fields {
		c.fillers = append(c.fillers, compile(columnFor(cols, f.Name), f.Type))
	}
	return c
}

// keep appends the rows that follow all rules to good, and calls refuse for each of the others, which it finds by halves.
func (c *ruleCheck) keep(good []int32, rows rowsAt, refuse func(at int32, why error) error) ([]int32, error) {
	if len(rows.at) == 0 {
		return good, nil
	}
	c.batch.Reset()
	for i, fill := range c.fillers {
		if err := fill(c.batch.Columns[i], &rows); err != nil {
			return nil, err
		}
	}
	c.batch.Len = len(rows.at)
	why := c.check(c.batch)
	switch {
	case why == nil:
		return append(good, rows.at...), nil
	case len(rows.at) == 1:
		return good, refuse(rows.at[0], plain(why))
	}
	first, second := rows, rows
	first.at, second.at = rows.at[:len(rows.at)/2], rows.at[len(rows.at)/2:]
	good, err := c.keep(good, first, refuse)
	if err != nil {
		return nil, err
	}
	return c.keep(good, second, refuse)
}
