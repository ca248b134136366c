package sql_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
)

const recordedPath = "testdata/spark/spark.jsonl"

// checkGenerated wants no expression to differ, and 95 % to agree in every row.
func (j judge) checkGenerated(answers []answer) {
	counts, invalid, failing := map[verdict]int{}, 0, 0
	for _, a := range answers {
		v, why := j.check(a)
		counts[v]++
		switch v {
		case differs:
			j.t.Errorf("%s: %s", a.SQL, why)
		case refused:
			j.t.Logf("refused: %s: %s", a.SQL, why)
		}
		if a.Error != "" {
			invalid++
		} else if slices.ContainsFunc(a.Rows, func(row []any) bool { return row == nil }) {
			failing++
		}
	}
	j.t.Logf("%v of %d; Spark refuses %d, and fails in some rows of %d", counts, len(answers), invalid, failing)
	if counts[agrees]-invalid < len(answers)*95/100 {
		j.t.Error("less than 95 % of the expressions run")
	}
}

func TestGeneratedExpressionsAgainstSpark(t *testing.T) {
	testenv.Part(t, "spark-expressions")
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("WEIR_SPARK_SEED"), "1"), 10, 64)
	must(t, err)
	newJudge(t).checkGenerated(askSpark(t, generate(t, seed, 5000)))
}

// The queries of testdata/spark/queries.txt and the first generated expressions have the answers that Spark gave.
func TestRecordedAnswersOfSpark(t *testing.T) {
	t.Parallel()
	written := linesOf(t, "testdata/spark/queries.txt")
	queries := slices.Concat(written, generate(t, 1, 300))
	if *sql.Rewrite {
		var b bytes.Buffer
		out := json.NewEncoder(&b)
		out.SetEscapeHTML(false)
		for _, a := range askSpark(t, queries) {
			must(t, out.Encode(a))
		}
		must(t, os.WriteFile(recordedPath, b.Bytes(), 0o644))
	}
	lines, err := os.ReadFile(recordedPath)
	must(t, err)
	recorded, j := decodeAnswers(t, lines), newJudge(t)
	var answers []answer
	for _, q := range queries {
		if recorded[q].SQL == "" {
			t.Fatalf("%s has no recorded answer: run this test with -rewrite", q)
		}
		answers = append(answers, recorded[q])
	}
	for _, a := range answers[:len(written)] {
		if v, why := j.check(a); v != agrees {
			t.Errorf("%s: %s", a.SQL, why)
		}
	}
	j.checkGenerated(answers[len(written):])
}

// The comparison notices another value, type or name, and an error on only one side.
func TestJudgeNoticesDifferences(t *testing.T) {
	t.Parallel()
	j := newJudge(t)
	right := answer{Names: []string{"v"}, Types: []string{"ARRAY<DOUBLE>"}, Rows: [][]any{nil, nil, nil, nil, nil, {[]any{"1.0"}}}}
	for text, want := range map[string]verdict{
		"array(1 / (id div 5)) AS v":                   agrees,
		"array(1 / (id div 5)) AS w":                   differs,
		"array(1 / (id div 5), null) AS v":             differs,
		"array(1.0000000000000002D / (id div 5)) AS v": differs,
		"array(float(1 / (id div 5))) AS v":            differs,
		"array(1 / (id div 4)) AS v":                   differs,
		"array(1 / (id div 6)) AS v":                   refused,
	} {
		right.SQL = "SELECT " + text + " FROM edges"
		if got, why := j.check(right); got != want {
			t.Errorf("%s: got %s (%s), want %s", text, got, why, want)
		}
	}
}
