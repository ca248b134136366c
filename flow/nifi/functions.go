// Package nifi has the functions that flows imported from NiFi call where SQL has no exact equivalent: the Expression
// Language, Java's regular expressions, JsonPath and Jolt. All are safe for concurrent use.
//
// # Functions in imported flows
//
// Where SQL has no exact equivalent, the steps of a flow call these functions. ... stands for names and values in turn.
// Write ${ as $\{ in their arguments, because a flow would take it for a parameter.
//
//   - nifi_el(expression, ...): The text of an expression over the given attributes, as in nifi_el('n:plus(1)', 'n',
//     amount).
//   - nifi_replace(text, scope, pattern, replacement, ...): The result of Regex Replace. The scope is Entire text, or a
//     line mode such as All.
//   - nifi_el_volatile, nifi_replace_volatile: The same, for expressions that read the clock or make random values.
//   - nifi_replace_lines(text, scope, strategy, a, b): The result of Always Replace, Surround or Literal Replace.
//   - nifi_extract(text, options, length, ...): An object with the groups of the given patterns. The options are zero,
//     named and repeating.
//   - nifi_json_paths(text, options, ...): An object with the text at each given path. The options are scalar, required
//     and null.
//   - nifi_split_json(text, options, path, ...): An object for each element, with its text in line and the given
//     values. The option is null.
//   - nifi_jolt(text, chain), nifi_flatten(text, mode, separator): The transformed JSON text.
//   - nifi_record(): The row as JSON text.
package nifi

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/flow/extension"
	"github.com/weirstream/weir/flow/nifi/el"
	"github.com/weirstream/weir/internal/regex"
)

// Volatile ends the name of the variant of a function that may read the clock and make random values.
const Volatile = "_volatile"

const maxArguments = 4096

// A call has the arguments of a function as text.
type call struct {
	args     []string
	pairs    map[string]string // the names and values after args, without those that are null
	volatile bool
}

func init() { extension.Register(Functions) }

// Functions returns the functions, which a flow declares in its dialect.Scope beside those written in Python.
func Functions() expr.Functions {
	all := expr.Functions{}
	text, variant := column.Of(column.KindString), column.VariantType()
	for _, d := range []definition{
		{name: "nifi_el", args: 1, pairs: true, returns: text, run: evaluate},
		{name: "nifi_el" + Volatile, args: 1, pairs: true, returns: text, run: evaluate},
		{name: "nifi_replace", args: 4, pairs: true, returns: text, run: replaceMatches},
		{name: "nifi_replace" + Volatile, args: 4, pairs: true, returns: text, run: replaceMatches},
		{name: "nifi_replace_lines", args: 5, returns: text, run: replaceLines},
		{name: "nifi_extract", args: 3, pairs: true, returns: variant, run: extract},
		{name: "nifi_json_paths", args: 2, pairs: true, returns: variant, run: readPaths},
		{name: "nifi_split_json", args: 3, pairs: true, returns: variant, run: splitJSON},
		{name: "nifi_jolt", args: 2, returns: text, run: transform},
		{name: "nifi_flatten", args: 3, returns: text, run: flatten},
	} {
		f := &expr.Function{Least: d.args, Most: d.args, Type: d.returns, Nulls: true, Volatile: strings.HasSuffix(d.name, Volatile), Row: d.row}
		if d.pairs {
			f.Most = maxArguments
		}
		all[d.name] = f
	}
	all[extension.RecordFunction] = &expr.Function{Most: maxArguments, Type: text, Nulls: true, Nested: true, Row: recordJSON}
	return all
}

type definition struct {
	name    string
	args    int
	pairs   bool // names and values follow the arguments
	returns *column.Type
	run     func(call) (column.Scalar, error)
}

func (d definition) row(a []column.Scalar, _ expr.Mode) (column.Scalar, error) {
	if (len(a)-d.args)%2 != 0 {
		return column.Scalar{}, fmt.Errorf("%s: the last name has no value", d.name)
	}
	c := call{args: make([]string, d.args), pairs: map[string]string{}, volatile: strings.HasSuffix(d.name, Volatile)}
	for i, x := range a {
		switch {
		case x.Kind == column.NullScalar: // NiFi's content is never null, but empty
		case i < d.args:
			c.args[i] = x.Text()
		case (i-d.args)%2 == 1:
			c.pairs[a[i-1].Text()] = x.Text()
		}
	}
	result, err := d.run(c)
	if err != nil {
		return column.Scalar{}, fmt.Errorf("%s: %w", d.name, err)
	}
	return result, nil
}

// options reads an argument that is a list of words.
func options(text string, known ...string) (map[string]bool, error) {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(text) {
		if !slices.Contains(known, word) {
			return nil, fmt.Errorf("%s is not an option: want %s", word, strings.Join(known, ", "))
		}
		set[word] = true
	}
	return set, nil
}

func objectOf(members map[string]string) column.Scalar {
	names, values := []string{}, []column.Scalar{}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		names, values = append(names, name), append(values, column.TextOf(members[name]))
	}
	return column.Nest(names, values)
}

var parseTemplate = regex.Cached(el.Parse)

// expand evaluates a template, and passes the result of each expression through escape.
func (c call) expand(text string, escape func(string) string) (string, error) {
	template, err := parseTemplate(text)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	for _, part := range template {
		if part.Volatile && !c.volatile {
			return "", errors.New("the expression reads the clock or makes random values: add " + Volatile + " to the name of the function")
		}
		value, err := part.Evaluate(c.pairs)
		if err != nil {
			return "", err
		}
		if part.IsExpression() {
			value = escape(value)
		}
		out.WriteString(value)
	}
	return out.String(), nil
}

func evaluate(c call) (column.Scalar, error) {
	text, err := c.expand("${"+c.args[0]+"}", func(value string) string { return value })
	return column.TextOf(text), err
}
