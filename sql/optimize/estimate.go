package optimize

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
)

// Statistics describe a table.
type Statistics struct {
	Rows   int64                  // 0 if that is not known
	Bounds map[string]expr.Bounds // by column; any may be missing
}

// The shares of rows that pass a condition about which the statistics say nothing.
const (
	equalShare = 1.0 / 20
	matchShare = 1.0 / 10 // of LIKE and IS NULL
	otherShare = 1.0 / 3
)

// An estimate describes the result of a node. Columns are taken to be independent, and their values to be uniform.
type estimate struct {
	rows       float64
	unfiltered float64                 // rows, if no condition had removed any
	columns    map[string]distribution // by name in lower case; any may be missing
}

// A distribution describes the values of a column. Conditions on other columns do not change it.
type distribution struct {
	distinct float64 // at most
	lo, hi   float64
	kind     column.ScalarKind // of lo and hi; NullScalar if they are not known
	repeats  bool              // the bounds leave far fewer values than rows, so distinct is close to the truth
}

func (d distribution) discrete() bool {
	return d.kind == column.IntScalar || d.kind == column.DateScalar
}

func (e *estimate) column(name string) distribution {
	if d, ok := e.columns[strings.ToLower(name)]; ok {
		return d
	}
	return distribution{distinct: e.unfiltered}
}

func newEstimate(rows, unfiltered float64) *estimate {
	return &estimate{max(rows, 1), max(rows, unfiltered, 1), map[string]distribution{}}
}

// An estimator estimates each node once.
type estimator struct {
	statistics func(source *plan.Node) Statistics
	known      map[*plan.Node]*estimate
}

// of returns the estimate of a node, or nil if one of its tables is empty or has no statistics.
func (s *estimator) of(n *plan.Node) *estimate {
	e, done := s.known[n]
	if !done {
		e = s.compute(n)
		s.known[n] = e
	}
	return e
}

func (s *estimator) compute(n *plan.Node) *estimate {
	var in []*estimate
	for _, input := range n.Inputs {
		if s.of(input) == nil {
			return nil
		}
		in = append(in, s.of(input))
	}
	switch op := n.Op.(type) {
	case plan.Scan, plan.Input:
		return estimateTable(s.statistics(n))
	case plan.Filter:
		return in[0].where(plan.Operands("and", op.Condition)...)
	case plan.Project:
		return in[0].project(op)
	case plan.Aggregate:
		return in[0].groupBy(op.Keys)
	case plan.Join:
		return in[0].join(op, in[1])
	case plan.Union:
		var rows, unfiltered float64
		for _, e := range in {
			rows, unfiltered = rows+e.rows, unfiltered+e.unfiltered
		}
		return newEstimate(rows, unfiltered)
	}
	if in == nil { // constants, or the table of a lookup
		return newEstimate(1, 1)
	}
	return in[0]
}

func estimateTable(s Statistics) *estimate {
	if s.Rows <= 0 {
		return nil
	}
	e := newEstimate(float64(s.Rows), 0)
	for name, b := range s.Bounds {
		d := distribution{distinct: e.rows, lo: b.Lo.Float(), hi: b.Hi.Float(), kind: b.Lo.Kind}
		if !sameScale(b.Lo.Kind, b.Hi.Kind) || !(d.lo <= d.hi) || math.IsInf(d.hi-d.lo, 0) {
			continue
		}
		if d.discrete() {
			d.distinct = min(e.rows, d.hi-d.lo+1)
			d.repeats = 2*d.distinct <= e.rows
		}
		e.columns[strings.ToLower(name)] = d
	}
	return e
}

// sameScale reports whether values of two kinds can be compared as floats.
func sameScale(a, b column.ScalarKind) bool {
	isNumber := func(k column.ScalarKind) bool { return k >= column.IntScalar && k <= column.DecimalScalar }
	return isNumber(a) && isNumber(b) || a == b && (a == column.DateScalar || a == column.TimeScalar)
}

func (e *estimate) project(op plan.Project) *estimate {
	out := newEstimate(e.rows, e.unfiltered)
	for _, c := range op.Columns {
		if isBareColumn(c.Value) {
			out.columns[strings.ToLower(c.Name)] = e.column(c.Value.Name[0])
		}
	}
	return out
}

func (e *estimate) groupBy(keys []string) *estimate {
	out, groups := e.project(plan.Pick(keys)), 1.0
	for _, key := range keys {
		groups *= e.column(key).distinct
	}
	out.rows, out.unfiltered = min(groups, e.rows), min(groups, e.unfiltered)
	return out
}

