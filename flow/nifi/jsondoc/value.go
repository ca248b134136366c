// Package jsondoc reads, queries and writes JSON as NiFi's libraries do: members keep their order, and a number with a
// fraction or an exponent is a double.
//
// A value is nil, a bool, a string, a Number, an *Array or an *Object. Values are not safe for concurrent changes.
package jsondoc

import (
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/weirstream/weir/internal/jsonscan"
)

// A Number is a JSON number as Java prints it.
type Number string

// Float returns the nearest double.
func (n Number) Float() float64 {
	x, _ := strconv.ParseFloat(string(n), 64) //nolint:errcheck // one that is out of range is infinite
	return x
}

// An Array is a JSON array.
type Array struct{ Items []any }

// An Object is a JSON object whose members keep the order in which they were added. The zero value is empty.
type Object struct {
	names  []string
	values map[string]any
}

// Get returns a member.
func (o *Object) Get(name string) (value any, ok bool) {
	value, ok = o.values[name]
	return value, ok
}

// Set adds or replaces a member.
func (o *Object) Set(name string, value any) {
	if o.values == nil {
		o.values = map[string]any{}
	}
	if _, ok := o.values[name]; !ok {
		o.names = append(o.names, name)
	}
	o.values[name] = value
}

// Children yields the members of an object, or the elements of an array with their indexes. Other values have none.
func Children(value any) iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		switch v := value.(type) {
		case *Object:
			for _, name := range v.names {
				if !yield(name, v.values[name]) {
					return
				}
			}
		case *Array:
			for i, item := range v.Items {
				if !yield(strconv.Itoa(i), item) {
					return
				}
			}
		}
	}
}

// Child returns the child that Children yields with a key.
func Child(value any, key string) (child any, ok bool) {
	switch v := value.(type) {
	case *Object:
		return v.Get(key)
	case *Array:
		if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(v.Items) {
			return v.Items[i], true
		}
	}
	return nil, false
}

// Delete removes the children whose keys match.
func Delete(value any, matches func(key string) bool) {
	switch v := value.(type) {
	case *Object:
		v.names = slices.DeleteFunc(v.names, func(name string) bool {
			gone := matches(name)
			if gone {
				delete(v.values, name)
			}
			return gone
		})
	case *Array:
		var kept []any
		for key, item := range Children(v) {
			if !matches(key) {
				kept = append(kept, item)
			}
		}
		v.Items = kept
	}
}

// Len returns the number of children, or -1 for a value that is neither an array nor an object.
func Len(value any) int {
	switch v := value.(type) {
	case *Object:
		return len(v.names)
	case *Array:
		return len(v.Items)
	}
	return -1
}

// IsScalar reports whether a value is neither an array nor an object.
func IsScalar(value any) bool { return Len(value) < 0 }

// Clone returns a deep copy.
func Clone(value any) any {
	switch v := value.(type) {
	case *Object:
		out := new(Object)
		for name, member := range Children(v) {
			out.Set(name, Clone(member))
		}
		return out
	case *Array:
		out := new(Array)
		for _, item := range v.Items {
			out.Items = append(out.Items, Clone(item))
		}
		return out
	}
	return value
}

const maxDepth = 1000 // as in NiFi

// Parse reads the first value of a text. Like NiFi, it ignores what follows an array, an object or a string.
func Parse(text string) (any, error) { return parse(text, javaNumber) }

// ParseExact is Parse for a text that NiFi would not rewrite: numbers keep their digits.
func ParseExact(text string) (any, error) { return parse(text, func(n Number) Number { return n }) }

func javaNumber(n Number) Number {
	if strings.ContainsAny(string(n), ".eE") {
		return Number(FormatDouble(n.Float()))
	}
	return Number(strings.Replace(string(n), "-0", "0", 1))
}

