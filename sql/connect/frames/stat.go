package frames

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// summary computes all statistics in one row, and then stacks them.
func (d *dataset) summary(names, statistics []string) {
	d.needBatch("summary")
	if statistics == nil {
		statistics = []string{"count", "mean", "stddev", "min", "25%", "50%", "75%", "max"}
	}
	headings := []string{"position", "summary"}
	cells := []item{as(call("count", &syntax.Star{}), "rows")} // also without columns, there is an aggregate
	for _, x := range d.values(names...) {
		f := d.fieldOf(x)
		if !isNumber(f.Type) && !isText(f.Type) {
			continue
		}
		headings = append(headings, f.Name)
		for _, name := range statistics {
			cells = append(cells, as(cast(statistic(name, x, f.Type), stringType), name))
		}
	}
	d.groupBy(nil, cells...)
	rows := make([][]syntax.Expr, len(statistics))
	for i, name := range statistics {
		rows[i] = []syntax.Expr{integer(i), text(name)}
	}
	for i, c := range d.columns[1:] {
		rows[i%len(rows)] = append(rows[i%len(rows)], c.ref())
	}
	columns := d.stack(headings, rows)
	d.sortBy(columns[0])
	d.showOnly(columns[1:])
}

func statistic(name string, x syntax.Expr, t *column.Type) syntax.Expr {
	numeric := x
	if isText(t) {
		numeric = &syntax.Cast{X: x, Type: typeNode(doubleType), Try: true}
	}
	switch name := strings.ToLower(name); name {
	case "count", "min", "max", "approx_count_distinct":
		return call(name, x)
	case "mean", "stddev":
		return call(name, numeric)
	case "count_distinct":
		c := call("count", x)
		c.Distinct = true
		return c
	}
	digits, isPercentile := strings.CutSuffix(name, "%")
	percent, err := strconv.ParseFloat(digits, 64)
	if !isPercentile || err != nil || percent < 0 || percent > 100 {
		check(wire.Errorf(wire.IllegalArgumentException, "UNRECOGNIZED_STATISTIC", "summary has no statistic %q: "+
			"use count, count_distinct, approx_count_distinct, mean, stddev, min, max or a percentile such as 75%%", name))
	}
	return call("percentile_approx", numeric, double(percent/100))
}

// numeric returns a column of numbers as doubles.
func (d *dataset) numeric(name string) syntax.Expr {
	x := d.values(name)[0]
	if t := d.fieldOf(x).Type; !isNumber(t) {
		check(wire.Errorf(wire.IllegalArgumentException, "", "numbers are needed, and %s is a %s: cast it", name, t))
	}
	return cast(x, doubleType)
}

// ofPair is corr and cov. Unlike the SQL functions, Spark's methods count a null as 0.
func (d *dataset) ofPair(function, a, b string, undefined float64) {
	value := call(function, call("coalesce", d.numeric(a), double(0)), call("coalesce", d.numeric(b), double(0)))
	d.groupBy(nil, as(call("coalesce", value, double(undefined)), function))
}

func (d *dataset) approxQuantile(m *wire.ApproxQuantile) {
	probabilities, all := call("array"), call("array")
	for _, p := range m.Probabilities {
		probabilities.Args = append(probabilities.Args, double(p))
	}
	accuracy := integer(int(min(math.Ceil(1/m.RelativeError), math.MaxInt32)))
	for _, name := range m.Cols {
		quantiles := call("percentile_approx", nanAsNull(d.numeric(name), doubleType), probabilities, accuracy)
		all.Args = append(all.Args, call("coalesce", quantiles, call("array")))
	}
	d.groupBy(nil, as(all, "approx_quantile"))
}

func (d *dataset) crosstab(m *wire.ColumnPair) {
	label := func(name string) syntax.Expr {
		x := d.values(name)[0]
		return call("if", notNull(x), cast(x, stringType), text("null"))
	}
	key, count := as(label(m.Col1), m.Col1+"_"+m.Col2), item{x: call("count", &syntax.Star{})}
	d.pivot([]item{key}, []item{count}, call("replace", label(m.Col2), text("`"), text("")), nil)
	d.fillNA(&wire.NAFill{Values: []*wire.Literal{{Long: new(int64)}}})
}

// freqItems is exact, where Spark may also return rarer values.
func (d *dataset) freqItems(m *wire.FreqItems) {
	d.needBatch("freqItems")
	support := *cmp.Or(m.Support, new(0.01))
	if support < 1e-4 || support > 1 {
		check(wire.Errorf(wire.IllegalArgumentException, "", "the support must be from 0.0001 to 1, and is %v", support))
	}
	count := func(by ...syntax.Expr) syntax.Expr { return over(call("count", &syntax.Star{}), by, nil) }
	unwrap := &syntax.Lambda{Params: syntax.NewName("x"), Body: &syntax.Variable{Name: syntax.NewName("x", "v")}}
	var lists []item
	for _, name := range m.Cols {
		x := d.values(name)[0]
		set := call("collect_set", call("named_struct", text("v"), x)) // which keeps a null
		set.Filter = d.compute(as(infix(infix(count(x), "/", count()), ">=", double(support)), "frequent")).ref()
		lists = append(lists, as(call("transform", set, unwrap), name+"_freqItems"))
	}
	d.groupBy(nil, lists...)
}
