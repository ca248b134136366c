package erasure

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
)

// A Matcher recognizes erased people by some columns, of which any one is enough. Values are compared by their Canonical
// text, so the number 42 equals the string "42". The zero Matcher matches nothing.
type Matcher struct {
	// IsInteger, if set, names the columns in which JSON accepts any spelling of an integer.
	IsInteger func(column string) bool

	columns []*erasedValues
	at      Position
}

// erasedValues are those of one column.
type erasedValues struct {
	column  string
	ignore  model.Ignore
	mask    bool // a match does not make the row the person's
	secret  *secret
	lengths []int             // sorted
	cuts    map[digest][]*Cut // one for each erasure of a value; a nil cut covers all positions
}

// ColumnsOf returns the identity columns of a dataset.
func (r *Record) ColumnsOf(dataset string) []model.IdentityColumn {
	return slices.DeleteFunc(slices.Clone(r.Columns), func(c model.IdentityColumn) bool { return c.Dataset != dataset })
}

// Matcher returns the matcher of one of the ledger's erasures for rows with some columns, whose Dataset it ignores. It
// matches rows of any age.
func (l *Ledger) Matcher(r *Record, columns []model.IdentityColumn) (m Matcher) {
	m.add(l.secret, r, columns, nil)
	return m
}

func (m *Matcher) add(s *secret, r *Record, columns []model.IdentityColumn, cut *Cut) {
	for _, c := range columns {
		keys, ok := r.Keys[c.Identity]
		if !ok {
			continue
		}
		ignore := IgnoreOf(r.Columns, c.Identity) // with which its keys were made
		i := slices.IndexFunc(m.columns, func(e *erasedValues) bool {
			return strings.EqualFold(e.column, c.Column) && e.ignore == ignore && e.mask == c.Mask
		})
		if i < 0 {
			i = len(m.columns)
			m.columns = append(m.columns, &erasedValues{
				column: c.Column, ignore: ignore, mask: c.Mask, secret: s, cuts: map[digest][]*Cut{},
			})
		}
		e := m.columns[i]
		e.lengths = append(e.lengths, keys.Lengths...)
		if slices.Contains(keys.Lengths, uuidBytes) {
			e.lengths = append(e.lengths, bareUUIDBytes)
		}
		slices.Sort(e.lengths)
		e.lengths = slices.Compact(e.lengths)
		for d := range slices.Chunk(keys.Hashes, digestBytes) {
			e.cuts[digest(d)] = append(e.cuts[digest(d)], cut)
		}
	}
}

func (e *erasedValues) has(value []byte, at Position) bool {
	if e.hasExactly(value, at) {
		return true
	}
	spelling := canonical(value, e.ignore)
	return !bytes.Equal(spelling, value) && e.hasExactly(spelling, at)
}

func (e *erasedValues) hasExactly(value []byte, at Position) bool {
	return slices.Contains(e.lengths, len(value)) &&
		slices.ContainsFunc(e.cuts[e.secret.hash(value)], func(c *Cut) bool { return c == nil || c.covers(at) })
}

// Columns returns the columns that Rows reads. Dots may lead to the field of a struct.
func (m Matcher) Columns() (names []string) {
	for _, e := range m.columns {
		names = append(names, e.column)
	}
	return names
}

// Equals reports whether a value is an erased one of any of the columns.
func (m Matcher) Equals(value string) bool {
	return slices.ContainsFunc(m.columns, func(e *erasedValues) bool { return e.has([]byte(value), m.at) })
}

// CanIdentify reports whether a column of a type can be an identity column. Other values have several spellings.
func CanIdentify(t *column.Type) bool {
	switch t.Kind {
	case column.KindString, column.KindByte, column.KindShort, column.KindInteger, column.KindLong:
		return true
	default:
		return t.Kind == column.KindDecimal && t.Scale == 0
	}
}

// Rows returns the rows of a batch that are of erased people, in order. The batch must have all of Columns.
func (m Matcher) Rows(b *column.Batch) (rows []int32, err error) {
	var text []byte
	for _, e := range m.columns {
		v := member(&column.Vector{Type: b.Schema.Struct(), Len: b.Len, Children: b.Columns}, e.column)
		if v == nil {
			return nil, fmt.Errorf("the rows lack the identity column %s: correct identities in weir.yaml", e.column)
		}
		if !CanIdentify(v.Type) {
			return nil, fmt.Errorf("the identity column %s has the type %s: declare a string or an integer", e.column, v.Type)
		}
		for i := range b.Len {
			if v.Null(i) || e.mask {
				continue
			}
			text = column.ScalarAt(v, i).AppendText(text[:0])
			if e.has(text, m.at) {
				rows = append(rows, int32(i))
			}
		}
	}
	slices.Sort(rows)
	return slices.Compact(rows), nil
}

// member returns the field of a struct at a path, or nil.
func member(v *column.Vector, path string) *column.Vector {
	if i := column.FieldIndex(v.Type.Fields, path); i >= 0 {
		return v.Member(i)
	}
	first, rest, _ := strings.Cut(path, ".")
	if i := column.FieldIndex(v.Type.Fields, first); i >= 0 {
		return member(v.Member(i), rest)
	}
	return nil
}
