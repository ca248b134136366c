package dialect

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/regex"
)

func fromJSON(out *column.Vector, c cell, o recordOptions) error {
	text := bytes.TrimSpace([]byte(c.text()))
	if len(text) == 0 {
		return putNull(out)
	}
	return jsonReader{recordOptions: o}.appendRecord(out, o.jsonSyntax().first(text), c.text())
}

// appendRecord appends the value of a record, which is valid JSON or nil.
func (r jsonReader) appendRecord(out *column.Vector, value []byte, record string) error {
	t := out.Type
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
	return r.finish(out, r.malformed, record)
}

// A jsonReader converts JSON to a type. A value of another type makes the nearest field around it null.
type jsonReader struct {
	recordOptions
	inFile    bool // see FileReader
	malformed bool
}

func (r *jsonReader) read(out *column.Vector, value []byte) bool {
	t := out.Type
	switch {
	case t.Kind == column.KindString && value[0] == '"':
		out.AppendBytes(unquote(value))
		return true
	case t.Kind == column.KindString && value[0] != 'n' && r.inFile:
		out.AppendBytes(value)
		return true
	case value[0] == 'n' && !(t.IsVariant() && r.is("variants", "exact")) || t.Kind == column.KindString:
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
	keys, values := make([][]byte, 0, 16), make([][]byte, 0, 16)
	for key, part := range jsonMembers(value) {
		if key != nil {
			keys = append(keys, unquote(key))
		}
		values = append(values, part)
	}
	for k := range t.Fields {
		last := len(keys) - 1
		for last >= 0 && string(keys[last]) != t.Fields[k].Name {
			last--
		}
		if child := out.Children[k]; last < 0 {
			child.AppendNull()
		} else if !r.read(child, values[last]) {
			discard(child)
			child.AppendNull()
			r.malformed = true
		}
	}
	for k := 0; k < len(values) && t.Kind != column.KindStruct; k++ {
		if t.Kind == column.KindMap {
			out.Children[0].AppendBytes(keys[k])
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

func toJSON(out *column.Vector, c cell, o recordOptions) error {
	w := jsonWriter{recordOptions: o, pretty: o.is("pretty", "true")}
	err := w.write(c, "\n")
	out.AppendBytes(w.text)
	return err
}

type jsonWriter struct {
	recordOptions
	pretty bool
	text   []byte
}

// write appends a value, whose further lines start with a margin.
func (w *jsonWriter) write(c cell, margin string) (err error) {
	switch t := c.v.Type; {
	case c.null():
		w.put("null", "null")
	case t.IsVariant() && !w.is("variants", "exact"):
		w.text = append(w.text, c.variant().String()...)
	case t.IsVariant():
		v, err := c.decoded()
		w.text = appendVariantJSON(w.text, v, w.zone())
		return err
	case t.Kind == column.KindBinary:
		w.text = appendJSONString(w.text, base64.StdEncoding.EncodeToString(c.v.Bytes(c.i)))
	case t.Primitive():
		text, err := w.format(c)
		if t.Kind <= column.KindDecimal && !t.IsInterval() && isFinite(c.scalar().Real) {
			w.put(text, text)
		} else {
			w.text = appendJSONString(w.text, text)
		}
		return err
	case t.Kind == column.KindList:
		w.put("[", "[")
		for k, element := range c.elements() {
			w.separate(k, " ")
			err = cmp.Or(err, w.write(element, margin))
		}
		w.put("]", " ]")
	default:
		return w.object(c, margin)
	}
	return err
}

func (w *jsonWriter) object(c cell, margin string) (err error) {
	members, inner := c.members(), margin
	if c.v.Type.Kind == column.KindStruct && !w.is("ignorenullfields", "false") {
		members = slices.DeleteFunc(members, member.null)
	}
	if w.is("sortkeys", "true") {
		slices.SortStableFunc(members, func(a, b member) int { return strings.Compare(a.name, b.name) })
	}
	if len(members) == 0 {
		w.put("{}", "{ }")
		return nil
	}
	if w.pretty {
		inner += "  "
	}
	w.put("{", "{")
	for k, m := range members {
		w.separate(k, inner)
		w.text = appendJSONString(w.text, m.name)
		w.put(":", " : ")
		err = cmp.Or(err, w.write(m.cell, inner))
	}
	w.put("}", margin+"}")
	return err
}

func (w *jsonWriter) put(compact, pretty string) {
	if w.pretty {
		compact = pretty
	}
	w.text = append(w.text, compact...)
}

// separate writes what precedes the k-th part of an array or an object.
func (w *jsonWriter) separate(k int, blanks string) {
	if k > 0 {
		w.put(",", ",")
	}
	w.put("", blanks)
}

// A jsonSyntax says what a reader accepts beyond JSON.
type jsonSyntax struct {
	singleQuotes, controlCharacters, anyEscape, comments, bareNames, leadingZeros, nonNumbers bool

	nonFinite string // replaces NaN and Infinity, which otherwise become strings
}

// pathSyntax is that of get_json_object and its relatives.
var pathSyntax = jsonSyntax{singleQuotes: true, controlCharacters: true}

func (o recordOptions) jsonSyntax() jsonSyntax {
	return jsonSyntax{
		singleQuotes:      !o.is("allowsinglequotes", "false"),
		nonNumbers:        !o.is("allownonnumericnumbers", "false"),
		controlCharacters: o.is("allowunquotedcontrolchars", "true"),
		anyEscape:         o.is("allowbackslashescapinganycharacter", "true"),
		comments:          o.is("allowcomments", "true"),
		bareNames:         o.is("allowunquotedfieldnames", "true"),
		leadingZeros:      o.is("allownumericleadingzeros", "true"),
	}
}

var (
	// looseToken matches a string, a comment, a name with its colon, or a word.
	looseToken   = regex.Lazy(`(?s)"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|/\*.*?\*/|//[^\n]*|[\pL\w$@#*+-]+\s*:|[\w.+-]+`)
	leadingZeros = regex.Lazy(`^(-?)0+(\d)`)
	nonNumbers   = strings.Fields("NaN Infinity +Infinity -Infinity +INF -INF")
)

// first returns the first value of a text as valid JSON, or nil.
func (j jsonSyntax) first(text []byte) []byte {
	if isValidJSON(text) {
		return bytes.TrimSpace(text)
	}
	return firstJSON(looseToken().ReplaceAllFunc(text, func(token []byte) []byte {
		switch name, isName := bytes.CutSuffix(token, []byte(":")); {
		case token[0] == '"' || token[0] == '\'' && j.singleQuotes:
			return j.quote(token[1 : len(token)-1])
		case token[0] == '/' && j.comments:
			return space
		case isName && j.bareNames && token[0] != '/':
			return append(j.quote(bytes.TrimSpace(name)), ':')
		case j.nonNumbers && slices.Contains(nonNumbers, string(token)):
			return []byte(cmp.Or(j.nonFinite, string(j.quote(token))))
		case j.leadingZeros:
			return leadingZeros().ReplaceAll(token, []byte("$1$2"))
		}
		return token
	}))
}

func (j jsonSyntax) quote(content []byte) []byte {
	out := []byte{'"'}
	for i := 0; i < len(content); i++ {
		switch b := content[i]; {
		case b == '\\' && strings.IndexByte(`"\/bfnrtu`, content[i+1]) < 0 &&
			(j.anyEscape || j.singleQuotes && content[i+1] == '\''):
		case b == '\\':
			i++
			out = append(out, b, content[i])
		case b == '"' || b < ' ' && j.controlCharacters:
			out = fmt.Appendf(out, `\u%04x`, b)
		default:
			out = append(out, b)
		}
	}
	return append(out, '"')
}

// firstJSON returns the first value of a text, or nil. A number must be followed by a blank, and a word by no letter.
func firstJSON(text []byte) []byte {
	text = bytes.TrimSpace(text)
	if isValidJSON(text) {
		return text
	}
	var first json.RawMessage
	if json.NewDecoder(bytes.NewReader(text)).Decode(&first) != nil {
		return nil
	}
	next := text[len(first)]
	if isContainer(first) || first[0] == '"' || next <= ' ' ||
		first[0] >= 'a' && (next < '0' || next == ']' || next == '}') {
		return first
	}
	return nil
}
