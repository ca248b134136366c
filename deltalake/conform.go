package deltalake

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
)

// conform returns b with the columns of the table: matched by name, cast where the
// table's type is wider, null, generated or the next identity where b lacks them.
func (s *FileSpec) conform(b *Batch, ids *identityFiller, cast column.Caster) (*Batch, error) {
	if b.Schema == s.schema && ids == nil {
		out := *b
		out.Columns = slices.Clone(b.Columns)
		s.emptyPartitions(&out)
		return &out, out.CheckText()
	}
	if err := cast.Placed(b.Schema.Fields, s.schema.Fields, ""); err != nil {
		return nil, err
	}
	out := &Batch{Schema: s.schema, Len: b.Len, Columns: make([]*Vector, len(s.schema.Fields))}
	for i := range s.schema.Fields {
		f := &s.schema.Fields[i]
		j := b.Schema.Index(f.Name)
		if j < 0 {
			continue
		}
		if err := ids.given(i); err != nil {
			return nil, err
		}
		v, err := cast.Column(b.Columns[j], f.Type, f.Name)
		if err != nil {
			return nil, err
		}
		out.Columns[i] = v
	}
	if err := out.CheckText(); err != nil {
		return nil, err
	}
	return out, s.complete(out, ids)
}

// emptyPartitions makes null of empty texts in partition columns, for that is what a
// table keeps: a rule or a condition sees what readers will.
func (s *FileSpec) emptyPartitions(b *Batch) {
	for i := range s.partition {
		c := s.schema.Index(s.partition[i].Name)
		v := b.Columns[c]
		if v == nil || v.Type.Kind != KindString && v.Type.Kind != KindBinary {
			continue
		}
		var valid []bool
		for r := range v.Len {
			if v.Offsets[r] != v.Offsets[r+1] || v.Null(r) {
				continue
			}
			if valid == nil {
				valid = make([]bool, v.Len)
				for k := range valid {
					valid[k] = !v.Null(k)
				}
			}
			valid[r] = false
		}
		if valid != nil {
			out := *v
			out.Valid = valid
			b.Columns[c] = &out
		}
	}
}

// complete makes the columns of b that are nil, for its rows lack them. b has all
// columns of the table.
func (s *FileSpec) complete(b *Batch, ids identitySource) error {
	s.emptyPartitions(b)
	var generate []int
	for i := range s.schema.Fields {
		if b.Columns[i] != nil {
			continue
		}
		f := &s.schema.Fields[i]
		if _, ok := f.Metadata["delta.generationExpression"]; ok {
			generate = append(generate, i)
		}
		v, err := absentValues(f, i, b.Len, ids)
		if err != nil {
			return err
		}
		b.Columns[i] = v
	}
	for _, i := range generate {
		v, err := s.generated(i, b)
		if err != nil {
			return err
		}
		b.Columns[i] = v
	}
	return nil
}

// absent returns n rows of column i of the table, which the writer left out.
func absentValues(f *Field, i, n int, ids identitySource) (*Vector, error) {
	if isIdentity(f) {
		return ids.identityValues(i, n)
	}
	return defaultValues(f, n)
}

// defaults returns n rows of a column that the writer left out: its default
// value, else null.
func defaultValues(f *Field, n int) (*Vector, error) {
	v := NewVector(f.Type)
	raw, ok := f.Metadata["CURRENT_DEFAULT"]
	if !ok {
		v.AppendNulls(n)
		return v, nil
	}
	var text string
	err := json.Unmarshal(raw, &text)
	var e *Expr
	if err == nil {
		e, err = dialect.Rule(text, &Schema{}, f.Type)
	}
	if err != nil {
		return nil, fmt.Errorf("deltalake: default of column %q: %w", f.Name, err)
	}
	if !f.Type.Primitive() && e.Type() != nil && !e.Type().Primitive() {
		return e.Program().Column(&Batch{Len: n}, f.Type, f.Name)
	}
	x, err := e.Program().Value()
	if err != nil {
		return nil, err
	}
	for range n {
		if !f.Type.Primitive() && x.Kind != column.NullScalar || !v.AppendScalar(x) {
			return nil, fmt.Errorf("deltalake: default %s of column %q is no %s", text, f.Name, f.Type)
		}
	}
	return v, nil
}

// generated computes a generated column from the others.
func (s *FileSpec) generated(column int, b *Batch) (*Vector, error) {
	e, err := s.generation(column)
	if err != nil {
		return nil, err
	}
	return exprColumn(e, b, s.schema.Fields[column])
}

// generation returns the bound expression of a generated column.
func (s *FileSpec) generation(column int) (*Expr, error) {
	f := &s.schema.Fields[column]
	var text string
	if err := json.Unmarshal(f.Metadata["delta.generationExpression"], &text); err != nil {
		return nil, fmt.Errorf("deltalake: generation expression of column %q: %w", f.Name, err)
	}
	e, err := dialect.Rule(text, s.schema, f.Type)
	if err != nil {
		return nil, fmt.Errorf("deltalake: column %q is generated: %w", f.Name, err)
	}
	return e, nil
}
