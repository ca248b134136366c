package jsondoc

import (
	"cmp"
	"math/big"
	"regexp"
	"slices"
	"strings"
)

// A filter accepts a value if all comparisons of one of its alternatives hold.
type filter [][]comparison

type comparison struct {
	names    []string
	operator string // "": the member exists
	operand  any
}

var comparisonText = regexp.MustCompile(`^ *@((?:\.[\w-]+)+) *(?:([=!]=|[<>]=?) *('[^'\\]*'|"[^"\\]*"|-?\d+(?:\.\d+)?|true|false|null))? *(&&|\|\||$)`)

// parseFilter returns nil for a filter that is not supported.
func parseFilter(text string) filter {
	f := filter{nil}
	for {
		m := comparisonText.FindStringSubmatch(text)
		if m == nil {
			return nil
		}
		c := comparison{names: strings.Split(m[1][1:], "."), operator: m[2]}
		switch operand := m[3]; {
		case operand == "", operand == "null":
		case operand == "true", operand == "false":
			c.operand = operand == "true"
		case operand[0] == '\'', operand[0] == '"':
			c.operand = operand[1 : len(operand)-1]
		default:
			c.operand = Number(operand)
		}
		f[len(f)-1], text = append(f[len(f)-1], c), text[len(m[0]):]
		switch m[4] {
		case "":
			return f
		case "||":
			f = append(f, nil)
		}
	}
}

func (f filter) accepts(value any) bool {
	fails := func(c comparison) bool { return !c.holds(value) }
	return slices.ContainsFunc(f, func(all []comparison) bool { return !slices.ContainsFunc(all, fails) })
}

func (c comparison) holds(value any) bool {
	for _, name := range c.names {
		object, ok := value.(*Object)
		if ok {
			value, ok = object.Get(name)
		}
		if !ok {
			return c.operator == "!="
		}
	}
	order, ordered := c.compare(value)
	switch c.operator {
	case "":
		return true
	case "==", "!=":
		return (ordered && order == 0 || value == c.operand) == (c.operator == "==")
	}
	_, left := value.(string)
	_, right := c.operand.(string)
	return ordered && left == right && strings.IndexByte(c.operator, "<=>"[order+1]) >= 0
}

// compare converts the operand to the type of a string or a number, and compares the two.
func (c comparison) compare(value any) (order int, ok bool) {
	if _, isBool := c.operand.(bool); isBool || c.operand == nil {
		return 0, false
	}
	switch v := value.(type) {
	case string:
		return cmp.Compare(v, Text(c.operand)), true
	case Number:
		const bits = 256
		a, _, errA := big.ParseFloat(string(v), 10, bits, big.ToNearestEven)
		b, _, errB := big.ParseFloat(Text(c.operand), 10, bits, big.ToNearestEven)
		if errA == nil && errB == nil {
			return a.Cmp(b), true
		}
	}
	return 0, false
}
