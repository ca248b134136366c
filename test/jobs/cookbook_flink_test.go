package jobs

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/flink"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/test/rig"
)

var (
	clockColumn   = regexp.MustCompile(`(_time) AS .*CURRENT_TIMESTAMP\)?`)
	arrivalColumn = regexp.MustCompile(`(\w+) AS PROCTIME\(\)`)
)

// withSeededInput rewrites a page whose rows depend on the clock or on datagen, so that two runs can be compared.
// Columns from the clock become input, and processing time becomes event time unless a lookup join needs it.
func withSeededInput(page string) string {
	page = clockColumn.ReplaceAllString(page, "$1 TIMESTAMP(3)")
	if !strings.Contains(page, "SYSTEM_TIME") {
		page = arrivalColumn.ReplaceAllString(page, "$1 TIMESTAMP(3), WATERMARK FOR $1 AS $1")
	}
	return strings.NewReplacer("'datagen'", "'faker'", "TUMBLE_PROCTIME", "TUMBLE_ROWTIME").Replace(page)
}

// tiedColumns has, for recipes with a top-n, the column in which tied rows differ. SQL allows any of those rows.
var tiedColumns = map[string]string{"05_top_n": "spell", "06_lateral_join": "city"}

// compare checks that the changes which each query printed leave the rows that it has on Flink.
func (r *recipe) compare(t *testing.T, judge *flink.Process, results map[string]string) {
	compared := 0
	for _, query := range slices.Sorted(maps.Keys(results)) {
		want, err := judge.Run(r.onFlink(query))
		rig.Check(t, err)
		if want.Error != "" {
			t.Fatalf("Flink fails at %s: %s", query, want.Error)
		}
		got := flink.Result{Columns: want.Columns}
		for line := range strings.Lines(results[query]) {
			got.Changes = append(got.Changes, parseChange(line, len(want.Columns)))
		}
		rows := r.finalRows(t, want)
		same(t, r.finalRows(t, got), rows...)
		compared += len(rows)
	}
	t.Logf("compared %d rows of %d queries", compared, len(results))
	if compared == 0 {
		t.Error("the input gives no row to compare")
	}
}

// onFlink returns the job of one query. A topic has the rows of the table that is LIKE it, from which it is filled.
func (r *recipe) onFlink(query string) (script flink.Script) {
	for _, definition := range r.definitions {
		s, ok := definition.(*syntax.DeclareTable)
		if ok && optionOf(s, "format") != "csv" { // Flink reads the cookbook's own file itself
			local := *s
			local.Options, local.PartitionBy = []*syntax.Option{{Key: "connector", Value: "rows"}}, nil
			definition = &local
			for _, values := range r.input[s.Table.String()] {
				script.Rows = append(script.Rows, flink.Row{Table: s.Table.String(), Values: values})
				if s.Like != nil {
					script.Rows = append(script.Rows, flink.Row{Table: s.Like.String(), Values: values})
				}
			}
		}
		script.Statements = append(script.Statements, syntax.Print(definition, syntax.Flink))
	}
	script.Statements = append(script.Statements, query)
	return script
}

// parseChange reads a line such as +I[a, b]. Only the last value may contain a comma and a space.
func parseChange(line string, columns int) flink.Change {
	kind, values, _ := strings.Cut(strings.TrimSuffix(line, "]\n"), "[")
	change := flink.Change{Kind: flink.Kind(kind)}
	for _, value := range strings.SplitN(values, ", ", columns) {
		change.Values = append(change.Values, value)
	}
	return change
}

func (r *recipe) finalRows(t *testing.T, result flink.Result) (lines []string) {
	rows, err := result.Final()
	rig.Check(t, err)
	for _, row := range rows {
		var values []string
		for i, c := range result.Columns {
			if c.Name != tiedColumns[filepath.Base(r.folder)] {
				values = append(values, canonicalValue(row[i], c.Type))
			}
		}
		lines = append(lines, strings.Join(values, ", "))
	}
	return lines
}

// canonicalValue returns one text for the ways in which Weir and Flink print a value of a type.
func canonicalValue(value any, typ string) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case map[string]any:
		var entries []string
		for _, key := range slices.Sorted(maps.Keys(value)) {
			entries = append(entries, fmt.Sprint(key, "=", value[key]))
		}
		return "{" + strings.Join(entries, ", ") + "}"
	}
	text := fmt.Sprint(value)
	if x, err := strconv.ParseFloat(text, 64); err == nil && (typ == "FLOAT" || typ == "DOUBLE") {
		if typ == "FLOAT" { // STDDEV rounds differently, and loses digits on Flink
			return fmt.Sprintf("%.4g", x)
		}
		return fmt.Sprint(x)
	}
	if at, err := time.Parse(time.DateTime, text); err == nil && strings.HasPrefix(typ, "TIMESTAMP") {
		return at.Format(time.RFC3339Nano)
	}
	return text
}
