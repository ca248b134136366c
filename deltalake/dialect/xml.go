package dialect

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/antchfx/xpath"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

func xmlFunctions() []*function {
	return []*function{{
		names: "from_xml", args: "xml string, schema string, [options map]", result: "struct", label: showing(1),
		doc: "Parses an element of XML.", example: `from_xml('<r id="1"><a>x</a></r>', '_id INT, a STRING')`,
		bind: func(c *call) value {
			t := c.recordType(c.schema(1))
			if !hasTextKeys(t) || anyPart(t,
				func(t *column.Type) bool { return t.Elem != nil && t.Elem.Kind == column.KindList }) {
				c.fail(c.args[1].at, expr.Unsupported, "in from_xml, the keys of maps are strings, and each array is a field")
			}
			return apply(c.name, t, c.withOptions(2, t)...)
		},
		kernel: ofRecords(2, fromXML),
	}, {
		names: "to_xml", args: "struct any, [options map]", returns: text, label: showing(1),
		doc: "Writes a struct as XML, in which fields that start with _ are attributes.", example: "to_xml(struct(1 AS _id))",
		bind:   (*call).writeRecord,
		kernel: ofRecords(1, toXML),
	}, {
		names: "schema_of_xml", args: "xml text, [options map]", returns: text, nulls: neverNull, label: showing(1),
		doc: "Returns the schema of a constant element of XML.", example: "schema_of_xml('<r><a>1</a></r>')",
		bind: schemaOf(sampler.xml),
	}, {
		names: "xpath", args: "xml string, xpath string", returns: texts,
		doc:     "Returns the texts and attributes that an XPath selects, and null for each element.",
		example: "xpath('<a><b>7</b></a>', 'a/b/text()')",
		bind:    (*call).xpath,
		kernel:  byTypes(2, 2, xpathKernel),
	}, {
		names: "xpath_string", args: "xml string, xpath string", returns: text,
		doc: "Returns the result of an XPath as a string.", example: "xpath_string('<a><b>7</b></a>', 'a/b')",
		bind: (*call).xpath,
	}, {
		names: "xpath_boolean", args: "xml string, xpath string", returns: boolean,
		doc: "Returns whether an XPath is true or selects a node.", example: "xpath_boolean('<a><b>7</b></a>', 'a/c')",
		bind: (*call).xpath,
	}, {
		names: "xpath_short", args: "xml string, xpath string", returns: column.Of(column.KindShort),
		doc: "Returns the result of an XPath as a number.", example: "xpath_short('<a><b>7</b></a>', 'sum(a/b)')",
		bind: (*call).xpath,
	}, {
		names: "xpath_int", args: "xml string, xpath string", returns: integer,
		doc: "Returns the result of an XPath as a number.", example: "xpath_int('<a><b>7</b></a>', 'sum(a/b)')",
		bind: (*call).xpath,
	}, {
		names: "xpath_long", args: "xml string, xpath string", returns: bigint,
		doc: "Returns the result of an XPath as a number.", example: "xpath_long('<a><b>7</b></a>', 'sum(a/b)')",
		bind: (*call).xpath,
	}, {
		names: "xpath_float", args: "xml string, xpath string", returns: float,
		doc: "Returns the result of an XPath as a number.", example: "xpath_float('<a><b>7</b></a>', 'sum(a/b)')",
		bind: (*call).xpath,
	}, {
		names: "xpath_double xpath_number", args: "xml string, xpath string", returns: double,
		doc: "Returns the result of an XPath as a number.", example: "xpath_double('<a><b>7</b></a>', 'sum(a/b)')",
		bind: (*call).xpath,
	}}
}

func (c *call) xpath() value {
	if c.args[1].varies {
		c.fail(c.args[1].at, expr.WrongArguments, "the path of %s must be a constant", c.name)
	}
	c.tryConstant(c.args[1], apply("xpath", c.f.returns, textLiteral("<a/>"), c.args[1]))
	return apply("xpath", c.f.returns, c.args...)
}

func xpathKernel(_ []*column.Type, returns *column.Type) *expr.Kernel {
	return kernelOf("s", func(c *expr.Call) error {
		if len(c.Text(0)) == 0 || len(c.Text(1)) == 0 {
			return c.SetNull()
		}
		result, err := evaluateXPath(c)
		nodes, selects := result.([]*xmlNode)
		switch {
		case err != nil:
			return err
		case isText(returns):
			return c.SetText([]byte(xpathString(result)))
		case isBoolean(returns):
			x, isNumber := result.(float64)
			return c.SetBool(len(nodes) > 0 || !selects && result != false && result != "" && (!isNumber || x > 0 || x < 0))
		case isFloating(returns):
			return c.SetFloat(xpathNumber(result))
		case isInteger(returns):
			return c.SetInt(javaInteger(xpathNumber(result), returns))
		case !selects:
			return fmt.Errorf("%s selects no nodes: use xpath_string or xpath_double", c.Text(1))
		}
		for _, n := range nodes {
			if n.kind == xpath.ElementNode || n.kind == xpath.RootNode {
				c.Building().Children[0].AppendNull()
			} else {
				c.Building().Children[0].AppendString(n.text)
			}
		}
		return c.SetBuilt()
	})
}

// evaluateXPath returns a bool, a float64, a string, or nodes in the order of the document.
func evaluateXPath(c *expr.Call) (result any, err error) {
	defer func() { // The library panics at operands of the wrong type.
		if p := recover(); p != nil {
			err = fmt.Errorf("the XPath %s cannot be computed: %v", c.Text(1), p)
		}
	}()
	compiled, err := xpath.Compile(string(c.Text(1))) // It keeps state while it is evaluated.
	if err != nil {
		return nil, fmt.Errorf("%q is not an XPath: %w", c.Text(1), err)
	}
	document, err := parseXML(c.Text(0))
	if err != nil {
		return nil, err
	}
	result = compiled.Evaluate(&xmlCursor{document})
	switch found := result.(type) {
	case int:
		return float64(found), nil
	case *xpath.NodeIterator:
		var nodes []*xmlNode
		for found.MoveNext() {
			nodes = append(nodes, found.Current().(*xmlCursor).xmlNode)
		}
		slices.SortFunc(nodes, func(a, b *xmlNode) int { return a.order - b.order })
		return slices.Compact(nodes), nil
	}
	return result, nil
}

func xpathString(result any) string {
	switch x := result.(type) {
	case []*xmlNode:
		if len(x) == 0 {
			return ""
		}
		return x[0].Value()
	case float64:
		if !isFinite(x) {
			return string(spark.AppendFloat(nil, x, 64))
		}
		return strconv.FormatFloat(x+0, 'f', -1, 64)
	}
	return fmt.Sprint(result)
}

func xpathNumber(result any) float64 {
	switch x := result.(type) {
	case float64:
		return x
	case bool:
		return column.BoolOf(x).Float()
	}
	text := strings.TrimSpace(xpathString(result))
	x, err := strconv.ParseFloat(text, 64)
	if err != nil || strings.Trim(text, "-.0123456789") != "" {
		return math.NaN()
	}
	return x
}

// javaInteger converts as Java does: to the nearest long or int, of which a short has the low bits.
func javaInteger(x float64, t *column.Type) int64 {
	switch {
	case math.IsNaN(x):
		return 0
	case t.Kind == column.KindShort:
		return int64(int16(javaInteger(x, integer)))
	case t.Kind == column.KindInteger:
		return int64(min(max(x, math.MinInt32), math.MaxInt32))
	case x >= math.MaxInt64:
		return math.MaxInt64
	}
	return int64(max(x, math.MinInt64))
}
