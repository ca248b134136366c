package order

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
)

// This file compiles MATCH_RECOGNIZE and adds its operators. Flink runs it on its CEP library.
//
//	SELECT * FROM ticks MATCH_RECOGNIZE (PARTITION BY symbol ORDER BY t MEASURES LAST(B.price) AS low
//	  PATTERN (A B+ C) DEFINE B AS price < PREV(price), C AS price > PREV(price))
//
//	prices 10 8 7 9  =>  low = 7
//
// The pattern becomes an automaton (match_automaton.go), and DEFINE and MEASURES become values (match_values.go). Each
// partition feeds its rows to the automaton in time order (match_partition.go). The compiled form never changes, and
// each subtask has its own scratch memory.
//
// Package stream/pattern is not used, because it finds every choice of rows that fits, and emits each when it is
// complete. SQL asks for one match per starting row, chosen by preference and emitted in the order of the starts. It
// also needs alternatives, reluctant quantifiers, PREV, and running aggregates in conditions.

// A compiledMatch is a compiled plan.Match.
type compiledMatch struct {
	plan.Match
	*ordering
	*automaton

	definitions  []definition // for each variable
	defineTotals matchTotals
	usesHistory  bool   // a condition depends on the earlier rows of the partial match
	lookback     int    // how many rows before a match PREV can reach
	complete     []bool // for each step; see automaton.acceptingSteps
	skipTo       []bool // for each variable

	measures      []*matchValue
	measureTotals matchTotals
	results       *column.Layout
	scratch       *matchScratch // see forSubtask
}

// A definition is the compiled DEFINE condition of one variable.
type definition struct {
	plan.Definition
	current     int // position of the value of Current in Args
	condition   *expr.Program
	schema      *column.Schema
	values      []*matchValue
	usesHistory bool
}

// A matchScratch is the working memory of one subtask.
type matchScratch struct {
	argumentCache
	values []*column.Batch // for each definition
	out    *column.Batch
	buf    []byte
	now    int64 // the time of the row or timeout that is being handled

	verdicts []verdict // for each variable: what is known about the current row
	tried    stepSet   // the steps at which the current row was tried
	reached  stepSet   // the steps at which a partial match waits after that row
	next     []partialMatch
}

// A verdict caches whether the current row meets a variable's definition, across partial matches. With mayHold, the
// part of the condition that reads only that row holds, and the rest must still be evaluated.
type verdict uint8

const (
	untested verdict = iota
	fails
	mayHold
	holds
)

// A matchResult is the measures of a match.
//
// Stored: schemas have the name matchResult and its exported fields. Never rename them.
type matchResult struct {
	Key string
	Row column.Packed
}

// AddMatch adds the operators of a MATCH_RECOGNIZE.
func AddMatch(b *operator.Builder, n *plan.Node, op plan.Match, rows Rows) (Rows, error) {
	if err := op.CheckInput(n.Inputs[0]); err != nil {
		return rows, err
	}
	o, err := newOrdering(b, n, op.Partition, op.Order, n.Inputs[0].TimeOf(op.Order[0].Column))
	if err != nil {
		return rows, err
	}
	measures := &column.Schema{Fields: n.Schema.Fields[len(op.Partition):]}
	r, err := compileMatch(op, o, measures)
	if err != nil {
		return rows, err
	}
	in := o.addInput(b, rows, false, r.rowFilter())
	results := addTimeProcessor(o, in, func() func(*matchPartition) timedPartition[matchResult] {
		own := r.forSubtask(measures)
		return func(m *matchPartition) timedPartition[matchResult] {
			m.of = own
			return m
		}
	})
	results = results.Keeps(o.stateSignature(op))
	return operator.Unpack(results, n.Name, n.Schema, nil, func(to []*column.Vector, results []matchResult) error {
		for _, m := range results {
			if err := rowkey.Unpack(to[:len(op.Partition)], m.Key); err != nil {
				return err
			}
		}
		return operator.UnpackEach(to[len(op.Partition):], r.results, results, func(m *matchResult) column.Packed {
			return m.Row
		})
	}), nil
}

