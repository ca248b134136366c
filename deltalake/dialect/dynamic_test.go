package dialect

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
)

// FlowKernels returns the functions of released flows. With Functions.Bind they are those flows' binder.
func FlowKernels() expr.Functions { return catalog().flows }

// rowTexts returns the type of an expression and its value in each row. Both are nil if it is nil or does not compile.
func rowTexts(e *expr.Expr, b *column.Batch, mode expr.Mode) (t *column.Type, rows []string) {
	if e == nil {
		return nil, nil
	}
	p, err := e.Compile(b.Schema, mode)
	if err != nil {
		return nil, nil
	}
	for i := range b.Len {
		row := failed
		if v, err := p.Column(b.Slice(i, i+1), cmp.Or(p.Type(), text), "v"); err == nil {
			x, _ := v.NestedAt(0)
			row = x.Text()
		}
		rows = append(rows, row)
	}
	return p.Type(), rows
}

func hasValue(rows []string) bool {
	return slices.ContainsFunc(rows, func(row string) bool { return row != failed && row != "NULL" })
}

var makesLongValues = regexp.MustCompile(`repeat|pad\(|space|sequence|array_insert|format_number`)

// eachSample yields seeded expressions of every function and operator, with Spark's values unless those are volatile.
func eachSample(t *testing.T, in *column.Batch, yield func(source string, x syntax.Expr, spark []string)) {
	data, err := os.ReadFile("testdata/forms.txt")
	must(t, err)
	for n, form := range strings.Split(strings.TrimSpace(string(data)), "\n") {
		samples := pinnedSamples(form, n)
		for _, source := range samples[:min(len(samples), testenv.Size(1, 8))] {
			x, err := parse(Spark, source)
			if err != nil || makesLongValues.MatchString(source) {
				continue
			}
			if e, _ := Spark.Expr(x, in.Schema); e == nil || !e.Volatile() {
				_, spark := rowTexts(e, in, expr.ANSI)
				yield(source, x, spark)
			}
		}
	}
}

// The dialect Flow has the types and values of released flows, and Spark's values for what those refused.
func TestFlowKeepsAndGains(t *testing.T) {
	in := loadTable(t).batch
	eachSample(t, in, func(source string, x syntax.Expr, spark []string) {
		old, _ := FlowKernels().Bind(x)
		oldType, released := rowTexts(old, in, expr.ANSI)
		e, err := Scope{Dialect: Flow, Records: new(Records)}.Expr(x, in.Schema)
		gotType, got := rowTexts(e, in, expr.ANSI)
		switch {
		case released == nil && spark != nil && !slices.Equal(got, spark):
			t.Errorf("%s is %q (%v), and in Spark %q", source, got, err, spark)
		case hasValue(released) && (got == nil || oldType != nil && !oldType.Equal(gotType)):
			t.Errorf("%s is a %v (%v), and was a %v", source, gotType, err, oldType)
		case hasValue(released):
			if !slices.EqualFunc(released, got, func(a, b string) bool { return a == b || a == failed }) {
				t.Errorf("%s is %q, and was %q", source, got, released)
			}
		}
		e, err = Scope{Records: new(Records)}.Expr(x, in.Schema)
		if _, got := rowTexts(e, in, expr.ANSI); spark != nil && !slices.Equal(got, spark) &&
			!strings.Contains(source, "VARIANT") {
			t.Errorf("with the dialect spark, %s is %q (%v), and in a query %q", source, got, err, spark)
		}
	})
}

