package expr

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// The codes of the *syntax.Error that Parse, Bind, TypeOf and Compile return, beside those of the parser. Its Name is
// that of the function, parameter, column or type.
const (
	UnknownFunction  syntax.Code = "unknown_function"
	WrongArguments   syntax.Code = "wrong_arguments"
	MissingParameter syntax.Code = "missing_parameter"
	UnknownColumn    syntax.Code = "unknown_column"
	UnknownType      syntax.Code = "unknown_type"
	BadLiteral       syntax.Code = "bad_literal"
	Unsupported      syntax.Code = "unsupported" // valid SQL that expressions cannot compute
)

func errorAt(code syntax.Code, pos int, name, format string, args ...any) error {
	return fmt.Errorf("deltalake: %w", &syntax.Error{Code: code, Pos: pos, Name: name, Message: fmt.Sprintf(format, args...)})
}

// Binary applies an operator to two operands.
func Binary(op string, a, b *Expr) *Expr { return &Expr{Op: op, Args: []*Expr{a, b}, Pos: a.Pos} }

func unary(op string, a *Expr) *Expr { return &Expr{Op: op, Args: []*Expr{a}, Pos: a.Pos} }

func negateIf(not bool, e *Expr) *Expr {
	if not {
		return unary("not", e)
	}
	return e
}

// Bind makes an expression of a syntax tree, with Spark's meaning and calls of these functions. Its Text is the tree
// in Spark's dialect. Columns are resolved later, by Compile or Expr.Bind. Errors wrap a *syntax.Error.
func (f Functions) Bind(x syntax.Expr) (*Expr, error) {
	e, err := (&binder{functions: f}).expr(x)
	if err != nil {
		return nil, err
	}
	e.Text = syntax.Print(x, syntax.Spark)
	return e, nil
}

// BindWith is Bind for a binder with rules of its own. part, which may be nil, is asked for each node before its
// operands, and returns the node's expression, or nil to have it converted here. The result has no Text.
func (f Functions) BindWith(x syntax.Expr, part func(syntax.Expr) *Expr) (*Expr, error) {
	return (&binder{functions: f, part: part}).expr(x)
}

// maxRepeated bounds the operations that IN, BETWEEN and CASE add by using an operand several times, which grow
// exponentially when those nest.
const maxRepeated = 1 << 22

type binder struct {
	functions Functions
	part      func(syntax.Expr) *Expr // see BindWith
	portable  bool                    // the text is stored in a table, so casts must be written as every reader of it knows them
	size      int                     // operations so far, with repetitions
	repeated  int
}

func (b *binder) expr(x syntax.Expr) (*Expr, error) {
	b.size++
	if b.part != nil {
		if e := b.part(x); e != nil {
			return e, nil
		}
	}
	e, err := b.convert(x)
	if err != nil {
		return nil, err
	}
	e.Pos = x.Pos().From
	return e, nil
}

func (b *binder) all(xs ...syntax.Expr) ([]*Expr, error) {
	args := make([]*Expr, len(xs))
	for i, x := range xs {
		e, err := b.expr(x)
		if err != nil {
			return nil, err
		}
		args[i] = e
	}
	return args, nil
}

// shared binds an operand that is used several times.
func (b *binder) shared(x syntax.Expr, times int) (*Expr, error) {
	before := b.size
	e, err := b.expr(x)
	more := (b.size - before) * (times - 1)
	b.size += more
	b.repeated += more
	if err == nil && b.repeated > maxRepeated {
		return nil, errorAt(syntax.TooDeep, x.Pos().From, "", "IN, BETWEEN and CASE repeat their operands into more than %d operations: split the expression", maxRepeated)
	}
	return e, err
}

func unsupported(x syntax.Expr) error {
	return errorAt(Unsupported, x.Pos().From, "", "%.80s is not supported in expressions", syntax.Print(x, syntax.Spark))
}

