package jobs

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/test/rig"
)

// randomColumns have a type, a value of DuckDB for a random number h, and a Python expression that changes a value x.
var randomColumns = [][3]string{
	{"BOOLEAN", "h % 2 = 0", "not x"},
	{"TINYINT", "(h % 256 - 128)::TINYINT", "~x"},
	{"SMALLINT", "(h % 65536 - 32768)::SMALLINT", "~x"},
	{"INT", "(h % 100000 - 50000)::INT", "x * 3"},
	{"BIGINT", "h", "-x"},
	{"FLOAT", "(h % 999 / 8)::FLOAT", "x / 2"},
	{"DOUBLE", "h / 7", "x * 1.1"},
	{"DECIMAL(38,6)", "(h::DECIMAL(30,0) * -1234.567891)::DECIMAL(38,6)", "x.copy_negate()"},
	{"STRING", "repeat('é' || h % 100, h % 4)", "x.upper() + '.'"},
	{"BINARY", "unhex(md5(h::VARCHAR))", "x[::-1]"},
	{"DATE", "DATE '1900-01-01' + (h % 70000)::INT", "x + timedelta(1)"},
	{"TIMESTAMP", "make_timestamp(h % 4000000000000000 - 1000000000000000)::TIMESTAMPTZ", "x + timedelta(0, 0, 1)"},
	{"TIMESTAMP_NTZ", "make_timestamp(h % 4000000000000000)", "x - timedelta(0, 1)"},
	{"ARRAY<BIGINT>", "[h, NULL, 3][1:h % 4]", "x[::-1]"},
	{"MAP<STRING,DOUBLE>", "MAP {'a': h / 3, 'b': NULL}", "dict(x, c=1.5)"},
	{"STRUCT<n: BIGINT, tags: ARRAY<STRING>>", "{'n': nullif(h % 3, 0), 'tags': ['a', NULL][1:h % 3]}", "dict(x, tags=x['tags'] * 2)"},
}

// plainPython computes the expected values, and writes both to Parquet.
const plainPython = `
import sys, duckdb, pyarrow as pa, pyarrow.parquet as pq
from datetime import timedelta
table = duckdb.sql("SET TimeZone = 'UTC'; " + sys.argv[2]).to_arrow_table()
for i, change in enumerate(sys.argv[3:]):
    column = table[f"c{i}"]
    values = [x if x is None else eval(change) for x in column.to_pylist(maps_as_pydicts="strict")]
    table = table.append_column(f"want{i}", pa.array(values, column.type))
pq.write_table(table, sys.argv[1])
`

func TestAllTypesAgainstPlainPython(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	usePython(t)
	for seed := range testenv.Seeds(1) {
		var declared strings.Builder
		var values, changes, calls, wrong []string
		for i, c := range randomColumns {
			values = append(values, fmt.Sprintf("(SELECT CASE WHEN h %% 5 > 0 THEN %s END FROM (SELECT (hash(id, %d, %d) >> 2)::BIGINT AS h)) AS c%[2]d", c[1], i, seed))
			changes = append(changes, c[2])
			call := fmt.Sprint("c", i)
			for _, f := range [][2]string{
				{"by_arrow", "def f(x: pa.Array): return x"}, {"by_numpy", "def f(x: np.ndarray): return x"}, {"by_mask", "def f(x: np.ma.MaskedArray): return x"},
				{"by_pandas", "def f(x: pd.Series): return x"}, {"by_row", "def f(x): return x if x is None else " + c[2]},
			} {
				fmt.Fprintf(&declared, "CREATE FUNCTION %s%d(x %s) RETURNS %[3]s LANGUAGE PYTHON DETERMINISTIC HANDLER 'f' AS $$\nimport numpy as np, pandas as pd, pyarrow as pa\n"+
					"from datetime import timedelta\n%s\n$$;\n", f[0], i, c[0], f[1])
				call = fmt.Sprintf("%s%d(%s)", f[0], i, call)
			}
			calls = append(calls, fmt.Sprintf("%s AS got%d, want%[2]d", call, i))
			wrong = append(wrong, fmt.Sprintf("count_if(got%d IS DISTINCT FROM want%[1]d)", i))
		}
		query := "SELECT " + strings.Join(calls, ", ") + " FROM input"
		p := newPythonProject(t, "functions/f.sql", declared.String(), "j.sql", "CREATE MATERIALIZED VIEW streamed AS "+query)
		args := append([]string{"-c", plainPython, p.path("in.parquet"), "SELECT " + strings.Join(values, ", ") + " FROM range(2500) r(id)"}, changes...)
		if said, err := exec.Command(testenv.Python(t), args...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, said)
		}
		s := p.session(sql.Options{})
		p.expect(s, "CREATE TABLE input AS SELECT * FROM 'DIR/in.parquet'; CREATE TABLE batch AS "+query, "")
		if failure := p.run("j.sql", 1); failure != "" {
			t.Fatal(failure)
		}
		for _, table := range []string{"batch", "streamed"} {
			p.expect(s, "SELECT count(*), "+strings.Join(wrong, ", ")+" FROM "+table, "[2500"+strings.Repeat(" 0", len(wrong))+"]")
		}
	}
}

