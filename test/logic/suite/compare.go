package suite

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A Verdict is the result of one case in one place.
type Verdict int

// The verdicts. Those from Nullability on fail a logic test, and those from Accepted on are silent differences.
const (
	Right        Verdict = iota
	Inapplicable         // the place has no such cases, as a table rule has no queries
	Marked               // a marker leaves the place out
	NotStreaming         // refused with the code for what cannot run on streams
	Lenient              // a table rule has a value where Spark has an error, and is otherwise right
	Warned               // another answer than Spark's, with a warning that says so
	Nullability          // right except for the nullability of a column
	Refused              // an error where the judge has a value
	Accepted             // a value where the judge has an error
	Different            // another value, type or name, or a crash
	verdicts
)

func (v Verdict) String() string {
	return [...]string{
		"right", "n/a", "marked", "streaming", "lenient", "warned", "nullability", "refused", "accepted", "different",
	}[v]
}

// compare judges an answer. Any error equals any other, because Weir computes constants at other times than Spark.
func (p Place) compare(c *Case, got Answer) Verdict {
	want, accepted := c.Want, Accepted
	if p.Lenient {
		accepted = Lenient
	} else if got.Warned {
		accepted = Warned
	}
	switch {
	case got.Phase == Crash:
		return Different
	case want.alwaysFails() && got.alwaysFails():
		return Right
	case want.Error == "INTERNAL_ERROR": // Spark has no answer, by a fault of its own.
		return Inapplicable
	case want.alwaysFails():
		return accepted
	case got.Phase == Streaming:
		return NotStreaming
	case got.alwaysFails():
		return Refused
	case !slices.EqualFunc(got.Columns, want.Columns, got.sameColumn):
		return Different
	}
	verdict := c.compareRows(got, accepted)
	if verdict == Different && got.Warned && c.Kind != Expr { // Expressions run in groups, which share warnings.
		return Warned
	}
	sameNullability := func(a, b Column) bool { return a.NotNull == b.NotNull }
	if got.HasNullability && c.Judge == "spark" && !slices.EqualFunc(got.Columns, want.Columns, sameNullability) {
		return max(verdict, Nullability)
	}
	return verdict
}

func (a Answer) alwaysFails() bool {
	succeeds := func(row []string) bool { return !rowFails(row) }
	return a.Error != "" || len(a.Rows) > 0 && !slices.ContainsFunc(a.Rows, succeeds)
}

var (
	plainName   = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	shownAsText = regexp.MustCompile(`\b(?:variant|interval[a-z ]*)([,>]|$)`)
)

// IsPlainName reports whether a column's name is an identifier. Other names are made from the text of an expression.
// They are not compared, because Weir keeps those of its releases.
func IsPlainName(name string) bool { return plainName.MatchString(name) }

func (a Answer) sameColumn(got, want Column) bool {
	if a.Displayed {
		want.Type = strings.ReplaceAll(shownAsText.ReplaceAllString(want.Type, "string$1"), "void", "boolean")
	}
	if a.ExactNames && want.Name != "" && got.Name != want.Name {
		return false
	}
	if got.Name != "" && IsPlainName(want.Name) && strings.Trim(got.Name, "'") != want.Name {
		return false
	}
	return got.Type == want.Type || got.Type == AnyType || want.Type == AnyType
}

func (c *Case) compareRows(got Answer, accepted Verdict) (verdict Verdict) {
	if c.Kind == Schema {
		return Right
	}
	if len(got.Rows) != len(c.Want.Rows) {
		return Different
	}
	rest := slices.Clone(got.Rows)
	for _, want := range c.Want.Rows {
		same := func(row []string) bool { return c.sameRow(row, want) }
		i := 0
		if c.Kind == Query || c.Kind == Ordered && got.Unordered {
			i = max(0, slices.IndexFunc(rest, same))
		}
		switch {
		case rowFails(want) && rowFails(rest[i]):
		case rowFails(want):
			verdict = max(verdict, accepted)
		case rowFails(rest[i]):
			verdict = max(verdict, Refused)
		case !same(rest[i]):
			return Different
		}
		rest = slices.Delete(rest, i, i+1)
	}
	return verdict
}

func (c *Case) sameRow(got, want []string) bool {
	for k, column := range c.Want.Columns {
		if got[k] == want[k] {
			continue
		}
		if column.Type != "double" && column.Type != "float" || !near(got[k], want[k], c.tolerance(column.Type)) {
			return false
		}
	}
	return true
}

var (
	// The last digits of these functions depend on the math library.
	transcendental = regexp.MustCompile(
		`(?i)\b(exp|expm1|ln|log(2|10|1p)?|pow(er)?|cbrt|hypot|a?(sin|cos|tan)h?|cot|sec|csc|atan2)\(`)
	// The last digits of these depend on the order of additions.
	statistical = regexp.MustCompile(`(?i)\b(std(dev\w*)?|variance|(co)?var_\w+|skewness|kurtosis|corr|regr_\w+)\(`)
)

// tolerance returns the relative error that a floating-point column may have.
func (c *Case) tolerance(typ string) float64 {
	switch {
	case c.Judge == "flink" && typ == "float":
		return 3e-7
	case statistical.MatchString(c.Text):
		return 1e-11
	case c.Judge == "flink" || transcendental.MatchString(c.Text):
		return 1e-13
	}
	return 0
}

func near(a, b string, tolerance float64) bool {
	x, xErr := strconv.ParseFloat(a, 64)
	y, yErr := strconv.ParseFloat(b, 64)
	return xErr == nil && yErr == nil && math.Abs(x/y-1) < tolerance
}
