package dialect

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
)

// Release ac35262 computed the expressions of UPDATE, DELETE and MERGE with the evaluator of flows, except for the
// functions, casts and patterns in this file, which followed DuckDB.

type rowFunc = func(a []column.Scalar, m expr.Mode) (column.Scalar, error)

// updateFunctions returns the kernels of the dialect UpdateV1.
func updateFunctions() expr.Functions {
	f := maps.Clone(catalog().flows)
	for name, adapt := range map[string]func(rowFunc) rowFunc{
		"concat": skipNulls, "substr": substrFromZero, "substring": substrFromZero, "left": countFromEnd, "right": countFromEnd,
		"ln": totalLogarithm, "log2": totalLogarithm, "log10": totalLogarithm, "split": splitAtText,
		"split_part": splitIntoCharacters, "url_encode": encodeSpace, "url_decode": keepPlus, "weekday": countFromOne,
		"regexp_replace": replaceAllMatches,
	} {
		own := *f[name] // a copy has no kernels
		own.Row = adapt(own.Row)
		f[name] = &own
	}
	f["concat"].Nulls, f["split"].Nulls = true, true
	f["regexp_replace"].Least, f["regexp_replace"].Most = 4, 4
	for _, name := range []string{"regexp_extract", "regexp_extract_all"} {
		own := *f[name]
		own.Least = 3
		f[name] = &own
	}
	f["isodow"] = f["weekday"]
	for _, name := range []string{"optional", "origin", "tick", "dayofweek", "weekday"} {
		delete(f, name)
	}
	f[roundForCast] = &expr.Function{Least: 1, Most: 1, Nested: true, Row: roundToInteger}
	f[escapePattern] = &expr.Function{Least: 2, Most: 2, Type: column.Of(column.KindString), Row: withBackslashEscape}
	return f
}

const roundForCast, escapePattern = "weir: round", "weir: escape"

// asInUpdate rewrites the casts and patterns of a node.
func asInUpdate(n syntax.Node) syntax.Node {
	callNode := func(name string, args ...syntax.Expr) syntax.Expr {
		return &syntax.Call{Name: syntax.NewName(name), Args: args}
	}
	switch n := n.(type) {
	case *syntax.Cast:
		if to, err := expr.TypeOf(n.Type); err == nil && isInteger(to) {
			n.X = callNode(roundForCast, n.X)
		} else if err == nil && to.Kind == column.KindString {
			n.X = branchesAsText(n.X)
		}
	case *syntax.Binary:
		if n.Op == "||" {
			n.Left, n.Right = branchesAsText(n.Left), branchesAsText(n.Right)
		}
	case *syntax.Call:
		name := strings.ToLower(n.Name.String())
		for i, argument := range n.Args {
			if name == "concat" || i == 0 && slices.Contains(updateTakesText, name) {
				n.Args[i] = branchesAsText(argument)
			}
		}
	case *syntax.Like:
		if n.Escape == nil {
			n.Escape = &syntax.Literal{Kind: syntax.String}
		}
		n.Pattern, n.Escape = callNode(escapePattern, n.Pattern, n.Escape), nil
	}
	return n
}

var updateTakesText = strings.Fields(`length upper lower trim lpad rpad replace md5 substr substring left right split
	split_part url_encode url_decode regexp_replace regexp_extract regexp_extract_all`)

// branchesAsText converts each branch of a choice to a string by itself, so that coalesce(price, 0) is 0 and not 0.00.
// It changes the node.
func branchesAsText(x syntax.Expr) syntax.Expr {
	asText := func(x syntax.Expr) syntax.Expr { return &syntax.Cast{X: x, Type: &syntax.Type{Name: "string"}} }
	switch x := x.(type) {
	case *syntax.Call:
		first, ok := map[string]int{"coalesce": 0, "nvl": 0, "ifnull": 0, "if": 1}[strings.ToLower(x.Name.String())]
		for i := first; ok && i < len(x.Args); i++ {
			x.Args[i] = asText(x.Args[i])
		}
	case *syntax.Case:
		for _, when := range x.Whens {
			when.Then = asText(when.Then)
		}
		if x.Else != nil {
			x.Else = asText(x.Else)
		}
	}
	return x
}

func skipNulls(concat rowFunc) rowFunc {
	return func(a []column.Scalar, m expr.Mode) (column.Scalar, error) {
		return concat(slices.DeleteFunc(slices.Clone(a), func(x column.Scalar) bool { return x == column.Scalar{} }), m)
	}
}

