package sql_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/ducksql/callback"
)

// An answer is what Spark makes of a query.
type answer struct {
	SQL   string   `json:"sql"`
	Names []string `json:"names,omitempty"` // empty where Spark has made one of an expression
	Types []string `json:"types,omitempty"`
	Rows  [][]any  `json:"rows,omitempty"` // nil where a projection fails
	Error string   `json:"error,omitempty"`
}

func decodeAnswers(t *testing.T, lines []byte) map[string]answer {
	all := map[string]answer{}
	for line := range bytes.Lines(lines) {
		var a answer
		must(t, json.Unmarshal(line, &a))
		all[a.SQL] = a
	}
	return all
}

// askSpark runs queries in real Spark. If WEIR_SPARK_ANSWERS names a file, that keeps the answers for the next run.
func askSpark(t *testing.T, queries []string) (answers []answer) {
	cache := os.Getenv("WEIR_SPARK_ANSWERS")
	lines, _ := os.ReadFile(cache)
	known := decodeAnswers(t, lines)
	if missing := slices.DeleteFunc(slices.Clone(queries), func(q string) bool { return known[q].SQL != "" }); len(missing) > 0 {
		jars, _ := filepath.Glob(filepath.Join(os.Getenv("WEIR_SPARK"), "venv/lib/*/site-packages/pyspark/jars"))
		if jars == nil {
			testenv.Missing(t, "run deploy/real/spark.sh, and set WEIR_SPARK to the folder .real/spark")
		}
		args := []string{"-Xmx1g", "-XX:TieredStopAtLevel=1", "-XX:ReservedCodeCacheSize=200m", "-XX:+UseSerialGC", "-Duser.timezone=UTC", "-cp", jars[0] + "/*"}
		for _, name := range []string{"sun.nio.ch", "java.nio", "sun.util.calendar", "java.lang.invoke"} {
			args = append(args, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
		}
		cmd := exec.CommandContext(t.Context(), testenv.Program(t, "java"), append(args, filepath.Join(testenv.Root(t), "test/logic/testdata/Oracle.java"))...)
		cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
		cmd.Stdin = strings.NewReader("CREATE TEMPORARY VIEW edges AS " + edgesQuery(t) + "\n" + strings.Join(missing, "\n"))
		more, err := cmd.Output()
		must(t, err)
		lines = append(lines, more...)
		known = decodeAnswers(t, lines)
		if cache != "" {
			must(t, os.WriteFile(cache, lines, 0o644))
		}
	}
	for _, q := range queries {
		answers = append(answers, known[q])
	}
	return answers
}

// A result is the output of a session.
type result struct {
	columns []sql.Column
	rows    [][]any
}

func (r *result) Columns(columns []sql.Column) error { r.columns = columns; return nil }
func (r *result) Row(values []any) error             { r.rows = append(r.rows, slices.Clone(values)); return nil }
func (*result) End() error                           { return nil }
func (*result) Done(string, int64) error             { return nil }

// A judge compares a session that has the Delta table edges with Spark.
type judge struct {
	t *testing.T
	s *sql.Session
}

func newSession(t *testing.T, lake, dialect string) *sql.Session {
	s, err := sql.New(t.Context(), sql.Options{Lake: lake, Dialect: dialect, Threads: 1})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

func newJudge(t *testing.T) judge {
	j := judge{t, newSession(t, t.TempDir(), "spark")}
	must(t, j.s.Run(t.Context(), "CREATE TABLE edges AS "+edgesQuery(t), new(result)))
	return j
}

type verdict string

const (
	agrees  verdict = "agrees"
	refused verdict = "refused" // Weir has an error where Spark has values
	differs verdict = "differs" // Weir has a value where Spark has another, or an error
)

// check runs a query. If Spark fails in some rows of edges, each of those runs alone, and the others together.
func (j judge) check(a answer) (verdict, string) {
	fails := func(row []any) bool { return row == nil }
	if !slices.ContainsFunc(a.Rows, fails) {
		return j.compare(a)
	}
	if !strings.HasSuffix(a.SQL, " FROM edges") {
		return j.compare(answer{SQL: a.SQL, Error: "an error"})
	}
	good := []string{"-1"}
	for id, row := range a.Rows {
		if !fails(row) {
			good = append(good, strconv.Itoa(id))
		} else if v, why := j.compare(answer{SQL: fmt.Sprint(a.SQL, " WHERE id = ", id), Error: fmt.Sprint("an error in row ", id)}); v != agrees {
			return v, why
		}
	}
	a.SQL, a.Rows = a.SQL+" WHERE id IN ("+strings.Join(good, ", ")+")", slices.DeleteFunc(slices.Clone(a.Rows), fails)
	return j.compare(a)
}

func (j judge) compare(want answer) (verdict, string) {
	var got result
	switch err := j.s.Run(j.t.Context(), want.SQL, &got); {
	case err != nil && want.Error != "":
		return agrees, ""
	case err != nil:
		return refused, err.Error()
	case want.Error != "" || len(got.rows) != len(want.Rows) || len(got.columns) != len(want.Types):
		return differs, fmt.Sprintf("got %v, want %v %s", got.rows, want.Rows, want.Error)
	}
	for k, c := range got.columns {
		t, bare := resultType(want.Types[k]), strings.NewReplacer(`"`, "", " ", "").Replace
		if t == nil || bare(c.Type) != bare(ducksql.TypeName(t)) || want.Names[k] != "" && strings.Trim(c.Name, "'") != want.Names[k] {
			return differs, fmt.Sprintf("got the column %v, want %s %s", c, want.Names[k], want.Types[k])
		}
		v := column.NewVector(t)
		for i, row := range got.rows {
			must(j.t, callback.Append(v, row[k]))
			if !same(v, i, want.Rows[i][k], toleranceOf(want.SQL)) {
				return differs, fmt.Sprintf("got %q in row %d of column %d, want %q", fmt.Sprint(row[k]), i, k, want.Rows[i][k])
			}
		}
	}
	return agrees, ""
}

var shownAsText = regexp.MustCompile(`^VARIANT$|INTERVAL [A-Z ]+`)

// resultType returns the type in which a session shows a value of one of Spark's types, or nil. The text of an interval
// includes its type.
func resultType(name string) *column.Type {
	name = shownAsText.ReplaceAllString(name, "STRING")
	written, err := syntax.ParseType(strings.ReplaceAll(name, "VOID", "BOOLEAN"), syntax.Spark)
	if err != nil {
		return nil
	}
	t, _ := dialect.Spark.Type(written)
	return t
}

// inexact are the functions whose last digits depend on the math library or on the order of additions.
var inexact = strings.Fields(`exp expm1 ln log log2 log10 log1p pow power cbrt hypot sin cos tan cot sec csc asin acos atan atan2 sinh cosh tanh
	asinh acosh atanh std stddev stddev_samp stddev_pop variance var_samp var_pop skewness kurtosis corr covar_pop covar_samp
	regr_slope regr_intercept regr_r2 regr_sxx regr_sxy regr_syy`)

// toleranceOf is zero unless a query starts with an inexact function.
func toleranceOf(query string) float64 {
	if name, _, _ := strings.Cut(strings.TrimPrefix(query, "SELECT "), "("); slices.Contains(inexact, name) {
		return 1e-13
	}
	return 0
}

// same compares a value with the form that Oracle.java gives it.
func same(v *column.Vector, i int, want any, tolerance float64) bool {
	if v.Null(i) || want == nil {
		return v.Null(i) && want == nil
	}
	parts, _ := want.([]any)
	switch x := column.ScalarAt(v, i); v.Type.Kind {
	case column.KindList:
		parts = []any{parts}
	case column.KindMap, column.KindStruct:
	case column.KindFloat, column.KindDouble:
		y, _ := column.TextOf(want.(string)).Cast(v.Type)
		return x.Text() == y.Text() || math.Abs(x.Real/y.Real-1) < tolerance
	case column.KindBinary:
		return hex.EncodeToString(v.Bytes(i)) == want
	case column.KindDate, column.KindTimestamp, column.KindTimestampNTZ:
		return strconv.FormatInt(x.Int, 10) == want
	default:
		return x.Text() == want
	}
	for k, child := range v.Children {
		rows, wanted := []int32{int32(i)}, parts[k:k+1]
		if v.Type.Kind != column.KindStruct {
			rows, wanted = column.AllRows(child.Len)[v.Offsets[i]:v.Offsets[i+1]], parts[k].([]any)
		}
		if !slices.EqualFunc(rows, wanted, func(row int32, want any) bool { return same(child, int(row), want, tolerance) }) {
			return false
		}
	}
	return true
}
