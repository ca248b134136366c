package resolve

import (
	"math"
	"reflect"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// maxInlined bounds the operations that SQL functions add to one expression.
const maxInlined = 1 << 18

// inputs presents the columns of one expression to package dialect as a schema. Its names are those that the user
// wrote, because they appear in messages and become the fields of structs.
type inputs struct {
	*resolver
	at      syntax.Node
	schema  column.Schema
	taken   []string
	named   map[*Column]string
	byName  map[string]*Column
	reads   Reads
	size    int // the operations so far, with those of inlined columns
	inlined int // only the latter
}

func (r *resolver) inputs(at syntax.Node) *inputs {
	return &inputs{resolver: r, at: at, named: map[*Column]string{}, byName: map[string]*Column{}}
}

// present replaces the pinned names of an expression by names of the schema.
func (in *inputs) present(x syntax.Expr) syntax.Expr {
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		name, ok := n.(*syntax.Column)
		if !ok {
			return nil
		}
		c := in.pinned(name)
		if c == nil {
			pass(in.scope(nil, nil).unknownColumn(name))
		}
		if in.named[c] == "" {
			in.add(c, name.Name[0].Name)
		}
		if c.Type.IsVoid() && c.inline == nil {
			return nullOf(name)
		}
		return &syntax.Column{Span: name.Span, Name: append(syntax.NewName(in.named[c]), name.Name[1:]...)}
	})
}

func (in *inputs) add(c *Column, name string) {
	name = plan.NewName(name, in.taken)
	in.named[c], in.byName[name], in.taken = name, c, append(in.taken, name)
	in.schema.Fields = append(in.schema.Fields, column.Field{Name: name, Type: c.Type, Nullable: c.Nullable})
	reads := Reads{c}
	if c.inline != nil {
		reads = c.inline.Reads
	}
	in.reads = in.reads.with(reads...)
	in.noteReads(reads)
}

// markedSchema returns the schema with Spark's nullability within its types, or nil if that is no different. It
// serves only to infer nullability, because the types of columns become part of the bound expression.
func (in *inputs) markedSchema() *column.Schema {
	marked, differs := new(column.Schema), false
	for _, f := range in.schema.Fields {
		if t := in.byName[f.Name].Field().Type; !t.Primitive() && !reflect.DeepEqual(t, f.Type) {
			f.Type, differs = t, true
		}
		marked.Fields = append(marked.Fields, f)
	}
	if !differs {
		return nil
	}
	return marked
}

func (r Reads) with(columns ...*Column) Reads {
	for _, c := range columns {
		if !slices.Contains(r, c) {
			r = append(r, c)
		}
	}
	return r
}

// identify replaces the names of the schema by ids in a bound expression, which may be nil.
func (in *inputs) identify(e *expr.Expr) *expr.Expr {
	if e == nil {
		return nil
	}
	in.size++
	out := *e
	if e.Op != "col" {
		out.Args = slices.Clone(e.Args)
		for i, a := range e.Args {
			out.Args[i] = in.identify(a)
		}
		return &out
	}
	c := in.byName[e.Name[0]]
	if c.inline == nil {
		out.Name = append([]string{c.ID.String()}, e.Name[1:]...)
		return &out
	}
	in.size, in.inlined = in.size+c.inline.size, in.inlined+c.inline.size
	if in.inlined > maxInlined {
		fail(in.at, syntax.TooDeep,
			"the expression grows beyond %d operations when its functions are written out: compute a part in a subquery",
			maxInlined)
	}
	value := c.inline.Bound
	for _, field := range e.Name[1:] {
		value = expr.Binary("index", value, plan.Literal(column.TextOf(field)))
		value.Maybe = true
	}
	return value
}

// inline returns a column that is never in the tree, because an expression that reads it gets e itself.
func (r *resolver) inline(name string, e *Expr) *Column {
	return r.newColumn(Column{Name: name, Type: e.Type, Nullable: e.Nullable, From: e.Reads, inline: e, marked: e.marked})
}

// bind gives its meaning to an expression with only pinned names.
func (r *resolver) bind(written, pinned syntax.Expr) *Expr {
	in, out := r.inputs(written), &Expr{Syntax: written}
	x := in.present(pinned)
	if name, ok := pinned.(*syntax.Column); ok && len(name.Name) == 1 && r.pinned(name).inline == nil {
		out.Column = r.pinned(name)
	}
	bound, result, err := r.Scope.Bind(x, &in.schema)
	if marked := in.markedSchema(); marked != nil && err == nil {
		_, result, err = r.Scope.Bind(x, marked)
	}
	check(written, err)
	out.Type, out.Nullable, out.marked = typeOf(written, bound, &in.schema), result.Nullable, result.Type
	if out.Column != nil { // which may have become the literal NULL
		out.Nullable = out.Column.Nullable
	}
	if out.marked != nil && !out.marked.Equal(out.Type) {
		out.marked = nil
	}
	out.Bound = in.identify(bound)
	out.Reads, out.size = in.reads, in.size
	return out
}

