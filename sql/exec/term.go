package exec

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// A term is an expression that is compiled for batches of a schema.
type term struct {
	program *expr.Program
	need    []bool // the columns that it reads

	// A term that only reads a column, or a value within a variant column, needs no program.
	col      int           // -1 if it is computed
	into     []column.Step // within the variant
	optional bool          // a path that leads nowhere gives null
}

func compile(e *expr.Expr, in *column.Schema) (*term, error) {
	program, err := plan.Compile(e, in)
	if err != nil {
		return nil, err
	}
	t := &term{program: program, col: -1, need: make([]bool, len(in.Fields))}
	names := map[string]bool{}
	e.Columns(names)
	for i, f := range in.Fields {
		t.need[i] = names[strings.ToLower(f.Name)]
	}
	if e.Op != "col" {
		return t, nil
	}
	col := in.Index(e.Name[0])
	if len(e.Name) == 1 || in.Fields[col].Type.IsVariant() {
		t.col, t.into, t.optional = col, variantPath(e.Name[1:]), e.Maybe
	}
	return t, nil
}

// compileAll compiles several expressions over the same rows.
func compileAll(all []*expr.Expr, in *column.Schema) (terms []*term, err error) {
	terms = make([]*term, len(all))
	for i := 0; i < len(all) && err == nil; i++ {
		terms[i], err = compile(all[i], in)
	}
	return terms, err
}

// variantPath returns the steps that names take within a variant. The name [2] is the third element of an array.
func variantPath(names []string) (steps []column.Step) {
	for _, name := range names {
		if i, err := strconv.Atoi(strings.Trim(name, "[]")); err == nil && name[0] == '[' {
			steps = append(steps, column.Step{Index: i})
		} else {
			steps = append(steps, column.Step{Name: name})
		}
	}
	return steps
}

// needs returns the columns of a schema that any of the terms reads. A term may be nil.
func needs(in *column.Schema, terms ...*term) []bool {
	need := make([]bool, len(in.Fields))
	for _, t := range terms {
		for i := 0; t != nil && i < len(need); i++ {
			need[i] = need[i] || t.need[i]
		}
	}
	return need
}

// newInput returns a batch without rows that has only the columns that the term reads. The others are nil.
func (t *term) newInput(schema *column.Schema) *column.Batch {
	in := &column.Batch{Schema: schema, Columns: make([]*column.Vector, len(t.need))}
	for c, needed := range t.need {
		if needed {
			in.Columns[c] = column.NewVector(schema.Fields[c].Type)
		}
	}
	return in
}

// column computes the term for all rows of a batch, as values of a field.
func (t *term) column(in *column.Batch, as column.Field) (*column.Vector, error) {
	if t.col < 0 {
		return t.program.Column(in, as.Type, as.Name)
	}
	from := in.Columns[t.col]
	if len(t.into) == 0 {
		return from, nil
	}
	out := column.NewVector(as.Type)
	for i := range in.Len {
		x, ok, err := t.variantAt(from, i)
		if err != nil {
			return nil, err
		}
		if ok {
			out.AppendVariant(x)
		} else {
			out.AppendNull()
		}
	}
	return out, nil
}

// variantAt returns the value that the term's path leads to in row i. It returns false for null.
func (t *term) variantAt(from *column.Vector, i int) (x column.Variant, ok bool, err error) {
	if from.Null(i) {
		return x, false, nil
	}
	x, ok, err = from.VariantAt(i, t.into...)
	if err == nil && !ok && !t.optional {
		err = missingPath(t.into)
	}
	return x, ok && (len(x.Value) == 0 || x.Value[0] != 0), err
}

func missingPath(steps []column.Step) error {
	var names []string
	for _, s := range steps {
		names = append(names, s.Name)
	}
	return fmt.Errorf("there is no %s", strings.Join(names, "."))
}