func parse(text string, number func(Number) Number) (any, error) {
	text = text[jsonscan.Start([]byte(text)):]
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	value, err := read(d, 0, number)
	if err != nil {
		return nil, fmt.Errorf("the text is not JSON: %w", err)
	}
	_, quoted := value.(string)
	if rest := text[d.InputOffset():]; IsScalar(value) && !quoted && rest != "" && rest[0] > ' ' {
		return nil, fmt.Errorf("the text is not JSON: %q follows a value", rest[0])
	}
	return value, nil
}

func read(d *json.Decoder, depth int, number func(Number) Number) (any, error) {
	token, err := d.Token()
	if n, ok := token.(json.Number); ok {
		return number(Number(n)), nil
	}
	open, nested := token.(json.Delim)
	switch {
	case !nested:
		return token, err
	case depth == maxDepth:
		return nil, fmt.Errorf("it has more than %d levels", maxDepth)
	}
	array, object := new(Array), new(Object)
	for d.More() {
		first, err := read(d, depth+1, number)
		if name, ok := first.(string); ok && open == '{' {
			first, err = read(d, depth+1, number)
			object.Set(name, first)
		} else {
			array.Items = append(array.Items, first)
		}
		if err != nil {
			return nil, err
		}
	}
	_, err = d.Token()
	if open == '{' {
		return object, err
	}
	return array, err
}

// FormatDouble prints a number as Java's Double.toString does.
func FormatDouble(x float64) string {
	format := byte('E')
	switch size := math.Abs(x); {
	case math.IsNaN(x):
		return "NaN"
	case math.IsInf(x, 1):
		return "Infinity"
	case math.IsInf(x, -1):
		return "-Infinity"
	case size == 0, size >= 1e-3 && size < 1e7:
		format = 'f'
	}
	digits, exponent, _ := strings.Cut(strconv.FormatFloat(x, format, -1, 64), "E")
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	if power, err := strconv.Atoi(exponent); err == nil {
		return digits + "E" + strconv.Itoa(power)
	}
	return digits
}

// Text returns a string as it is, and any other value as JSON.
func Text(value any) string {
	if text, ok := value.(string); ok {
		return text
	}
	return Format(value)
}

// Format returns a value as JSON without white space.
func Format(value any) string { return string(appendValue(nil, value, false)) }

// EscapeASCII escapes a text for a JSON string, including slashes and all characters outside ASCII.
func EscapeASCII(text string) string { return string(appendEscaped(nil, text, true)) }

// appendValue appends JSON. As in FlattenJson, ascii applies only to the outer level.
func appendValue(out []byte, value any, ascii bool) []byte {
	brackets := "[]"
	switch v := value.(type) {
	case nil:
		return append(out, "null"...)
	case bool:
		return strconv.AppendBool(out, v)
	case Number:
		if v[len(v)-1] > '9' { // NaN or Infinity
			return strconv.AppendQuote(out, string(v))
		}
		return append(out, v...)
	case string:
		return append(appendEscaped(append(out, '"'), v, ascii), '"')
	case *Object:
		brackets = "{}"
	}
	out = append(out, brackets[0])
	start := len(out)
	for key, child := range Children(value) {
		if len(out) > start {
			out = append(out, ',')
		}
		if brackets == "{}" {
			out = append(appendValue(out, key, ascii), ':')
		}
		out = appendValue(out, child, ascii && IsScalar(child))
	}
	return append(out, brackets[1])
}

func appendEscaped(out []byte, text string, ascii bool) []byte {
	for _, c := range text {
		switch i := strings.IndexRune("\"\\\b\t\n\f\r/", c); {
		case i >= 0 && (ascii || c != '/'):
			out = append(out, '\\', `"\btnfr/`[i])
		case c < ' ', ascii && c > '~':
			for _, unit := range utf16.AppendRune(nil, c) {
				out = fmt.Appendf(out, `\u%04X`, unit)
			}
		default:
			out = append(out, string(c)...)
		}
	}
	return out
}
