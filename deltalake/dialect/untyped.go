package dialect

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// The fields that a flow does not declare are variants, for which Spark has few operations. In every dialect, an
// operation that takes values of many types gets such a field as it is in each record, and any other gets its text:
//
//	price * 2 > limit  =>  dynamic
//	hour(at)           =>  hour(CAST(field_text(at) AS TIMESTAMP))
//	filter(items, ..)  =>  filter(CAST(items AS ARRAY<VARIANT>), ..)

// Records says that the rows of a Scope are those of a flow. Variants then stand for fields without declared types,
// and what is missing within one is an error outside of optional(). The bound expressions cannot be stored.
type Records struct {
	Parameters map[string]column.Scalar // the values of :name
}

// HasFunction reports whether an expression can call a name, which is in lower case.
func (s Scope) HasFunction(name string) bool {
	return catalog().functions[name].isScalar() || s.Functions[name] != nil || s.Records != nil && InDynamicTrees(name)
}

// Misspelled returns the scalar function of which a name is a likely typo, or "".
func (Scope) Misspelled(name string) string { return misspelled(name, true) }

// MakesVariant reports whether an expression of type variant asks for one, as parse_json does. Any other stands for a
// value whose type is not declared.
func MakesVariant(e *expr.Expr) bool {
	if e.Op == "fn:try_with" || e.Op == "lambda" {
		return MakesVariant(e.Args[len(e.Args)-1])
	}
	return e.Externals() == nil && strings.Contains(e.Op, "variant") || strings.HasSuffix(e.Op, "parse_json")
}

func (b *binder) isUntyped(v value) bool {
	return b.records != nil && v.t.IsVariant() && !MakesVariant(v.e)
}

func (b *binder) holdsUntyped(v value) bool {
	return b.isUntyped(v) || b.records != nil && v.t.Elem != nil && v.t.Elem.IsVariant() && v.e.Op != "fn:make_array"
}

// mixed is the state of a binder that chooses between a static and a dynamic form for each operation.
type mixed struct {
	functions expr.Functions
	bound     map[boundKey]boundNode // so that trying both forms binds the operands once
}

type boundKey struct {
	x          syntax.Expr
	by         *binder
	variable   *variable // the innermost
	parameters int
}

type boundNode struct {
	v   value
	err error
}

func (b *binder) keyOf(x syntax.Expr) boundKey {
	key := boundKey{x: x, by: b, parameters: b.parameters}
	if n := len(b.variables); n > 0 {
		key.variable = &b.variables[n-1]
	}
	return key
}

// attempt returns the mistake at which a step stops, and leaves the binder as it was.
func (b *binder) attempt(step func() value) (v value, err error) {
	before, operands := *b, len(*b.operands)
	defer func() { *b, *b.operands = before, (*b.operands)[:operands] }()
	defer catch(&err)
	return step(), nil
}

func (b *binder) bindMixed(x syntax.Expr) value {
	node, ok := b.mixed.bound[b.keyOf(x)]
	if !ok {
		node.v, node.err = b.attempt(func() value { return b.chooseForm(x) })
		node.v.at = x
		b.mixed.bound[b.keyOf(x)] = node
	}
	if node.err != nil {
		panic(node.err)
	}
	*b.operands = append(*b.operands, node.v)
	return node.v
}

// operationName returns the function or the operator of a node.
func operationName(x syntax.Expr) string {
	switch x := x.(type) {
	case *syntax.Call:
		return strings.ToLower(x.Name.String())
	case *syntax.Binary:
		if comparisons[x.Op] != "" {
			return "="
		}
		return strings.ToLower(x.Op)
	case *syntax.Unary:
		return x.Op
	case *syntax.In, *syntax.Between:
		return "="
	case *syntax.Field, *syntax.Index:
		return "[]"
	}
	return ""
}

// How operations take a field without a declared type, if not as their signatures say.
var (
	takenDynamically = slices.Concat(nestedVariants, strings.Fields(`= + - * / % [] abs array_contains array_join
		array_max array_min array_position array_size cardinality ceil ceiling concat_ws element_at floor greatest hex least
		map_contains_key mod nullif round size to_json try_element_at`))
	takenAsSets     = strings.Fields("array_union array_intersect array_except arrays_overlap")
	takenAsIntegers = strings.Fields("div pmod")
	takenAsDoubles  = strings.Fields("try_add try_subtract try_multiply try_divide try_mod nullifzero")
	takenAsStrings  = strings.Fields(`|| concat reverse hash xxhash64 split regexp_extract_all format_string printf
		to_date to_timestamp unix_timestamp`)
)

