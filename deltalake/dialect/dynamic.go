package dialect

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
)

// Stored flows and the rules of tables have dynamic trees: package expr converts the syntax without looking at types, and the
// evaluator converts each value where it meets it. Their dialects keep such a tree wherever it has a value, and give
// everything else Spark's meaning:
//
//	n + 1                     =>  dynamic, so it is computed in 64 bits
//	n div 2 + 1               =>  Spark's as a whole, because DIV was refused
//	if(b, n + 1, xxhash64(n)) =>  dynamic, but for xxhash64 of a number, which failed in every row that reached it

// A kernelSet names the functions that dynamic trees call.
type kernelSet uint8

const (
	noKernels kernelSet = iota
	flowKernels
	tableKernels
)

// InDynamicTrees reports whether dynamic trees can call a function, whose name is in lower case. All are deterministic.
func InDynamicTrees(name string) bool { return catalog().flows[name] != nil }

// dynamicFunctions returns what the dynamic parts of a tree can call.
func (s Scope) dynamicFunctions() expr.Functions {
	switch {
	case s.Rules().dynamic == tableKernels:
		return expr.Builtin()
	case len(s.Functions) == 0:
		return catalog().flows
	}
	all := maps.Clone(catalog().flows)
	maps.Copy(all, s.Functions)
	return all
}

// dynamicTree returns the dynamic tree of an expression, bound to a schema. part is as for Functions.BindWith.
func (b *binder) dynamicTree(x syntax.Expr, part func(syntax.Expr) *expr.Expr) (*expr.Expr, error) {
	e, err := b.mixed.functions.BindWith(x, part)
	if err != nil {
		return nil, err
	}
	if b.records != nil {
		if e, err = markOptional(e.With(b.records.Parameters)); err != nil {
			return nil, err
		}
	}
	return e.Resolve(b.in, b.dynamicMode())
}

func (b *binder) dynamicMode() expr.Mode {
	if b.dynamic == tableKernels {
		return expr.TableRules
	}
	return expr.ANSI
}

// markOptional replaces optional(field) by the field, which may then be missing. It changes the tree.
func markOptional(e *expr.Expr) (_ *expr.Expr, err error) {
	if e.Op == "fn:optional" {
		if e.Args[0].Op != "col" {
			return nil, &syntax.Error{Code: expr.WrongArguments, Pos: e.Pos, Message: "optional(...) takes the name of a field"}
		}
		e.Args[0].Maybe = true
		return e.Args[0], nil
	}
	for i := 0; i < len(e.Args) && err == nil; i++ {
		e.Args[i], err = markOptional(e.Args[i])
	}
	return e, err
}

// bindDynamic is Bind for a dialect with dynamic trees. The type is nil if it depends on the row.
func (s Scope) bindDynamic(x syntax.Expr, in *column.Schema) (*expr.Expr, column.Field, error) {
	b := s.binder(in)
	e, refusal := b.dynamicTree(x, nil)
	switch {
	case isMisquoted(refusal):
	case refusal != nil, s.changesMeaning(x, in):
		return s.bindStatic(x, in)
	case b.records != nil && roundsUntyped(e):
		return s.bindStaticAs(x, in, e.Type())
	case b.failsSomewhere(e):
		if repaired, err := b.dynamicTree(x, func(part syntax.Expr) *expr.Expr { return b.repair(part, x) }); err == nil {
			e = repaired
		}
	}
	if refusal != nil {
		return nil, column.Field{}, refusal
	}
	return formatted(e), column.Col("", e.Type()), nil
}

// roundsUntyped reports whether a dynamic tree has arithmetic that rounds an undeclared field to the scale of a decimal.
func roundsUntyped(e *expr.Expr) bool {
	untyped := func(a *expr.Expr) bool { return a.Type() == nil || a.Type().IsVariant() }
	return len(e.Op) == 1 && e.Type() != nil && isDecimal(e.Type()) && slices.ContainsFunc(e.Args, untyped) ||
		slices.ContainsFunc(e.Args, roundsUntyped)
}

