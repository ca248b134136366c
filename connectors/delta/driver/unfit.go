package driver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/deltalake"
	celltext "github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/stream/spi"
)

// A check says why the table cannot hold a value, given its address.
type check func(q unsafe.Pointer) error

// checkOf returns the check of the values of a column for a table's field; nil where
// every value fits. Columns are filled one after the other, so that a row must be known
// to fit before the first of them gets its value.
func checkOf(c *rowtype.Column, t *deltalake.Type, nullable bool, name string) check {
	value := checkValue(c, t, name)
	must := !nullable && c.Nullable
	if value == nil && !must {
		return nil
	}
	return func(p unsafe.Pointer) error {
		q := c.Value(p)
		switch {
		case q == nil && must:
			return fmt.Errorf("column %s must not be null", name)
		case q == nil || value == nil:
			return nil
		}
		return value(q)
	}
}

// checkValue is checkOf for values that are not null.
func checkValue(c *rowtype.Column, t *deltalake.Type, name string) check {
	switch c.Type {
	case rowtype.ColTimestamp:
		return func(q unsafe.Pointer) error { _, err := c.Micros(q); return plain(err) }
	case rowtype.ColDecimal:
		return func(q unsafe.Pointer) error {
			d, err := c.Decimal(q)
			if err == nil && d.Scale() != t.Scale {
				_, err = d.Rescale(t.Scale)
			}
			return plain(err)
		}
	case rowtype.ColString:
		return func(q unsafe.Pointer) error {
			if !utf8.Valid(c.Bytes(q)) {
				return fmt.Errorf("column %s: the text is not UTF-8", name)
			}
			return nil
		}
	case rowtype.ColVector:
		return checkCell(c, name)
	case rowtype.ColStruct:
		return checkStruct(c, t, name)
	case rowtype.ColList:
		elem := checkOf(c.Elem, t.Elem, t.ContainsNull, name+".element")
		if elem == nil {
			return nil
		}
		return func(q unsafe.Pointer) error {
			base, n := c.List(q)
			for i := range n {
				if err := elem(unsafe.Add(base, uintptr(i)*c.Elem.Size)); err != nil {
					return err
				}
			}
			return nil
		}
	case rowtype.ColMap:
		key, elem := checkOf(c.Key, t.Key, false, name+".key"), checkOf(c.Elem, t.Elem, t.ContainsNull, name+".element")
		if key == nil && elem == nil {
			return nil
		}
		return func(q unsafe.Pointer) (err error) {
			c.Map(q, func(k, e unsafe.Pointer) bool {
				if key != nil {
					err = key(k)
				}
				if err == nil && elem != nil {
					err = elem(e)
				}
				return err == nil
			})
			return err
		}
	}
	return nil
}

// checkCell is for rows that bring their columns. Their strings may hold any bytes, such as a line of a log.
func checkCell(c *rowtype.Column, name string) check {
	switch {
	case c.Of.Kind == deltalake.KindString:
		return func(q unsafe.Pointer) error {
			v, i := c.Cell(q)
			if text := v.Bytes(i); !ascii(unsafe.String(unsafe.SliceData(text), len(text))) && !utf8.Valid(text) {
				return fmt.Errorf("column %s: %s", name, celltext.NotUTF8(text))
			}
			return nil
		}
	case c.Of.Primitive():
		return nil
	}
	one := deltalake.NewVector(c.Of)
	return func(q unsafe.Pointer) error {
		one.Reset()
		one.AppendFrom(c.Cell(q))
		return plain(one.CheckText(name))
	}
}

func checkStruct(c *rowtype.Column, t *deltalake.Type, name string) check {
	var members []check
	for i := range t.Fields {
		if m := columnFor(c.Fields, t.Fields[i].Name); m != nil {
			if f := checkOf(m, t.Fields[i].Type, t.Fields[i].Nullable, name+"."+m.Name); f != nil {
				members = append(members, f)
			}
		}
	}
	if members == nil {
		return nil
	}
	return func(q unsafe.Pointer) error {
		for _, m := range members {
			if err := m(q); err != nil {
				return err
			}
		}
		return nil
	}
}

