package functions

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

func (s set) sparkJSON() {
	s.kernel("get_json_object", "ss", text, func(c *expr.Call) error {
		path, err := expr.Prepare(c, 1, parseWildcardPath)
		if err != nil {
			return err
		}
		value := lenientJSON(c.Text(0), true)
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
	})
	members := func(name, takes string, start byte, row func(out *column.Vector, keys []string, values [][]byte, a []cell) error) {
		s.cells(name, takes, func(out *column.Vector, a []cell) error {
			value := lenientJSON([]byte(a[0].text()), true)
			if value == nil || value[0] != start {
				return putNull(out)
			}
			keys, values := splitJSON(value)
			return row(out, keys, values, a)
		})
	}
	members("json_array_length", "x", '[', func(out *column.Vector, _ []string, values [][]byte, _ []cell) error {
		return putScalar(out, ofInt(int64(len(values))))
	})
	members("json_object_keys", "x", '{', func(out *column.Vector, keys []string, _ [][]byte, _ []cell) error {
		for _, key := range keys {
			out.Children[0].AppendString(key)
		}
		return putBuilt(out)
	})
	members("json_field", "xx", '{', func(out *column.Vector, keys []string, values [][]byte, a []cell) error {
		return putScalar(out, jsonText(lastMember(keys, values, a[1].text())))
	})
	s.cells("from_json", "xx?x+", fromJSON)
	s.cells("to_json", "x?x+", func(out *column.Vector, a []cell) error {
		text, err := recordOptions(a[1:]).appendJSON(nil, a[0])
		out.AppendBytes(text)
		return err
	})
	s.cells("variant_get", "xx", func(out *column.Vector, a []cell) error {
		path, err := jsonPaths.get(a[1].text(), parseJSONPath)
		if err != nil {
			return err
		}
		found, ok, err := a[0].v.VariantAt(a[0].i, path...)
		if ok {
			out.AppendVariant(found)
		} else {
			out.AppendNull()
		}
		return err
	})
}

