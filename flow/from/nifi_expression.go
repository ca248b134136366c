package from

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	nififunctions "github.com/weirstream/weir/flow/nifi"
	"github.com/weirstream/weir/flow/nifi/el"
)

// An expression of NiFi's becomes a constant if all its attributes are, and else a call of nifi_el. That keeps NiFi's
// rules for types and nulls, which SQL does not have.

// A language translates a text with expressions in it.
type language struct {
	text string
	way  *way
	of   *processor // whose variables it can read, and that gets its notes; it may be nil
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

// parts translates the text part by part. Each is a string or null.
func (x *language) parts() (parts []textPart, err error) {
	template, err := el.Parse(x.text)
	for _, part := range template {
		value, err := x.translate(part)
		if err != nil {
			return nil, err
		}
		parts = append(parts, textPart{value, part.IsExpression()})
	}
	return parts, err
}

// all translates the text into one expression, which is never null.
func (x *language) all() (string, error) {
	parts, err := x.parts()
	return concatText(valuesOf(parts)...), err
}

func (x *language) attribute(name string) (string, error) {
	value, err := x.way.attribute(name)
	if err != nil && x.of != nil && x.way.left[name] == nil {
		if variable, ok := x.of.scope.variables[name]; ok {
			return sqlText(variable), nil
		}
	}
	return value, err
}

func (x *language) translate(part el.Part) (string, error) {
	if len(part.Attributes) == 1 && strings.Trim(part.Text, ` '"`) == part.Attributes[0] {
		return x.attribute(part.Attributes[0])
	}
	x.noteZone(part)
	constants := map[string]string{}
	for _, name := range part.Attributes {
		value, err := x.attribute(name)
		if text, ok := fixedText(value); ok && err == nil {
			constants[name] = text
		}
	}
	if part.Volatile || len(constants) < len(part.Attributes) {
		return x.call("nifi_el", el.Template{part}, sqlText(part.Text))
	}
	text, err := part.Evaluate(constants)
	if part.IsExpression() && len(text) > maxExpressionBytes {
		return "", errLongExpression
	}
	return sqlText(text), err
}

func (x *language) noteZone(part el.Part) {
	if p := x.of; part.LocalTime && p != nil {
		p.n.note(p.at, "%s: dates are in UTC: if NiFi's server has another time zone, add it as the second argument of format and toDate", p.name)
	}
}

var groupAttribute = regexp.MustCompile(`^\$\d+$`) // of Regex Replace

// call returns the call of a function that takes the names and values of a template's attributes after some arguments.
func (x *language) call(function string, template el.Template, arguments ...string) (string, error) {
	seen, size := map[string]bool{}, 0
	for _, part := range template {
		x.noteZone(part)
		x.way.keeps = x.way.keeps || part.MayFail // NiFi does not drop what an expression fails on
		for _, name := range part.Attributes {
			if seen[name] || groupAttribute.MatchString(name) {
				continue
			}
			value, err := x.attribute(name)
			if size += len(value); size > maxExpressionBytes {
				err = errLongExpression
			}
			if err != nil {
				return "", err
			}
			arguments, seen[name] = append(arguments, sqlText(name), value), true
		}
	}
	if slices.ContainsFunc(template, func(part el.Part) bool { return part.Volatile }) {
		function += nififunctions.Volatile
	}
	return sqlCall(function, arguments...), nil
}

func sqlCall(function string, arguments ...string) string {
	return function + "(" + strings.Join(arguments, ", ") + ")"
}

// isVolatile reports whether an expression may have another value each time that it is evaluated.
func isVolatile(expression string) bool {
	return strings.Contains(expression, nififunctions.Volatile+"(")
}

// plainTest matches the conditions that mean the same in SQL.
var plainTest = regexp.MustCompile(`^\$\{([\w.-]+):(equals|contains|startsWith|endsWith)\((?:'([^'\\$]*)'|"([^"\\$]*)"|(0|[1-9]\d{0,17}))\)\}$`)

// condition translates a text that is true or false. The result may be null for false.
func (x *language) condition() (string, error) {
	x.text = strings.TrimSpace(x.text)
	m := plainTest.FindStringSubmatch(x.text)
	if m == nil {
		value, err := x.all()
		return value + " = 'true'", err
	}
	value, err := x.attribute(m[1])
	operand := sqlText(m[3] + m[4] + m[5])
	if m[2] == "equals" {
		return value + " = " + operand, err
	}
	return sqlCall(strings.ToLower(m[2]), value, operand), err
}

// expression translates a property that may use the Expression Language.
func (n *nifi) expression(p *processor, name string, w *way) string {
	return n.textValue(p, name, p.text("", name), w)
}

// condition translates the text of a property that is true or false.
func (n *nifi) condition(p *processor, name, text string, w *way) string {
	x := language{text, w, p}
	condition, err := x.condition()
	if err == nil {
		condition, err = w.evaluateOnce(p, "condition", condition)
	}
	if err != nil {
		p.fault(name, "%s: %v", text, err)
		return "false"
	}
	return condition
}

// evaluateOnce gives a volatile expression a column, so that all its uses for one FlowFile see the same value.
func (w *way) evaluateOnce(p *processor, purpose, value string) (string, error) {
	switch {
	case !isVolatile(value):
		return value, nil
	case !w.addsColumns(p):
		return "", errors.New("NiFi reads the clock or makes a random value once for a FlowFile, and a flow can do so only for one text or JSON record: split the FlowFile first")
	}
	value = w.store(purpose, value)
	w.steps[len(w.steps)-1].once = p
	return value, nil
}

// addsColumns prepares the rows for columns that belong to one FlowFile but not to its content, if that is possible.
func (w *way) addsColumns(p *processor) bool {
	if w.whole || w.grouped != nil || w.text == "" && (w.format != "" || w.insert != "") {
		return false
	}
	if w.text == "" {
		w.jsonText(p)
	}
	return true
}
