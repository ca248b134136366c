package flow

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/flow/functions"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/yamlfile"
)

// A shape is what is known of the rows between two steps.
type shape struct {
	schema *column.Schema
	origin *origin         // the records may have more fields; nil: these are all
	loose  map[string]bool // columns that hold whatever the JSON had
	inside bool            // names are those of members of the one column
	lost   bool            // after a fault nothing is known; what follows is still read
}

// An origin is what the steps of a flow want of the records of a source.
type origin struct {
	extra []column.Field  // fields without a type that expressions name
	spare map[string]bool // fields that a record may lack
	rest  bool            // all others
	whole bool            // the record as one value
}

// ask wants a field that nobody declared.
func (o *origin) ask(name string, spare bool) {
	if !slices.ContainsFunc(o.extra, func(f column.Field) bool { return f.Name == name }) {
		o.extra = append(o.extra, anything(name))
		o.spare[name] = spare
	}
}

// also wants a field that another source declares, and that may be missing.
func (o *origin) also(f column.Field) {
	if column.FieldIndex(o.extra, f.Name) < 0 {
		o.extra = append(o.extra, f)
		o.spare[f.Name] = true
	}
}

// anything is the type of a field that nobody declared.
func anything(name string) column.Field {
	return column.Field{Name: name, Type: column.VariantType(), Nullable: true}
}

// A term is an expression, ready to be computed over batches of a shape.
type term struct {
	prog  *expr.Program
	need  []bool       // columns that it reads
	typ   *column.Type // nil: it depends on the row
	loose bool

	col   int           // it is this column, or what lies within; -1: it is computed
	into  []column.Step // within the column
	maybe bool          // or null, where it leads nowhere
}

var (
	exprPlace   = regexp.MustCompile(`^expression .*?: (.*) at character (\d+)$`)
	noFunction  = regexp.MustCompile(`^function "(.*)" is not supported`)
	noParameter = regexp.MustCompile(`^parameter :(.*) has no value`)
)

// expression compiles the text of a scalar; nil after a fault, or when it is to be tried again.
func (c *compiler) expression(n *yaml.Node, in *shape) *term {
	if n.Kind != yaml.ScalarNode || n.Value == "" {
		c.at(n, "want an expression, such as price > 0")
		return nil
	}
	if i := strings.Index(n.Value, "${"); i >= 0 {
		c.within(n, i, "an expression names a parameter as :name")
		return nil
	}
	e, err := functions.All.Parse(n.Value)
	if err != nil {
		c.expressionFault(n, err)
		return nil
	}
	if in.lost {
		return nil
	}
	faults, again := len(c.All), c.again
	c.again = false
	e = c.resolve(n, e.With(c.values), in, false)
	asked := c.again
	c.again = c.again || again
	if asked || len(c.All) > faults {
		return nil
	}
	t := &term{col: -1, need: make([]bool, len(in.schema.Fields))}
	if t.prog, err = e.Compile(in.schema, expr.ANSI); err != nil {
		c.expressionFault(n, err)
		return nil
	}
	names := map[string]bool{}
	e.Columns(names)
	for i, f := range in.schema.Fields {
		t.need[i] = names[strings.ToLower(f.Name)]
	}
	if t.typ = t.prog.Type(); t.typ != nil && t.typ.IsVoid() {
		t.typ = nil
	}
	if e.Op == "col" {
		t.col, t.maybe = in.schema.Index(e.Name[0]), e.Maybe
		f := in.schema.Fields[t.col]
		t.loose = in.loose[f.Name] || len(e.Name) > 1
		for _, name := range e.Name[1:] {
			if i, err := strconv.Atoi(strings.Trim(name, "[]")); err == nil && name[0] == '[' {
				t.into = append(t.into, column.Step{Index: i})
			} else {
				t.into = append(t.into, column.Step{Name: name})
			}
		}
	} else if t.typ != nil && t.typ.IsVariant() {
		t.loose = e.Op != "fn:parse_json" // who calls that wants what JSON has
	}
	return t
}

