package suite

import (
	"errors"
	"fmt"
	"slices"
)

// A Place is a part of Weir that computes cases.
type Place struct {
	Name    string
	Applies func(*Case) bool
	// Run computes one query, or expressions that share their settings and their table. For expressions, it returns one
	// column for each, and the rows in the table's order.
	Run func([]*Case) Answer
	// Lenient allows a value where the judge has an error.
	Lenient bool
}

// groupSize is the largest number of expressions in one statement or plan.
const groupSize = 24

// Run runs cases in a place, and adds their verdicts.
func (r *Report) Run(p Place, cases []*Case) {
	var group []*Case
	for _, written := range cases {
		c := written.in(p.Name)
		switch {
		case written.block.body == nil:
			r.add(p, written, Different, Failure(Crash, errors.New("the case has no answer: run with -record")))
		case c == nil:
			r.add(p, written, Marked, Answer{})
		case !p.Applies(c):
			r.add(p, c, Inapplicable, Answer{})
		case c.Kind != Expr || c.Want.hasError(): // An error would hide the values of the other expressions.
			r.runGroup(p, []*Case{c})
		case group != nil && (len(group) == groupSize || c.Settings != group[0].Settings || c.From != group[0].From):
			r.runGroup(p, group)
			group = []*Case{c}
		default:
			group = append(group, c)
		}
	}
	if group != nil {
		r.runGroup(p, group)
	}
}

// runGroup runs cases together, and splits them after an error.
func (r *Report) runGroup(p Place, group []*Case) {
	got := p.runSafely(group)
	switch {
	case len(group) == 1:
		r.add(p, group[0], p.compare(group[0], got), got)
	case got.hasError():
		before := r.failures()
		for part := range slices.Chunk(group, (len(group)+4)/5) {
			r.runGroup(p, part)
		}
		if r.failures() == before && got.Phase != Streaming {
			err := fmt.Errorf("it fails only together with the next %d: %s", len(group)-1, got.lines(Expr)[0])
			r.add(p, group[0], Different, Failure(Crash, err))
		}
	default:
		for k, c := range group {
			own := got.column(k)
			r.add(p, c, p.compare(c, own), own)
		}
	}
}

func (p Place) runSafely(group []*Case) (a Answer) {
	defer func() {
		if cause := recover(); cause != nil {
			a = Failure(Crash, fmt.Errorf("panic: %v", cause))
		}
	}()
	return p.Run(group)
}

// Judge makes a place the judge of others.
func (p Place) Judge(cases []*Case) (answers []Answer, _ error) {
	for _, c := range cases {
		answers = append(answers, p.Run([]*Case{c}))
	}
	return answers, nil
}

// ByRow computes expressions in a place where an error in one row ends the whole statement. Each row in which the case
// should fail runs alone, and the others run together.
func ByRow(c *Case, run func(ids []int32) Answer) (all Answer) {
	var parts [][]int32
	var good []int32
	for id := range c.From.Len {
		if id < len(c.Want.Rows) && rowFails(c.Want.Rows[id]) {
			parts = append(parts, []int32{int32(id)})
		} else {
			good = append(good, int32(id))
		}
	}
	if good != nil {
		parts = append(parts, good)
	}
	rows := make([][]string, c.From.Len)
	for _, ids := range parts {
		got := run(ids)
		switch {
		case got.Phase == Execution:
			got.Rows = slices.Repeat([][]string{{"!"}}, len(ids))
			got.Rows[0] = []string{"!" + got.Error}
		case got.Error != "":
			return got
		case len(got.Rows) != len(ids):
			return Failure(Crash, fmt.Errorf("%d rows have become %d", len(ids), len(got.Rows)))
		default:
			all = got
		}
		for i, id := range ids {
			rows[id] = got.Rows[i]
		}
	}
	all.Rows = rows
	return all
}
