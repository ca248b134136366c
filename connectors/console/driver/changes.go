package driver

import (
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

var marks = map[dataflow.ChangeKind]string{dataflow.Insert: "+I", dataflow.UpdateBefore: "-U", dataflow.UpdateAfter: "+U", dataflow.Delete: "-D"}

// appendChange appends a row as Flink's print connector shows it.
func appendChange(dst []byte, r record.Row) []byte {
	return appendFields(append(dst, marks[r.Change]...), r.Batch.Columns, int(r.At))
}

func appendFields(dst []byte, columns []*column.Vector, row int) []byte {
	dst = append(dst, '[')
	for i, v := range columns {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		dst = appendValue(dst, v, row)
	}
	return append(dst, ']')
}

func appendValue(dst []byte, v *column.Vector, row int) []byte {
	switch kind := v.Type.Kind; {
	case v.Null(row):
		return append(dst, "null"...)
	case v.Type.IsVariant():
		x, _, err := v.VariantAt(row)
		if err != nil {
			return append(dst, err.Error()...)
		}
		return append(dst, x.String()...)
	case kind == column.KindStruct:
		return appendFields(dst, v.Children, row)
	case kind == column.KindList:
		return append(appendElements(append(dst, '['), v, row), ']')
	case kind == column.KindMap:
		return append(appendElements(append(dst, '{'), v, row), '}')
	case kind == column.KindBinary:
		return fmt.Appendf(dst, "x'%x'", v.Bytes(row))
	case kind == column.KindFloat:
		return fmt.Append(dst, v.Floats[row])
	default:
		return column.ScalarAt(v, row).AppendText(dst)
	}
}

// appendElements appends the elements of a list, or the entries of a map as key=value.
func appendElements(dst []byte, v *column.Vector, row int) []byte {
	for at := v.Offsets[row]; at < v.Offsets[row+1]; at++ {
		if at > v.Offsets[row] {
			dst = append(dst, ", "...)
		}
		dst = appendValue(dst, v.Children[0], int(at))
		if v.Type.Kind == column.KindMap {
			dst = appendValue(append(dst, '='), v.Children[1], int(at))
		}
	}
	return dst
}
