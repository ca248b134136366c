package jsoncodec

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/internal/jsonscan"
)

// nested appends the array or object at i to a column of a list, struct or map type. It closes the row even after a
// fault, so that truncating the column also removes the elements that were read.
func (x *RowReader) nested(i int, v *column.Vector) int {
	defer v.AppendElements()
	switch v.Type.Kind {
	case column.KindList:
		element := column.Field{Type: v.Type.Elem, Nullable: true}
		return x.json.Elements(i, func(i int) int { return x.value(i, &element, v.Children[0]) })
	case column.KindMap:
		return x.entries(i, v)
	}
	return x.structure(i, v)
}

// structure reads the members that a struct type declares. Those that the object lacks are null.
func (x *RowReader) structure(i int, v *column.Vector) int {
	fields := v.Type.Fields
	end := x.json.Members(i, func(name []byte, _, i int) int {
		k := column.FieldIndex(fields, view(name))
		if k < 0 && x.Unknown != nil {
			folded := cell.Fold(string(name))
			k = slices.IndexFunc(fields, func(f column.Field) bool { return cell.Fold(f.Name) == folded })
			if k < 0 || v.Children[k].Len > v.Len {
				if err := x.Unknown(string(name), fields); err != nil {
					return x.json.Fail(i, err.Error())
				}
				k = -1
			}
		}
		if k < 0 {
			return x.json.Skip(i)
		}
		v.Children[k].Truncate(v.Len) // the last of a name counts
		if i = x.value(i, &fields[k], v.Children[k]); i < 0 {
			return x.json.FailIn("." + fields[k].Name)
		}
		return i
	})
	for k, c := range v.Children {
		if c.Len > v.Len {
			continue
		}
		c.AppendNull()
		if end >= 0 && !fields[k].Nullable {
			end = x.json.Fail(i, fmt.Sprintf("it has no field %q, which is declared NOT NULL", fields[k].Name))
		}
	}
	return end
}

// entries reads an object as a map.
func (x *RowReader) entries(i int, v *column.Vector) int {
	keys, values := v.Children[0], v.Children[1]
	seen := map[string]bool{}
	return x.json.Members(i, func(text []byte, at, i int) int {
		name := string(text)
		if seen[name] {
			return x.json.Fail(at, fmt.Sprintf("the key %q comes twice, and a map holds each key once", cell.Clip(text)))
		}
		seen[name] = true
		if err := x.appendText(keys, text, true); err != nil {
			return x.json.Fail(at, err.Error())
		}
		if i = x.value(i, &column.Field{Type: v.Type.Elem, Nullable: true}, values); i < 0 {
			return x.json.FailIn("[" + strconv.Quote(name) + "]")
		}
		return i
	})
}

// KeepMembers appends to dst the members of a JSON object for which keep returns true. Both members and the result are
// an object without its braces, as the column record.Rest holds it.
func KeepMembers(dst, members []byte, keep func(name string) bool) ([]byte, error) {
	r := jsonscan.Scanner{Src: slices.Concat([]byte("{"), members, []byte("}"))}
	start := len(dst)
	end := r.Members(0, func(name []byte, at, value int) int {
		kept, end := keep(string(name)), r.Skip(value)
		if kept && end >= 0 {
			if len(dst) > start {
				dst = append(dst, ',')
			}
			dst = append(dst, r.Src[at:end]...)
		}
		return end
	})
	if end < 0 {
		return nil, errors.New(r.Message)
	}
	return dst, nil
}

// Members returns row i of the column record.Rest as the members of a JSON object, without its braces.
func Members(rest *column.Vector, i int) ([]byte, error) {
	if !rest.Type.IsVariant() {
		return rest.Bytes(i), nil
	}
	x, _, err := rest.VariantAt(i)
	if err != nil {
		return nil, err
	}
	text, err := x.MarshalJSON()
	if err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(text, []byte("{")) {
		return nil, fmt.Errorf("%s is not an object, so it has no fields: give it a name, as in each: {item: ...}", cell.Clip(text))
	}
	return text[1 : len(text)-1], nil
}

// AppendMembers adds a row to the column record.Rest. It is the inverse of Members.
func AppendMembers(rest *column.Vector, members []byte) error {
	if rest.Type.Kind == column.KindString {
		rest.AppendBytes(members)
		return nil
	}
	var object column.Variant
	if err := object.UnmarshalJSON(slices.Concat([]byte("{"), members, []byte("}"))); err != nil {
		return err
	}
	rest.AppendVariant(object)
	return nil
}

// entries appends row i of a map column as an object.
func (w *jsonWriter) entries(v *column.Vector, i int) error {
	w.b = append(w.b, '{')
	for k := int(v.Offsets[i]); k < int(v.Offsets[i+1]); k++ {
		if k > int(v.Offsets[i]) {
			w.b = append(w.b, ',')
		}
		if !v.Type.Key.Primitive() {
			return fmt.Errorf("JSON has no %s", v.Type)
		}
		w.b = append(AppendString(w.b, column.ScalarAt(v.Children[0], k).Text()), ':')
		if err := w.cell(v.Children[1], k); err != nil {
			return err
		}
	}
	w.b = append(w.b, '}')
	return nil
}
