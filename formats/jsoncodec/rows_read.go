package jsoncodec

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/internal/shape"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/jsonscan"
)

// A RowReader reads JSON objects into the columns of a batch, by the names of its schema, which
// may be in another letter case where no name is the column's own. A number may stand in a string. A column named record.Rest takes what no other does.
//
// It is not safe for concurrent use.
type RowReader struct {
	// ObjectsAsText lets a string column take an object or an array, as its JSON text.
	ObjectsAsText bool
	// Values has the rules for times, and for values that do not fit exactly. With cell.Cast, a number is a timestamp
	// in seconds, as in Spark.
	Values cell.Parser
	// Unknown, if set, is asked about each member that is none of some fields, at any depth. Its error rejects the object.
	// The names of nested fields may then be spelled in other ways too.
	Unknown func(name string, fields []column.Field) error

	fields []jsonField
	schema *column.Schema
	spare  []bool // fields that an object may lack
	whole  bool
	rest   int // number of the column of that name, -1 without
	seen   []bool
	others []byte
	odd    []member    // of no column's own name
	names  *cell.Names // nil until an object lacks a column
	json   jsonReader

	template template
	deferred deferredTexts
	perRow   []int // by column: the bytes of text in a row of the last batch
}

// A member is one of an object: its name begins at name, and its value is [value, end).
type member struct{ name, value, end int }

// NewRowReader returns a reader for batches of a schema. spare tells the columns that objects
// may lack; those that are not Nullable may not be null either.
func NewRowReader(schema *column.Schema, spare []bool) *RowReader {
	x := &RowReader{schema: schema, spare: spare, rest: -1, seen: make([]bool, len(schema.Fields))}
	for i, f := range schema.Fields {
		x.fields = append(x.fields, newJSONField(shape.Field{Name: f.Name}, i, nil))
		if f.Name == record.Rest {
			x.rest = i
		}
	}
	x.whole = TakesAnyValue(schema)
	return x
}

// TakesAnyValue reports whether a schema holds a whole record as a variant, so that the record need not be an object.
func TakesAnyValue(s *column.Schema) bool {
	return len(s.Fields) == 1 && s.Fields[0].Name == record.Rest && s.Fields[0].Type.IsVariant()
}

// NewBatch returns an empty batch with room for n rows as large as those that Filled has last seen.
func (x *RowReader) NewBatch(n int) *column.Batch {
	if x.deferred.active { // the last batch was abandoned, as by a panic
		x.deferred = deferredTexts{}
	}
	b := column.NewBatch(x.schema)
	for i, v := range b.Columns {
		if x.perRow != nil && x.perRow[i] > 0 {
			v.Offsets, v.Data = append(make([]int32, 0, n+1), 0), make([]byte, 0, min(n*x.perRow[i], mostReserved))
		} else if v.Type.Primitive() {
			v.Reserve(n)
		}
	}
	return b
}

// mostReserved bounds what NewBatch wastes on a column after a batch of huge values.
const mostReserved = 1 << 20

// Filled notes the sizes of a batch for NewBatch.
func (x *RowReader) Filled(b *column.Batch) {
	x.perRow = x.perRow[:0]
	for _, v := range b.Columns {
		size := len(v.Data) / max(b.Len, 1)
		x.perRow = append(x.perRow, size+size/8+min(size, 1))
	}
}

// Read appends the object to b, or nothing where it returns an error.
func (x *RowReader) Read(src []byte, b *column.Batch) error {
	r := &x.json
	r.Src, r.Depth, r.Path = src, 0, ""
	if x.template.members != nil {
		if x.readByTemplate(src, b) {
			b.Len++
			return nil
		}
		x.template.miss()
		x.undo(b)
		r.Depth, r.Path = 0, ""
	}
	i := jsonscan.Start(src)
	start := i
	if x.whole {
		i = x.value(i, &x.schema.Fields[x.rest], b.Columns[x.rest])
	} else {
		if i = x.object(i, b); i >= 0 && len(x.odd) > 0 && !x.all() {
			i = x.spelt(i, b)
		}
		for k := 0; x.Unknown != nil && i >= 0 && k < len(x.odd); k++ {
			name, _ := r.String(x.odd[k].name, "")
			if err := x.Unknown(string(name), x.schema.Fields); err != nil {
				x.undo(b)
				return err
			}
		}
	}
	if i >= 0 {
		if i = jsonscan.SkipSpace(src, i); i == len(src) {
			if err := x.lacking(b); err != nil {
				x.undo(b)
				return err
			}
			if b.Len++; x.rest < 0 {
				x.learn(start)
			}
			return nil
		}
		r.Fail(i, "unexpected "+r.Describe(i)+" after the value")
	}
	x.undo(b)
	if r.Path != "" {
		return fmt.Errorf("field %s: %s", r.Path, r.Message)
	}
	return fmt.Errorf("no JSON record, at byte %d: %s", r.Offset, r.Message)
}

