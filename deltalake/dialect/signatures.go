package dialect

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
)

// A signature has the parameters of a function.
type signature struct {
	params   []param
	least    int  // arguments
	repeats  bool // the last parameter does
	anyNames bool // named arguments keep their positions, whatever their names are
}

type param struct {
	name      string
	letter    byte   // of parameterTypes
	byDefault string // SQL, or empty
}

// parseSignature reads function.args.
func parseSignature(args string) (s signature) {
	if args == "" {
		return s
	}
	for written := range strings.SplitSeq(args, ", ") {
		if written[0] != '[' {
			s.least++
		}
		written, byDefault, _ := strings.Cut(strings.Trim(written, "[]"), " = ")
		written, s.repeats = strings.CutSuffix(written, "...")
		name, word, _ := strings.Cut(written, " ")
		letter := slices.IndexFunc(parameterTypes[:], func(p parameterType) bool { return p.word == word })
		s.params = append(s.params, param{name, byte(letter), byDefault})
	}
	return s
}

// A parameterType says which values an argument or an operand may have.
type parameterType struct {
	word    string // in signatures
	name    string // in messages
	accepts func(*column.Type) bool
	null    *column.Type // that the literal NULL gets, and that a value of another type is cast to
}

// parameterTypes has them by the letters that the binder uses.
var parameterTypes = [...]parameterType{
	'x': {"any", "any value", func(*column.Type) bool { return true }, column.VoidType()},
	'B': {"boolean", "a BOOLEAN", isBoolean, boolean},
	'i': {"int", "an integer", isInteger, integer},    // other numbers are cast
	'g': {"bigint", "an integer", isInteger, integer}, // likewise, and without ANSI mode to 64 bits
	'S': {"bits", "an integer", isInteger, integer},   // other numbers and strings are cast to INT
	'I': {"integral", "an integer", isInteger, integer},
	'n': {"number", "a number", isNumber, double},
	'N': {"quantity", "a number", func(t *column.Type) bool { return isNumber(t) || t.IsInterval() }, double},
	's': {"string", "a STRING", isText, text},
	'b': {"bytes", "a STRING or BINARY", isBytes, text},
	'd': {"date", "a DATE", isMoment, date},
	't': {"timestamp", "a TIMESTAMP", isMoment, timestamp},
	'a': {"array", "an ARRAY", isKind(column.KindList), texts},
	'm': {"map", "a MAP", isKind(column.KindMap), column.MapOf(text, text)},
	'l': {"collection", "an ARRAY or a MAP", isKind(column.KindList, column.KindMap), texts},
	'r': {"regexp", "a STRING", isText, text},
	'f': {"format", "a STRING", isText, text},
	'z': {"zone", "a STRING", isText, text},
	'p': {"path", "a STRING", isText, text},
	'T': {"text", "a STRING", isText, text}, // Spark casts nothing to it
	'y': {"binary", "a BINARY", isKind(column.KindBinary), binary},
	'v': {"variant", "a VARIANT", (*column.Type).IsVariant, variant},
	'V': {"vector", "an ARRAY<FLOAT>", column.ListOf(float).Equal, column.ListOf(float)},
	'L': {word: "lambda"},
}

func (b *binder) parameter(letter byte) parameterType {
	p := parameterTypes[letter]
	if letter == 't' {
		p.null = b.scope().plainTimestamp()
	}
	return p
}

// argument checks a value against a letter of parameterTypes, and casts it where Spark does.
func (b *binder) argument(of string, v value, letter byte) value {
	p := b.parameter(letter)
	v = b.untypedArgument(v, p)
	switch {
	case letter == 'V': // not even NULL is cast
	case v.t.IsVoid() && p.null.Key != nil:
		return cast(v, column.MapOf(v.t, v.t))
	case v.t.IsVoid() && p.null.Elem != nil:
		return cast(v, column.ListOf(v.t))
	case v.t.IsVoid():
		return cast(v, p.null)
	}
	v = b.coerced(v, letter)
	if !p.accepts(v.t) {
		b.fail(v.at, TypeMismatch, "%s needs %s here, not a value of type %s: cast it", of, p.name, typeName(v.t))
	}
	switch letter { // An invalid constant is found before any row is read.
	case 'r':
		if v.isConstant(func(x column.Scalar) bool { return posixClass().MatchString(x.Str) }) {
			b.fail(v.at, InvalidConstant, `Spark reads a class such as [:alpha:] as a list of characters: write \p{Alpha}`)
		}
		b.tryConstant(v, apply("regexp_like", boolean, textLiteral(""), v))
	case 'f':
		b.tryConstant(v, apply("date_format", text, epoch, v))
	case 'z':
		b.tryConstant(v, apply("from_utc_timestamp", timestamp, epoch, v))
	case 'p':
		b.tryConstant(v, apply("json_exists", boolean, textLiteral(""), v))
	}
	return v
}

func isKind(kinds ...column.Kind) func(*column.Type) bool {
	return func(t *column.Type) bool { return slices.Contains(kinds, t.Kind) && !t.IsVariant() }
}

var posixClass = regex.Lazy(`\[:[a-z]+:\]`)

// tryConstant stops at an argument if a call with it, and with constants for all others, has an error.
func (b *binder) tryConstant(argument, call value) {
	if call.varies {
		return
	}
	if _, err := call.evaluate(); err != nil {
		_, reason, _ := strings.Cut(err.Error(), ": ") // after the name of the function, which the user has not written
		b.fail(argument.at, InvalidConstant, "%s", reason)
	}
}

// positional returns the arguments of a call with each name => value at the position of its parameter.
func (s signature) positional(x *syntax.Call) (args []syntax.Expr, err error) {
	named := false
	for _, arg := range x.Args {
		n, ok := arg.(*syntax.NamedArg)
		switch {
		case !ok && named:
			return nil, fmt.Errorf("an argument of %s without a name follows a named one", x.Name)
		case !ok:
			args = append(args, arg)
			continue
		case s.anyNames:
			args, named = append(args, n.Value), true
			continue
		}
		at := slices.IndexFunc(s.params, func(p param) bool { return strings.EqualFold(p.name, n.Name.Name) })
		args, named = append(args, make([]syntax.Expr, max(at+1-len(args), 0))...), true
		if at < 0 || args[at] != nil {
			return nil, fmt.Errorf("%s has no parameter %s, or gets it twice", x.Name, n.Name.Name)
		}
		args[at] = n.Value
	}
	for i, arg := range args {
		if arg != nil {
			continue
		}
		args[i], err = syntax.ParseExpr(s.params[i].byDefault, syntax.Spark)
		if err != nil {
			return nil, fmt.Errorf("%s needs the argument %s", x.Name, s.params[i].name)
		}
	}
	return args, nil
}
