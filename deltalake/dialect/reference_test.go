package dialect

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the generated parts of the manual")

const (
	referencePath = "../../docs/reference/streaming-sql/functions.md"
	generatedFrom = "<!-- Generated up to the next heading; run: go test ./deltalake/dialect -run Reference -rewrite -->\n"
)

var parameterNames = map[rune]string{
	'x': "value", 'B': "boolean", 'i': "integer", 'n': "number", 's': "string", 'c': "value", 'b': "string", 'd': "date", 't': "time",
	'a': "array", 'm': "map", 'l': "array or map", 'r': "regexp", 'f': "format", 'z': "zone", 'p': "path", 'I': "integer", 'N': "number", 'L': "lambda",
}

// signatures returns a table of the functions, with one row for those that take the same arguments.
func signatures(takes map[string]string) string {
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(takes)) {
		var words []string
		optional := false
		for _, letter := range takes[name] {
			switch {
			case letter == '?':
				optional = true
			case letter == '+':
				words = append(words, "...")
			case optional:
				words = append(words, "["+parameterNames[letter]+"]")
			default:
				words = append(words, parameterNames[letter])
			}
		}
		arguments := "(" + strings.Join(words, ", ") + ")"
		names[arguments] = append(names[arguments], name)
	}
	table := "| Functions | Arguments |\n|---|---|\n"
	for _, arguments := range slices.Sorted(maps.Keys(names)) {
		line := func(row []string) string {
			return fmt.Sprintf("| `%s` | `%s` |\n", strings.Join(row, "`, `"), arguments)
		}
		for rest := names[arguments]; len(rest) > 0; {
			n := min(len(rest), 6)
			for n > 1 && len(line(rest[:n])) > 120 {
				n--
			}
			table, rest = table+line(rest[:n]), rest[n:]
		}
	}
	return table
}

// The manual lists the differences between the dialects, and every function.
func TestReference(t *testing.T) {
	parts := []string{"| Expression | Spark | Flink |\n|---|---|---|\n"}
	for _, d := range differences {
		parts[0] += fmt.Sprintf("| %s | %s | %s |\n", d.what, d.spark, d.flink)
	}
	for _, add := range functionGroups() {
		group, takes := functionTable{}, map[string]string{}
		add(group)
		for name, f := range group {
			takes[name] = f.takes
		}
		parts = append(parts, signatures(takes))
	}
	takes := map[string]string{}
	for name, f := range aggregateFunctions {
		takes[name] = f.takes
	}
	parts = append(parts, signatures(takes))

	page, err := os.ReadFile(referencePath)
	must(t, err)
	sections := strings.SplitAfter(string(page), generatedFrom)
	if len(sections) != len(parts)+1 {
		t.Fatalf("%s has %d generated parts, want %d", referencePath, len(sections)-1, len(parts))
	}
	want := sections[0]
	for i, part := range parts {
		_, rest, _ := strings.Cut(sections[i+1], "\n#")
		want += "\n" + part + "\n#" + rest
	}
	if *rewrite {
		must(t, os.WriteFile(referencePath, []byte(want), 0o644))
	} else if want != string(page) {
		t.Errorf("%s is stale: %s", referencePath, generatedFrom)
	}
}