func (b *binder) convert(x syntax.Expr) (*Expr, error) {
	switch x := x.(type) {
	case *syntax.Literal:
		return bindLiteral(x)
	case *syntax.TypedLiteral:
		return bindTypedLiteral(x)
	case *syntax.Param:
		if x.Name == "" {
			return nil, errorAt(Unsupported, x.From, "", "a parameter needs a name, as in :day")
		}
		return &Expr{Op: "param", Name: []string{x.Name}}, nil
	case *syntax.Interval:
		return bindInterval(x)
	case *syntax.Column:
		return &Expr{Op: "col", Name: x.Name.Parts()}, nil
	case *syntax.Field:
		return b.member(x.X, &syntax.Literal{Span: x.Span, Kind: syntax.String, Value: x.Name.Name}, x.Name.Name)
	case *syntax.Index:
		n, ok := x.Index.(*syntax.Literal)
		if ok && n.Kind == syntax.Number && strings.Trim(n.Value, "0123456789") == "" {
			return b.member(x.X, n, "["+n.Value+"]")
		}
		return b.member(x.X, x.Index, "")
	case *syntax.Unary:
		return b.unary(x)
	case *syntax.Binary:
		return b.binary(x)
	case *syntax.Is:
		if strings.HasPrefix(x.What, "JSON") {
			return nil, unsupported(x)
		}
		e, err := b.expr(x.X)
		if err != nil {
			return nil, err
		}
		if x.What == "TRUE" || x.What == "FALSE" {
			return negateIf(x.Not, Binary("<=>", e, &Expr{Op: "lit", Val: column.BoolOf(x.What == "TRUE"), Pos: e.Pos})), nil
		}
		return negateIf(x.Not, unary("isnull", e)), nil
	case *syntax.Like:
		if x.Op != "LIKE" || x.Escape != nil {
			return nil, unsupported(x)
		}
		args, err := b.all(x.X, x.Pattern)
		if err != nil {
			return nil, err
		}
		return negateIf(x.Not, Binary("like", args[0], args[1])), nil
	case *syntax.Between:
		tests, err := b.comparisons(x.X, x.Low, x.High)
		if err != nil {
			return nil, err
		}
		tests[0].Op, tests[1].Op = ">=", "<="
		return negateIf(x.Not, Binary("and", tests[0], tests[1])), nil
	case *syntax.In:
		return b.in(x)
	case *syntax.Case:
		return b.caseWhen(x)
	case *syntax.Cast:
		return b.cast(x)
	case *syntax.Call:
		return b.call(x)
	case *syntax.Raw:
		if x.Err != nil {
			return nil, fmt.Errorf("deltalake: %w", x.Err)
		}
	}
	return nil, unsupported(x)
}

func bindLiteral(x *syntax.Literal) (*Expr, error) {
	e := &Expr{Op: "lit", quoted: x.DoubleQuoted}
	switch x.Kind {
	case syntax.Null:
	case syntax.Bool:
		e.Val = column.BoolOf(x.Value == "TRUE")
	case syntax.String:
		e.Val = column.TextOf(x.Value)
	case syntax.Number:
		v, ok := column.NumberOf(strings.ReplaceAll(strings.TrimRight(x.Value, "LlSsYyDdFfBb"), "_", ""))
		if !ok {
			return nil, errorAt(BadLiteral, x.From, "", "%q is not a number", x.Value)
		}
		e.Val = v
	}
	return e, nil
}

func bindTypedLiteral(x *syntax.TypedLiteral) (*Expr, error) {
	var v column.Scalar
	var err error
	switch x.Type.Name {
	case "x":
		raw, err := hex.DecodeString(x.Value)
		if err != nil {
			return nil, errorAt(BadLiteral, x.From, "", "X'%s' is not binary in hexadecimal digits", x.Value)
		}
		v = column.TextOf(string(raw))
	case "date":
		days, bad := column.ParseDate(x.Value)
		v, err = column.Scalar{Kind: column.DateScalar, Int: int64(days)}, bad
	case "timestamp", "timestamp_ntz", "timestamp_ltz", "timestamptz", "timestamp with time zone", "timestamp without time zone":
		v.Kind = column.TimeScalar
		v.Int, err = column.ParseTimestamp(x.Value)
	default:
		return nil, unsupported(x)
	}
	if err != nil {
		return nil, errorAt(BadLiteral, x.From, "", "%s", strings.TrimPrefix(err.Error(), "deltalake: "))
	}
	return &Expr{Op: "lit", Val: v}, nil
}

// member binds a field or a subscript. One that is fixed has a name, and becomes part of the Name of a column.
func (b *binder) member(of, key syntax.Expr, name string) (*Expr, error) {
	args, err := b.all(of, key)
	if err != nil {
		return nil, err
	}
	if args[0].Op == "col" && name != "" && !args[0].Maybe {
		return &Expr{Op: "col", Name: append(slices.Clip(args[0].Name), name)}, nil
	}
	return Binary("index", args[0], args[1]), nil
}

func (b *binder) unary(x *syntax.Unary) (*Expr, error) {
	e, err := b.expr(x.X)
	if err != nil {
		return nil, err
	}
	switch x.Op {
	case "NOT":
		return unary("not", e), nil
	case "+":
		return e, nil
	case "-":
		if v, ok := e.Val.Negate(); ok && e.Op == "lit" {
			return &Expr{Op: "lit", Val: v}, nil
		}
		return unary("neg", e), nil
	}
	return nil, unsupported(x)
}

