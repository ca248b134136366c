package order

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file runs the automaton of MATCH_RECOGNIZE (match_automaton.go) over the rows of one partition, like the NFA of
// Flink's CEP library. Rows are buffered, and consumed in order as time advances (ordered_time.go). Each row extends or
// ends the existing partial matches, and may start a new one.
//
// Invariants:
//
//	- Partial matches are ordered by their first row, and then by the pattern's preference.
//	- A complete match (at step 0) is the last one of its first row, because less preferred ones are dropped.
//	- A match is emitted only at the head of the list, when no earlier or more preferred one can still complete.
//	  AFTER MATCH SKIP then removes the partial matches that it skips.
//	- Rows are kept from the start of the oldest partial match on, plus those that PREV can reach.

// maxPartialMatches is how many partial matches a partition may have.
const maxPartialMatches = 10_000

// matchPartition is the state of one partition.
//
// Stored: schemas have the name matchPartition and its exported fields. Never rename them.
type matchPartition struct {
	orderedRows
	timeline
	// Partial has the partial matches, and the complete ones that must wait for those before them.
	Partial []partialMatch

	of *compiledMatch `state:"-"`
}

// A partialMatch has taken the rows of its trail, and waits at a step of the automaton for the next row.
//
// Stored: schemas have the name partialMatch and its exported fields. Never rename them.
type partialMatch struct {
	Step int
	trail
	Totals []runningTotal // of the aggregates in conditions
}

func (m *matchPartition) receive(ctx orderedKey[matchResult], a arrival) {
	if admit(ctx, m.of.ordering, &m.timeline, &m.orderedRows, &a) {
		a.Row.Row = "" // so tied rows stay in the order of their arrival
		m.insert(a.Row)
	}
}

func (m *matchPartition) hasPendingWork() bool {
	row, timeout := m.nextDue()
	return row != operator.Never || timeout != operator.Never
}

// nextDue returns the times of the next unprocessed row and of the next WITHIN timeout, or operator.Never.
func (m *matchPartition) nextDue() (row, timeout int64) {
	row, timeout = operator.Never, operator.Never
	if m.Next < m.end() {
		row = m.at(m.Next).time()
	}
	if len(m.Partial) > 0 && m.of.Within > 0 {
		timeout = operator.AddTime(m.at(m.Partial[0].start()).time(), m.of.Within.Microseconds())
	}
	return row, timeout
}

// run handles the rows and timeouts that are due, frees what is no longer needed, and waits for what comes next.
func (m *matchPartition) run(ctx orderedKey[matchResult]) {
	w := m.of.scratch
	for m.Next < m.end() || len(m.Partial) > 0 {
		row, timeout := m.nextDue()
		due := min(row, timeout)
		if due > m.Now {
			setTimer(ctx, m.of.ordering, due)
			break
		}
		switch {
		// WITHIN is exclusive: at equal times, the timeout goes first.
		case row < timeout:
			w.now = row
			m.consumeRow(w)
		case timeout == operator.Never: // the input has ended
			w.now = m.at(m.end() - 1).time()
			m.expireOldest()
		default:
			w.now = timeout
			m.expireOldest()
		}
		m.emitMatches(ctx, w)
		m.dropRedundant(w)
	}
	keep := m.Next
	if len(m.Partial) > 0 {
		keep = m.Partial[0].start()
	}
	for m.Base < keep-m.of.lookback {
		m.dropFirst()
	}
	if m.List.Len() == 0 || m.Now == operator.Never {
		ctx.Drop()
	}
}

// consumeRow applies the next row to all partial matches, and tries to start a new one with it.
func (m *matchPartition) consumeRow(w *matchScratch) {
	clear(w.verdicts)
	w.next = w.next[:0]
	// Partial matches with the same first row form a group. first is where the current group begins in w.next, and done
	// is set once the group has a complete match.
	first, done := 0, false
	for k := range m.Partial {
		q := &m.Partial[k]
		if k == 0 || q.start() != m.Partial[k-1].start() {
			first, done = len(w.next), false
			w.tried.clear()
			w.reached.clear()
		} else if m.of.usesHistory { // two matches at the same step may still get different verdicts
			w.tried.clear()
		}
		if !done {
			done = m.tryStep(w, q, q.Step)
			m.applyEagerMatch(w, first, done)
		}
	}
	w.tried.clear()
	w.reached.clear()
	first = len(w.next)
	m.applyEagerMatch(w, first, m.tryStep(w, &partialMatch{}, m.of.start))
	m.Partial = append(m.Partial[:0], w.next...)
	clear(w.next)
	m.Next++
}

// applyEagerMatch drops the other partial matches of a group, which begins at w.next[first], if the pattern is eager
// and the last one has just completed.
func (m *matchPartition) applyEagerMatch(w *matchScratch, first int, complete bool) {
	if complete && m.of.eager {
		w.next = slices.Delete(w.next, first, len(w.next)-1)
	}
}

// tryStep applies the current row to a partial match at a step, and adds the outcomes to w.next. It reports whether one
// is complete, in which case the less preferred ones with the same first row are not tried.
func (m *matchPartition) tryStep(w *matchScratch, q *partialMatch, step int) bool {
	if !w.tried.add(step) {
		return false
	}
	s := m.of.steps[step]
	switch s.kind {
	case accept:
		return m.addPartial(w, *q, step)
	case fork:
		return m.tryStep(w, q, s.next) || m.tryStep(w, q, s.other)
	case skipOthers:
		// The next step gets the row first. If it is the accepting step, only the timeout can complete the match.
		if s.next != 0 && m.tryStep(w, q, s.next) {
			return true
		}
	}
	longer, fits := m.extend(w, q, s.variable)
	if m.of.usesHistory {
		w.reached.clear()
	}
	switch {
	case s.kind == skipOthers:
		return !fits && m.addPartial(w, *q, step)
	case fits:
		return m.addPartial(w, longer, s.next)
	}
	return s.kind == takeIfAny && m.tryStep(w, q, s.other)
}