const (
	scoring = `CREATE FUNCTION score(id BIGINT) RETURNS BIGINT LANGUAGE PYTHON DETERMINISTIC AS 'model.score';`
	model   = `import os
import numpy as np
FACTOR = int(open("factor.txt").read())
def score(id: np.ndarray):
    if 2500 in id and not os.path.exists("DIR/killed"):
        open("DIR/killed", "w")
        os.kill(os.getpid(), 9)
    if (id % 1000 == 7).any():
        raise ValueError("unlucky")
    return id * FACTOR
`
	numbers = "CREATE TABLE numbers AS SELECT range AS id FROM range(5000)"
)

func withScore(t *testing.T, files ...string) *pythonProject {
	usePython(t)
	return newPythonProject(t, append(files, "functions/score.sql", scoring, "functions/model.py", model, "functions/factor.txt", "2")...)
}

func TestExceptionsBecomeDeadLettersAndKillsLoseNothing(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	for name, text := range map[string]string{
		"j.sql": `SET 'errors' = 'files'; SET 'errors.path' = 'DIR/errors';
			CREATE MATERIALIZED VIEW scored AS SELECT id, CASE WHEN id <> 7 THEN score(id) END AS s FROM numbers`,
		"f.yaml": "flow: f\nsource: {delta: {table: numbers, fields: {id: long}}}\nsteps:\n- set: {s: 'if(id <> 7, score(id), null)'}\nsink: {delta: {table: scored}}\nerrors: {files: {path: DIR/errors}}\n",
		"q.yaml": "flow: q\nsource: {delta: {table: numbers, fields: {id: long}}}\nsteps:\n- name: query\n  sql: SELECT id, CASE WHEN id <> 7 THEN score(id) END AS s FROM input\nsink: {delta: {table: scored}}\nerrors: {files: {path: DIR/errors}}\n",
	} {
		p := withScore(t, name, text)
		s := p.session(sql.Options{})
		p.expect(s, numbers, "")
		if failure := p.run(name, 2); failure != "" {
			t.Fatal(name, failure)
		}
		p.expect(s, "SELECT count(*), count(DISTINCT id), count_if(s = 2 * id), (SELECT count(*) FROM glob('DIR/killed')) FROM scored", "[4996 4996 4995 1]")
		p.expect(s, `SELECT list(record::JSON->>'id' ORDER BY record), bool_and(reason LIKE '%ValueError: unlucky%File "functions/model.py", line 9, in score%')
			FROM read_json('DIR/errors/[!._]*')`, "[[1007 2007 3007 4007] true]")
	}
}

