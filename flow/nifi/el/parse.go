// Package el evaluates NiFi's Expression Language. Parse refuses the functions and the syntax that it does not
// implement. Times are in UTC unless an expression names a zone. A Template is safe for concurrent use.
package el

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A Template is a text with expressions in it.
type Template []Part

// A Part is plain text, or one expression.
type Part struct {
	Text       string   // of an expression, without ${ and }
	Attributes []string // that it reads
	Volatile   bool     // it reads the clock or makes random values
	MayFail    bool     // it does more than test and compare values
	LocalTime  bool     // in NiFi, it depends on the time zone of the server

	root *node
}

// IsExpression reports whether a part is not plain text.
func (p Part) IsExpression() bool { return p.root != nil }

// A node is a constant, an attribute, or a call whose first argument is its subject.
type node struct {
	constant any
	name     string // of the attribute or the function
	function *function
	args     []*node
}

var tests = strings.Fields("isNull notNull isEmpty equals equalsIgnoreCase in contains startsWith endsWith and or")

const maxNodes = 1000 // of one expression

type parser struct {
	rest  string
	part  *Part
	nodes *int
}

var (
	space      = regexp.MustCompile(`^(?:\s|#(?:[^{\n].*)?\n)*`)
	callStart  = regexp.MustCompile(`^(\w+)\s*\(`)
	plainName  = regexp.MustCompile(`^[^\s$#|{}()\[\],:;/*'"]+`)
	quotedText = regexp.MustCompile(`^(?s:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")`)
	constant   = regexp.MustCompile(`^(?:[-+]?(?:\d*\.\d+(?:[eE][-+]?\d+)?|\d+)|true|false)`)
	// dollarEscape matches $${, and the other texts in which NiFi counts two dollar signs before a brace.
	dollarEscape = regexp.MustCompile(`\$(?:\{(?:'[^']*'|"[^"]*")\})?[\\{}]*\$\{`)
	// Two backslashes become one only after the expressions within a string have been read.
	unquote = strings.NewReplacer(`\\`, `\\`, `\'`, `'`, `\"`, `"`, `\n`, "\n", `\r`, "\r", `\t`, "\t")
)

// Parse compiles the value of a property.
func Parse(text string) (t Template, err error) {
	if found := dollarEscape.FindString(text); found != "" {
		return nil, fmt.Errorf("%s is not supported: write ${literal('$')} for a dollar sign, and name attributes directly", found)
	}
	for text != "" {
		plain, rest, found := strings.Cut(text, "${")
		if plain != "" {
			t = append(t, Part{Text: plain})
		}
		if !found {
			break
		}
		p := parser{rest, new(Part), new(int)}
		root, err := p.expression()
		if err != nil {
			return nil, err
		}
		p.part.root, p.part.Text = root, rest[:len(rest)-len(p.rest)-1]
		t, text = append(t, *p.part), p.rest
	}
	return t, nil
}

func (p *parser) skipSpace() { p.rest = p.rest[len(space.FindString(p.rest)):] }

func (p *parser) take(token *regexp.Regexp) string {
	p.skipSpace()
	text := token.FindString(p.rest)
	p.rest = p.rest[len(text):]
	return text
}

func (p *parser) accept(token string) (ok bool) {
	p.skipSpace()
	p.rest, ok = strings.CutPrefix(p.rest, token)
	return ok
}

func (p *parser) unexpected() error {
	if p.rest == "" {
		return errors.New("the expression is not closed")
	}
	return fmt.Errorf("%.40q is not understood", p.rest)
}

// expression reads what follows ${.
func (p *parser) expression() (*node, error) {
	n, err := p.subject()
	for err == nil && !p.accept("}") {
		if !p.accept(":") {
			return nil, p.unexpected()
		}
		n, err = p.call(methods, n)
	}
	return n, err
}

