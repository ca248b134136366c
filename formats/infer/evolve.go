package infer

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// This file is about values whose schema gives them another type than their column has.

// A NarrowError says that a value needs a wider column, and that the Reader may not widen it.
type NarrowError struct {
	Column   string // with the names of nested fields
	From, To *column.Type
}

func (e *NarrowError) Error() string {
	return fmt.Sprintf("the column %s is %s, and a value of the record's schema needs %s", e.Column, e.From, e.To)
}

// Err returns why the current row should not be stored. That is a NarrowError, or else says that an Avro value does
// not resolve to its column.
func (r *Reader) Err() error { return r.err }

// link gives the nodes of the columns their paths, and their twins among the wanted columns.
func (n *node) link(twin *node, path string) {
	n.twin, n.path = twin, strings.TrimPrefix(path, ".")
	for i, m := range n.members {
		m.link(twin.members[i], path+"."+n.names[i])
	}
	if n.elem != nil {
		n.elem.link(twin.elem, path)
	}
}

// wider returns the type to which Delta can widen a column so that it holds another type. It returns nil if there is
// none, or none is needed.
func wider(have, other *column.Type) *column.Type {
	switch {
	case have.Kind == other.Kind && have.Kind != column.KindDecimal, column.Widens(other, have):
		return nil
	case other.Kind == column.KindFloat:
		other = column.Of(column.KindDouble)
	case have.Kind == other.Kind:
		scale := max(have.Scale, other.Scale)
		precision := scale + max(have.Precision-have.Scale, other.Precision-other.Scale)
		other = column.DecimalOf(min(precision, column.MaxPrecision), scale)
	}
	if !column.Widens(have, other) || have.Equal(other) {
		return nil
	}
	return other
}

// described is leaf for a value that has a primitive type in its schema.
func (r *Reader) described(v *column.Vector, n, declared *node, value []byte) outcome {
	from, to := declared.leaf, wider(n.leaf, declared.leaf)
	if from.Kind != n.leaf.Kind && promote(v, from.Kind, r.schema.avro, value) {
		return 0
	}
	result := r.leaf(v, declared, value)
	switch {
	case to != nil && r.Widens:
		if widest := wider(n.twin.leaf, from); widest != nil {
			n.twin.leaf, r.grower.added = widest, true
		}
	case to != nil && result != 0:
		r.err = &NarrowError{n.path, n.leaf, to}
	case result != 0 && v.Null(v.Len-1):
		r.unresolved(n, declared)
	}
	return result
}

// promote appends a value whose notation differs from that of its column, if it has an equal there.
func promote(v *column.Vector, from column.Kind, avro bool, value []byte) bool {
	var text string
	var raw []byte
	switch to := v.Type.Kind; {
	case from == column.KindDate && to == column.KindTimestampNTZ:
		day, err := time.Parse(`"`+time.DateOnly+`"`, string(value))
		if err != nil {
			return false
		}
		v.AppendLong(day.UnixMicro())
	case !avro:
		return false
	case from == column.KindFloat && to == column.KindDouble:
		f, err := strconv.ParseFloat(string(value), 32)
		if err != nil {
			return false
		}
		v.AppendDouble(f)
	case from == column.KindString && to == column.KindBinary && json.Unmarshal(value, &text) == nil:
		v.AppendString(text)
	case from == column.KindBinary && to == column.KindString && json.Unmarshal(value, &raw) == nil && utf8.Valid(raw):
		v.AppendBytes(raw)
	default:
		return false
	}
	return true
}

// unresolved notes that a value has become null.
func (r *Reader) unresolved(n, declared *node) {
	if declared != nil && r.schema.avro && r.err == nil {
		r.err = fmt.Errorf("the column %s is %s, and cannot hold the record's %s: convert the field in a step, or rename it",
			n.path, n.columnType(), declared.columnType())
	}
}

// isUnionOf reports whether a column can take a union with its branches apart.
func (n *node) isUnionOf(union *node) bool {
	return n.leaf != nil && n.leaf.IsVariant() || slices.ContainsFunc(union.names, func(name string) bool {
		m, _ := n.member(name)
		return m != nil
	})
}

// fromUnion reads the branch of a union into a column from the time when the field had only one type.
func (r *Reader) fromUnion(v *column.Vector, n, union *node, object []byte) (result outcome) {
	before := v.Len
	_ = jsoncodec.EachMember(object, func(name string, value []byte) {
		branch, _ := union.member(name)
		if branch == nil || v.Len > before { // a step has replaced the value
			result |= lossy
			return
		}
		result |= r.value(v, n, branch, value)
		if result&unknown != 0 {
			r.grower.observe(r.grower.declare(n.twin, branch), value, 0)
		}
	})
	if v.Len == before {
		v.AppendNull()
	}
	return result &^ unknown
}

// branchNames has the branches of a union that can take a kind, the best first.
var branchNames = map[column.Kind][]string{
	column.KindBoolean: {"boolean"}, column.KindInteger: {"int", "long", "double"}, column.KindLong: {"long", "double"},
	column.KindFloat: {"float", "double"}, column.KindDouble: {"double"}, column.KindDecimal: {"bytes"},
	column.KindString: {"string", "bytes"}, column.KindBinary: {"bytes", "string"}, column.KindList: {"array"},
	column.KindDate: {"int"}, column.KindTimestamp: {"long"}, column.KindTimestampNTZ: {"long"},
}

// mismatch reads a value that has another shape than its column. It may be from the time before its field was a union.
func (r *Reader) mismatch(v *column.Vector, n, declared *node, value []byte) outcome {
	if declared != nil && r.schema.avro {
		for _, name := range branchNames[declared.columnType().Kind] {
			if m, i := n.member(name); m != nil {
				result := r.value(v.Children[i], m, declared, value)
				fillNulls(v.Children, v.Len)
				v.AppendElements()
				return result &^ unknown
			}
		}
	}
	v.AppendNull()
	r.unresolved(n, declared)
	return lossy
}