// read returns the expression that reads a column, or a field within it.
func (r *resolver) read(at syntax.Node, c *Column, fields ...string) *Expr {
	x := c.pin(at, syntax.NewName(fields...)...)
	return r.bind(x, x)
}

func typeOf(at syntax.Node, e *expr.Expr, in *column.Schema) *column.Type {
	program, err := plan.Compile(e, in)
	check(at, err)
	if program.Type() == nil {
		invalid(at, "the values of %.80s have no common type: cast them", e.Format())
	}
	return program.Type()
}

func (r *resolver) bindConjunct(written, pinned syntax.Expr) *Conjunct {
	c := &Conjunct{Expr: r.bind(written, pinned)}
	if t := c.Type; t.Kind != column.KindBoolean && !t.IsVoid() && !t.IsVariant() {
		invalid(written, "a condition is needed here, and this is a %s: compare it with a value", t)
	}
	original, _ := written.(*syntax.Binary)
	if equal, ok := pinned.(*syntax.Binary); ok && equal.Op == "=" && original != nil {
		c.Left, c.Right = r.bind(original.Left, equal.Left), r.bind(original.Right, equal.Right)
	}
	return c
}

// cast converts an expression to a type.
func (r *resolver) cast(e *Expr, to *column.Type) *Expr {
	if e.Type.Equal(to) {
		return e
	}
	bound, err := r.Scope.Convert(e.Syntax, e.Bound, e.Type, to)
	check(e.Syntax, err)
	f := dialect.CommonField(to, e.field())
	return &Expr{
		Syntax: e.Syntax, Bound: bound, Reads: e.Reads, Type: to, Nullable: f.Nullable, marked: f.Type, size: e.size + 1,
	}
}

// unify casts the values of rows to a common type for each column, and returns such columns without names.
func (r *resolver) unify(rows [][]*Expr) (cast [][]*Expr, columns []*Column) {
	for range rows[0] {
		columns = append(columns, r.newColumn(Column{Type: column.VoidType()}))
	}
	for _, row := range rows {
		for i, e := range row {
			c := columns[i]
			common := r.Scope.CommonType(c.Type, e.Type)
			if common == nil {
				invalid(e.Syntax, "one column has values of type %s and of type %s: cast one of them", c.Type, e.Type)
			}
			c.Type, c.From = common, append(c.From, e.Reads...)
		}
	}
	for _, row := range rows {
		row = slices.Clone(row)
		for i, c := range columns {
			row[i] = r.cast(row[i], c.Type)
			f := row[i].field()
			if cast != nil {
				f = dialect.CommonField(c.Type, c.Field(), f)
			}
			c.Nullable, c.marked = f.Nullable, f.Type
		}
		cast = append(cast, row)
	}
	return cast, columns
}

func checkComparable(at syntax.Node, t *column.Type) {
	if !t.Ordered() {
		invalid(at, "values of type %s cannot be compared: cast them", t)
	}
}

// constantExpr resolves an expression that is the same for all rows.
func (r *resolver) constantExpr(x syntax.Expr) *Expr {
	e := r.bind(x, r.scope(nil, nil).pinNames(x))
	if e.Reads != nil || e.Bound.Volatile() {
		invalid(x, "a constant is needed here")
	}
	return e
}

func (r *resolver) constant(x syntax.Expr) column.Scalar {
	value, err := plan.Constant(r.constantExpr(x).Bound)
	check(x, err)
	return value
}

// wholeNumber returns the value of a constant integer.
func (r *resolver) wholeNumber(x syntax.Expr, least int64) int {
	var n column.Scalar
	err := r.try(func() { n = r.constant(x) })
	if err != nil || n.Kind != column.IntScalar || n.Int < least || n.Int > math.MaxInt32 {
		invalid(x, "a constant integer from %d to %d is needed here", least, math.MaxInt32)
	}
	return int(n.Int)
}

func isInteger(t *column.Type) bool {
	return t.Kind >= column.KindByte && t.Kind <= column.KindLong && !t.IsInterval()
}

func isNumber(t *column.Type) bool {
	return t.Kind >= column.KindByte && t.Kind <= column.KindDecimal && !t.IsInterval()
}

func isTimestamp(t *column.Type) bool {
	return t.Kind == column.KindTimestamp || t.Kind == column.KindTimestampNTZ
}

func isStruct(t *column.Type) bool { return t.Kind == column.KindStruct && !t.IsVariant() }
