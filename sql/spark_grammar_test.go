package sql_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
)

const separator = " ¦ "

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// linesOf returns the lines of a file, without blank lines and comments.
func linesOf(t *testing.T, path string) (lines []string) {
	data, err := os.ReadFile(path)
	must(t, err)
	for line := range strings.SplitSeq(string(data), "\n") {
		if line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}

// edgesQuery returns the query that has the rows of the table edges.
func edgesQuery(t *testing.T) string {
	var names []string
	var rows [6]string
	for _, line := range linesOf(t, "testdata/spark/edges.txt") {
		cells := strings.Split(line, separator)
		names = append(names, cells[0])
		for i := range rows {
			rows[i] = strings.TrimPrefix(fmt.Sprintf("%s, cast(%s as %s)", rows[i], cells[i+2], cells[1]), ", ")
		}
	}
	return fmt.Sprintf("SELECT * FROM VALUES (%s) AS v(%s)", strings.Join(rows[:], "), ("), strings.Join(names, ", "))
}

var placeholder = regexp.MustCompile(`\$[a-z]+`)

// generate returns queries of n different expressions over the table edges.
func generate(t *testing.T, seed uint64, n int) (queries []string) {
	forms := map[string][]string{}
	for _, line := range linesOf(t, "testdata/spark/grammar.txt") {
		parts := strings.SplitN(line, " ", 3)
		key := "$" + parts[0] + parts[1]
		forms[key] = append(forms[key], strings.Split(parts[2], separator)...)
	}
	r := rand.New(rand.NewPCG(seed, 0))
	var expand func(class string, depth int) string
	expand = func(class string, depth int) string {
		choices := forms[class+"="]
		if nested := forms[class+">"]; nested != nil && depth > 0 {
			choices, depth = nested, depth-1
		}
		return placeholder.ReplaceAllStringFunc(choices[r.IntN(len(choices))], func(inner string) string {
			if class != "$top" && r.IntN(3) == 0 {
				return expand(inner, 0)
			}
			return expand(inner, depth)
		})
	}
	for seen := map[string]bool{}; len(queries) < n; {
		query := "SELECT " + expand("$top", 2+r.IntN(3)) + " AS v FROM edges"
		if !seen[query] {
			seen[query], queries = true, append(queries, query)
		}
	}
	return queries
}