// resolve finds the columns that an expression names, or asks the source for them.
func (c *compiler) resolve(n *yaml.Node, e *expr.Expr, in *shape, maybe bool) *expr.Expr {
	if e.Op == "fn:optional" {
		if e.Args[0].Op != "col" {
			c.at(n, "optional(...) takes the name of a field")
		}
		return c.resolve(n, e.Args[0], in, true)
	}
	if name, ok := map[string]string{"fn:origin": originColumn, "fn:tick": tickColumn}[e.Op]; ok {
		if in.schema.Index(name) < 0 {
			c.at(n, "%s() is allowed only in a select, which makes a column of it, such as {source: origin()}", e.Op[len("fn:"):])
		}
		return &expr.Expr{Op: "col", Name: []string{name}}
	}
	out := *e
	out.Args = make([]*expr.Expr, len(e.Args))
	for i, a := range e.Args {
		out.Args[i] = c.resolve(n, a, in, false)
	}
	if e.Op != "col" {
		return &out
	}
	if out.Maybe = maybe; in.inside {
		out.Name = append([]string{record.Rest}, e.Name...)
		return &out
	}
	name := e.Name[0]
	i := in.schema.Index(name)
	switch {
	case i >= 0 && maybe && in.origin != nil && !in.origin.spare[in.schema.Fields[i].Name] && in.loose[in.schema.Fields[i].Name]:
		in.origin.spare[in.schema.Fields[i].Name] = true
		c.again = true
	case i >= 0:
	case in.origin == nil:
		c.noColumn(n, name, in)
	default:
		in.origin.ask(name, maybe)
		c.again = true
	}
	return &out
}

// noColumn reports a name that rows do not have.
func (c *compiler) noColumn(n *yaml.Node, name string, in *shape) {
	if in.lost { // an earlier fault was reported, and nothing is known of the rows
		return
	}
	var known []string
	for _, f := range in.schema.Fields {
		known = append(known, f.Name)
	}
	at := max(0, strings.Index(n.Value, name))
	if near := dataflow.Nearest(name, known); near != "" {
		c.within(n, at, "the rows have no %q here: did you mean %q?", name, near)
	} else {
		c.within(n, at, "the rows have no %q here, only %s", name, strings.Join(known, ", "))
	}
}

// cut reports a text that YAML has ended at a comma, within { } or [ ].
func (c *compiler) cut(n *yaml.Node) bool {
	if n.Style != 0 || strings.Count(n.Value, "(") <= strings.Count(n.Value, ")") && strings.Count(n.Value, "[") <= strings.Count(n.Value, "]") {
		return false
	}
	c.at(n, "%s ends too early: text with a comma or a bracket in it needs quotes here, \"%s...\"", n.Value, n.Value)
	return true
}

// expressionFault words what package expr says, at its place.
func (c *compiler) expressionFault(n *yaml.Node, err error) {
	if c.cut(n) {
		return
	}
	said, at := strings.TrimPrefix(err.Error(), "deltalake: "), 0
	if m := exprPlace.FindStringSubmatch(said); m != nil {
		said = m[1]
		at, _ = strconv.Atoi(m[2]) //nolint:errcheck // digits
		at--
	}
	if m := noFunction.FindStringSubmatch(said); m != nil {
		at = max(0, strings.Index(strings.ToLower(n.Value), m[1]))
		c.within(n, at, "there is no function %q: %s", m[1], unknownFunction(m[1]))
		return
	}
	if m := noParameter.FindStringSubmatch(said); m != nil {
		c.noParameter(n, max(0, strings.Index(n.Value, ":"+m[1])), m[1])
		return
	}
	c.within(n, at, "%s", said)
}

// fields reads "fields: {sku: string, price: decimal(10,2)?}".
func (c *compiler) fields(n *yaml.Node) (out []column.Field, spare map[string]bool) {
	spare = map[string]bool{}
	if n == nil {
		return nil, spare
	}
	if n.Kind != yaml.MappingNode {
		c.at(n, "fields are names with their types, such as {sku: string, price: \"decimal(10,2)\"}")
		return nil, spare
	}
	for key, value := range yamlfile.Pairs(n) {
		text, optional := strings.CutSuffix(strings.ToLower(strings.ReplaceAll(value.Value, " ", "")), "?")
		if c.cut(value) {
			return nil, spare
		}
		t, err := column.ParsePrimitive(text)
		if err != nil || t.IsVoid() {
			if near := dataflow.Nearest(text, typeNames); near != "" {
				c.at(value, "there is no type %q: did you mean %q?", value.Value, near)
			} else {
				c.at(value, "there is no type %q: there are %s", value.Value, strings.Join(typeNames, ", "))
			}
			continue
		}
		if column.FieldIndex(out, key.Value) >= 0 {
			c.at(key, "%s is given twice", key.Value)
			continue
		}
		out = append(out, column.Field{Name: key.Value, Type: t, Nullable: optional})
		spare[key.Value] = optional
	}
	return out, spare
}

var typeNames = []string{"string", "long", "int", "double", "decimal(10,2)", "boolean", "timestamp", "date", "binary", "variant"}