// Matched reports whether the last object that was read had a member for some column.
func (x *RowReader) Matched() bool { return slices.Contains(x.seen, true) }

// all tells whether the object had all columns by their own names.
func (x *RowReader) all() bool {
	for i, seen := range x.seen {
		if !seen && i != x.rest {
			return false
		}
	}
	return true
}

// spelt gives columns that the object does not have the members that differ only in how their names are
// written, and returns end, where the object does.
func (x *RowReader) spelt(end int, b *column.Batch) int {
	if x.names == nil {
		x.names = cell.NamesOf(x.schema.Fields)
	}
	r, taken, kept := &x.json, map[int]string(nil), x.odd[:0]
	for _, m := range x.odd {
		key, _ := r.String(m.name, "")
		f := x.names.Like(key)
		first, twice := taken[f]
		switch {
		case twice:
			return r.Fail(m.name, fmt.Sprintf("%q and %q are both the field %s: name it as one of them is written", first, clip(key), x.fields[f].name))
		case f < 0 || f == x.rest || x.seen[f]:
			kept = append(kept, m)
			continue
		case taken == nil:
			taken = map[int]string{}
		}
		taken[f], x.seen[f] = clip(key), true
		if x.value(m.value, &x.schema.Fields[f], b.Columns[f]) < 0 {
			return r.FailIn(x.fields[f].name)
		}
	}
	if x.odd = kept; taken != nil && x.rest >= 0 {
		x.others = x.others[:0]
		for _, m := range kept {
			x.other(m)
		}
	}
	return end
}

// other adds a member to the column record.Rest.
func (x *RowReader) other(m member) {
	if len(x.others) > 0 {
		x.others = append(x.others, ',')
	}
	x.others = append(x.others, x.json.Src[m.name:m.end]...)
}

func (x *RowReader) undo(b *column.Batch) {
	for _, c := range b.Columns {
		c.Truncate(b.Len)
	}
}

// lacking deals with the fields that the object does not have.
func (x *RowReader) lacking(b *column.Batch) error {
	if x.whole {
		return nil
	}
	for i, seen := range x.seen {
		switch {
		case i == x.rest:
			if err := AppendMembers(b.Columns[i], x.others); err != nil {
				return err
			}
		case seen:
		case x.spare == nil || !x.spare[i]:
			return x.without(i)
		default:
			b.Columns[i].AppendNull()
		}
	}
	return nil
}

// without says which field is not there, and what it may be called.
func (x *RowReader) without(i int) error {
	name := x.schema.Fields[i].Name
	var have []string
	r := jsonscan.Scanner{Src: x.json.Src}
	for i := jsonscan.SkipSpace(r.Src, 0) + 1; i > 0 && i < len(r.Src); i++ {
		i = jsonscan.SkipSpace(r.Src, i)
		key, next := r.String(i, "")
		if next < 0 {
			break
		}
		have = append(have, string(key))
		if i = jsonscan.SkipSpace(r.Src, next); i >= len(r.Src) {
			break
		}
		if i = r.Skip(jsonscan.SkipSpace(r.Src, i+1)); i < 0 {
			break
		}
		i = jsonscan.SkipSpace(r.Src, i)
	}
	if near := dataflow.Nearest(name, have); near != "" {
		return fmt.Errorf("the record has no field %q, but one named %q", name, near)
	}
	return fmt.Errorf("the record has no field %q", name)
}

