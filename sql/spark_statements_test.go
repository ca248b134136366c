package sql

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/ducksql/callback"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/result"
)

// A sparkStep is a line that testdata/statements/record.py wrote: the start of a history, or a statement with its
// error or with the table after it.
type sparkStep struct {
	Table, SQL, Error, Columns string
	Setup, Partitions, Rows    []string
}

func (s sparkStep) state() string {
	return fmt.Sprintf("%s; partitioned by %v\n%s", s.Columns, s.Partitions, strings.Join(s.Rows, "\n"))
}

func readSparkSteps(t *testing.T, file string) (steps []sparkStep) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var step sparkStep
		if err := json.Unmarshal(line, &step); err != nil {
			t.Fatal(err)
		}
		steps = append(steps, step)
	}
	return steps
}

// recordSpark runs a command of record.py.
func recordSpark(t *testing.T, command string, args ...string) []sparkStep {
	t.Helper()
	if os.Getenv("WEIR_SPARK") == "" {
		testenv.Missing(t, "WEIR_SPARK is not set: run make test-spark")
	}
	file := filepath.Join(t.TempDir(), "steps.jsonl")
	args = append([]string{"run", "-B", "testdata/statements/record.py", command, file}, args...)
	if out, err := exec.CommandContext(t.Context(), "../deploy/real/spark.sh", args...).CombinedOutput(); err != nil {
		t.Fatalf("Spark: %v\n%s", err, out)
	}
	return readSparkSteps(t, file)
}

// recordedCell writes a value as record.py does.
func recordedCell(v *column.Vector, i int) string {
	if v.Null(i) {
		return "null"
	}
	var parts []string
	switch v.Type.Kind {
	case column.KindFloat:
		return fmt.Sprintf("%.17g", float64(v.Floats[i]))
	case column.KindDouble:
		return fmt.Sprintf("%.17g", v.Doubles[i])
	case column.KindString:
		return "'" + v.StringAt(i) + "'"
	case column.KindBinary:
		return fmt.Sprintf("x%x", v.Bytes(i))
	case column.KindTimestamp, column.KindTimestampNTZ:
		return time.UnixMicro(v.Longs[i]).UTC().Format("2006-01-02 15:04:05.000000")
	case column.KindStruct:
		for _, field := range v.Children {
			parts = append(parts, recordedCell(field, i))
		}
	case column.KindList:
		for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
			parts = append(parts, recordedCell(v.Children[0], int(k)))
		}
	case column.KindMap:
		for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
			parts = append(parts, recordedCell(v.Children[0], int(k))+": "+recordedCell(v.Children[1], int(k)))
		}
		slices.Sort(parts)
		return "{" + strings.Join(parts, ", ") + "}"
	default:
		return column.ScalarAt(v, i).Text()
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// recordedRows is an Output that writes rows as record.py does.
type recordedRows struct {
	result.Shape
	fields []deltalake.Field
	rows   []string
}

func (r *recordedRows) Row(values []any) error {
	cells := make([]string, len(values))
	for i, x := range values {
		v := column.NewVector(r.fields[i].Type)
		if err := callback.Append(v, x); err != nil {
			return err
		}
		cells[i] = recordedCell(v, 0)
	}
	r.rows = append(r.rows, strings.Join(cells, "|"))
	return nil
}

// stateOfTable returns what record.py would record of a table in the default database.
func stateOfTable(t *testing.T, s *Session, name string) sparkStep {
	t.Helper()
	table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(filepath.Join(s.lake.Root, name)),
		deltalake.TableOptions{})
	if errors.Is(err, deltalake.ErrNotFound) {
		return sparkStep{}
	} else if err != nil {
		t.Fatal(err)
	}
	out := &recordedRows{fields: table.Latest().Schema().Fields}
	if err := s.Run(t.Context(), "SELECT * FROM "+name, out); err != nil {
		t.Errorf("%s: %v", name, err)
	}
	var columns []string
	for _, f := range out.fields {
		text := f.Name + " " + strings.ReplaceAll(coldef.TypeText(f), " ", "")
		if !f.Nullable {
			text += " NOT NULL"
		}
		if comment := coldef.Metadata(f, "comment"); comment != "" {
			text += " COMMENT " + comment
		}
		if coldef.HasDefault(f) {
			text += " DEFAULT"
		}
		columns = append(columns, text)
	}
	slices.Sort(out.rows)
	return sparkStep{Columns: strings.Join(columns, ", "), Partitions: table.Latest().Metadata().PartitionColumns, Rows: out.rows}
}

