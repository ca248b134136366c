// Package located fills the rows of sources that can tell the file and line of a record.
//
// Concurrency: a Shape is immutable. Durability: none.
package located

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/spec"
)

// A Shape says how a record becomes a row: as its value alone, as a files.Line or as a spec.Record.
type Shape struct {
	Elem    reflect.Type // of the value
	Located bool         // the row has a file and a line

	value, file, line uintptr // offsets in the row
}

// ShapeOf returns the shape of rows of a type.
func ShapeOf(row reflect.Type) Shape {
	if row == spec.RecordType {
		var r spec.Record
		return Shape{reflect.TypeOf(r.Value), true, unsafe.Offsetof(r.Value), unsafe.Offsetof(r.Split), unsafe.Offsetof(r.Offset)}
	}
	if value, ok := files.ValueField(row); ok {
		var l files.Line[struct{}]
		return Shape{value.Type, true, value.Offset, unsafe.Offsetof(l.File), unsafe.Offsetof(l.Number)}
	}
	return Shape{Elem: row}
}

// Value returns the address of the value within a row.
func (s *Shape) Value(row unsafe.Pointer) unsafe.Pointer { return unsafe.Add(row, s.value) }

// Locate sets the file and the line of a row, if it has them.
func (s *Shape) Locate(row unsafe.Pointer, file string, line int64) {
	if s.Located {
		*(*string)(unsafe.Add(row, s.file)), *(*int64)(unsafe.Add(row, s.line)) = file, line
	}
}
