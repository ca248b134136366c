package from

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file reads the values of properties that may use the Expression Language.

var (
	stringLiteral = regexp.MustCompile(`^'((?s:[^'\\]|\\.)*)'$`)
	escapeText    = strings.NewReplacer(`\`, `\\`, `'`, `\'`, "${", `$\{`) // a flow would take ${ for a parameter
	unescapeText  = strings.NewReplacer(`\\`, `\`, `\'`, `'`, `\{`, "{")

	column    = regexp.MustCompile(`^\w+$`)
	attribute = regexp.MustCompile(`^(?:coalesce\()?cast\((?:optional\()?([^()]+)\)? as string\)(?:, ''\))?$`)
	neverNull = regexp.MustCompile(`(?s)^(?:'|concat_ws\(|nifi_el|coalesce\(.*, ''\)$)`)

	errResponseType = errors.New("NiFi takes it from a response, so set it with UpdateAttribute")
)

// sqlText returns the expression for a text.
func sqlText(text string) string { return "'" + escapeText.Replace(text) + "'" }

// fixedText is the inverse of sqlText.
func fixedText(expression string) (text string, ok bool) {
	m := stringLiteral.FindStringSubmatch(expression)
	if m == nil {
		return "", false
	}
	return unescapeText.Replace(m[1]), true
}

// fieldOf returns the field whose value an expression is, else the expression.
func fieldOf(e string) string {
	if m := attribute.FindStringSubmatch(e); m != nil {
		return m[1]
	}
	return e
}

// concatText returns the expression that concatenates others as NiFi does, where null is an empty text.
func concatText(parts ...string) string {
	if len(parts) == 1 && neverNull.MatchString(parts[0]) {
		return parts[0]
	}
	const most = 60 // arguments of concat_ws
	if len(parts) > most {
		return concatText(concatText(parts[:len(parts)/2]...), concatText(parts[len(parts)/2:]...))
	}
	var all strings.Builder
	for _, part := range parts {
		text, ok := fixedText(part)
		if !ok {
			return "concat_ws('', " + strings.Join(parts, ", ") + ")"
		}
		all.WriteString(text)
	}
	return sqlText(all.String())
}

// attribute returns the expression of an attribute. One that no processor has set is not taken for null, because NiFi
// may find it among those of the source, or in its environment.
func (w *way) attribute(name string) (string, error) {
	value, ok := w.attributes[name]
	switch {
	case ok && len(value) > maxExpressionBytes:
		return "", errLongExpression
	case ok:
		return value, nil
	case w.left[name] != nil:
		return "", fmt.Errorf("the attribute %s has no counterpart: %w", name, w.left[name])
	case w.opaque:
		return sqlName(name), nil // what replaces the placeholder has to make this column
	case w.whole && name == "filename":
		return "name", nil
	case w.whole && name == "fileSize":
		return "cast(size as string)", nil
	}
	return "", fmt.Errorf("there is no attribute %s here: set it with EvaluateJsonPath or UpdateAttribute", name)
}

// template translates the text of a property part by part.
func (n *nifi) template(p *processor, name, text string, w *way) []textPart {
	x := language{text, w, p}
	parts, err := x.parts()
	forks := func(x *processor) bool { return len(x.successors()) > 1 }
	if w.forked && slices.ContainsFunc(valuesOf(parts), isVolatile) && slices.ContainsFunc(p.downstream((*processor).successors), forks) {
		err = errors.New("it reads the clock or is random between two forks, so each sink would get another value: give its branch a flow of its own")
	}
	if err != nil {
		p.fault(name, "%v", err)
	}
	return parts
}

// textValue translates the text of a property into an expression that is a string, and never null.
func (n *nifi) textValue(p *processor, name, text string, w *way) string {
	return concatText(valuesOf(n.template(p, name, text, w))...)
}

// fixedValue evaluates the text of a property, which may use the attributes that all FlowFiles of a way share.
func (p *processor) fixedValue(w *way, name, text string) string {
	x := language{text, w, p}
	expression, err := x.all()
	value, ok := fixedText(expression)
	if err != nil || !ok {
		p.fault(name, "%s uses the Expression Language, and a flow needs a fixed value here", text)
	}
	return strings.TrimSpace(value)
}

// fixed is fixedValue for a whole property with a default.
func (p *processor) fixed(w *way, def string, names ...string) string {
	return p.fixedValue(w, p.has(names...), p.text(def, names...))
}

// required is fixed for a property without which NiFi would not start the processor.
func (p *processor) required(w *way, names ...string) string {
	if strings.TrimSpace(p.text("", names...)) == "" {
		p.fault(p.has(names...), "it is missing")
	}
	return p.fixed(w, "", names...)
}

// expression returns a property that is a regular expression.
func (p *processor) expression(def string, names ...string) string {
	text := p.text(def, names...)
	if strings.Contains(text, "${") {
		p.word(names...) // refuses it
	} else if err := expressed(text); err != nil {
		p.fault(p.has(names...), "%v", err)
	}
	return text
}

// count returns a property that is a positive number.
func (p *processor) count(def int, names ...string) int {
	count, err := strconv.Atoi(strings.TrimSpace(p.text(strconv.Itoa(def), names...)))
	if err != nil || count < 1 {
		p.fault(p.has(names...), "want a positive number")
	}
	return count
}