func (p *parser) subject() (*node, error) {
	if p.skipSpace(); callStart.MatchString(p.rest) {
		return p.call(subjects)
	}
	name := p.take(quotedText)
	if name != "" {
		name = name[1 : len(name)-1]
	} else {
		name = p.take(plainName)
	}
	if name == "" || strings.Contains(name, "${") || strings.Contains(name, `\`) {
		return nil, errors.New("an expression must start with the fixed name of an attribute, or with a function")
	}
	if !slices.Contains(p.part.Attributes, name) {
		p.part.Attributes = append(p.part.Attributes, name)
	}
	return &node{name: name}, p.count()
}

func (p *parser) count() error {
	if *p.nodes++; *p.nodes > maxNodes {
		return fmt.Errorf("an expression can have %d functions and attributes: split it", maxNodes)
	}
	return nil
}

func (p *parser) call(table map[string]*function, subject ...*node) (*node, error) {
	name := strings.TrimRight(p.take(callStart), "( \t\r\n")
	n := &node{name: name, function: table[name], args: subject}
	switch err := p.count(); {
	case err != nil:
		return nil, err
	case name == "":
		return nil, p.unexpected()
	case n.function == nil:
		return nil, fmt.Errorf("the function %s is not supported: compute the value in a set step", name)
	}
	for !p.accept(")") {
		if len(n.args) > len(subject) && !p.accept(",") {
			return nil, p.unexpected()
		}
		arg, err := p.argument()
		if err != nil {
			return nil, err
		}
		n.args = append(n.args, arg)
	}
	f := n.function
	p.part.MayFail = p.part.MayFail || !slices.Contains(tests, name)
	if len(n.args) < len(f.takes)-f.optional || len(n.args) > len(f.takes) && !f.variadic {
		return nil, fmt.Errorf("the function %s is not supported with %d arguments", name, len(n.args)-len(subject))
	}
	if f.check == nil {
		return n, nil
	}
	constants := make(values, len(n.args))
	for i, arg := range n.args {
		constants[i] = arg.constant
	}
	return n, f.check(p.part, constants)
}

func (p *parser) argument() (*node, error) {
	if p.accept("${") {
		return p.expression()
	}
	if text := p.take(quotedText); text != "" {
		if misread(text) {
			return nil, fmt.Errorf("NiFi misreads the escaped quotes in %s: put the other kind of quotes around it", text)
		}
		return p.interpolate(unquote.Replace(text[1 : len(text)-1]))
	}
	switch text := p.take(constant); text {
	case "":
		return nil, p.unexpected()
	case "true", "false":
		return &node{constant: text == "true"}, nil
	default:
		number, err := parseNumber(text)
		return &node{constant: number}, err
	}
}

// misread reports whether NiFi ends a string at the wrong quote. It counts all earlier backslashes, not the adjacent ones.
func misread(quoted string) bool {
	odd := false
	for i := 1; i < len(quoted); i++ {
		if quoted[i] == quoted[0] && (!odd || quoted[i-1] != '\\') {
			return i < len(quoted)-1
		}
		odd = odd != (quoted[i] == '\\')
	}
	return true
}

// interpolate reads a string argument, which may contain expressions.
func (p *parser) interpolate(text string) (*node, error) {
	var parts []*node
	for more := true; more; {
		plain, rest, found := strings.Cut(text, "${")
		if plain != "" || !found {
			parts = append(parts, &node{constant: strings.ReplaceAll(plain, `\\`, `\`)})
		}
		if !found {
			break
		}
		inner := parser{rest, p.part, p.nodes}
		n, err := inner.expression()
		if err != nil {
			return nil, err
		}
		parts = append(parts, &node{name: "toString", function: methods["toString"], args: []*node{n}})
		text, more = inner.rest, inner.rest != ""
	}
	n := parts[0]
	for _, next := range parts[1:] {
		n = &node{name: "append", function: methods["append"], args: []*node{n, next}}
	}
	return n, nil
}
