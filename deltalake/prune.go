package deltalake

import (
	"encoding/json"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// FilesFor returns the files that may hold a row for which the condition is true, by their
// partition values and statistics. No file is opened.
func (s *Snapshot) FilesFor(where *Expr) ([]*AddFile, error) {
	bound, err := where.Bind(s.spec.schema)
	if err != nil {
		return nil, err
	}
	out := []*AddFile{}
	for a := range s.AllFiles() {
		if s.fileMayMatch(bound, a) {
			out = append(out, a)
		}
	}
	return out, nil
}

// ColumnBounds returns the bounds of some columns over all files, by their partition values and statistics. It leaves
// out a column that the table lacks, that has only nulls, or whose bounds a file does not have. No file is opened.
func (s *Snapshot) ColumnBounds(names []string) map[string]expr.Bounds {
	all, columns := map[string]expr.Bounds{}, map[string]*Expr{}
	for _, name := range names {
		if i := s.spec.schema.Index(name); i >= 0 {
			columns[name] = &Expr{Op: "col", Path: []int{i}, Field: s.spec.schema.Fields[i].Type}
		}
	}
	for a := range s.AllFiles() {
		boundsOf := s.fileBounds(a)
		for name, col := range columns {
			switch b := boundsOf(col); {
			case b.AllNull:
			case b.Lo.Kind == column.NullScalar || b.Hi.Kind == column.NullScalar:
				delete(all, name)
				delete(columns, name)
			default:
				total, seen := all[name]
				if order, _ := b.Lo.Compare(total.Lo); !seen || order < 0 {
					total.Lo = b.Lo
				}
				if order, _ := b.Hi.Compare(total.Hi); !seen || order > 0 {
					total.Hi = b.Hi
				}
				all[name] = expr.Bounds{Lo: total.Lo, Hi: total.Hi, SomeNull: true}
			}
		}
	}
	return all
}

// mayMatch tells whether the file can hold a row for which the condition is
// true, by its partition values and statistics.
func (s *Snapshot) mayMatch(e *Expr, a *AddFile) bool {
	if e == nil {
		return true
	}
	b, err := e.Bind(s.spec.schema)
	if err != nil {
		return true
	}
	return s.fileMayMatch(b, a)
}

// fileMayMatch is mayMatch for a bound condition.
func (s *Snapshot) fileMayMatch(bound *Expr, a *AddFile) bool {
	can, _ := bound.Possible(s.fileBounds(a))
	return can
}

// fileBounds returns the bounds of a file's columns.
func (s *Snapshot) fileBounds(a *AddFile) func(*Expr) expr.Bounds {
	var st *fileStatistics
	return func(col *Expr) expr.Bounds {
		field := &s.spec.schema.Fields[col.Path[0]]
		if column.ContainsFold(s.metadata.PartitionColumns, field.Name) {
			return s.spec.partitionBounds(field, a)
		}
		if st == nil {
			st = parseStatistics(a.Stats)
		}
		return st.bounds(s.spec, col)
	}
}

func (s *FileSpec) partitionBounds(f *Field, a *AddFile) expr.Bounds {
	text, ok := s.partitionValue(a.PartitionValues, f)
	if !ok {
		return expr.AnyBounds()
	}
	v := NewVector(f.Type)
	if ParsePartitionValue(v, text) != nil {
		return expr.AnyBounds()
	}
	x := column.ScalarAt(v, 0)
	return expr.Bounds{Lo: x, Hi: x, SomeNull: x.Kind == column.NullScalar, AllNull: x.Kind == column.NullScalar}
}

// bounds looks a column up in the statistics, by its physical names.
func (st *fileStatistics) bounds(spec *FileSpec, col *Expr) expr.Bounds {
	b := expr.AnyBounds()
	if !col.Field.Primitive() {
		return b
	}
	var names []string
	fields := spec.schema.Fields
	for _, i := range col.Path {
		name, _ := fields[i].Physical(spec.mapped)
		names = append(names, name)
		fields = fields[i].Type.Fields
	}
	var nulls int64
	if raw := st.lookup(nullStats, names); raw != nil && json.Unmarshal(raw, &nulls) == nil {
		b.SomeNull = nulls > 0
		b.AllNull = st.NumRecords != nil && nulls == *st.NumRecords && nulls > 0
	}
	b.Lo = statValue(st.lookup(minStats, names), col.Field, false)
	b.Hi = statValue(st.lookup(maxStats, names), col.Field, true)
	return b
}

// dig walks nested statistics.
func dig(m map[string]json.RawMessage, names []string) json.RawMessage {
	for i, n := range names {
		raw, ok := m[n]
		if !ok {
			return nil
		}
		if i == len(names)-1 {
			return raw
		}
		m = nil
		if json.Unmarshal(raw, &m) != nil {
			return nil
		}
	}
	return nil
}

// statValue reads a bound. Upper bounds of timestamps may have been cut to
// milliseconds, so that they are raised by one; NaN may hide above any upper
// bound of floating point columns, so that they have none. Decimals went through
// floating point in some writers.
func statValue(raw json.RawMessage, t *Type, upper bool) column.Scalar {
	if raw == nil || string(raw) == "null" {
		return column.Scalar{}
	}
	text := string(raw)
	if strings.HasPrefix(text, `"`) {
		if json.Unmarshal(raw, &text) != nil {
			return column.Scalar{}
		}
	}
	if (t.Kind == KindFloat || t.Kind == KindDouble) && upper || t.Kind == KindBinary {
		return column.Scalar{}
	}
	v, ok := column.TextOf(text).Cast(t)
	if !ok {
		return column.Scalar{}
	}
	switch {
	case v.Kind == column.TimeScalar && upper:
		v.Int += 999
	case v.Kind == column.DecimalScalar:
		v.Decimal = v.Decimal.Widened(upper)
	}
	return v
}