func TestFailuresAreNoDeadLetters(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	const view = "CREATE MATERIALIZED VIEW scored AS SELECT score(id) AS s FROM numbers"
	for want, files := range map[string][]string{
		"raised ValueError: unlucky": {"j.sql", view},
		"it returned 1 values":       {"j.sql", "SET 'errors' = 'drop';" + view, "functions/model.py", "import numpy\ndef score(id: numpy.ndarray): return id[:1]"},
		"FileNotFoundError":          {"j.sql", "SET 'errors' = 'drop';" + view, "functions/model.py", "open('absent.pkl')"},
	} {
		p := withScore(t)
		p.write(files...)
		p.expect(p.session(sql.Options{}), numbers, "")
		if failure := p.run("j.sql", 1); !strings.Contains(failure, want) {
			t.Errorf("got %q, want %s", failure, want)
		}
	}
}

func TestVerifyAndRefreshUseTheViewsFunctions(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := withScore(t, "killed", "", "j.sql", `SET 'errors' = 'drop';
		CREATE FUNCTION bucket(s BIGINT) RETURNS INT LANGUAGE PYTHON DETERMINISTIC AS $$ return s % 3 $$;
		CREATE MATERIALIZED VIEW sums AS SELECT bucket(id) AS b, sum(score(id)) AS s FROM numbers GROUP BY bucket(id);
		CREATE MATERIALIZED VIEW nightly SCHEDULE EVERY 1 DAY AS SELECT bucket(score(id)) AS b FROM numbers`)
	s := p.session(sql.Options{})
	p.expect(s, numbers, "")
	if failure := p.run("j.sql", 2); failure != "" {
		t.Fatal(failure)
	}
	if v, err := s.Verify(t.Context(), "sums", -1, new(lines)); err != nil || v.Verdict != sql.Equal {
		t.Errorf("%+v, %v", v, err)
	}
	refreshes, err := p.read("j.sql").(*sqljob.Job).Refreshes("j")
	rig.Check(t, err)
	p.expect(s, refreshes[0].Statement+"; SELECT count(*) FROM nightly", "[4995]")

	p.write("functions/factor.txt", "3")
	if v, err := p.session(sql.Options{}).Verify(t.Context(), "sums", -1, new(lines)); err != nil || !strings.Contains(v.Reason, "this version of it is not here") {
		t.Errorf("with another model: %+v, %v", v, err)
	}
}

func TestBatchSessions(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := withScore(t)
	for _, dialect := range sql.Dialects {
		s := p.session(sql.Options{Dialect: dialect})
		p.expect(s, "SELECT score(21), Score(NULL)", "[42 <nil>]")
		p.expect(s, "SELECT score(7)", `!File "functions/model.py", line 9`)
		p.expect(s, "CREATE FUNCTION tick_of(n INT) RETURNS BIGINT LANGUAGE PYTHON AS $$\nimport itertools\nC = itertools.count()\ndef tick_of(n): return next(C)\n$$;"+
			"SELECT count(DISTINCT tick_of(1)) FROM range(3); SELECT tick_of(1)", "[3] [3]")
		p.expect(s, "CREATE OR REPLACE FUNCTION score() RETURNS STRING LANGUAGE PYTHON AS $$ return 'new' $$; SELECT score()", "[new]")
	}
	s := p.session(sql.Options{})
	p.expect(s, "CREATE TABLE t AS SELECT 1::BIGINT AS n; UPDATE t SET n = score(n) WHERE score(n) = 2; INSERT INTO t SELECT score(4); SELECT sum(n) FROM t", "[10]")
	p.expect(s, "CREATE VIEW v AS SELECT score(1) AS s", "!a view in the lake cannot call")
	p.expect(s, "CREATE FUNCTION list_sum() RETURNS INT LANGUAGE PYTHON AS 'm.f'", "!built-in function of DuckDB")
}

func TestTestsRunTheFunctions(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := withScore(t, "j.sql", events+"CREATE MATERIALIZED VIEW v AS SELECT score(id) AS s FROM events",
		"j.test.yaml", "tests:\n- name: right\n  given: {events: [{id: 4}]}\n  expect: {v: [{s: 8}]}\n- name: wrong\n  given: {events: [{id: 4}]}\n  expect: {v: [{s: 9}]}\n")
	results, err := flowtest.RunJob(p.read("j.sql"))
	if err != nil || len(results) != 2 || results[0].Says != "" || results[1].Says == "" {
		t.Errorf("%+v, %v", results, err)
	}
}
