package column

import (
	"cmp"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"
)

// A Caster brings columns of rows to the types of a table.
type Caster struct {
	Zone  *time.Location // of times without one that become timestamps; nil refuses them
	Merge bool           // columns that the table lacks were added to it, but for those without a value
	Adds  string         // option that does so; "" for MergeSchema
}

// Placed tells whether each field of rows has a place of its own among those of a table.
func (c Caster) Placed(rows, table []Field, prefix string) error {
	taken := make([]string, len(table))
	for i := range rows {
		f := &rows[i]
		k := FieldIndex(table, f.Name)
		switch {
		case k < 0 && c.Merge && f.Type.Known() == nil:
		case k < 0:
			return fmt.Errorf("deltalake: column %q is not in the table; %s adds it", prefix+f.Name, cmp.Or(c.Adds, "MergeSchema (--merge-schema)"))
		case taken[k] != "":
			return fmt.Errorf("deltalake: columns %q and %q of the rows are one column of the table: letter case does not tell them apart", prefix+taken[k], prefix+f.Name)
		default:
			taken[k] = f.Name
		}
	}
	return nil
}

// Column returns v as type t, or an error where a value has no equal of that type.
// Members of structs are matched by name at every depth; those that v lacks are null.
func (c Caster) Column(v *Vector, t *Type, name string) (*Vector, error) {
	switch {
	case v.Type == t:
		return v, nil
	case v.Type.void:
		out := NewVector(t)
		out.AppendNulls(v.Len)
		return out, nil
	case v.Type.Equal(t):
		return v, nil
	case v.Type.Kind == KindStruct && t.Kind == KindStruct && v.Type.variant == t.variant:
		return c.members(v, t, name)
	case v.Type.Kind == t.Kind && (t.Kind == KindList || t.Kind == KindMap):
		types, names := []*Type{t.Elem}, []string{".element"}
		if t.Kind == KindMap {
			types, names = []*Type{t.Key, t.Elem}, []string{".key", ".value"}
		}
		out := &Vector{Type: t, Len: v.Len, Valid: v.Valid, Offsets: v.Offsets}
		for i, in := range types {
			child, err := c.Column(v.Children[i], in, name+names[i])
			if err != nil {
				return nil, err
			}
			out.Children = append(out.Children, child)
		}
		return out, nil
	case v.Type.Kind == KindTimestampNTZ && t.Kind == KindTimestamp:
		return c.zoned(v, t, name)
	case v.Type.Primitive() && t.Primitive() && (Widens(v.Type, t) || v.Type.whole() && t.whole() || v.Type.Kind == KindString && t.Kind == KindBinary):
		out := NewVector(t)
		for i := range v.Len {
			if x := ScalarAt(v, i); !out.AppendScalar(x) {
				return nil, fmt.Errorf("deltalake: column %q is %s and cannot hold %s", name, t, x.Text())
			}
		}
		return out, nil
	}
	return nil, fmt.Errorf("deltalake: column %q is %s in the table and %s in the rows", name, t, v.Type)
}

// whole tells whether all values of the type are integers.
func (t *Type) whole() bool {
	return t.Kind >= KindByte && t.Kind <= KindLong && !t.IsInterval() || t.Kind == KindDecimal && t.Scale == 0
}

func (c Caster) members(v *Vector, t *Type, name string) (*Vector, error) {
	if err := c.Placed(v.Type.Fields, t.Fields, name+"."); err != nil {
		return nil, err
	}
	out := &Vector{Type: t, Len: v.Len, Valid: v.Valid}
	for _, f := range t.Fields {
		i := FieldIndex(v.Type.Fields, f.Name)
		if i < 0 {
			child := NewVector(f.Type)
			child.AppendNulls(v.Len)
			out.Children = append(out.Children, child)
			continue
		}
		child, err := c.Column(v.Children[i], f.Type, name+"."+f.Name)
		if err != nil {
			return nil, err
		}
		out.Children = append(out.Children, child)
	}
	return out, nil
}

