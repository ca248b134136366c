package codec

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/formats/internal/shape"
	"github.com/weirstream/weir/stream/spi"
)

// In a batch by columns the values travel as
//
//	| a column of numbers for each field that is a number or a boolean |
//	| with dictionaries: what each string has (dictionary.go)          |
//	| one for the length of each other string (batch_text.go)          |
//	| rows × the other fields, in Avro                                 |
//	| rows × the text of these strings                                 |
//
// Fields are those of the row and of the structs in it, in their order. The type of a field is
// looked at once for a batch and not for each row, and the text is copied in runs by who reads it.

// A columnPlan says which fields of a type go where. It is immutable.
type columnPlan struct {
	numbers []numberField
	strings []uintptr // offsets
	others  encoder
	read    program // of others
}

type numberField struct {
	off, size uintptr
	boolean   bool
	path      string
}

// planColumns divides the instructions of a type, which are one for each field in both lists.
func planColumns(enc *encoder, dec *program) *columnPlan {
	p := &columnPlan{others: encoder{max: enc.max}}
	for i, op := range enc.ops {
		switch {
		case op.code <= shape.Float64:
			p.numbers = append(p.numbers, numberField{op.off, op.typ.Size(), op.code == shape.Bool, op.path})
		case op.code == shape.String:
			p.strings = append(p.strings, op.off)
		default:
			p.others.ops, p.read.ops = append(p.others.ops, op), append(p.read.ops, dec.ops[i])
		}
	}
	return p
}

// append appends the values of rows.
func (p *columnPlan) append(dst []byte, rows strided, known []sentTexts) (_ []byte, err error) {
	for _, f := range p.numbers {
		switch column := rows.field(f.off); f.size {
		case 1:
			dst = appendNumbers[int8](dst, column, 0)
		case 2:
			dst = appendNumbers[int16](dst, column, 0)
		case 4:
			dst = appendNumbers[int32](dst, column, 0)
		default:
			dst = appendNumbers[int64](dst, column, 0)
		}
	}
	plain := make([]uintptr, 0, 8)
	for k, off := range p.strings {
		if known == nil || known[k].list == nil {
			plain = append(plain, off)
		}
		if known != nil {
			dst = known[k].appendTo(dst)
		}
	}
	lengths := slices.Grow(make([]numbers, 0, 8), len(plain))
	for _, off := range plain {
		at := len(dst)
		dst = appendLengths(dst, rows.field(off))
		c, _, _ := readNumbers(dst[at:cap(dst)], rows.rows)
		lengths = append(lengths, c)
	}
	for i := 0; i < rows.rows && len(p.others.ops) > 0; i++ {
		if dst, err = p.others.run(dst, rows.at(i), 0); err != nil {
			return nil, fmt.Errorf("codec: row %d of the batch: %w", i, err)
		}
	}
	return appendStrings(dst, plain, lengths, rows), nil
}

var errColumn = errors.New("codec: a column of the batch does not parse")

// decode sets rows, which are zero, from all of src.
func (p *columnPlan) decode(src []byte, rows strided, known []readTexts, a *spi.Arena) (err error) {
	for _, f := range p.numbers {
		c, rest, ok := readNumbers(src, rows.rows)
		if !ok {
			return errColumn
		}
		if err := f.set(c, rows.field(f.off)); err != nil {
			return err
		}
		src = rest
	}
	plain := make([]uintptr, 0, 8)
	for k, off := range p.strings {
		done := false
		if known != nil {
			if src, done, err = known[k].set(src, rows.field(off)); err != nil {
				return err
			}
		}
		if !done {
			plain = append(plain, off)
		}
	}
	lengths := slices.Grow(make([]numbers, 0, 8), len(plain))
	for range plain {
		c, rest, ok := readNumbers(src, rows.rows)
		if !ok {
			return errColumn
		}
		lengths, src = append(lengths, c), rest
	}
	at := 0
	for i := 0; i < rows.rows && len(p.read.ops) > 0; i++ {
		if at, err = p.read.run(src, at, rows.at(i), a, 0); err != nil {
			return fmt.Errorf("codec: row %d of the batch: %w", i, err)
		}
	}
	return setStrings(src[at:], plain, lengths, rows)
}

func (f numberField) set(c numbers, column strided) error {
	for i := 0; f.boolean && i < column.rows; i++ {
		if v := c.at(i); v != 0 && v != 1 {
			return fmt.Errorf("codec: row %d of the batch: %s: %d is no boolean", i, f.path, v)
		}
	}
	switch f.size {
	case 1:
		setNumbers[int8](c, column)
	case 2:
		setNumbers[int16](c, column)
	case 4:
		setNumbers[int32](c, column)
	default:
		setNumbers[int64](c, column)
	}
	return nil
}
