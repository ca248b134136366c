package flowjob

import (
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
)

var typeNames = []string{"string", "long", "int", "double", "decimal(10,2)", "boolean", "timestamp", "date", "binary", "variant", "array<string>", "struct<a: long>", "map<string, long>"}

// fields reads "fields: {sku: string, price: decimal(10,2)?}". A field that ends in ? is nullable and may be missing.
func (c *compiler) fields(n *yaml.Node) (out []column.Field) {
	if n != nil && n.Kind != yaml.MappingNode {
		c.at(n, "fields are names with their types, such as {sku: string, price: \"decimal(10,2)\"}")
	}
	for key, value := range yamlfile.Pairs(n) {
		if value.Kind != yaml.ScalarNode {
			c.at(value, "a type is one text: write nested fields as \"struct<a: long>\" or \"array<string>\"")
			continue
		}
		if c.cutShort(value, "()", "[]", "<>") {
			return nil
		}
		text, optional := strings.CutSuffix(strings.TrimSpace(value.Value), "?")
		switch t := c.fieldType(value, text); {
		case t == nil:
		case column.FieldIndex(out, key.Value) >= 0:
			c.at(key, "%s is given twice", key.Value)
		default:
			out = append(out, column.Field{Name: key.Value, Type: t, Nullable: optional})
		}
	}
	return out
}

// fieldType returns the type that the text of n names, or nil after a fault.
func (c *compiler) fieldType(n *yaml.Node, text string) *column.Type {
	if strings.Contains(text, "<") {
		return c.nestedType(n, text)
	}
	text = strings.ToLower(strings.ReplaceAll(text, " ", ""))
	if t, err := column.ParsePrimitive(text); err == nil && !t.IsVoid() {
		return t
	}
	if near := dataflow.Nearest(text, typeNames); near != "" {
		c.at(n, "there is no type %q: did you mean %q?", n.Value, near)
	} else {
		c.at(n, "there is no type %q: there are %s", n.Value, strings.Join(typeNames, ", "))
	}
	return nil
}

func (c *compiler) nestedType(n *yaml.Node, text string) *column.Type {
	tree, err := syntax.ParseType(text, syntax.Spark)
	if err != nil {
		c.expressionFault(n, err)
		return nil
	}
	t, err := expr.TypeOf(tree)
	if err == nil {
		err = column.NewSchema(column.Col("field", t)).Validate()
	}
	if err != nil {
		c.expressionFault(n, err)
		return nil
	}
	return t
}
