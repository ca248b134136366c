package timefilter

import (
	"cmp"
	"sort"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// Lengths of time, in milliseconds.
const (
	sampleEvery = 15 * 60 * 1000 // less than the smallest step back, which is half an hour
	blockLength = 1024 * sampleEvery
	// recovery is more than a time needs to catch up after its steps back: from March 28 to April 1.
	recovery = 5 * millisPerDay
)

// A calendar finds the milliseconds at which an expression of the clock alone steps back.
type calendar struct {
	program *expr.Program
	blocks  sync.Map // []int64 by the number of the block
}

// calendarsOf returns one for each part of an expression that steps back.
func calendarsOf(e *expr.Expr, s *column.Schema) (all []*calendar, err error) {
	for _, a := range e.Args {
		more, err := calendarsOf(a, s)
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	if !stepsBack(e, s) {
		return all, nil
	}
	program, err := plan.Compile(withoutChoices(e), plan.WithClock(new(column.Schema)))
	return append(all, &calendar{program: program}), err
}

// appendSteps appends the times in (from, to] at which the value is less than a millisecond before.
func (c *calendar) appendSteps(steps []int64, from, to int64) ([]int64, error) {
	for block := from / blockLength; block <= to/blockLength; block++ {
		found, known := c.blocks.Load(block)
		if !known {
			var err error
			if found, err = c.search(block * blockLength); err != nil {
				return nil, err
			}
			c.blocks.Store(block, found)
		}
		for _, at := range found.([]int64) {
			if at > from && at <= to {
				steps = append(steps, at)
			}
		}
	}
	return steps, nil
}

// search returns the steps in the block after a time.
func (c *calendar) search(start int64) (steps []int64, err error) {
	var times []int64
	for at := start; at <= start+blockLength; at += sampleEvery {
		times = append(times, at)
	}
	values, err := c.valuesAt(times...)
	for i := 0; err == nil && i+1 < len(values); i++ {
		if values[i+1] >= values[i] {
			continue
		}
		offset := sort.Search(sampleEvery, func(offset int) bool {
			value, failed := c.valuesAt(times[i] + int64(offset))
			err = cmp.Or(err, failed)
			return failed != nil || value[0] < values[i]
		})
		steps = append(steps, times[i]+int64(offset))
	}
	return steps, err
}

func (c *calendar) valuesAt(times ...int64) ([]int64, error) {
	in := column.NewBatch(plan.WithClock(new(column.Schema)))
	in.Len = len(times)
	for _, at := range times {
		in.Columns[0].AppendLong(at * 1000)
	}
	values, err := c.program.Column(in, c.program.Type(), plan.ClockColumn)
	if err != nil {
		return nil, err
	}
	return values.Longs, nil
}