var (
	jsonPaths patternCache[jsonPath]
	// looseToken matches the strings and numbers that Spark reads and JSON may lack.
	looseToken = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|NaN|[+-]?Infinity`)
)

// lenientJSON returns the first value of a text as valid JSON, or nil. Spark takes single quotes. Its functions of paths
// also take control characters in strings, and the others take NaN.
func lenientJSON(text []byte, ofPaths bool) []byte {
	if json.Valid(text) {
		return bytes.TrimSpace(text)
	}
	text = looseToken.ReplaceAllFunc(text, func(token []byte) []byte {
		if token[0] == '"' || token[0] == '\'' {
			token = token[1 : len(token)-1]
		} else if ofPaths {
			return token
		}
		out := []byte{'"'}
		for i := 0; i < len(token); i++ {
			switch b := token[i]; {
			case b == '\\' && token[i+1] == '\'':
			case b == '\\':
				i++
				out = append(out, b, token[i])
			case b == '"' || b < ' ' && ofPaths:
				out = fmt.Appendf(out, `\u%04x`, b)
			default:
				out = append(out, b)
			}
		}
		return append(out, '"')
	})
	var first json.RawMessage
	if json.NewDecoder(bytes.NewReader(text)).Decode(&first) != nil {
		return nil
	}
	if rest := bytes.TrimSpace(text)[len(first):]; !isContainer(first) && first[0] != '"' && len(rest) > 0 && rest[0] > ' ' {
		return nil
	}
	return first
}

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

// fromJSON takes a text, the name of the result's type and options.
func fromJSON(out *column.Vector, a []cell) error {
	text := bytes.TrimSpace([]byte(a[0].text()))
	if len(text) == 0 {
		return putNull(out)
	}
	r, value, t := jsonReader{recordOptions: a[2:]}, lenientJSON(text, false), out.Type
	if value != nil && value[0] == '{' && t.Kind == column.KindList && t.Elem.Kind == column.KindStruct {
		value = slices.Concat([]byte("["), value, []byte("]"))
	}
	if value == nil || value[0] == 'n' || !r.read(out, value) {
		discard(out)
		r.malformed = true
		if t.Kind != column.KindStruct || t.IsVariant() || !r.read(out, []byte("{}")) {
			out.AppendNull()
		}
	}
	return r.check(r.malformed, a[0])
}

// A jsonReader converts JSON to a type. A value of another type makes the nearest field around it null.
type jsonReader struct {
	recordOptions
	malformed bool
}

func (r *jsonReader) read(out *column.Vector, value []byte) bool {
	t := out.Type
	switch {
	case value[0] == 'n' || t.Kind == column.KindString:
		return out.AppendScalar(jsonText(value))
	case t.IsVariant():
		var v column.Variant
		if v.UnmarshalJSON(value) != nil {
			return false
		}
		out.AppendVariant(v)
		return true
	case t.Primitive():
		x, ok := r.primitive(value, t)
		return ok && out.AppendScalar(x)
	case !isContainer(value) || (value[0] == '[') != (t.Kind == column.KindList):
		return false
	}
	keys, values := splitJSON(value)
	for k, f := range t.Fields {
		if child := out.Children[k]; !r.read(child, lastMember(keys, values, f.Name)) {
			discard(child)
			child.AppendNull()
			r.malformed = true
		}
	}
	for k := 0; k < len(values) && t.Kind != column.KindStruct; k++ {
		if t.Kind == column.KindMap {
			out.Children[0].AppendString(keys[k])
		}
		if !r.read(out.Children[len(out.Children)-1], values[k]) {
			return false
		}
	}
	out.AppendElements()
	return true
}

func (r *jsonReader) primitive(value []byte, t *column.Type) (x column.Scalar, ok bool) {
	switch isBoolean := value[0] == 't' || value[0] == 'f'; {
	case isContainer(value) || isBoolean != (t.Kind == column.KindBoolean):
		return x, false
	case value[0] != '"' && t.Kind == column.KindTimestamp:
		if x, ok = spark.ReadText(string(value), long); !ok {
			return x, false
		}
		return spark.Cast(x, t)
	case value[0] != '"':
		x, ok = spark.ReadText(string(value), t)
		return x, ok && t.Kind <= column.KindDecimal
	case t.Kind == column.KindBinary:
		raw, err := base64.StdEncoding.DecodeString(string(unquote(value)))
		return column.TextOf(string(raw)), err == nil
	}
	x, ok = r.parse(string(unquote(value)), t)
	return x, ok && x.Kind != column.IntScalar && (x.Kind != column.FloatScalar || !isFinite(x.Real))
}

func (o recordOptions) appendJSON(b []byte, c cell) (_ []byte, err error) {
	var names []string
	var parts []cell
	brackets := "{}"
	switch t := c.v.Type; {
	case c.null():
		return append(b, "null"...), nil
	case t.IsVariant():
		v, _, err := c.v.VariantAt(c.i)
		return append(b, v.String()...), err
	case t.Kind == column.KindBinary:
		return appendJSONString(b, base64.StdEncoding.EncodeToString(c.v.Bytes(c.i))), nil
	case t.Primitive():
		text, err := o.format(c)
		if t.Kind <= column.KindDecimal && !t.IsInterval() && isFinite(c.scalar().Real) {
			return append(b, text...), err
		}
		return appendJSONString(b, text), err
	case t.Kind == column.KindList:
		parts, brackets = c.elements(), "[]"
	case t.Kind == column.KindMap:
		parts = c.values()
		for _, key := range c.elements() {
			if x := key.scalar(); x.Kind == column.DateScalar || x.Kind == column.TimeScalar {
				names = append(names, fmt.Sprint(x.Int)) // as Spark stores it
			} else {
				names = append(names, string(appendDisplay(nil, key)))
			}
		}
	default:
		for k, f := range t.Fields {
			if !c.field(k).null() || o.is("ignorenullfields", "false") {
				names, parts = append(names, f.Name), append(parts, c.field(k))
			}
		}
	}
	b = append(b, brackets[0])
	for k := 0; k < len(parts) && err == nil; k++ {
		if k > 0 {
			b = append(b, ',')
		}
		if names != nil {
			b = append(appendJSONString(b, names[k]), ':')
		}
		b, err = o.appendJSON(b, parts[k])
	}
	return append(b, brackets[1]), err
}
