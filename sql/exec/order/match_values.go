package order

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// This file computes the values that DEFINE and MEASURES of MATCH_RECOGNIZE read from a match: FIRST, LAST, PREV,
// aggregates, the classifier and the time of the match.
//
// A match does not copy its rows. Its trail has their positions in the partition, run-length encoded by variable:
//
//	rows 4 to 7 matched as A B B C  =>  {A, from 4, 1 row} {B, from 5, 2 rows} {C, from 7, 1 row}
//
// Partial matches that branch from one another share their earlier runs and their running totals. Both are therefore
// copied before they are changed.

// A trail lists the rows of a partial match. Trails share Earlier, so it is never changed in place.
//
// Stored: the exported fields are in the schemas of the types that embed this one. Never rename them.
type trail struct {
	Earlier []stretch
	Last    stretch // empty before the first row
}

// A stretch is a run of consecutive rows that were matched to one variable.
//
// Stored: schemas have the name stretch and its exported fields. Never rename them.
type stretch struct{ Variable, From, Rows int }

// with returns the trail with one more row.
func (t trail) with(variable, i int) trail {
	if t.Last.Rows > 0 && t.Last.Variable == variable && t.end() == i {
		t.Last.Rows++
		return t
	}
	if t.Last.Rows > 0 {
		t.Earlier = append(slices.Clip(t.Earlier), t.Last)
	}
	t.Last = stretch{variable, i, 1}
	return t
}

func (t *trail) stretch(k int) stretch {
	if k < len(t.Earlier) {
		return t.Earlier[k]
	}
	return t.Last
}

func (t *trail) start() int { return t.stretch(0).From }

func (t *trail) end() int { return t.Last.From + t.Last.Rows }

// find returns the position of a row that belongs to one of the variables, or -1. It skips the first skip such rows,
// counted from the start or from the end.
func (t *trail) find(variables []bool, skip int, fromEnd bool) int {
	for k := range len(t.Earlier) + 1 {
		if fromEnd {
			k = len(t.Earlier) - k
		}
		switch s := t.stretch(k); {
		case !variables[s.Variable]:
		case skip >= s.Rows:
			skip -= s.Rows
		case fromEnd:
			return s.From + s.Rows - 1 - skip
		default:
			return s.From + skip
		}
	}
	return -1
}

// each calls f for each row with the trail up to that row.
func (t *trail) each(f func(prefix *trail)) {
	for k := range len(t.Earlier) + 1 {
		s := t.stretch(k)
		for prefix := (trail{t.Earlier[:k], stretch{s.Variable, s.From, 1}}); prefix.Last.Rows <= s.Rows; prefix.Last.Rows++ {
			f(&prefix)
		}
	}
}

// A matchValue is a compiled plan.MatchValue.
type matchValue struct {
	plan.MatchValue
	reads     []bool // for each variable: whether the value reads its rows
	argument  int    // position in Args
	aggregate *expr.Aggregate
	total     int // of an aggregate: position in the totals
}

// A runningTotal is the state of an aggregate over the rows of a match.
//
// Stored: schemas have the name runningTotal and its exported fields. Never rename them.
type runningTotal struct {
	expr.Slot
	expr.Tail
}

// matchTotals are the aggregates among some values.
type matchTotals []*matchValue

// compileValues also appends the aggregates among the values to totals.
func (r *compiledMatch) compileValues(values []plan.MatchValue, totals *matchTotals) ([]*matchValue, error) {
	var all []*matchValue
	for _, value := range values {
		v := &matchValue{MatchValue: value, reads: r.variableMask(value.Variables)}
		all = append(all, v)
		if v.Function == plan.MatchClassifier || v.Function == plan.MatchTime {
			continue
		}
		var err error
		if !v.Navigates() {
			if v.aggregate, err = v.Aggregate(r.in); err != nil {
				return nil, err
			}
			v.total, *totals = len(*totals), append(*totals, v)
		}
		argument := v.Argument
		if argument == nil {
			argument = plan.Bool(true)
		}
		if v.argument, err = r.argument(argument, expr.And(r.guard(v), v.Filter)); err != nil {
			return nil, fmt.Errorf("%s: %w", v.Name, err)
		}
	}
	return all, nil
}

