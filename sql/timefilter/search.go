package timefilter

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// horizon is the last millisecond that is searched, in the year 2248. The first is 0.
const horizon = 1 << 43

// A span is a range of milliseconds in which a test changes at most once for a row.
type span struct {
	row           int32
	from, to      int64
	before, after int8 // the truth of the test at from and at to
}

// A test is one of plan.Periods, compiled.
type test struct {
	schema    *column.Schema // the input and the clock
	reads     map[string]bool
	program   *expr.Program
	calendars []*calendar
	guess     *guess // may be nil

	// The parts that do not read the clock are computed once for a search. rest reads them as further columns.
	parts      []*expr.Program
	rest       *expr.Program
	restSchema *column.Schema
}

func compileTest(e *expr.Expr, in *column.Schema) (_ *test, err error) {
	t := &test{schema: plan.WithClock(in), restSchema: plan.WithClock(in), reads: plan.Reads(e)}
	if t.program, err = plan.Compile(e, t.schema); err != nil {
		return nil, err
	}
	if t.calendars, err = calendarsOf(e, t.schema); err != nil {
		return nil, err
	}
	rest := t.hoist(e)
	if t.rest, err = plan.Compile(rest, t.restSchema); err != nil {
		return nil, err
	}
	t.guess = guessFor(t, in)
	return t, nil
}

// hoist replaces the parts of an expression by columns.
func (t *test) hoist(e *expr.Expr) *expr.Expr {
	if readsClock(e) {
		return mapArgs(e, t.hoist)
	}
	typ := typeOf(e, t.schema)
	program, err := plan.Compile(e, t.schema)
	// A decimal column has other rules for the type of a result than a decimal expression.
	if err != nil || e.Op == "col" || len(plan.Reads(e)) == 0 || program.Type() == nil || typ.Kind == column.KindDecimal {
		return e
	}
	name := fmt.Sprint("*part ", len(t.parts))
	t.parts, t.restSchema.Fields = append(t.parts, program), append(t.restSchema.Fields, column.Col(name, typ))
	return plan.Col(name)
}

// search returns the truth of the test for each row at time 0, and a span of one millisecond for each change.
func (t *test) search(in *column.Batch) (first []int8, changes []span, err error) {
	all := make([]span, in.Len)
	for i := range all {
		all[i] = span{row: int32(i), to: horizon}
	}
	if first, changes, err = t.bisect(in, all); err != nil || t.calendars == nil {
		return first, changes, err
	}
	sure, pieces := changes[:0], []span(nil)
	reach := int64(len(t.calendars)) * recovery
	for _, c := range changes {
		from, to := max(c.from-reach, 0), c.to+reach
		var steps []int64
		for _, calendar := range t.calendars {
			if steps, err = calendar.appendSteps(steps, from, to); err != nil {
				return nil, nil, err
			}
		}
		if steps == nil {
			sure = append(sure, c)
			continue
		}
		slices.Sort(steps)
		for _, at := range slices.Compact(steps) {
			pieces = append(pieces, span{row: c.row, from: from, to: at - 1}, span{row: c.row, from: at - 1, to: at})
			from = at
		}
		pieces = append(pieces, span{row: c.row, from: from, to: to})
	}
	_, changes, err = t.bisect(in, pieces)
	return first, append(sure, changes...), err
}

// bisect returns the truth at the start of each span. It narrows those in which the test changes to one millisecond.
// It overwrites spans.
func (t *test) bisect(in *column.Batch, spans []span) (first []int8, changes []span, err error) {
	rows, clock := t.rowsOf(in, spans)
	var ends [2][]int8
	for end := range ends {
		for i, s := range spans {
			clock[i] = [2]int64{s.from, s.to}[end] * 1000
		}
		if ends[end], err = t.program.Truths(rows); err != nil {
			return nil, nil, err
		}
	}
	changes = spans[:0]
	for i, s := range spans {
		if s.before, s.after = ends[0][i], ends[1][i]; s.before != s.after {
			changes = append(changes, s)
		}
	}
	if len(changes) < len(spans) {
		rows, clock = t.rowsOf(in, changes)
	}
	rows, program := t.withParts(rows)
	for step := 0; slices.ContainsFunc(changes, func(s span) bool { return s.to-s.from > 1 }); step++ {
		for i, s := range changes {
			at := (s.from + s.to) / 2
			if t.guess != nil && step < guessSteps {
				at = max(s.from, min(max(t.guess.at(rows, i), s.from+1), s.to-1))
			}
			clock[i] = at * 1000
		}
		truths, err := program.Truths(rows)
		if err != nil {
			return nil, nil, err
		}
		for i, truth := range truths {
			if s := &changes[i]; truth == s.before {
				s.from = clock[i] / 1000
			} else {
				s.to = clock[i] / 1000
			}
		}
	}
	return ends[0], changes, nil
}

// rowsOf returns the row of each span, with a clock for the caller to set.
func (t *test) rowsOf(in *column.Batch, spans []span) (rows *column.Batch, clock []int64) {
	at := make([]int32, len(spans))
	for i, s := range spans {
		at[i] = s.row
	}
	rows = column.NewBatch(t.schema)
	last := len(rows.Columns) - 1
	for c, v := range rows.Columns[:last] {
		if len(at) > 0 && t.reads[strings.ToLower(t.schema.Fields[c].Name)] {
			v.Gather(in.Columns[c], at)
		}
	}
	clock = make([]int64, len(at))
	rows.Len, rows.Columns[last].Len, rows.Columns[last].Longs = len(at), len(at), clock
	return rows, clock
}

// withParts returns rows with the fastest program for them.
func (t *test) withParts(rows *column.Batch) (*column.Batch, *expr.Program) {
	all := &column.Batch{Schema: t.restSchema, Len: rows.Len, Columns: slices.Clip(rows.Columns)}
	for _, part := range t.parts {
		f := t.restSchema.Fields[len(all.Columns)]
		v, err := part.Column(rows, f.Type, f.Name)
		if err != nil { // in a branch that some row does not take
			return rows, t.program
		}
		all.Columns = append(all.Columns, v)
	}
	return all, t.rest
}
