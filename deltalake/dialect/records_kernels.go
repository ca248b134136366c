package dialect

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/regex"
)

// Spark escapes a quote with a backslash, which package csv cannot.
var csvEscapes = strings.NewReplacer(`"`, `\"`, `\`, `\\`)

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
		if x, ok = spark.ReadText(string(value), bigint); !ok {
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

// recordOptions are the options of the functions of JSON and CSV: names in lower case and their values, by turns.
type recordOptions []cell

func (o recordOptions) get(name string) string {
	for k := 0; k+1 < len(o); k += 2 {
		if o[k].text() == name {
			return o[k+1].text()
		}
	}
	return ""
}

func (o recordOptions) is(name, value string) bool { return strings.EqualFold(o.get(name), value) }

func (o recordOptions) separator() string {
	return strings.ReplaceAll(cmp.Or(o.get("sep"), o.get("delimiter"), ","), `\t`, "\t")
}

func (o recordOptions) check(malformed bool, record cell) error {
	if malformed && o.is("mode", "FAILFAST") {
		return fmt.Errorf("%.80q does not have the schema, and the mode is FAILFAST", record.text())
	}
	return nil
}

var (
	datePatterns = regex.Cached(spark.ParsePattern)
	timeOptions  = map[column.Kind]struct{ name, written string }{
		column.KindDate:         {"dateformat", "yyyy-MM-dd"},
		column.KindTimestamp:    {"timestampformat", "yyyy-MM-dd'T'HH:mm:ss.SSSXXX"},
		column.KindTimestampNTZ: {"timestampntzformat", "yyyy-MM-dd'T'HH:mm:ss.SSS"},
	}
)

// parse reads the text of a field.
func (o recordOptions) parse(text string, t *column.Type) (column.Scalar, bool) {
	if pattern := o.get(timeOptions[t.Kind].name); pattern != "" {
		at, err := spark.ParseTime(text, pattern)
		return ofTime(at.UnixMicro()), err == nil
	}
	if t.Kind == column.KindDecimal {
		text = strings.ReplaceAll(text, ",", "")
	}
	x, ok := spark.ReadText(text, t)
	switch x.Kind {
	case column.BoolScalar:
		return x, ok && strings.EqualFold(text, x.Text())
	case column.IntScalar, column.DecimalScalar:
		return x, ok && text == strings.TrimSpace(text)
	default:
		return x, ok
	}
}

// format writes a primitive value that is not null.
func (o recordOptions) format(c cell) (string, error) {
	option, isTime := timeOptions[c.v.Type.Kind]
	switch {
	case isTime:
		signs, err := datePatterns(cmp.Or(o.get(option.name), option.written))
		x, _ := c.scalar().Cast(timestamp)
		return string(spark.AppendTime(nil, time.UnixMicro(x.Int).UTC(), signs)), err
	case c.v.Type.Kind == column.KindDecimal:
		return string(appendBigDecimal(nil, c.scalar().Text())), nil
	}
	return string(appendDisplay(nil, c)), nil
}

func isBlank(r rune) bool { return r <= ' ' }

func splitCSV(line, separator string) (fields []string, err error) {
	for rest, more := line, true; more; {
		var quoted []byte
		isQuoted := strings.HasPrefix(rest, `"`)
		if isQuoted {
			for rest = rest[1:]; rest != "" && rest[0] != '"'; rest = rest[1:] {
				if strings.HasPrefix(rest, `\"`) || strings.HasPrefix(rest, `\\`) {
					rest = rest[1:]
				}
				quoted = append(quoted, rest[0])
			}
			rest = strings.TrimPrefix(rest, `"`)
		}
		var plain string
		plain, rest, more = strings.Cut(rest, separator)
		if isQuoted && plain != "" {
			return nil, fmt.Errorf("%.80q has a quote within a quoted field: escape it with a backslash", line)
		}
		fields = append(fields, string(quoted)+plain)
	}
	return fields, nil
}

func fromCSVRow(out *column.Vector, a []cell) error {
	o := recordOptions(a[2:])
	fields, err := splitCSV(a[0].text(), o.separator())
	if err != nil {
		return err
	}
	malformed := len(fields) != len(out.Children)
	for k, child := range out.Children {
		if k >= len(fields) || fields[k] == "" || fields[k] == o.get("nullvalue") {
			child.AppendNull()
		} else if x, ok := o.parse(fields[k], child.Type); !ok || !child.AppendScalar(x) {
			child.AppendNull()
			malformed = true
		}
	}
	out.AppendElements()
	return o.check(malformed, a[0])
}

func toCSVRow(out *column.Vector, a []cell) error {
	o, fields := recordOptions(a[1:]), make([]string, len(a[0].v.Children))
	for k := range fields {
		if a[0].field(k).null() {
			fields[k] = o.get("nullvalue")
			continue
		}
		text, err := o.format(a[0].field(k))
		if err != nil {
			return err
		}
		text = strings.TrimLeftFunc(text, isBlank)
		quoted := text == "" || k == 0 && text[0] == '#' || strings.ContainsAny(text, "\"\r\n") ||
			strings.Contains(text, o.separator())
		text = strings.TrimRightFunc(text, isBlank)
		if quoted {
			text = `"` + csvEscapes.Replace(text) + `"`
		}
		fields[k] = text
	}
	return putText(out, strings.Join(fields, o.separator()))
}