// bindStaticAs is bindStatic for a result that must keep a type, which may be nil.
func (s Scope) bindStaticAs(x syntax.Expr, in *column.Schema, t *column.Type) (*expr.Expr, column.Field, error) {
	e, result, err := s.bindStatic(x, in)
	if err != nil || t == nil || t.Equal(result.Type) {
		return e, result, err
	}
	return formatted(expr.CastTo(e, t)), column.Col("", t), nil
}

// isMisquoted recognizes the refusal of "name" = 'x', which is a mistake although Spark has a value for it.
func isMisquoted(err error) bool {
	e, ok := errors.AsType[*syntax.Error](err)
	return ok && e.Code == expr.BadLiteral && e.Name != ""
}

// changesMeaning reports whether the mode or the zone matters to an expression. A dynamic tree knows neither.
func (s Scope) changesMeaning(x syntax.Expr, in *column.Schema) bool {
	if !s.NonANSI && s.InUTC() {
		return false
	}
	with, _, err := s.bindStatic(x, in)
	s.Settings = Settings{}
	without, _, other := s.bindStatic(x, in)
	return err != nil || other != nil || with.Text != without.Text
}

// Typed is Expr for values that form a column. It avoids a dynamic tree whose type depends on the row.
func (s Scope) Typed(x syntax.Expr, in *column.Schema) (*expr.Expr, error) {
	e, result, err := s.Bind(x, in)
	if err == nil && result.Type == nil {
		if static, _, err := s.bindStatic(x, in); err == nil {
			return static, nil
		}
	}
	return e, err
}

// repair returns Spark's meaning of a part of an expression whose dynamic tree has no value in any row, or else nil.
func (b *binder) repair(part, whole syntax.Expr) *expr.Expr {
	old, err := b.dynamicTree(part, nil)
	if err != nil || !b.alwaysFails(old) {
		return nil
	}
	v, err := b.attempt(func() value { return b.bind(part) })
	if err == nil && !v.varies {
		_, err = v.evaluate()
	}
	if err != nil {
		return nil
	}
	if t := old.Type(); part != whole && t != nil && isNumber(t) && isNumber(v.t) { // other rows keep their type
		v = cast(v, t)
	}
	return v.e
}

func (b *binder) failsSomewhere(e *expr.Expr) bool {
	return slices.ContainsFunc(e.Args, b.failsSomewhere) || b.operationFails(e)
}

// alwaysFails reports whether a bound dynamic tree is an error or null in every row, because of its types or constants.
func (b *binder) alwaysFails(e *expr.Expr) bool {
	f := b.mixed.functions[strings.TrimPrefix(e.Op, "fn:")]
	needsAll := (f == nil || !f.Nulls) && !slices.Contains([]string{"case", "and", "or", "isnull", "<=>"}, e.Op)
	return needsAll && slices.ContainsFunc(e.Args, b.alwaysFails) || b.operationFails(e)
}

// operationFails is alwaysFails for the operation at the root alone.
func (b *binder) operationFails(e *expr.Expr) bool {
	if len(e.Args) == 0 {
		return false
	}
	if isConstantTree(e) {
		_, err := constantOf(e, b.dynamicMode())
		return err != nil
	}
	first, last := e.Args[0].Type(), e.Args[len(e.Args)-1].Type()
	switch name := strings.TrimPrefix(e.Op, "fn:"); name {
	case "=", "!=", "<", "<=", ">", ">=", "<=>", "||", "concat", "reverse", "greatest", "least":
		return slices.ContainsFunc(e.Args, isNestedTree)
	case "array_min", "array_max", "sort_array":
		return first != nil && first.Elem != nil && !first.Elem.Primitive() && !first.Elem.IsVariant()
	case "xxhash64":
		return slices.ContainsFunc(e.Args, func(a *expr.Expr) bool {
			return isNestedTree(a) || isPrimitive(a.Type()) && !isBytes(a.Type())
		})
	case "cast", "to_timestamp":
		if !isPrimitive(first) || isBytes(first) || b.dynamicMode() != expr.ANSI {
			return b.patternFails(name, e)
		}
		_, ok := sampleOf(first).Cast(e.Type())
		return !ok && e.Type().Primitive()
	case "neg":
		return isPrimitive(first) && isText(first)
	case "+", "-", "*", "/":
		if !isPrimitive(first) || !isPrimitive(last) {
			return false
		}
		scaled := (name == "*" || name == "/") && (first.IsInterval() || last.IsInterval())
		return (isText(first) || isText(last)) && (isMoment(first) || isMoment(last) || scaled)
	default:
		return b.patternFails(name, e)
	}
}

