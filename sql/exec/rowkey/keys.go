package rowkey

import (
	"encoding/binary"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// This file has the three encodings of the key by which rows are partitioned and their state is stored:
//
//	binary  a string: the sort keys of the columns, concatenated. SQL jobs use it. It sorts as the values do.
//	Long    a single BIGINT column, without an allocation. Some SQL operators use it instead.
//	Text    the values as text. Flows use it.
//
// The bytes of a key decide its key group and its position in state. So an encoding must never change, or a restored
// job would not find its state. A binary key can be decoded only with the column types, which is why operators guard
// their state with TypesOf.

// A Text is the key of a flow's rows: the values of some columns as one text. See record.AppendKeyPart.
type Text = textKey

// The name textKey may be recorded with stored state, so Text is only an alias.
type textKey string

// String returns the values separated by commas, for display.
func (k Text) String() string {
	var values []string
	for _, text, rest, ok := record.CutKeyPart(string(k)); ok; _, text, rest, ok = record.CutKeyPart(rest) {
		values = append(values, text)
	}
	return strings.Join(values, ", ")
}

// NormalizedKey gives equal numbers one key; see stream.KeyBy.
func (k Text) NormalizedKey() Text { return Text(record.NormalizeKey(string(k))) }

// TextOf returns the function that makes the text key of some columns of a row.
func TextOf(columns []int) func(Row) Text {
	return func(r Row) Text {
		key := make([]byte, 0, 128)
		for _, i := range columns {
			key = r.AppendKeyPart(key, i)
		}
		return Text(key)
	}
}

// TextColumns describes the columns of a text key, for those who read the operator's state.
func TextColumns(in *column.Schema, columns []int) (described []dataflow.KeyType) {
	for _, i := range columns {
		f := in.Fields[i]
		c := dataflow.KeyType{Name: f.Name, Kind: dataflow.KeyAny}
		if f.Type.Primitive() {
			c.Kind = f.Type.String()
		}
		described = append(described, c)
	}
	return described
}

// Append appends the binary key of row i of some columns.
func Append(key []byte, all []*column.Vector, columns []int, i int) []byte {
	for _, c := range columns {
		key = all[c].AppendSortKey(key, i, column.Order{})
	}
	return key
}

// SortPrefix returns 8 bytes from the start of the sort key of a non-null value. A greater value never has a smaller
// prefix.
func SortPrefix(v *column.Vector, i int) uint64 {
	if len(v.Longs) > 0 {
		// Flipping the sign bit makes signed numbers sort as unsigned ones.
		return uint64(v.Longs[i]) ^ 1<<63
	}
	var key [64]byte
	// Byte 0 is the null marker, and is skipped.
	return binary.BigEndian.Uint64(v.AppendSortKey(key[:0], i, column.Order{})[1:9]) // a short key is padded with zeros
}

// BinaryOf returns the function that makes the binary key of some columns of a row.
func BinaryOf(columns []int) func(Row) string {
	return func(r Row) string {
		return string(Append(make([]byte, 0, 128), r.Batch.Columns, columns, int(r.At)))
	}
}

// Unpack decodes a binary key, and appends its values to the columns.
func Unpack(columns []*column.Vector, key string) (err error) {
	for _, v := range columns {
		if key, err = v.AppendFromKey(key); err != nil {
			return err
		}
	}
	return nil
}

// A Long is the key of a single BIGINT column, which is the most common key. It needs no allocation.
type Long = longKey

// Stored: schemas have the name longKey and its exported fields. Never rename them.
type longKey struct {
	Value int64
	Null  bool
}

// IsLong reports whether the key columns are a single BIGINT column.
func IsLong(s *column.Schema, columns []int) bool {
	return len(columns) == 1 && s.Fields[columns[0]].Type.Kind == column.KindLong
}

// LongOf returns the function that makes the key of column c of a row.
func LongOf(c int) func(Row) Long {
	return func(r Row) Long {
		v := r.Batch.Columns[c]
		if v.Null(int(r.At)) {
			return Long{Null: true}
		}
		return Long{Value: v.Longs[r.At]}
	}
}

// UnpackLong is Unpack for a Long.
func UnpackLong(columns []*column.Vector, key Long) error {
	if key.Null {
		columns[0].AppendNull()
	} else {
		columns[0].AppendLong(key.Value)
	}
	return nil
}

// TypesOf lists the types of some columns as text. Operators pass it to Stream.Keeps, because the binary keys and
// packed rows in their state depend on these types.
func TypesOf(s *column.Schema, columns []int) string {
	var types []string
	for _, i := range columns {
		types = append(types, s.Fields[i].Type.String())
	}
	return "(" + strings.Join(types, ", ") + ")"
}

// LayoutOf names the types of all columns.
func LayoutOf(s *column.Schema) string { return TypesOf(s, FirstColumns(len(s.Fields))) }

// FirstColumns returns the positions 0 to n-1.
func FirstColumns(n int) []int {
	columns := make([]int, n)
	for i := range columns {
		columns[i] = i
	}
	return columns
}

// stringView returns bytes as a string without a copy. They must not change while the string is in use.
func stringView(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// AnyNull reports whether a row is null in any of some columns.
func AnyNull(r Row, columns []int) bool {
	return slices.ContainsFunc(columns, func(c int) bool { return r.Batch.Columns[c].Null(int(r.At)) })
}