// join estimates a join whose order is not in question. It assumes that the larger side refers to the smaller one.
func (e *estimate) join(op plan.Join, right *estimate) *estimate {
	keys := 1.0
	if len(op.LeftKeys) > 0 {
		keys = min(e.unfiltered, right.unfiltered)
	}
	rows, unfiltered := e.rows*right.rows/keys, e.unfiltered*right.unfiltered/keys
	if op.Residual != nil {
		rows *= otherShare
	}
	switch op.Kind {
	case plan.LeftJoin:
		rows = max(rows, e.rows)
	case plan.RightJoin:
		rows = max(rows, right.rows)
	case plan.FullJoin:
		rows = max(rows, e.rows, right.rows)
	case plan.SemiJoin:
		rows, unfiltered = min(rows, e.rows), e.unfiltered
	case plan.AntiJoin:
		return e
	}
	out := newEstimate(rows, unfiltered)
	maps.Copy(out.columns, right.columns)
	maps.Copy(out.columns, e.columns)
	return out
}

// where returns the estimate of the rows that meet all conditions.
func (e *estimate) where(conditions ...*expr.Expr) *estimate {
	out := e.clone()
	for _, c := range conditions {
		share := out.narrow(c)
		out.rows = max(1, out.rows*share)
	}
	return out
}

func (e *estimate) clone() *estimate { return &estimate{e.rows, e.unfiltered, maps.Clone(e.columns)} }

// narrow returns the share of rows that meet a condition, and leaves only their values in the distributions. So the
// second half of a BETWEEN is estimated within the first.
func (e *estimate) narrow(c *expr.Expr) (share float64) {
	switch c.Op {
	case "and":
		return e.narrow(c.Args[0]) * e.narrow(c.Args[1])
	case "or":
		for _, branch := range plan.Operands("or", c) {
			share += (1 - share) * e.clone().narrow(branch)
		}
	case "not":
		share = max(equalShare, 1-e.clone().narrow(c.Args[0]))
	case "like", "isnull":
		share = matchShare
	case "=", "<=>":
		share = e.shareOfEqual(c)
	case "!=":
		share = max(equalShare, 1-e.shareOfEqual(c))
	case "<", "<=":
		share = e.narrowRange(c.Args[0], c.Args[1])
	case ">", ">=":
		share = e.narrowRange(c.Args[1], c.Args[0])
	default:
		share = otherShare
	}
	if read := plan.Reads(c); len(read) == 1 {
		for name := range read {
			d := e.column(name)
			d.distinct = max(1, d.distinct*share)
			e.columns[name] = d
		}
	}
	return share
}

func (e *estimate) shareOfEqual(c *expr.Expr) float64 {
	i := slices.IndexFunc(c.Args, isBareColumn)
	if i < 0 {
		return equalShare
	}
	d := e.column(c.Args[i].Name[0])
	if d.discrete() {
		return 1 / d.distinct
	}
	return max(equalShare, 1/d.distinct)
}

// narrowRange is narrow for less <= more.
func (e *estimate) narrowRange(less, more *expr.Expr) float64 {
	col, limit := less, more
	if !isBareColumn(col) {
		col, limit = more, less
	}
	x, ok := constantOf(limit)
	if !ok || !isBareColumn(col) {
		return otherShare
	}
	d, at := e.column(col.Name[0]), x.Float()
	// A limit beyond the bounds that leaves no row today, such as a coming date, is meant for later rows.
	if !sameScale(d.kind, x.Kind) || d.lo == d.hi || !(col == less && at >= d.lo || col == more && at <= d.hi) {
		return otherShare
	}
	span := d.hi - d.lo
	if col == less {
		d.hi = min(d.hi, at)
	} else {
		d.lo = max(d.lo, at)
	}
	e.columns[strings.ToLower(col.Name[0])] = d
	return max((d.hi-d.lo)/span, 1/d.distinct)
}

func isBareColumn(e *expr.Expr) bool { return e.Op == "col" && len(e.Name) == 1 }

// constantOf returns the value of an expression that always has the same one.
func constantOf(e *expr.Expr) (x column.Scalar, ok bool) {
	if e.Op == "lit" {
		return e.Val, true
	}
	if len(plan.Reads(e)) > 0 || e.Volatile() || timefilter.CallsClock(e) || len(e.Externals()) > 0 {
		return x, false
	}
	program, err := plan.Compile(e, new(column.Schema))
	if err == nil {
		x, err = program.Value()
	}
	return x, err == nil
}