func (x *RowReader) object(i int, b *column.Batch) int {
	r, src := &x.json, x.json.Src
	if i >= len(src) || src[i] != '{' {
		return r.Fail(i, fmt.Sprintf("want an object, found %q", cell.Clip(src[i:])))
	}
	clear(x.seen)
	x.others, x.odd = x.others[:0], x.odd[:0]
	if i = jsonscan.SkipSpace(src, i+1); i < len(src) && src[i] == '}' {
		return i + 1
	}
	for next := 0; ; {
		at, f := i, -1
		if len(src)-i >= 8 {
			word := binary.LittleEndian.Uint64(src[i:])
			for k := next; k < len(x.fields) && k < next+4; k++ {
				if k != x.rest && x.fields[k].is(src, i, word) {
					f = k
					i += len(x.fields[k].key)
					break
				}
			}
		}
		if f < 0 {
			key, end := r.String(i, "a field name")
			if end < 0 {
				return -1
			}
			for k := range x.fields {
				if x.fields[k].name == string(key) && k != x.rest {
					f = k
				}
			}
			if i = jsonscan.SkipSpace(src, end); i >= len(src) || src[i] != ':' {
				return r.Fail(i, "want a colon, found "+r.Describe(i))
			}
			i++
		}
		if i = jsonscan.SkipSpace(src, i); f < 0 {
			m := member{name: at, value: i}
			if i = r.Skip(i); i < 0 {
				return -1
			}
			m.end = i
			if x.odd = append(x.odd, m); x.rest >= 0 {
				x.other(m)
			}
		} else {
			if next = f + 1; x.seen[f] {
				b.Columns[f].Truncate(b.Len) // the last of a name counts
			}
			x.seen[f] = true
			if i = x.value(i, &x.schema.Fields[f], b.Columns[f]); i < 0 {
				return r.FailIn(x.fields[f].name)
			}
		}
		if i = jsonscan.SkipSpace(src, i); i >= len(src) {
			return r.Fail(i, "the object does not end")
		}
		if src[i] == '}' {
			return i + 1
		}
		if src[i] != ',' {
			return r.Fail(i, "want a comma or the end of the object, found "+r.Describe(i))
		}
		i = jsonscan.SkipSpace(src, i+1)
	}
}

// value appends the value at i to a column.
func (x *RowReader) value(i int, f *column.Field, v *column.Vector) int {
	r, src := &x.json, x.json.Src
	if i >= len(src) {
		return r.Want(i, "a value")
	}
	if src[i] == 'n' {
		if i = r.Literal(i, "null"); i >= 0 && !f.Nullable {
			return r.Fail(i, fmt.Sprintf("it is null, which the type \"%s?\" would allow", f.Type))
		}
		if i >= 0 {
			v.AppendNull()
		}
		return i
	}
	switch k := f.Type.Kind; {
	case k == column.KindString && src[i] == '"':
		s, next := r.String(i, "a string")
		if next >= 0 {
			v.AppendBytes(s)
		}
		return next
	case src[i] == '"' && x.parsesUTC(f.Type):
		s, next := r.String(i, "a string")
		if at, ok := cell.ParseTime(s); ok {
			v.AppendLong(at.UnixMicro())
			return next
		}
	case src[i] != '"' && (k == column.KindLong || k == column.KindDouble || k == column.KindDecimal), k == column.KindInteger && src[i]-'0' <= 9:
		if n := r.parts(i); n.end < 0 {
			return -1
		} else if n.simple && appendParts(v, n) {
			return n.end
		}
	case f.Type.IsVariant():
		return x.variant(i, v)
	case !f.Type.Primitive():
		return x.nested(i, v)
	}
	return x.rare(i, f.Type, v)
}

// appendParts adds a number of few digits; false where it takes more care.
func appendParts(v *column.Vector, n numberParts) bool {
	sign := int64(1)
	if n.neg {
		sign = -1
	}
	switch t := v.Type; {
	case t.Kind == column.KindLong && n.scale == 0:
		v.AppendLong(sign * int64(n.mantissa))
	case t.Kind == column.KindInteger && n.scale == 0 && n.mantissa <= math.MaxInt32:
		v.AppendInt(int32(sign) * int32(n.mantissa))
	case t.Kind == column.KindDouble && n.mantissa < 1<<53:
		f := float64(n.mantissa) / exactPow10[n.scale]
		v.AppendDouble(math.Copysign(f, float64(sign)))
	case t.Kind == column.KindDecimal && n.scale <= t.Scale && t.Scale-n.scale < len(intPow10):
		more := intPow10[t.Scale-n.scale]
		if n.mantissa > math.MaxInt64/more || t.Precision < 19 && n.mantissa*more >= intPow10[t.Precision] {
			return false
		}
		v.AppendDecimal(column.DecimalFromInt64(sign * int64(n.mantissa*more)))
	default:
		return false
	}
	return true
}

var intPow10 = func() (p [19]uint64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = 10 * p[i-1]
	}
	return p
}()

func (x *RowReader) variant(i int, v *column.Vector) int {
	r, src := &x.json, x.json.Src
	if src[i] == '"' {
		s, next := r.String(i, "a string")
		if next >= 0 {
			v.AppendVariantText(s)
		}
		return next
	}
	next := r.Skip(i)
	if next < 0 {
		return -1
	}
	if n, err := strconv.ParseInt(view(src[i:next]), 10, 64); err == nil {
		v.AppendVariantInt(n)
		return next
	}
	if !utf8.Valid(src[i:next]) {
		return r.Fail(i, jsonscan.NotUTF8(src[i:next]))
	}
	var value column.Variant
	if err := value.UnmarshalJSON(src[i:next]); err != nil {
		return r.Fail(i, err.Error())
	}
	v.AppendVariant(value)
	return next
}