// patternFails reports whether a call has a constant pattern that its kernel cannot read.
func (b *binder) patternFails(name string, e *expr.Expr) bool {
	if len(e.Args) < 2 || !isConstantTree(e.Args[1]) {
		return false
	}
	pattern, err := constantOf(e.Args[1], expr.ANSI)
	switch {
	case err != nil || pattern.Kind != column.TextScalar:
		return false
	case name == "split" || strings.HasPrefix(name, "regexp_") && InDynamicTrees(name):
		_, err = regex.CompileRE2(pattern.Str)
	case name == "date_format" || name == "from_unixtime":
		_, err = spark.ParsePattern(pattern.Str)
	}
	return err != nil
}

// isPrimitive reports whether a type is known, and is neither nested nor that of NULL.
func isPrimitive(t *column.Type) bool { return t != nil && t.Primitive() && !t.IsVoid() }

// sampleOf returns the zero of a primitive type that is no string.
func sampleOf(t *column.Type) column.Scalar {
	switch {
	case t.IsInterval():
		return t.Interval(0)
	case isDate(t):
		return ofDate(0)
	case isMoment(t):
		return ofTime(0)
	}
	x, _ := ofInt(0).Cast(t)
	return x
}

// nestedVariants are the functions of flows whose variants are always arrays or objects.
var nestedVariants = strings.Fields(`array array_append array_compact array_distinct array_remove map map_keys
	map_values regexp_extract_all slice sort_array split`)

func isNestedTree(e *expr.Expr) bool {
	t := e.Type()
	return t != nil && !t.Primitive() && !t.IsVariant() || slices.Contains(nestedVariants, strings.TrimPrefix(e.Op, "fn:"))
}

func isConstantTree(e *expr.Expr) bool { return !readsRow(e) && !e.Volatile() && e.Externals() == nil }

func readsRow(e *expr.Expr) bool {
	for _, a := range slices.Backward(e.Args) { // a chain of operators is deep on its left
		if readsRow(a) {
			return true
		}
	}
	return e.Op == "col" || e.Op == "var"
}

func constantOf(e *expr.Expr, mode expr.Mode) (column.Scalar, error) {
	p, err := e.Compile(new(column.Schema), mode)
	if err != nil {
		return column.Scalar{}, err
	}
	return p.Value()
}

// dynamicAggregate binds count, sum, avg, min or max over dynamic trees. ok is false if those refuse the call.
func (s Scope) dynamicAggregate(x *syntax.Call, in *column.Schema) (a Aggregation, ok bool) {
	call := BasicCall{Function: strings.ToLower(x.Name.String()), Distinct: x.Distinct, Wide: true}
	if s.Rules().dynamic != flowKernels || s.NonANSI || !slices.Contains(expr.AggregateNames, call.Function) ||
		len(x.Args) != 1 || x.OrderBy != nil || x.WithinGroup != nil || x.IgnoreNulls {
		return a, false
	}
	var err error
	argument := column.Col("", boolean)
	if _, all := x.Args[0].(*syntax.Star); !all {
		call.Argument, argument, err = s.Bind(x.Args[0], in)
	}
	if err == nil && x.Filter != nil {
		call.Filter, err = s.Expr(x.Filter, in)
	}
	if err != nil || argument.Type == nil || argument.Type.IsVariant() && call.Function != "count" {
		return a, false
	}
	f, err := expr.NewAggregate(expr.AggregateCall{Function: call.Function, Argument: argument.Type, Distinct: x.Distinct})
	if err != nil {
		return a, false
	}
	if call.Function == "sum" && isDecimal(f.Type) {
		f.Type = column.DecimalOf(column.MaxPrecision, f.Type.Scale)
	}
	return Aggregation{Calls: []BasicCall{call}, Field: column.Col("", f.Type)}, true
}
