package intake

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/cell"
)

// objects gathers the records of a JSON Lines file.
type objects struct {
	schema *deltalake.Schema
	drop   bool // names that the table lacks are passed over
	zone   *time.Location
	names  map[*deltalake.Type]*cell.Names
	whole  *deltalake.Type // the row as a struct
	rows   *deltalake.Batch
	met    []bool // by column: a row of the batch names it
	bytes  int
}

func (o *objects) reset() error {
	if o.rows == nil {
		o.rows, o.met = deltalake.NewBatch(o.schema), make([]bool, len(o.schema.Fields))
		o.names, o.whole = map[*deltalake.Type]*cell.Names{}, deltalake.StructOf(o.schema.Fields...)
	}
	o.rows.Reset()
	o.bytes = 0
	clear(o.met)
	return nil
}

// batch leaves out the columns that no row has and the table fills by itself.
func (o *objects) batch() *deltalake.Batch {
	out := &deltalake.Batch{Schema: &deltalake.Schema{}, Len: o.rows.Len}
	for i, f := range o.schema.Fields {
		if o.met[i] || !derived(&f) {
			out.Schema.Fields = append(out.Schema.Fields, f)
			out.Columns = append(out.Columns, o.rows.Columns[i])
		}
	}
	return out
}

func (o *objects) add(record []byte) (full bool, err error) {
	row, err := object(record)
	if err != nil {
		return false, err
	}
	o.bytes += len(record)
	values, err := o.fields(o.whole, row)
	if err != nil {
		return false, err
	}
	for i, v := range values {
		f := &o.schema.Fields[i]
		o.met[i] = o.met[i] || v != nil
		if err := o.append(o.rows.Columns[i], v); err != nil {
			return false, fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	o.rows.Len++
	return o.rows.Len >= batchRows || o.bytes >= batchBytes, nil
}

// object reads a record, which must be one JSON object.
func object(record []byte) (map[string]any, error) {
	if !utf8.Valid(record) {
		return nil, errors.New(cell.NotUTF8(record) + ": name the file's encoding, as in --encoding windows-1252")
	}
	d := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(record, []byte("\ufeff"))))
	d.UseNumber()
	var row map[string]any
	err := d.Decode(&row)
	if err == nil {
		if _, e := d.Token(); !errors.Is(e, io.EOF) {
			err = errors.New("more follows the object")
		}
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, errors.New("the object does not end in its line")
	case err != nil:
		return nil, fmt.Errorf("it is no JSON object: %w", err)
	case row == nil:
		return nil, errors.New("null holds no record")
	}
	return row, nil
}

// fields returns the values of an object by field of t. A field's own name wins over
// other spellings of it.
func (o *objects) fields(t *deltalake.Type, from map[string]any) ([]any, error) {
	index := o.names[t]
	if index == nil {
		names := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			names[i] = f.Name
		}
		index = cell.NewNames(names)
		o.names[t] = index
	}
	out, by := make([]any, len(t.Fields)), make([]string, len(t.Fields))
	known := len(from) == 0 && t != o.whole
	var others []string
	for name, v := range from {
		i, own := index.Find([]byte(name))
		switch {
		case i < 0:
			others = append(others, name)
			continue
		case by[i] != "" && !own && by[i] != t.Fields[i].Name:
			return nil, fmt.Errorf("%q and %q are both the column %s", min(name, by[i]), max(name, by[i]), t.Fields[i].Name)
		case by[i] == "" || own:
			out[i], by[i] = v, name
		}
		known = true
	}
	if !known || len(others) > 0 && !o.drop {
		err := index.Lacks("the table", others)
		if known {
			err = fmt.Errorf("%w%s", err, extraCure)
		}
		return nil, err
	}
	return out, nil
}

// append appends a JSON value to a column, by the column's type.
func (o *objects) append(v *deltalake.Vector, x any) error {
	t := v.Type
	if x == nil {
		v.AppendNull()
		return nil
	}
	if t.IsVariant() {
		variant, err := deltalake.VariantOf(numbers(x))
		if err == nil {
			v.AppendVariant(variant)
		}
		return err
	}
	switch x := x.(type) {
	case json.Number:
		if t.Kind >= deltalake.KindByte && t.Kind <= deltalake.KindDecimal {
			return appendNumber(v, []byte(x), cell.Plain)
		}
	case bool:
		if t.Kind == deltalake.KindBoolean {
			v.AppendBool(x)
			return nil
		}
	case string:
		switch t.Kind {
		case deltalake.KindString:
			v.AppendString(x)
			return nil
		case deltalake.KindDate, deltalake.KindTimestamp, deltalake.KindTimestampNTZ:
			return appendTime(v, []byte(x), cell.Unordered, o.zone)
		case deltalake.KindBinary:
			b, err := base64.StdEncoding.DecodeString(x)
			if err != nil {
				return fmt.Errorf("%q is no base64: %w", cell.Clip([]byte(x)), err)
			}
			v.AppendBytes(b)
			return nil
		}
	case []any:
		if t.Kind == deltalake.KindList {
			for _, e := range x {
				if err := o.append(v.Children[0], e); err != nil {
					return err
				}
			}
			v.AppendElements()
			return nil
		}
	case map[string]any:
		if t.Kind == deltalake.KindStruct || t.Kind == deltalake.KindMap {
			return o.members(v, x)
		}
	}
	raw, err := json.Marshal(x)
	if err != nil {
		return err
	}
	return fmt.Errorf("%s is no %s", cell.Clip(raw), t)
}

// members appends an object to a column of structs or maps.
func (o *objects) members(v *deltalake.Vector, x map[string]any) error {
	if v.Type.Kind == deltalake.KindMap {
		for key, value := range x {
			if err := appendText(v.Children[0], []byte(key), true, cell.Style{}, o.zone); err != nil {
				return err
			}
			if err := o.append(v.Children[1], value); err != nil {
				return fmt.Errorf("%q: %w", key, err)
			}
		}
		v.AppendElements()
		return nil
	}
	values, err := o.fields(v.Type, x)
	if err != nil {
		return err
	}
	for i, value := range values {
		if err := o.append(v.Children[i], value); err != nil {
			return fmt.Errorf("%s: %w", v.Type.Fields[i].Name, err)
		}
	}
	v.AppendElements()
	return nil
}

// numbers makes the numbers in a JSON value those of Go, whole ones int64.
func numbers(x any) any {
	switch x := x.(type) {
	case json.Number:
		if n, err := x.Int64(); err == nil {
			return n
		}
		f, err := x.Float64()
		if err != nil {
			return x.String()
		}
		return f
	case []any:
		for i := range x {
			x[i] = numbers(x[i])
		}
	case map[string]any:
		for k := range x {
			x[k] = numbers(x[k])
		}
	}
	return x
}
