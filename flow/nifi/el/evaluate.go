package el

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/flow/nifi/jsondoc"
)

// values are the subject and the arguments of a call. Each is nil, a string, a bool, an int64, a float64 or a time.Time.
type values []any

// skipped is the value of an argument that is not evaluated.
type skipped struct{}

// as returns a value that has been converted to T, or the zero value for one that is null or left out.
func as[T any](a values, i int) (value T) {
	if i < len(a) {
		if v, ok := a[i].(T); ok {
			return v
		}
	}
	return value
}

func (a values) text(i int) string { return as[string](a, i) }

// A function is one of the language.
type function struct {
	// takes has a letter for the subject and each argument: s string, b boolean, i integer, n number, t date, x any.
	// After a capital letter null is passed on. Otherwise a null subject gives ifNull, and a null argument is an error.
	takes    string
	optional int  // how many of the last may be left out
	variadic bool // the last may be repeated
	ifNull   any

	run   func(a values) (any, error)
	skips func(a values) bool // reports whether the next argument is not evaluated after these
	// check sees the constant arguments of a call, with nil for the others, and notes what the call depends on.
	check func(p *Part, constants values) error
}

// MaxText is the length in bytes of the longest text that a function makes by repeating another.
const MaxText = 64 << 20

// ErrLongText says that a result exceeds MaxText.
var ErrLongText = errors.New("the result would be longer than 64 MiB")

// Evaluate returns the text of a part. Attributes that the map lacks are null, and a null result is empty.
func (p Part) Evaluate(attributes map[string]string) (string, error) {
	if p.root == nil {
		return p.Text, nil
	}
	value, err := p.root.evaluate(attributes)
	return textOf(value), err
}

func (n *node) evaluate(attributes map[string]string) (any, error) {
	f := n.function
	if f == nil {
		if value, ok := attributes[n.name]; ok && n.name != "" {
			return value, nil
		}
		return n.constant, nil
	}
	a := make(values, len(n.args))
	for i, arg := range n.args {
		if i > 0 && f.skips != nil && f.skips(a[:i]) {
			a[i] = skipped{}
			continue
		}
		value, err := arg.evaluate(attributes)
		if err != nil {
			return nil, err
		}
		letter := f.takes[min(i, len(f.takes)-1)]
		a[i], err = convert(value, letter)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: %w", n.name, err)
		case a[i] != nil, letter < 'a':
		case i == 0:
			return f.ifNull, nil
		default:
			return nil, fmt.Errorf("%s: argument %d is null", n.name, i)
		}
	}
	value, err := f.run(a)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", n.name, err)
	}
	return value, nil
}

func convert(value any, letter byte) (any, error) {
	if value == nil {
		return value, nil
	}
	switch letter {
	case 's', 'S':
		return textOf(value), nil
	case 'b', 'B':
		return strings.EqualFold(trim(textOf(value)), "true"), nil
	case 'n', 'N':
		return numberOf(value)
	case 'i', 'I':
		return integerOf(value)
	case 't':
		return dateOf(value)
	}
	return value, nil
}

func trim(text string) string { return strings.TrimFunc(text, func(c rune) bool { return c <= ' ' }) }

func textOf(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case string:
		return v
	case float64:
		return jsondoc.FormatDouble(v)
	case time.Time:
		return v.UTC().Format("Mon Jan 02 15:04:05 MST 2006")
	}
	return fmt.Sprint(value)
}

func numberOf(value any) (any, error) {
	switch v := value.(type) {
	case string:
		return parseNumber(trim(v))
	case time.Time:
		return v.UnixMilli(), nil
	case bool:
		return nil, errors.New("a boolean is not a number")
	}
	return value, nil
}

func integerOf(value any) (any, error) {
	number, err := numberOf(value)
	switch x, ok := number.(float64); {
	case !ok:
		return number, err
	case math.IsNaN(x):
		return int64(0), nil
	case x >= math.MaxInt64:
		return int64(math.MaxInt64), nil
	default:
		return int64(max(x, math.MinInt64)), nil
	}
}

var (
	integerText = regexp.MustCompile(`^[-+]?(?:\d+|0[xX][[:xdigit:]]+)$`)
	decimalText = regexp.MustCompile(`^[-+]?(?:Infinity|\d*\.\d+(?:[eE][-+]?\d+)?)$|^NaN$`)
)

// parseNumber returns null for a text that is not a number. For NiFi, 1. and 1e3 are not.
func parseNumber(text string) (number any, err error) {
	switch {
	case integerText.MatchString(text):
		base := 10
		if strings.ContainsAny(text, "xX") {
			base = 0
		}
		number, err = strconv.ParseInt(text, base, 64)
		if err != nil {
			return nil, fmt.Errorf("%.40s does not fit in 64 bits", text)
		}
	case decimalText.MatchString(text):
		number = jsondoc.Number(text).Float()
	}
	return number, nil
}