// A guard looks at one column of many rows. all tells, fast, whether every one fits; one
// says why a row does not.
type guard struct {
	all func(r *rowsAt) bool
	one check
}

// guardsOf returns the guards of the columns that rows and table share, of those whose
// values may not fit.
func guardsOf(cols []rowtype.Column, fields []deltalake.Field) (out []guard) {
	for _, f := range fields {
		c := columnFor(cols, f.Name)
		if c == nil {
			continue
		}
		if one := checkOf(c, f.Type, f.Nullable, c.Name); one != nil {
			out = append(out, guard{allOf(c, one), one})
		}
	}
	return out
}

// allOf has loops of their own for the common kinds.
func allOf(c *rowtype.Column, one check) func(r *rowsAt) bool {
	off := c.Offset
	switch {
	case c.Nullable:
	case c.Type == rowtype.ColString:
		return func(r *rowsAt) bool {
			for i := range r.at {
				if s := *(*string)(unsafe.Add(r.row(i), off)); !ascii(s) && !utf8.ValidString(s) {
					return false
				}
			}
			return true
		}
	case c.Type == rowtype.ColTimestamp:
		return func(r *rowsAt) bool {
			for i := range r.at {
				at := (*time.Time)(unsafe.Add(r.row(i), off))
				if sec := at.Unix(); at.Nanosecond()%1000 != 0 || sec < -1<<42 || sec > 1<<42 {
					return false // perhaps: one knows
				}
			}
			return true
		}
	}
	return func(r *rowsAt) bool {
		for i := range r.at {
			if one(r.row(i)) != nil {
				return false
			}
		}
		return true
	}
}

// ascii tells whether s is nothing but ASCII, in a third of the time of utf8.ValidString.
func ascii(s string) bool {
	p, n := unsafe.Pointer(unsafe.StringData(s)), len(s)
	if n < 8 {
		return false // not worth it
	}
	all, i := *(*uint64)(unsafe.Add(p, n-8)), 0
	for ; i+32 <= n; i += 32 {
		q := (*[4]uint64)(unsafe.Add(p, i))
		all |= q[0] | q[1] | q[2] | q[3]
	}
	for ; i+8 <= n; i += 8 {
		all |= *(*uint64)(unsafe.Add(p, i))
	}
	return all&0x8080808080808080 == 0
}

// plain drops the names of packages, which mean nothing to the reader.
func plain(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(strings.ReplaceAll(strings.TrimPrefix(strings.TrimPrefix(err.Error(), "codec: "), "deltalake: "), "dataflow: ", ""))
}

// fitting returns the numbers of those of n rows, from row from of b on, that are the
// writer's and the table can hold. The others are dealt with by the sink's policy; after an error that of the
// row behind the last number stands.
func (w *writer) fitting(b spi.Batch, from, n int) ([]int32, error) {
	for len(w.index) < n {
		w.index = append(w.index, int32(len(w.index)))
	}
	rows := rowsAt{size: b.Elem().Size(), at: w.index[:n]}
	if w.cfg.changes() {
		rows.at = w.mine(b.Head(), from, n)
	}
	rows.base = unsafe.Add(b.Base(), uintptr(from)*rows.size)
	refuse := func(at int32, why error) error {
		if err := w.env.Refuse(b, from+int(at), spi.Refusal{Sink: w.cfg.path.String(), Err: why}); err != nil {
			return fmt.Errorf("%s: table %q cannot hold a row%s: %w", who, w.cfg.path, option.Of(b.Elem()), err)
		}
		return nil
	}
	if slices.ContainsFunc(w.guards, func(g guard) bool { return !g.all(&rows) }) {
		w.good = w.good[:0]
		for i, at := range rows.at {
			if why := unfit(w.guards, rows.row(i)); why == nil {
				w.good = append(w.good, at)
			} else if err := refuse(at, why); err != nil {
				return nil, err
			}
		}
		rows.at = w.good
	}
	if w.rules == nil {
		return rows.at, nil
	}
	return w.rules.keep(nil, rows, refuse)
}

// unfit says why the table's columns cannot hold a row.
func unfit(guards []guard, row unsafe.Pointer) error {
	for _, g := range guards {
		if err := g.one(row); err != nil {
			return err
		}
	}
	return nil
}