func (b *binder) chooseForm(x syntax.Expr) value {
	if v, ok := b.recordValue(x); ok {
		return v
	}
	name, operands := operationName(x), b.operandsOf(x)
	if f := b.declared[name]; f != nil && f.External() == nil {
		return b.dynamicNode(x, operands)
	}
	b.convertUntyped(operands, b.takenAs(name, operands))
	static := func() value { return b.bindStatic(x) }
	dynamic := func() value { return b.dynamicOrNull(x, operands) }
	forms := []func() value{static}
	switch untyped := slices.ContainsFunc(operands, b.holdsUntyped); {
	case untyped && slices.Contains(takenDynamically, name):
		forms = []func() value{dynamic, static}
	case !b.InUTC() && slices.ContainsFunc(operands, func(v value) bool { return isTimestamp(v.t) }):
	case untyped || b.dynamic != noKernels || name == "to_json": // a flow can write any value as JSON
		forms = append(forms, dynamic)
	}
	v, refusal := b.attempt(forms[0])
	if refusal != nil && len(forms) > 1 {
		if v, err := b.attempt(forms[1]); err == nil {
			return v
		}
	}
	if refusal != nil {
		panic(refusal)
	}
	return v
}

// recordValue binds a parameter, a field or optional(field).
func (b *binder) recordValue(x syntax.Expr) (v value, ok bool) {
	if b.records == nil {
		return v, false
	}
	switch x := x.(type) {
	case *syntax.Param:
		given, ok := b.records.Parameters[x.Name]
		return parameterValue(given), ok
	case *syntax.Column:
		v = b.bindStatic(x)
		v.e.Maybe = false
		return v, true
	case *syntax.Call:
		if operationName(x) != "optional" {
			break
		}
		if len(x.Args) == 1 {
			if field, ok := x.Args[0].(*syntax.Variable); ok {
				return b.bind(field), true
			}
		}
		e, err := b.dynamicTree(x, nil)
		b.check(x, expr.WrongArguments, err)
		return value{e: e, t: e.Type(), size: 1, varies: true}, true
	}
	return v, false
}

// parameterValue gives a value the type that its literal has.
func parameterValue(x column.Scalar) value {
	switch x.Kind {
	case column.IntScalar:
		return integerLiteral(x.Int)
	case column.DecimalScalar:
		return literal(x).as(column.DecimalOf(max(len(x.Decimal.Abs().Text(0)), x.Scale), x.Scale))
	}
	return literal(x)
}

// operandsOf returns those operands of a node that have values by themselves, which a lambda or a unit has not.
func (b *binder) operandsOf(x syntax.Expr) (operands []value) {
	if _, ok := x.(*syntax.Lambda); ok {
		return nil
	}
	syntax.Walk(x, func(n syntax.Node) bool {
		operand, ok := n.(syntax.Expr)
		if !ok || operand == x {
			return true
		}
		if v, err := b.attempt(func() value { return b.bind(operand) }); err == nil {
			operands = append(operands, v)
		}
		return false
	})
	return operands
}

// takenAs returns the type to which an operation converts its untyped operands first, or nil.
func (b *binder) takenAs(name string, operands []value) *column.Type {
	for _, v := range operands {
		switch {
		case isMoment(v.t) && slices.Contains([]string{"=", "greatest", "least", "nullif"}, name),
			isTimestamp(v.t) && name == "-":
			return v.t
		case v.t.IsInterval() && (name == "+" || name == "-"):
			return timestamp
		case v.t.Kind == column.KindList && (name == "||" || name == "concat"):
			return column.ListOf(variant)
		case v.t.Kind == column.KindList && isPrimitive(v.t.Elem) && slices.Contains(takenAsSets, name):
			return column.ListOf(cmp.Or(b.promoted(v.t.Elem), v.t.Elem))
		}
	}
	switch {
	case b.declared[name] != nil:
	case name == "flatten":
		return column.ListOf(column.ListOf(variant))
	case slices.Contains(takenAsIntegers, name):
		return bigint
	case slices.Contains(takenAsDoubles, name):
		return double
	case slices.Contains(takenAsStrings, name):
		return text
	}
	return nil
}

// convertUntyped gives the untyped among some operands a type, which they also have when they are bound again.
func (b *binder) convertUntyped(operands []value, t *column.Type) {
	for i, v := range operands {
		if t != nil && b.isUntyped(v) {
			operands[i] = b.untypedAs(v, t)
			operands[i].at = v.at
			b.mixed.bound[b.keyOf(v.at.(syntax.Expr))] = boundNode{v: operands[i]}
		}
	}
}