// addPartial adds a partial match that waits at a step for the next row, and reports whether it is complete. A fork
// consumes no row, so both of its branches are followed at once.
func (m *matchPartition) addPartial(w *matchScratch, q partialMatch, step int) bool {
	if !w.reached.add(step) {
		return false
	}
	s := m.of.steps[step]
	if s.kind == fork {
		return m.addPartial(w, q, s.next) || m.addPartial(w, q, s.other)
	}
	if len(w.next) == maxPartialMatches {
		operator.Must(fmt.Errorf("a partition has more than %d partial matches of the pattern (%s): "+
			"add WITHIN or shorten it, partition by more columns, "+
			"or define the variables so that fewer rows fit", maxPartialMatches, m.of.Pattern))
	}
	q.Step = step
	w.next = append(w.next, q)
	return step == 0
}

// extend returns q with the current row assigned to a variable, and whether the row meets that variable's definition.
func (m *matchPartition) extend(w *matchScratch, q *partialMatch, variable int) (longer partialMatch, fits bool) {
	d, row, known := &m.of.definitions[variable], m.at(m.Next), &w.verdicts[variable]
	if *known == untested {
		*known = mayHold
		// The part of the condition that reads only this row was computed before the shuffle. Null means that it
		// failed.
		if d.Current != nil && w.column(row.Args, d.current).Null(0) {
			*known = fails
		}
	}
	if *known == fails {
		return longer, false
	}
	longer = partialMatch{trail: q.with(variable, m.Next), Totals: m.of.defineTotals.clone(q.Totals)}
	m.of.defineTotals.add(w, longer.Totals, variable, row)
	if *known == holds || d.condition == nil {
		return longer, true
	}
	values := w.values[variable]
	values.Reset()
	values.Len = 1
	for k, v := range d.values {
		m.appendValue(w, v, &longer.trail, longer.Totals, values.Columns[k])
	}
	truth, err := d.condition.Truths(values)
	if err != nil {
		operator.Must(fmt.Errorf("the definition of %s: %s", d.Variable, operator.ErrorReason(err)))
	}
	fits = truth[0] == expr.True
	if !d.usesHistory && fits {
		*known = holds
	} else if !d.usesHistory {
		*known = fails
	}
	return longer, fits
}

// startingBefore returns the number of partial matches that start before position i.
func (m *matchPartition) startingBefore(i int) (n int) {
	for n < len(m.Partial) && m.Partial[n].start() < i {
		n++
	}
	return n
}

// expireOldest ends the partial matches with the oldest first row. The most preferred one that needs no more rows
// becomes a complete match.
func (m *matchPartition) expireOldest() {
	n := m.startingBefore(m.Partial[0].start() + 1)
	k := slices.IndexFunc(m.Partial[:n], func(q partialMatch) bool { return m.of.complete[q.Step] })
	if k >= 0 {
		n--
		m.Partial[n] = partialMatch{trail: m.Partial[k].trail}
	}
	m.Partial = m.Partial[n:]
}

// emitMatches emits the complete matches at the head of the list, and drops the partial matches that they skip.
func (m *matchPartition) emitMatches(ctx orderedKey[matchResult], w *matchScratch) {
	for len(m.Partial) > 0 && m.Partial[0].Step == 0 {
		t, key := &m.Partial[0].trail, stream.KeyOf[string](ctx.Scope())
		setOutputTime(ctx, m.of.ordering, w.now)
		resume := m.resumeAt(t)
		m.emitMeasures(w, t, func(row column.Packed) { ctx.Emit(matchResult{key, row}) })
		m.Partial = m.Partial[m.startingBefore(resume):]
	}
}

// resumeAt returns the first position at which a match may start after another.
func (m *matchPartition) resumeAt(t *trail) int {
	switch m.of.Skip {
	case plan.SkipToNextRow:
		return t.start() + 1
	case plan.SkipPastLastRow:
		return t.end()
	}
	i := t.find(m.of.skipTo, 0, m.of.Skip == plan.SkipToLast)
	if i <= t.start() {
		why := "it leads to the first row of a match, which would be found again and again"
		if i < 0 {
			why = "a match has no such row"
		}
		operator.Must(fmt.Errorf("AFTER MATCH SKIP %s %s is not possible: %s. "+
			"Skip to a variable that every match has after its first row, or use SKIP TO NEXT ROW",
			m.of.Skip, strings.Join(m.of.SkipTo, "|"), why))
	}
	return i
}

// dropRedundant drops each later partial match that is at the same step as one with the oldest first row. Both would
// accept the same rows, and if they completed, the older would skip the later. So a long run of A costs (A+ B) one
// partial match instead of one per row. This needs SKIP PAST LAST ROW, no WITHIN, and conditions that do not depend on
// earlier rows of the match.
func (m *matchPartition) dropRedundant(w *matchScratch) {
	if len(m.Partial) < 2 || m.of.Skip != plan.SkipPastLastRow || m.of.usesHistory || m.of.Within > 0 {
		return
	}
	w.reached.clear()
	first := m.Partial[0].start()
	m.Partial = slices.DeleteFunc(m.Partial, func(q partialMatch) bool {
		if q.start() == first {
			w.reached.add(q.Step)
			return false
		}
		return q.Step != 0 && w.reached.has(q.Step)
	})
}