// sparkLimitations are in the errors for valid statements that Spark with Delta cannot run. Weir runs those, so there
// is nothing to compare, and they are left out of the history.
var sparkLimitations = []string{
	"does not support overwrite by expression", // REPLACE WHERE with a function
	"DELTA_PARTITION_COLUMN_NOT_FOUND",         // a list of columns without a partition column
	"DELTA_FEATURES_REQUIRE_MANUAL_ENABLEMENT", // the first TIMESTAMP_NTZ column of an existing table
}

// statementTally counts statements. Once a table differs from Spark's, the rest of its history is in no other count
// than total.
type statementTally struct {
	total, same, bothFail, limited int
	refused, different             []string
}

func replayStatements(t *testing.T, steps []sparkStep) (n statementTally) {
	s := begin(t, Options{Lake: t.TempDir(), Dialect: "spark", Threads: 1})
	var table string
	var want sparkStep
	for _, step := range steps {
		if step.Table != "" {
			table, want = step.Table, sparkStep{}
			ask(t, s, strings.Join(step.Setup, ";"))
			continue
		}
		if n.total++; table == "" {
			continue
		}
		if slices.ContainsFunc(sparkLimitations, func(text string) bool { return strings.Contains(step.Error, text) }) {
			n.limited++
			continue
		}
		before := want
		if step.Error == "" {
			want = step
		}
		err := s.Run(t.Context(), step.SQL, &result.Shape{})
		got := stateOfTable(t, s, table).state()
		switch {
		case err != nil && step.Error == "" && got == before.state():
			n.refused = append(n.refused, fmt.Sprintf("%s\n%v", step.SQL, err))
		case got != want.state() || (err == nil) != (step.Error == ""):
			n.different = append(n.different, fmt.Sprintf("%s\nWeir: %v %s\nSpark: %s %s", step.SQL, err, got, step.Error, want.state()))
		case err != nil:
			n.bothFail++
		default:
			n.same++
		}
		if got != want.state() {
			table = ""
		}
	}
	return n
}

func checkStatements(t *testing.T, steps []sparkStep, atLeast int) {
	n := replayStatements(t, steps)
	for _, text := range n.refused {
		t.Log("refused: ", text)
	}
	for _, text := range n.different {
		t.Error("differs: ", text)
	}
	t.Logf("of %d statements, %d give Spark's table, %d fail in both, Spark cannot run %d, Weir refuses %d, and %d differ",
		n.total, n.same, n.bothFail, n.limited, len(n.refused), len(n.different))
	if n.total < atLeast || (n.same+n.bothFail)*100 < n.total*95 {
		t.Errorf("want at least %d statements, of which 95 %% agree", atLeast)
	}
}

const recordedStatements = "testdata/statements/recorded.jsonl"

// Generated statements leave a table as Spark did. WEIR_SPARK_RECORDING may name another output of record.py.
func TestRecordedStatements(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	checkStatements(t, readSparkSteps(t, cmp.Or(os.Getenv("WEIR_SPARK_RECORDING"), recordedStatements)), 100)
}

// So do the statements of cases.sql, of which none may be refused.
func TestRecordedCases(t *testing.T) {
	t.Parallel()
	if n := replayStatements(t, readSparkSteps(t, "testdata/statements/cases.jsonl")); n.same == 0 || n.same+n.bothFail < n.total {
		t.Errorf("%+v", n)
	}
}

// The comparison notices another row, another column, and a statement that only Spark refuses.
func TestStatementComparisonNoticesDifferences(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*sparkStep){
		"row":    func(s *sparkStep) { s.Rows = append(s.Rows, "1") },
		"column": func(s *sparkStep) { s.Columns = strings.Replace(s.Columns, "int", "bigint", 1) },
		"error":  func(s *sparkStep) { s.Error = "refused" },
	} {
		steps := readSparkSteps(t, recordedStatements)[:2]
		change(&steps[1])
		if n := replayStatements(t, steps); len(n.different) != 1 {
			t.Errorf("another %s gives %+v, want one difference", name, n)
		}
	}
}

func TestStatementsBesideSpark(t *testing.T) {
	testenv.Part(t, "spark")
	checkStatements(t, recordSpark(t, "generate", cmp.Or(os.Getenv("WEIR_SPARK_SEED"), "0"), "25"), 500)
}
