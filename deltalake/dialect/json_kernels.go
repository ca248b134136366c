package dialect

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/jsonscan"
	"github.com/weirstream/weir/internal/regex"
)

// atPath is a kernel of the value at a path. It gets nil for null, and where the text has no such value.
func atPath(returns *column.Type, row func(c *expr.Call, value []byte) error) kernel {
	return perRow("ss", returns, func(c *expr.Call) error {
		path, err := expr.Prepare(c, 1, parseJSONPath)
		if err != nil {
			return err
		}
		value := path.find(c.Text(0))
		if string(value) == "null" {
			value = nil
		}
		return row(c, value)
	})
}

// ofMembers is a kernel of the array or object that starts with a bracket. It is null for any other text.
func ofMembers(
	takes string, start byte, row func(out *column.Vector, keys []string, values [][]byte, a []cell) error,
) kernel {
	return ofCells(takes, func(out *column.Vector, a []cell) error {
		value := pathSyntax.first([]byte(a[0].text()))
		if value == nil || value[0] != start {
			return putNull(out)
		}
		keys, values := splitJSON(value)
		return row(out, keys, values, a)
	})
}

var jsonPaths = regex.Cached(parseJSONPath)

func splitJSON(container []byte) (keys []string, values [][]byte) {
	for key, value := range jsonMembers(container) {
		if key != nil {
			keys = append(keys, string(unquote(key)))
		}
		values = append(values, value)
	}
	return keys, values
}

func lastMember(keys []string, values [][]byte, name string) []byte {
	for k, key := range slices.Backward(keys) {
		if key == name {
			return values[k]
		}
	}
	return []byte("null")
}

// jsonText returns the content of a string, and any other value but null as JSON.
func jsonText(value []byte) column.Scalar {
	switch value[0] {
	case 'n':
		return column.Scalar{}
	case '"':
		return column.TextOf(string(unquote(value)))
	}
	return column.TextOf(string(appendCompact(nil, value, appendDouble)))
}

// selectAll follows a path as get_json_object does. [*] makes an array, but the outermost one only of several matches.
// [*][*] flattens the arrays that it finds.
func (p jsonPath) selectAll(value []byte, inner, flat bool) (found [][]byte, ok bool) {
	each := func(rest jsonPath, flat bool) (matches int) {
		for _, element := range jsonMembers(value) {
			more, ok := rest.selectAll(element, !flat, flat)
			found = append(found, more...)
			if ok {
				matches++
			}
		}
		return matches
	}
	switch twice := len(p) > 1 && p[1] == everyElement; {
	case len(p) == 0 && flat && value[0] == '[':
		ok = each(nil, true) > 0
	case len(p) == 0:
		return [][]byte{value}, true
	case !isContainer(value) || (value[0] == '{') != (p[0].Name != ""):
	case p[0] == everyElement:
		if twice {
			p = p[1:]
		}
		matches := each(p[1:], flat || twice)
		if inner || twice || matches > 1 {
			found = [][]byte{slices.Concat([]byte("["), bytes.Join(found, []byte(",")), []byte("]"))}
		}
		ok = matches > 0
	default:
		i := 0
		for key, member := range jsonMembers(value) {
			if !ok && (key == nil && i == p[0].Index || key != nil && member[0] != 'n' && string(unquote(key)) == p[0].Name) {
				found, ok = p[1:].selectAll(member, inner || key == nil && twice, flat)
			}
			i++
		}
	}
	return found, ok
}

// A jsonPath leads to one value.
type jsonPath []column.Step

var jsonStep = regex.Lazy(`^(?:\.([^.\[\]*]+)|\['([^']+)'\]|\["([^"]+)"\]|\[(\d{1,9}|\*)\])`)

// everyElement is the step [*].
var everyElement = column.Step{Index: -1}

func parseJSONPath(text string) (jsonPath, error) {
	path, err := parseWildcardPath(text)
	if slices.Contains(path, everyElement) {
		return nil, fmt.Errorf("the JSON path %q is not supported: only get_json_object takes [*]", text)
	}
	return path, err
}

func parseWildcardPath(text string) (jsonPath, error) {
	rest := strings.TrimSpace(text)
	if mode, path, ok := strings.Cut(rest, " "); ok &&
		(strings.EqualFold(mode, "lax") || strings.EqualFold(mode, "strict")) {
		rest = strings.TrimSpace(path)
	}
	rest, ok := strings.CutPrefix(rest, "$")
	var path jsonPath
	for ok && rest != "" {
		m := jsonStep().FindStringSubmatch(rest)
		ok = m != nil
		if ok {
			index, _ := strconv.Atoi(strings.Replace(m[4], "*", "-1", 1)) //nolint:errcheck // digits or nothing
			path, rest = append(path, column.Step{Name: m[1] + m[2] + m[3], Index: index}), rest[len(m[0]):]
		}
	}
	if !ok {
		return nil, fmt.Errorf("the JSON path %q is not supported: write $ and steps such as .name, ['name'] and [0]", text)
	}
	return path, nil
}

