package logic

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/logic/suite"
)

var (
	product = flag.Bool("product", false, "run each generated case in both modes and all three zones")
	save    = flag.String("save", "", "keep generated cases and those of pysail in this folder, as logic files")
)

func recordAndSave(t *testing.T, files []*suite.File) {
	must(t, suite.Record(judges(t), files...))
	if *save == "" {
		return
	}
	must(t, os.MkdirAll(*save, 0o755))
	for _, f := range files {
		must(t, os.WriteFile(filepath.Join(*save, f.Path), []byte(f.String()), 0o644))
	}
}

// knownDifferences has the cases in which Weir does not follow Spark, by their text or, for pysail, by their position.
var knownDifferences = map[string]string{
	"element_at(array(1, 2, 3), k)":            "Spark returns 0 for a null index, and Weir NULL",
	"cast(l as timestamp)":                     "Spark clamps a time beyond its range, and Weir fails",
	"initcap(to_csv(struct(s, s)))":            "Weir refuses a struct with two fields of one name",
	"function-aggregate-sum.settings.logic:46": "Spark fails in the cast of a row that FILTER excludes",
	"function-array-sequence.plain.logic:85":   "Spark draws no seeded number for a row that does not need it",

	"unix_seconds(timestamp((trunc(to_date('2026-07', 'yyyy-MM-dd HH:mm:ss'), 'MINUTE') + interval 3 days)))": "" +
		"Spark skips the failing operand of trunc with an invalid unit",
}

func withoutKnownDifferences(t *testing.T, f *suite.File) (others []*suite.Case) {
	for _, c := range f.Cases {
		at := fmt.Sprintf("%s:%d", f.Path, c.Line)
		if why := cmp.Or(knownDifferences[c.Text], knownDifferences[at]); why != "" {
			t.Logf("known difference at %s: %s", at, why)
		} else {
			others = append(others, c)
		}
	}
	return others
}

func numberFromEnv(t *testing.T, name string, otherwise int) int {
	if os.Getenv(name) == "" {
		return otherwise
	}
	n, err := strconv.Atoi(os.Getenv(name))
	must(t, err)
	return n
}

// Generated expressions and queries have real Spark's answer in every place. The portable queries have it in plain
// DuckDB too.
func TestGenerated(t *testing.T) {
	testenv.QuickPart(t, "spark")
	g := suite.Generator{Folder: "testdata", Seed: uint64(numberFromEnv(t, "WEIR_SPARK_SEED", 20270101))}
	g.Product = *product
	queries := numberFromEnv(t, "WEIR_LOGIC_QUERIES", 1000)
	portable := g.Portable(t, queries/3, "spark")
	files := []*suite.File{
		g.Expressions(t, numberFromEnv(t, "WEIR_LOGIC_EXPRESSIONS", 5000)), g.Queries(t, queries-queries/3), portable,
	}
	recordAndSave(t, files)
	var r suite.Report
	for _, f := range files {
		invalid := 0
		for _, c := range f.Cases {
			if c.Want.Phase == suite.Analysis {
				invalid++
			}
		}
		t.Logf("%s has %d cases of seed %d, of which Spark refuses %d", f.Path, len(f.Cases), g.Seed, invalid)
		if invalid > 1+len(f.Cases)/20 {
			t.Error("the grammar makes too many invalid cases")
		}
		runEverywhere(t, &r, withoutKnownDifferences(t, f))
	}
	r.Run(plainDuckDB(t), portable.Cases)
	flags.Check(t, &r)
}

// Portable queries have plain DuckDB's answer in every place. This needs no Spark.
func TestPortableQueries(t *testing.T) {
	t.Parallel()
	g := suite.Generator{Folder: "testdata", Seed: uint64(numberFromEnv(t, "WEIR_SPARK_SEED", 2))}
	f := g.Portable(t, numberFromEnv(t, "WEIR_LOGIC_QUERIES", testenv.Size(18, 300)), "duckdb")
	recordAndSave(t, []*suite.File{f})
	var r suite.Report
	runEverywhere(t, &r, f.Cases)
	flags.Check(t, &r)
}