// A rule has Spark's values, and where Spark fails that of package expr, which is never a null for a failure.
func TestRulesKeepAndGain(t *testing.T) {
	in := loadTable(t).batch
	eachSample(t, in, func(source string, _ syntax.Expr, spark []string) {
		old, _ := expr.Parse(source)
		to, released := rowTexts(old, in, expr.ANSI)
		if to == nil || !isText(to) || !slices.Contains(spark, failed) {
			to = nil
		}
		if _, err := ParseRule(source); released == nil && (err != nil || spark == nil) {
			return
		}
		e, err := Rule(source, in.Schema, to)
		if err != nil {
			t.Errorf("%s: %v", source, err)
			return
		}
		_, got := rowTexts(e, in, e.Mode())
		for i, row := range got {
			number, _ := column.TextOf(row).Cast(double)
			if spark != nil && spark[i] != failed && row != spark[i] && number.Text() != spark[i]+".0" &&
				number.Text() != spark[i] ||
				released != nil && released[i] != failed && row == failed {
				t.Errorf("%s is %q, was %q, and is %q in Spark", source, got, released, spark)
				return
			}
		}
	})
}

// A table stores only functions that Spark has. The file is the result of its SHOW FUNCTIONS.
func TestRulesArePortable(t *testing.T) {
	data, err := os.ReadFile("testdata/spark_functions.txt")
	must(t, err)
	inSpark := append(strings.Fields(string(data)), "timestampadd", "timestampdiff") // which are in its grammar
	for name, f := range catalog().functions {
		if f.isScalar() && slices.Contains(inSpark, name) == (f.notInSpark == name) {
			t.Errorf("notInSpark is wrong about %s", name)
		}
	}
	for source := range strings.SplitSeq(`sha256(s);i > rand();now();current_timezone();s IS JSON;i::int;ARRAY[1,
 2];max(i);
		cast(i AS text);s SIMILAR TO 'a';floor(ts TO DAY);(SELECT 1);optional(i)`, ";") {
		if _, err := ParseRule(source); err == nil {
			t.Errorf("%s can be a rule", source)
		}
	}
}

// The example of each function has its result, or is refused, if its first argument is a field without a type.
func TestFunctionsTakeUntypedFields(t *testing.T) {
	byType := strings.Fields("typeof try_add arrays_zip to_timestamp_ltz")
	in := &column.Batch{Schema: column.NewSchema(column.Col("v", variant)), Len: 1}
	for _, family := range families() {
		for _, f := range family.functions {
			x, _ := parse(Spark, f.example)
			call, ok := x.(*syntax.Call)
			if !ok || len(call.Args) == 0 || slices.Contains(byType, operationName(call)) {
				continue
			}
			first, err := Spark.Expr(call.Args[0], in.Schema)
			if err != nil {
				continue
			}
			field, err := constantOf(first, expr.ANSI)
			in.Columns = []*column.Vector{column.NewVector(variant)}
			if err != nil || field.Kind == column.IntervalScalar || !in.Columns[0].AppendScalar(field) {
				continue
			}
			e, _ := Spark.Expr(x, in.Schema)
			_, want := rowTexts(e, in, expr.ANSI)
			call.Args[0] = &syntax.Column{Name: syntax.NewName("v")}
			e, err = Scope{Records: new(Records)}.Expr(x, in.Schema)
			if _, got := rowTexts(e, in, expr.ANSI); err != nil {
				t.Logf("%s needs a constant or a cast: %v", f.example, err)
			} else if got[0] != want[0] && got[0] != want[0]+".0" {
				t.Errorf("%s is %q (%v), want %q", f.example, got, err, want)
			}
		}
	}
}

// A condition with Spark's forms still compares columns with literals, by which files are skipped.
func TestCondition(t *testing.T) {
	in := loadTable(t).batch
	e, err := Condition("dt >= '2026-01-31' AND i div 1 = 7", in.Schema)
	must(t, err)
	e, err = e.Bind(in.Schema)
	must(t, err)
	rows, err := e.Matches(in)
	possible, _ := e.Possible(func(*expr.Expr) expr.Bounds { return expr.Bounds{Hi: ofDate(0)} })
	if possible || !slices.Equal(rows, []int32{0}) {
		t.Errorf("it matches the rows %v (%v), and a file of 1970: %v", rows, err, possible)
	}
}