// zoned makes timestamps of what clocks showed in the caster's time zone.
func (c Caster) zoned(v *Vector, t *Type, name string) (*Vector, error) {
	if c.Zone == nil {
		return nil, fmt.Errorf("deltalake: column %q is a timestamp in the table, and the rows have times without a time zone; WriteOptions.TimeZone (--time-zone) says which they are of", name)
	}
	out := &Vector{Type: t, Len: v.Len, Valid: v.Valid, Longs: make([]int64, v.Len)}
	for i, x := range v.Longs {
		l := time.UnixMicro(x).UTC()
		out.Longs[i] = time.Date(l.Year(), l.Month(), l.Day(), l.Hour(), l.Minute(), l.Second(), l.Nanosecond(), c.Zone).UnixMicro()
	}
	return out, nil
}

// CheckText checks that all strings in v are UTF-8: other readers refuse a table where one
// is not.
func (v *Vector) CheckText(name string) error {
	if v.Type.Kind == KindString && !v.wholeText() {
		for i := range v.Len {
			if b := v.Bytes(i); !v.Null(i) && !utf8.Valid(b) {
				return fmt.Errorf("deltalake: column %q holds %q, which is not UTF-8; bring the text to UTF-8 first, or make the column binary", name, b[:min(len(b), 100)])
			}
		}
	}
	if v.Type.variant {
		return v.checkVariants(name)
	}
	for i, c := range v.Children {
		child := name + ".element"
		switch v.Type.Kind {
		case KindStruct:
			child = name + "." + v.Type.Fields[i].Name
		case KindMap:
			child = name + [...]string{".key", ".value"}[i]
		}
		if err := c.CheckText(child); err != nil {
			return err
		}
	}
	return nil
}

// checkVariants reads the variants that hold other bytes than ASCII, where a text may be
// no UTF-8.
func (v *Vector) checkVariants(name string) error {
	other := func(b byte) bool { return b >= utf8.RuneSelf }
	for i := range v.Len {
		if v.Null(i) || !slices.ContainsFunc(v.Children[0].Bytes(i), other) && !slices.ContainsFunc(v.Children[1].Bytes(i), other) {
			continue
		}
		if _, err := v.variant(i).Any(); err != nil {
			return fmt.Errorf("column %q: %w", name, err)
		}
	}
	return nil
}

// wholeText tells whether the rows are UTF-8 beyond doubt: all of them at once are, and
// each begins with a character.
func (v *Vector) wholeText() bool {
	lo, hi := v.Offsets[0], v.Offsets[v.Len]
	if !utf8.Valid(v.Data[lo:hi]) {
		return false
	}
	for _, o := range v.Offsets[:v.Len] {
		if o < hi && !utf8.RuneStart(v.Data[o]) {
			return false
		}
	}
	return true
}

// CheckText checks the text of rows that are new to a table.
func (b *Batch) CheckText() error {
	for i, v := range b.Columns {
		if v == nil {
			continue
		}
		if err := v.CheckText(b.Schema.Fields[i].Name); err != nil {
			return err
		}
	}
	return nil
}

// Widens tells whether every value of type a is one of type b, with the changes
// that Delta's type widening allows.
func Widens(a, b *Type) bool {
	rank := func(k Kind) int {
		switch k {
		case KindByte:
			return 1
		case KindShort:
			return 2
		case KindInteger:
			return 3
		case KindLong:
			return 4
		}
		return 0
	}
	digits := [...]int{0, 3, 5, 10, 20}
	ra, rb := rank(a.Kind), rank(b.Kind)
	switch {
	case a.IsInterval() || b.IsInterval():
	case ra > 0 && rb > 0:
		return ra <= rb
	case a.Kind == KindFloat && b.Kind == KindDouble:
		return true
	case ra > 0 && ra <= 3 && b.Kind == KindDouble:
		return true
	case ra > 0 && b.Kind == KindDecimal:
		return b.Precision-b.Scale >= max(10, digits[ra])
	case a.Kind == KindDecimal && b.Kind == KindDecimal:
		return b.Scale >= a.Scale && b.Precision-b.Scale >= a.Precision-a.Scale
	case a.Kind == KindDate && b.Kind == KindTimestampNTZ:
		return true
	}
	return a.Equal(b)
}
