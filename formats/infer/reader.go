package infer

import (
	"bytes"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// A Reader reads the fields of records into the columns that a table has, and notes the columns that it lacks. It
// converts no value to another JSON type. What does not fit is null, and its whole top-level field is rescued.
type Reader struct {
	// Widens lets it want a wider type for a column, where the schema of a record has one.
	Widens bool

	columns  *node
	wanted   *node // columns, with the fields that were missing
	grower   grower
	reserved map[string]bool
	schemas  schemaCache
	json     jsoncodec.RowReader

	// Of the current row:
	to      []*column.Vector
	row     int
	schema  *node
	rescued []byte
	err     error
}

// NewReader returns a reader for some columns. It wants at most room more fields, and no column with a reserved name.
func NewReader(columns []column.Field, reserved []string, room int) *Reader {
	t := column.StructOf(columns...)
	r := &Reader{columns: nodeOf(t), wanted: nodeOf(t), grower: grower{room: room}, reserved: map[string]bool{}}
	r.columns.link(r.wanted, "")
	for _, name := range reserved {
		r.reserved[fold(name)] = true
	}
	return r
}

// Wanted returns the columns with the fields that the rows so far would add or widen, or nil if there are none.
func (r *Reader) Wanted() []column.Field {
	if !r.grower.added {
		return nil
	}
	return r.wanted.columnType().Fields
}

// Begin starts a row in vectors of the reader's columns, which have row rows. types is as record.Envelope.Types.
func (r *Reader) Begin(to []*column.Vector, row int, types []byte) (err error) {
	r.to, r.row, r.rescued, r.err = to, row, r.rescued[:0], nil
	r.schema, err = r.schemas.get(types)
	return err
}

// Field adds a field to the row. The value is valid JSON.
func (r *Reader) Field(name string, value []byte) {
	declared, _ := r.schema.member(name)
	result := r.member(r.to, r.row, r.columns, declared, name, value)
	if result&lossy != 0 {
		r.Rescue(name, value)
	}
	if g := &r.grower; result&unknown != 0 && !r.reserved[fold(name)] {
		g.member(r.wanted, name, func(n *node) *node { return g.observe(g.declare(n, declared), value, 0) })
	}
}

// Rescue adds a field to the row's rescued ones.
func (r *Reader) Rescue(name string, value []byte) {
	r.rescued = append(append(jsoncodec.AppendString(append(r.rescued, ','), name), ':'), value...)
}

// End ends the row. It returns the rescued fields as a JSON object that is valid until the next row, or nil.
func (r *Reader) End() []byte {
	fillNulls(r.to, r.row)
	if len(r.rescued) == 0 {
		return nil
	}
	r.rescued[0] = '{'
	return append(r.rescued, '}')
}

func fillNulls(vectors []*column.Vector, row int) {
	for _, v := range vectors {
		if v.Len == row {
			v.AppendNull()
		}
	}
}

// An outcome says how a value was read. It is 0 if the value fits.
type outcome uint8

const (
	lossy   outcome = 1 << iota // the columns do not hold all of it
	unknown                     // it has a field without a column
)

// member reads a member of an object of the type n. declared is the member's type in the record's schema, or nil.
func (r *Reader) member(to []*column.Vector, row int, n, declared *node, name string, value []byte) outcome {
	m, i := n.member(name)
	switch {
	case m == nil && value[0] == 'n':
		return unknown
	case m == nil:
		return unknown | lossy
	case to[i].Len > row: // the name occurs twice
		return lossy
	}
	return r.value(to[i], m, declared, value)
}

// value appends exactly one value to v.
func (r *Reader) value(v *column.Vector, n, declared *node, value []byte) (result outcome) {
	var elem *node
	if declared != nil {
		elem = declared.elem
	}
	switch first := value[0]; {
	case first == 'n':
		v.AppendNull()
		return 0
	case first == '{' && declared != nil && declared.union && !n.isUnionOf(declared):
		return r.fromUnion(v, n, declared, value)
	case n.leaf != nil && declared != nil && declared.leaf != nil:
		return r.described(v, n, declared, value)
	case n.leaf != nil:
		if result = r.leaf(v, declared, value); v.Null(v.Len - 1) {
			r.unresolved(n, declared)
		}
		return result
	case first == '{' && n.isStruct():
		_ = jsoncodec.EachMember(value, func(name string, value []byte) {
			own, _ := declared.member(name)
			result |= r.member(v.Children, v.Len, n, own, name, value)
		})
		fillNulls(v.Children, v.Len)
	case first == '[' && n.isList():
		_ = jsoncodec.EachElement(value, func(value []byte) { result |= r.value(v.Children[0], n.elem, elem, value) })
	case first == '{' && n.key != nil:
		seen := map[string]bool{}
		_ = jsoncodec.EachMember(value, func(key string, value []byte) {
			if seen[key] || !r.json.ReadValue(jsoncodec.AppendString(nil, key), v.Children[0]) {
				result |= lossy
				return
			}
			seen[key] = true
			result |= r.value(v.Children[1], n.elem, elem, value)
		})
	default:
		return r.mismatch(v, n, declared, value)
	}
	v.AppendElements()
	return result
}

func (r *Reader) leaf(v *column.Vector, declared *node, value []byte) outcome {
	t := v.Type
	// Bytes are in Base64, so JSON alone cannot tell them from text.
	confused := declared != nil && declared.leaf != nil && !t.IsVariant() && (declared.leaf.Kind == column.KindBinary) != (t.Kind == column.KindBinary)
	if confused || !suits(t, value) || !r.json.ReadValue(value, v) {
		v.AppendNull()
		return lossy
	}
	if !exact(v, value) {
		return lossy
	}
	return 0
}

// suits reports whether a value has the JSON type and the notation of a column's type.
func suits(t *column.Type, value []byte) bool {
	quoted, number := value[0] == '"', value[0] == '-' || value[0]-'0' <= 9
	switch t.Kind {
	case column.KindString, column.KindBinary:
		return quoted
	case column.KindBoolean:
		return value[0] == 't' || value[0] == 'f'
	case column.KindFloat, column.KindDouble:
		return number || string(value) == `"NaN"` || string(value) == `"Infinity"` || string(value) == `"-Infinity"`
	case column.KindDate:
		_, err := time.Parse(`"`+time.DateOnly+`"`, string(value))
		return err == nil
	case column.KindTimestamp, column.KindTimestampNTZ:
		text := bytes.Trim(value, `"`)
		_, ok := cell.ParseTime(text)
		return ok && (t.Kind == column.KindTimestamp || !bytes.ContainsAny(text[len(time.DateTime):], "Z+-"))
	case column.KindDecimal:
		return number
	case column.KindStruct: // a variant
		return true
	default:
		return number && len(value) <= 38 && !bytes.ContainsAny(value, "eE")
	}
}

// exact reports whether the last value of v was read from its text without rounding or replacement.
func exact(v *column.Vector, value []byte) bool {
	switch last := v.Len - 1; v.Type.Kind {
	case column.KindFloat:
		return sameDigits(float64(v.Floats[last]), 32, value)
	case column.KindDouble:
		return len(value) <= 15 && !bytes.ContainsAny(value, "eE") || sameDigits(v.Doubles[last], 64, value)
	case column.KindTimestamp, column.KindTimestampNTZ:
		at, _ := cell.ParseTime(bytes.Trim(value, `"`))
		return at.Nanosecond()%1000 == 0
	case column.KindString: // half of a surrogate pair is replaced
		return !bytes.Contains(v.Bytes(last), []byte("\ufffd")) || !bytes.Contains(bytes.ToLower(value), []byte(`\ud`))
	default:
		return true
	}
}

// sameDigits reports whether f prints as a number, in its shortest form or with as many digits as that has.
func sameDigits(f float64, bits int, number []byte) bool {
	if number[0] == '"' {
		return true
	}
	want := digits(string(number))
	return want == digits(strconv.FormatFloat(f, 'e', -1, bits)) || want == digits(strconv.FormatFloat(f, 'e', len(want)-1, bits))
}

// digits returns the significant digits of a number.
func digits(number string) string {
	if i := strings.IndexAny(number, "eE"); i >= 0 {
		number = number[:i]
	}
	return strings.Trim(strings.Replace(number, ".", "", 1), "-0")
}
