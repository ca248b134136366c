package from

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var jsonPath = regexp.MustCompile(`^\$((\.\w+|\[\d+\])+)$`)

// jsonPath returns the field that a property names.
func (n *nifi) jsonPath(p *processor, name string, w *way) string {
	text := p.word(name)
	m := jsonPath.FindStringSubmatch(text)
	if m == nil {
		p.fault(name, "%s: want the way to one value, such as $.order.id", text)
		return "null"
	}
	if w.text != "" {
		return w.json() + m[1]
	}
	return strings.TrimPrefix(m[1], ".")
}

var attribute = regexp.MustCompile(`^(?:coalesce\()?cast\((?:optional\()?([^()]+)\)? as string\)(?:, ''\))?$`)

// fieldOf returns the field whose value an expression is, else the expression.
func fieldOf(e string) string {
	if m := attribute.FindStringSubmatch(e); m != nil {
		return m[1]
	}
	return e
}

// expression returns what a property in NiFi's expression language says.
func (n *nifi) expression(p *processor, name string, w *way) string {
	x := language{text: p.text("", name), way: w}
	out, err := x.all()
	if err != nil {
		p.fault(name, "%s: %v", x.text, err)
		return "null"
	}
	return out
}

// A language reads an expression of NiFi's, left to right.
type language struct {
	text string
	at   int
	way  *way
}

// maxExpressionBytes limits a translated expression, in which each attribute is written out wherever it is used.
const maxExpressionBytes = 32 << 10

var errLongExpression = errors.New("the expression would be longer than 32 KiB: compute it in several set steps")

// A textPart is a stretch of plain text, or one ${...}, as an expression.
type textPart struct {
	value     string
	evaluated bool
}

func valuesOf(parts []textPart) (values []string) {
	for _, part := range parts {
		values = append(values, part.value)
	}
	return values
}

// parts reads text with ${...} in it.
func (x *language) parts() (parts []textPart, err error) {
	if strings.Contains(x.text, "$${") {
		return nil, errors.New("the escape $$ cannot be translated")
	}
	for x.at < len(x.text) {
		if plain, _, _ := strings.Cut(x.text[x.at:], "${"); plain != "" {
			parts = append(parts, textPart{value: sqlText(plain)})
			x.at += len(plain)
			continue
		}
		e, err := x.reference()
		if err != nil {
			return nil, err
		}
		parts = append(parts, textPart{e, true})
	}
	return parts, nil
}

// all reads the text as one expression. A single ${...} keeps its type.
func (x *language) all() (string, error) {
	parts, err := x.parts()
	switch {
	case err != nil:
		return "", err
	case len(parts) == 1:
		return parts[0].value, nil
	case slices.ContainsFunc(parts, func(part textPart) bool { return x.way.computed[part.value] }):
		return "", errComputedText
	}
	return concatText(valuesOf(parts)...), nil
}

var (
	subject  = regexp.MustCompile(`^\s*(?:'([^']*)'|"([^"]*)"|([\w.-]+))\s*`)
	function = regexp.MustCompile(`^:\s*(\w+)\s*\(`)
)

// reference reads ${name:function(arguments):...}.
func (x *language) reference() (string, error) {
	x.at += len("${")
	m := subject.FindStringSubmatch(x.text[x.at:])
	if m == nil {
		return "", errors.New("only attributes and their functions are to be had")
	}
	x.at += len(m[0])
	name := m[1] + m[2] + m[3]
	if strings.HasPrefix(x.text[x.at:], "(") {
		return "", fmt.Errorf("the function %s is not to be had", name)
	}
	value, err := x.way.attribute(name)
	if err != nil {
		return "", err
	}
	for {
		if len(value) > maxExpressionBytes {
			return "", errLongExpression
		}
		x.at = len(x.text) - len(strings.TrimLeft(x.text[x.at:], " \t\r\n"))
		if strings.HasPrefix(x.text[x.at:], "}") {
			x.at++
			return value, nil
		}
		f := function.FindStringSubmatch(x.text[x.at:])
		if f == nil {
			return "", fmt.Errorf("%q is not understood", x.text[x.at:])
		}
		x.at += len(f[0])
		args, err := x.arguments()
		if err == nil {
			value, err = x.call(f[1], value, args)
		}
		if err != nil {
			return "", err
		}
	}
}