func compileMatch(op plan.Match, o *ordering, measures *column.Schema) (r *compiledMatch, err error) {
	r = &compiledMatch{Match: op, ordering: o, automaton: newAutomaton(op.Pattern), lookback: op.Lookback(),
		results: column.NewLayout(measures)}
	r.skipTo, r.definitions = r.variableMask(op.SkipTo), make([]definition, len(r.variables))
	r.complete = r.acceptingSteps()
	for _, d := range op.Define {
		r.definitions[slices.Index(r.variables, d.Variable)].Definition = d
	}
	for i := range r.definitions {
		if err := r.compileDefinition(&r.definitions[i]); err != nil {
			return nil, fmt.Errorf("the definition of %s: %w", r.variables[i], err)
		}
	}
	r.measures, err = r.compileValues(op.Measures, &r.measureTotals)
	return r, err
}

// forSubtask returns a copy with its own scratch memory.
func (r *compiledMatch) forSubtask(measures *column.Schema) *compiledMatch {
	w := &matchScratch{argumentCache: r.newArgumentCache(), out: column.NewBatch(measures),
		verdicts: make([]verdict, len(r.variables))}
	w.tried.at, w.reached.at = make([]int64, len(r.steps)), make([]int64, len(r.steps))
	for _, d := range r.definitions {
		w.values = append(w.values, column.NewBatch(d.schema))
	}
	own := *r
	own.scratch = w
	return &own
}

func (r *compiledMatch) compileDefinition(d *definition) (err error) {
	if d.Current != nil {
		if d.current, err = r.argument(plan.Bool(true), d.Current); err != nil {
			return err
		}
	}
	if d.schema, err = r.Schema(d.Values, r.in); err != nil || d.Condition == nil {
		return err
	}
	if d.condition, err = plan.Compile(d.Condition, d.schema); err != nil {
		return err
	}
	// Only the last row of the variable itself, or of all variables, is the current row in every partial match.
	d.usesHistory = slices.ContainsFunc(d.Values, func(v plan.MatchValue) bool {
		return v.Function != plan.MatchLast || v.Offset > 0 || v.Variables != nil && !slices.Contains(v.Variables, d.Variable)
	})
	r.usesHistory = r.usesHistory || d.usesHistory
	d.values, err = r.compileValues(d.Values, &r.defineTotals)
	return err
}

// rowFilter returns a function that reports whether a row can affect the result, or nil if all rows can. In a pattern
// such as (A [^B] C), any rows may come between those of the match. Rows that fit no variable can then be dropped
// before the shuffle, unless PREV may read them.
func (r *compiledMatch) rowFilter() func(args []*column.Vector, i int) bool {
	for i, e := range r.Pattern.Elements() {
		if e.Kind != [...]plan.PatternKind{plan.PatternRow, plan.PatternAbsent}[i%2] {
			return nil
		}
	}
	goesBack := func(v *matchValue) bool { return v.Back > 0 }
	needsAll := func(d definition) bool { return d.Current == nil || slices.ContainsFunc(d.values, goesBack) }
	if slices.ContainsFunc(r.measures, goesBack) || slices.ContainsFunc(r.definitions, needsAll) {
		return nil
	}
	return func(args []*column.Vector, i int) bool {
		for k := range r.definitions {
			if !args[r.definitions[k].current].Null(i) {
				return true
			}
		}
		return false
	}
}

// A stepSet is a set of automaton steps that is cleared in constant time. A step is a member if its element of at
// equals generation.
type stepSet struct {
	at         []int64
	generation int64
}

func (m *stepSet) clear() { m.generation++ }

func (m *stepSet) has(step int) bool { return m.at[step] == m.generation }

// add reports whether the step is new in the set.
func (m *stepSet) add(step int) bool {
	isNew := !m.has(step)
	m.at[step] = m.generation
	return isNew
}