func (p jsonPath) find(value []byte) []byte {
	if !isValidJSON(value) {
		return nil
	}
	value = bytes.TrimSpace(value)
	for _, step := range p {
		if step.Name == "" && value[0] != '[' || step.Name != "" && value[0] != '{' {
			return nil
		}
		var found []byte
		i := 0
		for key, member := range jsonMembers(value) {
			if key == nil && i == step.Index || key != nil && string(unquote(key)) == step.Name {
				found = member
			}
			i++
		}
		if found == nil {
			return nil
		}
		value = found
	}
	return value
}

// The functions below take valid JSON without blanks around it.

func isContainer(value []byte) bool { return value[0] == '{' || value[0] == '[' }

// jsonMembers yields the quoted keys and the values of an object, or nil and the elements of an array.
func jsonMembers(container []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		closing := container[0] + 2 // '}' and ']' are 2 after '{' and '['
		at := 0                     // of the bracket, colon or comma before the next value
		next := func() []byte {
			start := jsonscan.SkipSpace(container, at+1)
			if container[at] == closing || container[start] == closing {
				return nil
			}
			end := valueEnd(container, start)
			at = jsonscan.SkipSpace(container, end)
			return container[start:end]
		}
		for {
			var key []byte
			if container[0] == '{' {
				key = next()
			}
			if value := next(); value == nil || !yield(key, value) {
				return
			}
		}
	}
}

// valueEnd returns the end of the value at i, or -1 if that is not valid.
func valueEnd(text []byte, i int) int {
	const maxDepth = 10_000 // as in encoding/json, which reads some of the same texts
	s := jsonscan.Scanner{Src: text, Depth: jsonscan.MaxDepth - maxDepth}
	return s.Skip(i)
}

// isValidJSON is a faster json.Valid.
func isValidJSON(text []byte) bool {
	end := valueEnd(text, jsonscan.SkipSpace(text, 0))
	return end >= 0 && jsonscan.SkipSpace(text, end) == len(text)
}

func unquote(quoted []byte) []byte {
	content := quoted[1 : len(quoted)-1]
	if bytes.IndexByte(content, '\\') < 0 {
		return content
	}
	var s string // on the heap
	if json.Unmarshal(quoted, &s) != nil {
		return content
	}
	return []byte(s)
}

// setJSON sets the result to the content of a string, or to any other value without blanks. number writes the numbers
// that have a fraction or an exponent.
func setJSON(c *expr.Call, value []byte, number func([]byte, string) []byte) error {
	if value[0] == '"' {
		return c.SetText(unquote(value))
	}
	c.Out = appendCompact(c.Out, value, number)
	return c.SetText(nil)
}

func appendCompact(out, value []byte, number func([]byte, string) []byte) []byte {
	for len(value) > 0 {
		n := 1
		switch b := value[0]; {
		case b == '"':
			n = valueEnd(value, 0)
			out = appendJSONString(out, string(unquote(value[:n])))
		case b == '-' || b >= '0' && b <= '9':
			n = len(value) - len(bytes.TrimLeft(value, "+-.eE0123456789"))
			if bytes.ContainsAny(value[:n], ".eE") {
				out = number(out, string(value[:n]))
			} else {
				out = append(out, value[:n]...)
			}
		case b > ' ':
			out = append(out, b)
		}
		value = value[n:]
	}
	return out
}

func appendJSONString(b []byte, s string) []byte {
	b = append(b, '"')
	for _, c := range []byte(s) {
		switch short := strings.IndexByte("\"\\\b\f\n\r\t", c); {
		case short >= 0:
			b = append(b, '\\', `"\bfnrt`[short])
		case c < ' ':
			b = fmt.Appendf(b, `\u%04X`, c)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}

func appendDouble(b []byte, number string) []byte {
	x, _ := strconv.ParseFloat(number, 64) //nolint:errcheck // one that is too large is infinite
	return spark.AppendFloat(b, x, 64)
}

// appendBigDecimal writes a number as Java's BigDecimal does.
func appendBigDecimal(b []byte, number string) []byte {
	mantissa, exponentText, _ := strings.Cut(strings.ToLower(number), "e")
	whole, fraction, _ := strings.Cut(strings.TrimPrefix(mantissa, "-"), ".")
	exponent, _ := strconv.ParseInt(exponentText, 10, 32) //nolint:errcheck // 0 if it is absent
	digits, scale := strings.TrimLeft(whole+fraction, "0"), len(fraction)-int(exponent)
	if digits == "" {
		digits = "0"
	} else if mantissa[0] == '-' {
		b = append(b, '-')
	}
	if first := len(digits) - 1 - scale; scale < 0 || first < -6 {
		return fmt.Appendf(b, "%sE%+d", strings.TrimSuffix(digits[:1]+"."+digits[1:], "."), first)
	}
	digits = strings.Repeat("0", max(0, scale+1-len(digits))) + digits
	return append(b, strings.TrimSuffix(digits[:len(digits)-scale]+"."+digits[len(digits)-scale:], ".")...)
}

func getJSONObjectRow(c *expr.Call) error {
	path, err := expr.Prepare(c, 1, parseWildcardPath)
	if err != nil {
		return err
	}
	value := pathSyntax.first(c.Text(0))
	if value == nil {
		return c.SetNull()
	}
	found, ok := path.selectAll(value, false, false)
	switch {
	case !ok:
		return c.SetNull()
	case slices.Contains(path, everyElement):
		return c.SetText(appendCompact(nil, found[0], appendDouble))
	}
	return setJSON(c, found[0], appendDouble)
}