var argument = regexp.MustCompile(`^(?:'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)"|(-?[\d.]+|true|false))`)

func (x *language) arguments() (args []string, err error) {
	for {
		x.at += len(x.text[x.at:]) - len(strings.TrimLeft(x.text[x.at:], " ,\t\n"))
		rest := x.text[x.at:]
		if strings.HasPrefix(rest, ")") {
			x.at++
			return args, nil
		}
		if strings.HasPrefix(rest, "${") {
			a, err := x.reference()
			if err != nil {
				return nil, err
			}
			args = append(args, a)
			continue
		}
		m := argument.FindStringSubmatch(rest)
		if m == nil {
			return nil, fmt.Errorf("%q is not understood", rest)
		}
		x.at += len(m[0])
		if strings.Contains(m[0], "${") {
			return nil, errors.New("an expression within quotes cannot be translated: remove the quotes around it")
		}
		if m[3] != "" {
			args = append(args, m[3])
		} else {
			args = append(args, literal(strings.NewReplacer(`\\`, `\`, `\'`, `'`, `\"`, `"`, `\n`, "\n", `\r`, "\r", `\t`, "\t").Replace(m[1]+m[2])))
		}
	}
}

// functions are those that there are, with the number of their arguments. %[1]s is what they are called on.
var functions = map[string]struct {
	args int
	text string
}{
	"equals": {1, "%[1]s = %[2]s"}, "equalsIgnoreCase": {1, "lower(%[1]s) = lower(%[2]s)"},
	"gt": {1, "%[1]s > %[2]s"}, "ge": {1, "%[1]s >= %[2]s"}, "lt": {1, "%[1]s < %[2]s"}, "le": {1, "%[1]s <= %[2]s"},
	"isNull": {0, "%[1]s is null"}, "notNull": {0, "%[1]s is not null"}, "isEmpty": {0, "coalesce(trim(%[1]s), '') = ''"},
	"contains": {1, "contains(%[1]s, %[2]s)"}, "startsWith": {1, "startswith(%[1]s, %[2]s)"}, "endsWith": {1, "endswith(%[1]s, %[2]s)"},
	"find": {1, "regexp_like(%[1]s, %[2]s)"}, "matches": {1, "regexp_like(%[1]s, concat('^(?:', %[2]s, ')$'))"},
	"and": {1, "(%[1]s and %[2]s)"}, "or": {1, "(%[1]s or %[2]s)"}, "not": {0, "not coalesce(%[1]s, false)"},
	"toUpper": {0, "upper(%[1]s)"}, "toLower": {0, "lower(%[1]s)"}, "trim": {0, "trim(%[1]s)"}, "length": {0, "length(%[1]s)"},
	"append": {1, "concat_ws('', %[1]s, %[2]s)"}, "prepend": {1, "concat_ws('', %[2]s, %[1]s)"},
	"replace": {2, "replace(%[1]s, %[2]s, %[3]s)"}, "replaceAll": {2, "regexp_replace(%[1]s, %[2]s, %[3]s)"},
	"toNumber": {0, "cast(%[1]s as long)"}, "toDecimal": {0, "%[1]s"}, "toString": {0, "cast(%[1]s as string)"},
	"plus": {1, "(%[1]s + %[2]s)"}, "minus": {1, "(%[1]s - %[2]s)"}, "multiply": {1, "(%[1]s * %[2]s)"}, "divide": {1, "(%[1]s / %[2]s)"}, "mod": {1, "(%[1]s %% %[2]s)"},
	"replaceEmpty": {1, "if(coalesce(trim(%[1]s), '') = '', %[2]s, %[1]s)"},
	"replaceNull":  {1, "coalesce(%[1]s, %[2]s)"}, "ifElse": {2, "if(%[1]s, %[2]s, %[3]s)"},
}

// substrings has the patterns whose group is the result of a function. %s is its argument.
var substrings = map[string]string{
	"substringBefore": `(?s)^(.*?)%s.*`, "substringBeforeLast": `(?s)^(.*)%s.*`, "substringAfter": `(?s)^.*?%s(.*)`, "substringAfterLast": `(?s)^.*%s(.*)`,
}

// numeric are those that are called on numbers; attributes are text.
var numeric = regexp.MustCompile(`^(gt|ge|lt|le|plus|minus|multiply|divide|mod)$`)

var errComputedText = errors.New("the result of arithmetic is used as text, where NiFi writes 2 and a flow 2.0: add :toNumber() before")

// call translates a function, unless it would give another result than in NiFi.
func (x *language) call(name, on string, args []string) (string, error) {
	compares := name == "equals" || name == "in"
	texts := slices.ContainsFunc(args, func(a string) bool { return !digits.MatchString(a) })
	switch {
	case x.way.computed[on] && !numeric.MatchString(name) && name != "toNumber" && name != "toDecimal" && (!compares || texts):
		return "", errComputedText
	case name == "divide" && !strings.HasSuffix(on, " as double)") && (texts || !strings.Contains(strings.Join(args, ""), ".")):
		return "", errors.New("divide cuts off the decimals in NiFi if both numbers are whole: add :toDecimal() before it")
	case len(args) > 0 && (name == "find" || name == "matches" || name == "replaceAll"):
		pattern, ok := fixedText(args[0])
		if !ok {
			return "", fmt.Errorf("the function %s needs a fixed regular expression", name)
		}
		if err := expressed(pattern); err != nil {
			return "", err
		}
	case len(args) == 1 && substrings[name] != "":
		separator, _ := fixedText(args[0])
		if separator == "" {
			return "", fmt.Errorf("the function %s needs a fixed text", name)
		}
		return fmt.Sprintf("regexp_replace(%s, %s, '$1')", concatText(on), sqlText(fmt.Sprintf(substrings[name], regexp.QuoteMeta(separator)))), nil
	case compares && !isNumber.MatchString(on): // NiFi compares a text with the text of a number
		for i, a := range args {
			if digits.MatchString(a) {
				args[i] = literal(a)
			}
		}
	}
	out, err := call(name, on, args)
	if slices.Contains([]string{"plus", "minus", "multiply", "divide", "mod"}, name) {
		x.way.computed[out] = true
	}
	return out, err
}

func call(name, on string, args []string) (string, error) {
	if name == "in" && len(args) > 0 {
		return on + " in (" + strings.Join(args, ", ") + ")", nil
	}
	f, ok := functions[name]
	if !ok || f.args != len(args) {
		return "", fmt.Errorf("the function %s with %d arguments is not to be had", name, len(args))
	}
	if numeric.MatchString(name) {
		on = number64(on, "double")
		for i := range args {
			args[i] = number64(args[i], "double")
		}
	}
	switch name {
	case "toDecimal":
		on = number64(on, "double")
	case "toNumber":
		on = number64(on, "decimal(38,18)") // the cast cuts decimals off
	}
	all := []any{on}
	for _, a := range args {
		all = append(all, a)
	}
	return fmt.Sprintf(f.text, all...), nil
}

var digits = regexp.MustCompile(`^-?[\d.]+$`)

var isNumber = regexp.MustCompile(`^(?:'?(-?[\d.]+)'?|\(.*|length\(.*|cast\(.* as (?:long|double)\))$`)

// number64 makes a number of a text. One that is none is null: comparisons with it are not true, as in NiFi.
func number64(e, typ string) string {
	if m := isNumber.FindStringSubmatch(e); m != nil {
		return cmp.Or(m[1], e)
	}
	return "cast(nullif(regexp_extract(" + e + ", '^ *([-+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][-+]?[0-9]+)?) *$'), '') as " + typ + ")"
}
