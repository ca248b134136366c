package duck

import (
	"io"
	"iter"
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// Printed queries hold a variant as the struct of its bytes. DuckDB would read one from a data file as its own VARIANT,
// which does not tell JSON's null from SQL's. So in Spark's dialect variants pass through files that call them structs.

// withoutVariants returns a type in which each variant is a plain struct.
func withoutVariants(t *deltalake.Type) *deltalake.Type {
	if t == nil || t.Primitive() {
		return t
	}
	if t.IsVariant() {
		return deltalake.StructOf(t.Fields...)
	}
	c := *t
	c.Elem, c.Fields = withoutVariants(t.Elem), slices.Clone(t.Fields)
	for i, f := range c.Fields {
		c.Fields[i].Type = withoutVariants(f.Type)
	}
	return &c
}

// HasVariant reports whether a column holds variants at any depth.
func HasVariant(c deltalake.Field) bool { return !withoutVariants(c.Type).Equal(c.Type) }

// ExportBytes writes batches with some columns as Parquet, and their variants as structs.
func ExportBytes(w io.Writer, fields []deltalake.Field, source iter.Seq2[*deltalake.Batch, error]) error {
	schema := deltalake.NewSchema(withoutVariants(deltalake.StructOf(fields...)).Fields...)
	_, err := deltalake.WriteParquet(w, schema, source)
	return err
}

// Retype gives columns the types that they have in some fields. In the file, a variant is only the struct of its bytes.
func (r *Rows) Retype(fields []deltalake.Field) {
	r.Schema = deltalake.NewSchema(slices.Clone(r.Schema.Fields)...)
	for i, c := range r.Schema.Fields {
		if k := column.FieldIndex(fields, c.Name); k >= 0 {
			r.Schema.Fields[i].Type = withVariants(c.Type, fields[k].Type)
		}
	}
	all := r.All
	r.All = func(yield func(*deltalake.Batch, error) bool) {
		all(func(b *deltalake.Batch, err error) bool {
			if err != nil {
				return yield(nil, err)
			}
			typed := &deltalake.Batch{Schema: r.Schema, Len: b.Len}
			for i, v := range b.Columns {
				typed.Columns = append(typed.Columns, WithType(*v, r.Schema.Fields[i].Type))
			}
			return yield(typed, nil)
		})
	}
}

// withVariants returns a type with variants where another of the same shape has them.
func withVariants(t, like *deltalake.Type) *deltalake.Type {
	switch {
	case t == nil || t.Primitive() || t.Kind != like.Kind || len(t.Fields) != len(like.Fields):
		return t
	case like.IsVariant():
		return like
	}
	c := *t
	c.Elem, c.Fields = withVariants(t.Elem, like.Elem), slices.Clone(t.Fields)
	for i, f := range c.Fields {
		c.Fields[i].Type = withVariants(f.Type, like.Fields[i].Type)
	}
	return &c
}

// WithType returns a vector with another type of the same shape.
func WithType(v deltalake.Vector, t *deltalake.Type) *deltalake.Vector {
	v.Type, v.Children = t, slices.Clone(v.Children)
	for i, f := range t.Fields {
		v.Children[i] = WithType(*v.Children[i], f.Type)
	}
	if last := len(v.Children) - 1; t.Elem != nil {
		v.Children[last] = WithType(*v.Children[last], t.Elem)
	}
	return &v
}