// dynamicNode returns the dynamic form of one operation. It is a variant if its type depends on the record.
func (b *binder) dynamicNode(x syntax.Expr, operands []value) value {
	given := map[syntax.Node]*expr.Expr{}
	for _, v := range operands {
		given[v.at] = v.e
	}
	e, err := b.dynamicTree(x, func(part syntax.Expr) *expr.Expr {
		if part == x || given[part] != nil {
			return given[part]
		}
		return b.bind(part).e
	})
	b.check(x, TypeMismatch, err)
	untyped := slices.ContainsFunc(operands, b.isUntyped)
	if e.Type() == nil && !untyped || !untyped && b.declared[operationName(x)] == nil && b.operationFails(e) {
		b.fail(x, TypeMismatch, "the operands of %.80s have no common type: cast them", syntax.Print(x, syntax.Spark))
	}
	v := made(e, e.Type(), operands)
	v.varies, v.size = !isConstantTree(e), treeSize(e)
	if v.size > maxOperations {
		b.fail(x, syntax.TooDeep, "the expression has more than %d operations: split it", maxOperations)
	}
	if v.t == nil || untyped && len(e.Op) == 1 && (isNumber(v.t) || isDate(v.t)) { // 2 * price need not be an integer
		v.e, v.t = expr.CastTo(e, variant), variant
	}
	return v
}

func treeSize(e *expr.Expr) int {
	size := 1
	for _, a := range e.Args {
		size += treeSize(a)
	}
	return size
}

// dynamicOrNull is dynamicNode, which outside of ANSI mode is null where it fails.
func (b *binder) dynamicOrNull(x syntax.Expr, operands []value) value {
	v := b.dynamicNode(x, operands)
	if !b.NonANSI || v.e.Op == "col" || len(operands) == 0 {
		return v
	}
	return b.orNull(func(operands []value) value { return b.dynamicNode(x, operands) }, operands...)
}

// untypedArgument prepares a field without a declared type for a parameter. Any other value stays.
func (b *binder) untypedArgument(v value, p parameterType) value {
	switch {
	case !b.isUntyped(v) || p.accepts(v.t):
		return v
	case p.word == "vector":
		return b.untypedAs(v, p.null)
	case p.null.Kind == column.KindList:
		return cast(v, column.ListOf(variant))
	case p.null.Kind == column.KindMap:
		return cast(v, column.MapOf(text, variant))
	}
	return b.fieldText(v)
}

// untypedAs is the implicit cast of a field without a declared type. Unlike CAST, it cuts off no fraction.
func (b *binder) untypedAs(v value, t *column.Type) value {
	if t.Kind == column.KindList && t.Elem.Primitive() {
		return b.each(cast(v, column.ListOf(variant)), func(element value) value { return b.untypedAs(element, t.Elem) })
	}
	if !t.Primitive() {
		return cast(v, t)
	}
	return b.cast(b.fieldText(v), t, false)
}

// castUntyped is CAST of a field without a declared type, or of an array or a map of such.
func (b *binder) castUntyped(v value, t *column.Type, try bool) value {
	switch {
	case b.isUntyped(v) && (isMoment(t) || isBoolean(t)):
		return b.cast(b.fieldText(v), t, try)
	case (try || b.NonANSI) && !v.t.Equal(t):
		return made(expr.TryCastTo(v.e, t), t, []value{v})
	}
	return cast(v, t)
}

// commonWithUntyped returns the common type of a field without a declared type and another value, or nil if neither is
// such a field. No numeric type holds all the numbers of JSON, so those stay untyped.
func (b *binder) commonWithUntyped(x, y *column.Type) *column.Type {
	if y.IsVariant() {
		x, y = y, x
	}
	switch {
	case b.records == nil || !x.IsVariant():
		return nil
	case isText(y) || isBoolean(y) || isMoment(y):
		return y
	}
	return x
}

// fieldText returns the text of a field, and refuses an array or an object. A timestamp has its offset.
func (b *binder) fieldText(v value) value {
	zone := b.Location()
	return applyUnstored("field_text", ofScalars("x", text, func(a []column.Scalar) (column.Scalar, error) {
		if a[0].Kind == column.TimeScalar && zone != time.UTC {
			return column.TextOf(time.UnixMicro(a[0].Int).In(zone).Format("2006-01-02 15:04:05.999999-07:00")), nil
		}
		return column.TextOf(a[0].Text()), nil
	}), text, v)
}

// applyUnstored is apply for a kernel that no stored plan can call.
func applyUnstored(name string, k kernel, t *column.Type, args ...value) value {
	e, err := expr.Functions{name: k(name)}.Call(name, exprsOf(args)...)
	if err != nil {
		panic(err)
	}
	return made(e, nil, args).as(t)
}