// binaryOps maps the operators of the syntax tree to Expr.Op.
var binaryOps = map[string]string{
	"AND": "and", "OR": "or", "=": "=", "<>": "!=", "<": "<", "<=": "<=", ">": ">", ">=": ">=",
	"IS NOT DISTINCT FROM": "<=>", "IS DISTINCT FROM": "<=>", "+": "+", "-": "-", "*": "*", "/": "/", "%": "%", "||": "||",
}

func (b *binder) binary(x *syntax.Binary) (*Expr, error) {
	op, ok := binaryOps[x.Op]
	if !ok {
		return nil, errorAt(Unsupported, x.Left.Pos().To, x.Op, "the operator %s is not supported in expressions", x.Op)
	}
	args, err := b.all(x.Left, x.Right)
	if err != nil {
		return nil, err
	}
	return negateIf(x.Op == "IS DISTINCT FROM", Binary(op, args[0], args[1])), nil
}

// comparisons returns x = value for each value.
func (b *binder) comparisons(x syntax.Expr, values ...syntax.Expr) ([]*Expr, error) {
	e, err := b.shared(x, len(values))
	if err != nil {
		return nil, err
	}
	tests, err := b.all(values...)
	for i, v := range tests {
		tests[i] = Binary("=", e, v)
	}
	return tests, err
}

func (b *binder) in(x *syntax.In) (*Expr, error) {
	if len(x.List) == 0 {
		return nil, unsupported(x)
	}
	tests, err := b.comparisons(x.X, x.List...)
	if err != nil {
		return nil, err
	}
	e := tests[0]
	for _, test := range tests[1:] {
		e = Binary("or", e, test)
	}
	return negateIf(x.Not, e), nil
}

// caseWhen makes the arguments of "case": pairs of a condition and a value, and then the value of ELSE.
func (b *binder) caseWhen(x *syntax.Case) (*Expr, error) {
	var operand *Expr
	if x.Operand != nil {
		var err error
		if operand, err = b.shared(x.Operand, len(x.Whens)); err != nil {
			return nil, err
		}
	}
	e := &Expr{Op: "case"}
	for _, w := range x.Whens {
		pair, err := b.all(w.If, w.Then)
		if err != nil {
			return nil, err
		}
		if operand != nil {
			pair[0] = Binary("=", operand, pair[0])
		}
		e.Args = append(e.Args, pair...)
	}
	otherwise := x.Else
	if otherwise == nil {
		otherwise = &syntax.Literal{Span: x.Span}
	}
	rest, err := b.expr(otherwise)
	e.Args = append(e.Args, rest)
	return e, err
}

func (b *binder) cast(x *syntax.Cast) (*Expr, error) {
	if x.Try {
		return nil, unsupported(x)
	}
	if x.Shorthand && b.portable {
		return nil, errorAt(Unsupported, x.X.Pos().To, "::", `"::" is not supported here: write CAST(value AS type)`)
	}
	e, err := b.expr(x.X)
	if err != nil {
		return nil, err
	}
	t, err := TypeOf(x.Type)
	if err != nil {
		return nil, err
	}
	_, foreign := foreignTypes[x.Type.Name]
	if t.Kind == column.KindString && x.Type.Args != nil || foreign && b.portable {
		name := syntax.Print(x.Type, syntax.Spark)
		return nil, errorAt(UnknownType, x.Type.From, name, "type %q is not supported in CAST", name)
	}
	return &Expr{Op: "cast", Args: []*Expr{e}, typ: t}, nil
}

// call binds a call. Forms that do not need all of their arguments become CASE and tests for null.
func (b *binder) call(x *syntax.Call) (*Expr, error) {
	name := strings.ToLower(x.Name.String())
	fn := b.functions[name]
	switch name {
	case "isnull", "isnotnull":
		fn = &Function{Least: 1, Most: 1}
	case "if", "nvl2":
		fn = &Function{Least: 3, Most: 3}
	}
	switch at := x.Name[0].From; {
	case fn == nil:
		return nil, errorAt(UnknownFunction, at, name, "function %q is not supported in expressions", name)
	case x.Distinct || x.IgnoreNulls || x.OrderBy != nil || x.WithinGroup != nil || x.Filter != nil || x.Over != nil:
		return nil, unsupported(x)
	case len(x.Args) < fn.Least || len(x.Args) > fn.Most:
		return nil, errorAt(WrongArguments, at, name, "function %q does not take %d arguments", name, len(x.Args))
	}
	args, err := b.all(x.Args...)
	if err != nil {
		return nil, err
	}
	switch name {
	case "isnull", "isnotnull":
		return negateIf(name == "isnotnull", unary("isnull", args[0])), nil
	case "if":
		return &Expr{Op: "case", Args: args}, nil
	case "nvl2":
		return &Expr{Op: "case", Args: []*Expr{unary("isnull", args[0]), args[2], args[1]}}, nil
	}
	return &Expr{Op: "fn:" + name, Args: args, fn: fn}, nil
}
