package dialect

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the generated parts of the manual")

const (
	rewriteReference = "go test ./deltalake/dialect -run Reference -rewrite"
	generatedFrom    = "<!-- Generated up to the next heading; run: " + rewriteReference + " -->\n"
)

// checkPage compares the generated part of each section of a page with the table for the section's title.
func checkPage(t *testing.T, name string, tables map[string]string) {
	path := "../../docs/reference/" + name
	page, err := os.ReadFile(path)
	must(t, err)
	sections := strings.Split(string(page), "\n## ")
	for i, section := range sections {
		title, _, _ := strings.Cut(section, "\n")
		if written, _, ok := strings.Cut(section, generatedFrom); ok {
			sections[i] = written + generatedFrom + "\n" + tables[title]
			delete(tables, title)
		}
	}
	for title := range tables {
		t.Errorf("%s needs a section %q that ends with %s", name, title, generatedFrom)
	}
	if want := strings.Join(sections, "\n## "); *rewrite {
		must(t, os.WriteFile(path, []byte(want), 0o644))
	} else if want != string(page) {
		t.Errorf("%s is stale: run %s", name, rewriteReference)
	}
}

// exampleResult returns the value of a function's example as a string, and checks the type that the entry declares.
func exampleResult(t *testing.T, f *function) string {
	x, err := parse(Spark, f.example)
	must(t, err)
	e, result, err := Scope{}.Bind(x, new(column.Schema))
	if err != nil {
		t.Errorf("%s: %v", f.example, err)
		return ""
	}
	call, ok := x.(*syntax.Call)
	if ok && f.returns != nil && strings.HasPrefix(f.names, call.Name.String()) && !result.Type.Equal(f.returns) {
		t.Errorf("%s has the type %s, and its entry says %s", f.example, result.Type, f.returns)
	}
	v := (&table{batch: &column.Batch{Schema: new(column.Schema), Len: 1}}).column(t, e)
	if v.Type.IsVariant() && !v.Null(0) {
		found, _, err := v.VariantAt(0)
		must(t, err)
		return found.String()
	}
	return string(appendDisplay(nil, cell{v: v}))
}

func referenceRow(t *testing.T, f *function) string {
	names, result := strings.Fields(f.names), f.result
	if f.returns != nil {
		result = sparkTypeName(f.returns)
	}
	if result == "" || !strings.HasSuffix(f.doc, ".") {
		t.Errorf("%s needs a result type and a description", f.names)
	}
	names[0] += "(" + f.args + ")"
	cells := []string{"`" + strings.Join(names, "`, `") + "`", result, f.doc}
	if catalog().functions[strings.Fields(f.names)[0]].kind == Scalar {
		cells = append(cells, "`"+f.example+"` is `"+exampleResult(t, f)+"`")
	}
	for i := range cells {
		cells[i] = strings.ReplaceAll(cells[i], "|", `\|`)
	}
	cells[1] = strings.ReplaceAll(cells[1], "<", `\<`)
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// The manual has every function with the result of its example, and the differences between the dialects.
func TestReference(t *testing.T) {
	tables := map[string]string{}
	for _, family := range families() {
		table := "| Function | Result | Description |\n|---|---|---|\n"
		if family.kind == Scalar {
			table = "| Function | Result | Description | Example |\n|---|---|---|---|\n"
		}
		for _, f := range family.functions {
			table += referenceRow(t, f)
		}
		tables[family.title] = table
	}
	options := "| Functions | Options | Value |\n|---|---|---|\n"
	for _, o := range knownOptions {
		options += "| `" + o.functions + "` | `" + strings.ReplaceAll(o.names, " ", "`, `") + "` | " + o.takes + " |\n"
	}
	tables["Options of JSON, CSV and XML"] = options
	missing := "| Functions | Instead |\n|---|---|\n"
	for _, m := range missingFunctions {
		missing += "| `" + strings.ReplaceAll(m.names, " ", "`, `") + "` | " + m.advice + " |\n"
	}
	tables["Functions of Spark that are missing"] = missing
	checkPage(t, "functions.md", tables)

	table := "| Expression | Spark | Flink |\n|---|---|---|\n"
	for _, d := range differences {
		table += fmt.Sprintf("| %s | %s | %s |\n", d.what, d.spark, d.flink)
	}
	checkPage(t, "dialects.md", map[string]string{"Choosing a dialect": table})
}
