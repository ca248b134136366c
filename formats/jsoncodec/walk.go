package jsoncodec

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/jsonscan"
)

// EachMember calls each with the name and the text of the value of every member of a JSON object.
func EachMember(object []byte, each func(name string, value []byte)) error {
	r := jsonscan.Scanner{Src: bytes.TrimSpace(object[jsonscan.Start(object):])}
	if len(r.Src) == 0 {
		return errors.New("no JSON record: it is empty")
	}
	end := r.Members(0, func(name []byte, _, value int) int {
		key, end := string(name), r.Skip(value)
		if end >= 0 {
			each(key, r.Src[value:end])
		}
		return end
	})
	switch {
	case end < 0:
		return fmt.Errorf("no JSON record, at byte %d: %s", r.Offset, r.Message)
	case end < len(r.Src):
		return fmt.Errorf("no JSON record, at byte %d: unexpected %s after the value", end, r.Describe(end))
	}
	return nil
}

// EachElement calls each with the text of every element of a JSON array, which is a value from EachMember or EachElement.
func EachElement(array []byte, each func(value []byte)) error {
	r := jsonscan.Scanner{Src: array}
	end := r.Elements(0, func(i int) int {
		end := r.Skip(i)
		if end >= 0 {
			each(array[i:end])
		}
		return end
	})
	if end < 0 {
		return errors.New(r.Message)
	}
	return nil
}

// ReadValue appends one JSON value to a column. If it does not fit, ReadValue appends nothing and returns false.
func (x *RowReader) ReadValue(value []byte, to *column.Vector) bool {
	x.json.Src, x.json.Depth, x.json.Path = value, 0, ""
	before := to.Len
	if x.value(0, &column.Field{Type: to.Type, Nullable: true}, to) < 0 {
		to.Truncate(before)
		return false
	}
	return true
}
