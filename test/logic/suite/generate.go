package suite

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// AllSettings returns Spark's dialect in both modes and three zones. Lord Howe moves its clocks by half an hour.
func AllSettings() (all []Settings) {
	for _, zone := range []string{"UTC", "America/New_York", "Australia/Lord_Howe"} {
		all = append(all, Settings{"spark", false, zone}, Settings{"spark", true, zone})
	}
	return all
}

// A Generator makes files of cases without answers. The cases of a smaller count are among those of a larger one.
type Generator struct {
	Folder string // with the folders grammar and tables
	Seed   uint64
	// Product repeats each case for each of AllSettings. Otherwise the cases are spread over them.
	Product bool
}

// Expressions returns n expressions over rows of edge values.
func (g Generator) Expressions(t testing.TB, n int) *File {
	header := g.read(t, "tables/edges.logic") + "from edges\n"
	return g.file(t, "expressions.logic", header, g.read(t, "grammar/expressions.txt"), n)
}

// Portable returns n queries that mean the same in Spark and in DuckDB.
func (g Generator) Portable(t testing.TB, n int, judge string) *File {
	header := g.read(t, "tables/shop.logic") + "judge " + judge + "\n"
	return g.file(t, "portable.logic", header, g.read(t, "grammar/portable.txt"), n)
}

// Queries returns n queries that also use what only Spark has.
func (g Generator) Queries(t testing.TB, n int) *File {
	rules := g.read(t, "grammar/portable.txt") + g.read(t, "grammar/queries.txt")
	return g.file(t, "queries.logic", g.read(t, "tables/shop.logic"), rules, n)
}

func (g Generator) read(t testing.TB, name string) string {
	text, err := os.ReadFile(filepath.Join(g.Folder, name))
	must(t, err)
	return string(text)
}

func (g Generator) file(t testing.TB, name, header, rules string, n int) *File {
	forms, r := parseGrammar(rules), rand.New(rand.NewPCG(g.Seed, uint64(len(name))))
	var cases []string
	for seen := map[string]bool{}; len(cases) < n; {
		text := forms.expand(r, "$case", 2+r.IntN(3))
		if !seen[text] && len(text) <= maxGeneratedBytes {
			seen[text], cases = true, append(cases, text)
		}
	}
	lines, settings := []string{header}, AllSettings()
	for k, s := range settings {
		lines = append(lines, fmt.Sprintf("ansi %t\nzone %s", !s.NonANSI, s.Zone))
		for i, text := range cases {
			if g.Product || i%len(settings) == k {
				lines = append(lines, text)
			}
		}
	}
	f, err := Parse(name, strings.Join(lines, "\n"))
	must(t, err)
	return f
}

// maxGeneratedBytes keeps a case readable, and cheap for Spark.
const maxGeneratedBytes = 450

// A grammar has the forms of each class: its leaves under "$class=", and its nested forms under "$class>".
type grammar map[string][]string

func parseGrammar(text string) grammar {
	forms := grammar{}
	for line := range strings.SplitSeq(strings.ReplaceAll(text, "\n"+indent, " "), "\n") {
		if line != "" && line[0] != '#' {
			parts := strings.SplitN(line, " ", 3)
			key := "$" + parts[0] + parts[1]
			forms[key] = append(forms[key], strings.Split(parts[2], " ¦ ")...)
		}
	}
	return forms
}

var placeholder = regexp.MustCompile(`\$[a-z]+`)

func (g grammar) expand(r *rand.Rand, class string, depth int) string {
	choices := g[class+"="]
	if nested := g[class+">"]; nested != nil && depth > 0 {
		choices, depth = nested, depth-1
	}
	if choices == nil {
		panic("the grammar has no leaf of the class " + class)
	}
	return placeholder.ReplaceAllStringFunc(choices[r.IntN(len(choices))], func(inner string) string {
		if class != "$case" && class != "$top" && r.IntN(3) == 0 {
			return g.expand(r, inner, 0)
		}
		return g.expand(r, inner, depth)
	})
}