// substrFromZero has position 0 before the first character, and goes backwards for a negative length.
func substrFromZero(rowFunc) rowFunc {
	return func(a []column.Scalar, _ expr.Mode) (column.Scalar, error) {
		text, numbers := []rune(a[0].Text()), [2]int{}
		for i, x := range a[1:] {
			n, ok := x.Cast(column.Of(column.KindInteger))
			if !ok {
				return x, fmt.Errorf("substr: %q is not a number of characters", x.Text())
			}
			numbers[i] = int(n.Int)
		}
		from, to := numbers[0]-1, len(text)
		if numbers[0] < 0 {
			from = len(text) + numbers[0]
		}
		if len(a) == 3 {
			to = from + numbers[1]
		}
		clamp := func(at int) int { return min(max(at, 0), len(text)) }
		return column.TextOf(string(text[clamp(min(from, to)):clamp(max(from, to))])), nil
	}
}

// countFromEnd makes a negative length the number of characters that left or right leaves out.
func countFromEnd(take rowFunc) rowFunc {
	return func(a []column.Scalar, m expr.Mode) (column.Scalar, error) {
		if a[1].Kind == column.IntScalar && a[1].Int < 0 {
			a = []column.Scalar{a[0], ofInt(max(int64(utf8.RuneCountInString(a[0].Text()))+a[1].Int, 0))}
		}
		return take(a, m)
	}
}

func totalLogarithm(log rowFunc) rowFunc {
	return func(a []column.Scalar, m expr.Mode) (column.Scalar, error) {
		if x, ok := a[0].Cast(column.Of(column.KindDouble)); ok && x.Real <= 0 {
			return column.Scalar{Kind: column.FloatScalar, Real: math.Log(x.Real)}, nil
		}
		return log(a, m)
	}
}

func splitAtText(split rowFunc) rowFunc {
	return func(a []column.Scalar, m expr.Mode) (column.Scalar, error) {
		switch {
		case a[0].Kind == column.NullScalar:
			return a[0], nil
		case a[1].Kind == column.NullScalar:
			return split([]column.Scalar{a[0], a[1], ofInt(1)}, m)
		}
		return split([]column.Scalar{a[0], column.TextOf(regexp.QuoteMeta(a[1].Text()))}, m)
	}
}

func splitIntoCharacters(splitPart rowFunc) rowFunc {
	return func(a []column.Scalar, m expr.Mode) (column.Scalar, error) {
		if a[1].Text() == "" {
			return substrFromZero(nil)([]column.Scalar{a[0], a[2], ofInt(1)}, m)
		}
		return splitPart(a, m)
	}
}

func encodeSpace(rowFunc) rowFunc {
	return func(a []column.Scalar, _ expr.Mode) (column.Scalar, error) {
		return column.TextOf(strings.ReplaceAll(url.QueryEscape(a[0].Text()), "+", "%20")), nil
	}
}

func keepPlus(decode rowFunc) rowFunc {
	return func(a []column.Scalar, m expr.Mode) (column.Scalar, error) {
		return decode([]column.Scalar{column.TextOf(strings.ReplaceAll(a[0].Text(), "+", "%2B"))}, m)
	}
}

func countFromOne(weekday rowFunc) rowFunc {
	return func(a []column.Scalar, m expr.Mode) (column.Scalar, error) {
		x, err := weekday(a, m)
		x.Int++
		return x, err
	}
}

var replacementSyntax = regex.Lazy(`(?s)\\.?|[$0-9]`)

// replaceAllMatches takes the option 'g', and \1 for a group where Spark has $1.
func replaceAllMatches(replace rowFunc) rowFunc {
	return func(a []column.Scalar, m expr.Mode) (column.Scalar, error) {
		if a[3].Text() != "g" {
			return a[0], errors.New("regexp_replace: the fourth argument must be 'g'")
		}
		to := replacementSyntax().ReplaceAllStringFunc(a[2].Text(), func(s string) string {
			switch {
			case len(s) == 1:
				return `\` + s
			case s[1] >= '0' && s[1] <= '9':
				return "$" + s[1:]
			}
			return s
		})
		return replace([]column.Scalar{a[0], a[1], column.TextOf(to)}, m)
	}
}

// withBackslashEscape converts a pattern of LIKE whose escape character is the second argument, or none.
func withBackslashEscape(a []column.Scalar, _ expr.Mode) (column.Scalar, error) {
	var b strings.Builder
	escaped := false
	for _, c := range a[0].Text() {
		if !escaped && string(c) == a[1].Text() {
			escaped = true
			continue
		}
		if escaped || c == '\\' {
			b.WriteByte('\\')
		}
		b.WriteRune(c)
		escaped = false
	}
	if escaped {
		return a[0], fmt.Errorf("the pattern %q ends with its escape character", a[0].Text())
	}
	return column.TextOf(b.String()), nil
}

func roundToInteger(a []column.Scalar, _ expr.Mode) (column.Scalar, error) {
	x := a[0]
	if x.Kind == column.FloatScalar {
		x.Real = math.RoundToEven(x.Real)
	} else if whole, ok := x.Cast(column.DecimalOf(38, 0)); ok && x.Kind == column.DecimalScalar {
		return whole, nil
	}
	return x, nil
}
