package operator

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// This file compiles the scalar expressions of a plan into Terms, and evaluates them on batches of columns. A term
// knows which columns it reads, so that an operator copies only those. A reference to a column, or to a path within a
// variant (semi-structured) column, is read directly without running the compiled program.

// A Term is an expression that is compiled for batches of a schema.
type Term struct {
	Program *expr.Program
	Reads   []bool // for each column of the schema, whether the term reads it

	// These fields describe a term that only reads a column, or a value within a variant column.
	ColumnIndex int           // -1 for any other term
	Path        []column.Step // within the variant
	optional    bool          // a missing path yields null instead of an error
}

// Compile compiles an expression for the rows of a schema.
func Compile(e *expr.Expr, in *column.Schema) (*Term, error) {
	program, err := plan.Compile(e, in)
	if err != nil {
		return nil, err
	}
	t := &Term{Program: program, ColumnIndex: -1, Reads: make([]bool, len(in.Fields))}
	names := map[string]bool{}
	e.Columns(names)
	for i, f := range in.Fields {
		t.Reads[i] = names[strings.ToLower(f.Name)]
	}
	if e.Op != "col" {
		return t, nil
	}
	col := in.Index(e.Name[0])
	if len(e.Name) == 1 || in.Fields[col].Type.IsVariant() {
		t.ColumnIndex, t.Path, t.optional = col, variantPath(e.Name[1:]), e.Maybe
	}
	return t, nil
}

// CompileAll compiles several expressions over the same rows.
func CompileAll(all []*expr.Expr, in *column.Schema) (terms []*Term, err error) {
	terms = make([]*Term, len(all))
	for i := 0; i < len(all) && err == nil; i++ {
		terms[i], err = Compile(all[i], in)
	}
	return terms, err
}

// variantPath converts names to a path within a variant. The name [2] is the third element of an array.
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

// ColumnsRead returns the columns of a schema that any of the terms reads. A term may be nil.
func ColumnsRead(in *column.Schema, terms ...*Term) []bool {
	need := make([]bool, len(in.Fields))
	for _, t := range terms {
		for i := 0; t != nil && i < len(need); i++ {
			need[i] = need[i] || t.Reads[i]
		}
	}
	return need
}

// NewInput returns a batch without rows that has only the columns that the term reads. The others are nil.
func (t *Term) NewInput(schema *column.Schema) *column.Batch {
	in := &column.Batch{Schema: schema, Columns: make([]*column.Vector, len(t.Reads))}
	for c, needed := range t.Reads {
		if needed {
			in.Columns[c] = column.NewVector(schema.Fields[c].Type)
		}
	}
	return in
}

// Eval computes the term for all rows of a batch, as values of the field as. The result may be a column of in.
func (t *Term) Eval(in *column.Batch, as column.Field) (*column.Vector, error) {
	if t.ColumnIndex < 0 {
		return t.Program.Column(in, as.Type, as.Name)
	}
	from := in.Columns[t.ColumnIndex]
	if len(t.Path) == 0 {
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
func (t *Term) variantAt(from *column.Vector, i int) (x column.Variant, ok bool, err error) {
	if from.Null(i) {
		return x, false, nil
	}
	x, ok, err = from.VariantAt(i, t.Path...)
	if err == nil && !ok && !t.optional {
		err = missingPath(t.Path)
	}
	// A first byte of 0 encodes the variant's own null.
	return x, ok && (len(x.Value) == 0 || x.Value[0] != 0), err
}

func missingPath(steps []column.Step) error {
	var path strings.Builder
	for _, s := range steps {
		if s.Name == "" {
			fmt.Fprintf(&path, "[%d]", s.Index)
		} else {
			path.WriteString("." + s.Name)
		}
	}
	return fmt.Errorf("there is no %s", strings.TrimPrefix(path.String(), "."))
}
