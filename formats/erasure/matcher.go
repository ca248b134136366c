package erasure

import (
	"bytes"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/model"
)

// A Matcher recognizes erased people by some columns, of which any one is enough. Values are compared by their
// Canonical text, so the number 42 equals the string "42". The zero Matcher matches nothing.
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