// variableMask returns for each variable whether it is among names. nil stands for all variables.
func (r *compiledMatch) variableMask(names []string) []bool {
	is := make([]bool, len(r.variables))
	for i, name := range r.variables {
		is[i] = names == nil || slices.Contains(names, name)
	}
	return is
}

// guard returns a condition that holds for every row that a value can read, or nil. Arguments are computed for all rows
// in advance, and the guard keeps one from failing, say by a division by zero, on a row that is never read.
func (r *compiledMatch) guard(v *matchValue) *expr.Expr {
	if v.Argument == nil || v.Argument.Op == "col" || v.Back > 0 {
		return nil
	}
	var conditions []*expr.Expr
	for i, counts := range v.reads {
		if counts && r.definitions[i].Current == nil {
			return nil
		} else if counts {
			conditions = append(conditions, r.definitions[i].Current)
		}
	}
	return plan.Chain("or", conditions...)
}

// add adds a row of a variable to the totals.
func (all matchTotals) add(w *matchScratch, totals []runningTotal, variable int, r *orderedRow) {
	for k, v := range all {
		if v.reads[variable] {
			mustCompute(v.Name, v.aggregate.Add(&totals[k].Slot, &totals[k].Tail, w.column(r.Args, v.argument), 0))
		}
	}
}

// clone returns a copy of totals that may be changed. For nil it returns the totals of no rows.
func (all matchTotals) clone(totals []runningTotal) []runningTotal {
	if len(all) == 0 {
		return nil
	}
	copied := make([]runningTotal, len(all))
	for k := range totals {
		mustCompute(all[k].Name,
			all[k].aggregate.Merge(&copied[k].Slot, &copied[k].Tail, &totals[k].Slot, &totals[k].Tail))
	}
	return copied
}

// appendValue computes a value over the rows of a trail, and appends it to a column.
func (m *matchPartition) appendValue(w *matchScratch, v *matchValue, t *trail, totals []runningTotal,
	to *column.Vector) {
	switch {
	case v.aggregate != nil:
		mustCompute(v.Name, v.aggregate.Result(to, &totals[v.total].Slot, &totals[v.total].Tail))
	case v.Function == plan.MatchClassifier:
		to.AppendString(m.of.variables[t.Last.Variable])
	case v.Function == plan.MatchTime:
		to.AppendLong(w.now)
	default:
		i := t.find(v.reads, v.Offset, v.Function == plan.MatchLast) - v.Back
		// The value is null if the match has no such row, or if PREV reaches before the first row.
		if i >= m.Base {
			to.AppendFrom(w.column(m.at(i).Args, v.argument), 0)
		} else {
			to.AppendNull()
		}
	}
}

// emitMeasures calls emit with the measures of a match: once, or for each row with ALL ROWS PER MATCH.
func (m *matchPartition) emitMeasures(w *matchScratch, t *trail, emit func(column.Packed)) {
	r := m.of
	final, running := r.measureTotals.clone(nil), r.measureTotals.clone(nil)
	if len(final) > 0 {
		t.each(func(prefix *trail) { r.measureTotals.add(w, final, prefix.Last.Variable, m.at(prefix.end()-1)) })
	}
	row := func(prefix *trail) {
		w.out.Reset()
		for k, v := range r.measures {
			if v.Final || !r.AllRows {
				m.appendValue(w, v, t, final, w.out.Columns[k])
			} else {
				m.appendValue(w, v, prefix, running, w.out.Columns[k])
			}
		}
		w.buf = r.results.Append(w.buf[:0], w.out.Columns, 0)
		emit(column.Packed(w.buf))
	}
	if !r.AllRows {
		row(t)
		return
	}
	t.each(func(prefix *trail) {
		r.measureTotals.add(w, running, prefix.Last.Variable, m.at(prefix.end()-1))
		row(prefix)
	})
}