// rare appends what has no way of its own: a value that is not of the column's type itself.
func (x *RowReader) rare(i int, t *column.Type, v *column.Vector) int {
	r, src := &x.json, x.json.Src
	var text []byte
	next := i
	switch src[i] {
	case '"':
		text, next = r.String(i, "a string")
	case '{', '[':
		if !x.ObjectsAsText || t.Kind != column.KindString {
			return r.Want(i, "a "+t.String())
		}
		fallthrough
	default:
		if next = r.Skip(i); next >= 0 {
			text = src[i:next]
		}
	}
	if next < 0 {
		return -1
	}
	if x.Values.Loss == cell.Cast && (src[i] == '{' || src[i] == '[') {
		var compact bytes.Buffer
		if json.Compact(&compact, text) == nil {
			text = compact.Bytes()
		}
	}
	if err := x.appendText(v, text, src[i] == '"'); err != nil {
		return r.Fail(i, err.Error())
	}
	return next
}

// appendText reads a value from a text, which stood in quotes or not.
func (x *RowReader) appendText(v *column.Vector, text []byte, quoted bool) error {
	switch t, casts := v.Type, x.Values.Loss == cell.Cast; {
	case casts && !quoted && t.Kind == column.KindTimestamp:
		seconds, err := cell.Plain.Int(text, t)
		if err != nil || max(seconds, -seconds) > math.MaxInt64/column.MicrosPerSecond {
			return fmt.Errorf("%s is no timestamp in whole seconds", cell.Clip(text))
		}
		v.AppendLong(seconds * column.MicrosPerSecond)
		return nil
	case casts && len(text) <= len("none") && cell.Null(text): // JSON has a null of its own
	case casts && t.Kind == column.KindDecimal:
		return x.Values.Append(v, text, cell.Style{Numbers: cell.Point})
	case casts && t.Kind != column.KindBinary:
		return x.Values.Append(v, text, cell.Style{})
	case quoted && (t.Kind == column.KindDate || isTimestamp(t)):
		return x.Values.AppendTime(v, text, cell.Unordered)
	}
	return appendLiteral(v, v.Type, text, quoted)
}

// appendLiteral is appendText for the spellings of JSON itself.
func appendLiteral(v *column.Vector, t *column.Type, text []byte, quoted bool) error {
	no := func() error { return fmt.Errorf("%q is no %s", cell.Clip(text), t) }
	s := column.TextOf(string(text))
	if appendFloat(v, s.Str) {
		return nil
	}
	switch t.Kind {
	case column.KindString:
	case column.KindBinary:
		raw, err := base64.StdEncoding.DecodeString(s.Str)
		if err != nil || !quoted {
			return errors.New("bytes stand in a string, in base64")
		}
		s.Str = string(raw)
	case column.KindDate, column.KindTimestamp, column.KindTimestampNTZ:
		return fmt.Errorf("%s is a number, and a %s stands in a string: declare the field long, and compute the time with timestamp_seconds or timestamp_millis", text, t)
	case column.KindBoolean:
		b, ok := cell.Bool(text)
		if !ok || !quoted && text[0] != 't' && text[0] != 'f' {
			return no()
		}
		s = column.BoolOf(b)
	case column.KindDecimal:
		d, err := column.ParseDecimal(s.Str, t.Precision, t.Scale)
		if err != nil {
			return no()
		}
		v.AppendDecimal(d)
		return nil
	default:
		n, ok := column.NumberOf(s.Str)
		if len(text) > 0 && text[0] == '-' {
			if n, ok = column.NumberOf(s.Str[1:]); ok {
				n, ok = n.Negate()
			}
		}
		c, fits := n.Cast(t)
		if !ok || !fits || t.Kind == column.KindFloat && math.IsInf(float64(float32(c.Real)), 0) && !math.IsInf(n.Float(), 0) {
			return no()
		}
		if t.Kind != column.KindFloat && t.Kind != column.KindDouble {
			if same, ok := c.Compare(n); !ok || same != 0 {
				return no()
			}
		}
		s = c
	}
	if !v.AppendScalar(s) {
		return no()
	}
	return nil
}

// appendFloat appends the nearest value to a float or double column. An infinity must be spelled out as Spark writes it.
func appendFloat(v *column.Vector, text string) bool {
	bits := 64
	if v.Type.Kind == column.KindFloat {
		bits = 32
	} else if v.Type.Kind != column.KindDouble {
		return false
	}
	f, err := strconv.ParseFloat(text, bits)
	switch {
	case err != nil, math.IsInf(f, 0) && text != "Infinity" && text != "-Infinity":
		return false
	case bits == 32:
		v.AppendFloat(float32(f))
	default:
		v.AppendDouble(f)
	}
	return true
}
