package pipeline

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/syntax"
)

const cell = "\n" + syntax.CellSeparator + "\n"

var params = map[string]string{"env": "prod", "least": "-5", "at": "main.gold", "odd": "x'; DROP TABLE t"}

func inLake(name string) bool { return name == "stored" || name == "live.events" || name == "events" }

var quotedWord = regexp.MustCompile("`(\\w+)`")

var boilerplate = regexp.MustCompile(
	`, _metadata_path \w+ METADATA.*'read_files \w+'|, _metadata_size, _metadata_time\)`)

func printAll(statements []syntax.Statement) (text string) {
	for _, s := range statements {
		text += syntax.Print(s, syntax.Spark) + ";\n"
	}
	return text
}

// sampleOf returns schemas for files with some columns in folders such as day=2026-03-01, and for views with one
// definition.
func sampleOf(columns, definition string) Schemas {
	return Schemas{
		Definition: func(string) (string, error) { return definition, nil },
		Infer: func(f Files) (s Sample, err error) {
			if strings.HasPrefix(f.Path, "missing") {
				return s, errors.New("no file matches")
			}
			if strings.HasPrefix(f.Path, "days") {
				s.Partitions, _ = syntax.ParseColumns("day DATE", syntax.Spark)
			}
			if f.OnlyFolders {
				return s, nil
			}
			s.Format = f.Format
			s.Columns, err = syntax.ParseColumns(columns, syntax.Spark)
			return s, err
		},
	}
}

// rewritten returns the statements that the compiler gets for a text, followed by the errors and the notes.
func rewritten(t *testing.T, text string) string {
	t.Helper()
	s := Read(text, params, inLake)
	if s == nil {
		return "no pipeline"
	}
	statements, cycles := Order(s.DeclareSources(s.Statements, sampleOf("id INT, s STRUCT<a: INT>", "")))
	out := printAll(statements)
	if _, mistakes := syntax.ParseScript(out, syntax.Spark); mistakes != nil {
		t.Errorf("the result cannot be stored as a definition: %v\n%s", mistakes[0], out)
	}
	for _, e := range slices.Concat(s.Mistakes, s.Errors, cycles, s.Notes) {
		out += fmt.Sprintf("%s %v\n", e.Code, e.In(text))
	}
	return boilerplate.ReplaceAllString(quotedWord.ReplaceAllString(out, "$1"), ")")
}

// expect checks that a text has some parts, separated by ~, in their order and in any letter case.
func expect(t *testing.T, got, want string) {
	t.Helper()
	if !regexp.MustCompile("(?is)" + strings.ReplaceAll(regexp.QuoteMeta(want), "~", ".*")).MatchString(got) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestOtherJobsKeepTheirMeaning(t *testing.T) {
	for _, text := range []string{
		"CREATE OR REFRESH STREAMING TABLE t AS SELECT '${env}' AS s FROM STREAM a.b.c",
		"CREATE MATERIALIZED VIEW v AS SELECT * FROM live.events",
		"CREATE MATERIALIZED VIEW v AS SELECT * FROM live.v",
		"CREATE VIEW f AS SELECT * FROM read_files('in'); CREATE MATERIALIZED VIEW v SCHEDULE EVERY 1 HOUR AS TABLE f",
		"CREATE MATERIALIZED VIEW v AS SELECT '" + cell + "' AS s",
		"CREATE TEMPORARY VIEW v COMMENT 'c' AS SELECT 1; SET pipeline.name = v",
		cell + "CREATE VIEW u AS SELECT '${env}';" + cell + "CREATE MATERIALIZED VIEW v AS TABLE live.events" + cell,
		"CREATE MATERIALIZED VIEW v AS SELECT '${env}' AS s" + cell + "FROM live.events",
		"USE db; CREATE TABLE t (a INT) WITH ('connector' = '${env}')",
	} {
		expect(t, rewritten(t, text), "no pipeline")
	}
}

func TestRewrite(t *testing.T) {
	const from, view = "CREATE LIVE TABLE t AS SELECT * FROM ", "CREATE MATERIALIZED VIEW "
	for name, c := range map[string][2]string{
		"cells in any order": {
			from + "LIVE.u" + cell + "-- MAGIC %python\n" + cell + "CREATE INCREMENTAL LIVE TABLE u CLUSTER BY (a) AS SELECT 1",
			"STREAMING TABLE u CLUSTER BY (a) AS~" + view + "t AS SELECT * FROM u;~line 3, column 1: this cell is skipped"},
		"DROP":       {from + "u; DROP TABLE IF EXISTS u;" + view + "u AS SELECT 1", "DROP~VIEW u~VIEW t"},
		"a cycle":    {from + "u; CREATE LIVE VIEW u AS TABLE t", "t reads u, which reads t"},
		"LIVE alone": {view + "v AS SELECT live.stored.a FROM live.stored", "SELECT stored.a FROM stored"},
		"schemas": {"USE CATALOG c; USE SCHEMA s;" + from + "v, c.g.a, c.default.b, live.d; CREATE LIVE VIEW v AS SELECT 1",
			"TEMPORARY VIEW v~s.t AS SELECT * FROM v, g.a, b, s.d"},
		"cells alone": {"SET a = 1" + cell + view + "v AS SELECT '${a}' AS a", "SELECT '1' AS a"},
		"a cell after a setting of Spark": {"SET spark.databricks.a = 2" + cell + view + "v AS SELECT 1",
			view + "v AS SELECT 1;~is ignored"},
		"the default schema": {"SET pipelines.schema = s;" + from + "c.s.u;" + view + "u AS SELECT 1", "VIEW s.u~VIEW s.t"},
		"two catalogs":       {from + "dev.s.a, prod.s.a", "prod.s.a and dev.s.a are one table"},
		"a CTE over its table": {"USE s;" + view + "v AS WITH a AS (SELECT * FROM a) SELECT * FROM a",
			"(SELECT * FROM s.a) SELECT * FROM a"},
		"a hidden table": {"SET 'sql.syntax' = 'pipeline';" + view + "v AS WITH a AS (SELECT 1) SELECT * FROM live.a",
			"has the name of the table a"},
		"parameters": {from + "${at}.a_${env}, `${env}`.b WHERE n > ${least} AND s = '${odd}' AND ${odd}",
			"FROM gold.a_prod, prod.b WHERE n > -5 AND s = 'x\\'; DROP TABLE t' AND `x'; DROP TABLE t`"},
		"a parameter without a value": {from + "${db}.a", "unavailable line 1, column 38: the parameter db has no value"},
		"SET": {"SET in.dir=dbfs:/mnt/${env}" + cell + "SET pipelines.x = 1; SET a;" + from + "json.`${in.dir}/a.json`",
			"SET 'parameter.in.dir'~'path' = '/dbfs/mnt/prod/a.json'~'pipelines.x' is ignored~SET without a value"},
		"a view with constraints": {"CREATE TEMPORARY VIEW v (CONSTRAINT c EXPECT (a > 0)) AS SELECT 1 a",
			view + "v (CONSTRAINT c~is stored as a table"},
		"keys": {"CREATE PRIVATE STREAMING TABLE t (a INT FOREIGN KEY REFERENCES u, PRIMARY KEY (a) RELY) AS SELECT 1",
			"t (a int, PRIMARY KEY (a)~neither enforced~not private"},

		"read_files": {from + "STREAM(read_files('in/' || '${env}', format => 'json'))",
			"TABLE t_files (id int, s struct<~>, _rescued_data string) WITH~'watch' = '10s', 'path' = 'in/prod/**'"},
		"cloud_files": {from + "cloud_files('in', 'csv', map('sep', ';', 'cloudFiles.schemaHints', 'n DATE'))",
			"(id string, s string, n date, _rescued_data string)~'header' = 'true', ~'separator' = ';'"},
		"a schema needs no files": {from + "cloud_files('missing', 'csv', map('schema', 'a INT'))",
			"(a int) WITH~'header' = 'false', 'watch'"},
		"a nested hint": {from + "read_files('in', format => 'json', schemaHints => 's.a DATE')", "s struct<a~date>"},
		"partitions":    {from + "parquet.`days/`", "day AS CAST(~/day=~AS date))"},
		"text":          {from + "read_files('missing', format => 'text')", "(value string) WITH~'raw'"},
		"_metadata": {"SELECT *, u.*, count(*), _metadata.file_name, input_file_name() FROM json.`in/` f, u",
			"* EXCEPT (f._metadata), u.*, count(*)~string(_metadata.file_path) FROM (SELECT * EXCEPT (_metadata_path) FROM"},
		"a watermark": {from + "STREAM read_files('in', format => 'json') WATERMARK ts DELAY OF INTERVAL 1 SECOND f",
			"FROM STREAM(t_files) WATERMARK ts~) AS f"},
		"ONCE ends": {"CREATE FLOW f AS INSERT ONCE INTO t BY NAME SELECT * FROM json.`in/`",
			"f_files~'json', 'path'"},
		"no files":          {from + "read_files('missing')", "unavailable line 1, column 38: the columns"},
		"an unknown option": {from + "read_files('missing', locale => 'de')", "column 60: the option locale"},
		"ONCE in a clause":  {"CREATE STREAMING TABLE t FLOW INSERT ONCE BY NAME SELECT * FROM json.`in/`", "'json', 'path'"},
		"_metadata in AUTO CDC": {"AUTO CDC INTO t FROM json.`in/` KEYS (id) SEQUENCE BY _metadata.file_name",
			"(SELECT * EXCEPT (_metadata_path) FROM~COLUMNS * EXCEPT (_metadata)"},
		"options of CSV": {from + "read_files('in', 'csv', nullValue => '-', skipRows => 2, dateFormat => 'd/M/yyyy')",
			"'dates' = 'day-first'~'null_value' = '-'~'skip_lines' = '2'"},
		"an unknown pattern": {from + "read_files('in', 'csv', dateFormat => 'yyyyddMM')", "call to_timestamp"},
		"dates in JSON":      {from + "read_files('in', 'json', dateFormat => 'd/M/yyyy')", "only the format csv"},
		"names": {from + "read_files('in', 'csv', pathGlobFilter => '[!a]?*{c,t*}sv')",
			"'names' = '[^a]..*(c|t.*)sv'"},
		"no recursion": {from + "read_files('days', 'csv', recursiveFileLookup => false)",
			"day AS~subfolders are read"},
		"delta": {view + "v AS SELECT * FROM delta.`dbfs:/${env}/t` d", "FROM `/dbfs/prod/t` AS d"},
		"read_kafka": {from + "STREAM read_kafka(subscribe => '${env}', `kafka.client.id` => 'c') k",
			"'topic' = 'prod', 'properties.client.id' = 'c'~FROM t_kafka AS k~starts at the earliest"},
		"offsets in JSON": {from + "read_kafka(startingOffsets => '{}')", "column 49: read_kafka does not support"},
		"another meaning": {from + "read_files('in', mode => 'DROPMALFORMED')", `"DROPMALFORMED" is not supported`},
		"no path":         {from + "read_files()", "name a file"},
	} {
		t.Run(name, func(t *testing.T) { expect(t, rewritten(t, c[0]), c[1]) })
	}
}

func TestSearchPattern(t *testing.T) {
	for location, want := range map[string]string{
		"in/*": "in/**", "in/a.csv": "in/a.csv", "in/day=*": "in/day=*/**", "v1.2/": "v1.2/**",
		"dbfs:/Volumes/a": "/Volumes/a/**", "s3://b/in?region=x": "s3://b/in/**?region=x",
		"sftp://host/in/a_*": "sftp://host/in/a_*",
	} {
		if got := searchPattern(location); got != want {
			t.Errorf("searchPattern(%q) = %q, want %q", location, got, want)
		}
	}
}

func TestInferredColumnsStayUntilTheCallChanges(t *testing.T) {
	declare := func(options, columns, definition string) string {
		s := Read("CREATE LIVE TABLE t AS SELECT * FROM read_files('days', format => 'csv'"+options+")", nil, inLake)
		return printAll(s.DeclareSources(s.Statements, sampleOf(columns, definition)))
	}
	first := declare("", "a INT", "")
	expect(t, first, "COMMENT 'read_files f228e54d'") // it is stored
	if again := declare("", "a STRING, b INT", first); again != first {
		t.Errorf("other files changed the definition to\n%s", again)
	}
	expect(t, declare(", schemaHints => 'b DATE'", "a STRING, b INT", first), "(a string, b date,")
}

func TestLink(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW "
	files := []*File{
		{Name: "bronze/a.sql", Text: "CREATE LIVE TABLE first AS SELECT 1;\nCREATE LIVE TABLE third AS TABLE second"},
		{Name: "between.sql", Text: view + "second AS TABLE first"},
		{Name: "silver/a.sql", Text: "USE SCHEMA s; CREATE STREAMING TABLE target"},
		{Name: "flow.sql", Text: "\n\n  CREATE FLOW f AS INSERT INTO s.target BY NAME SELECT * FROM shared"},
		{Name: "views.sql", Text: "SET n = 3;\nCREATE TEMPORARY VIEW shared AS SELECT '${n}' FROM third", OnlyLends: true},
		{Name: "gold.sql", Text: view + "main.g.v AS SELECT '${env}' FROM main.s.target"},
		{Name: "other.sql", Text: "CREATE VIEW events AS SELECT 1;" + view + "o AS TABLE events"},
		{Name: "reader.sql", Text: "CREATE LIVE TABLE r AS SELECT * FROM events, o"},
		{Name: "script.sql", Text: "SELECT * FROM first" + cell, OnlyLends: true},
	}
	Link(files, params, inLake)
	for i, want := range []string{
		"first AS~second AS~third AS~'pipeline.name' = 'bronze_a'",
		"",
		"TABLE s.target;~shared AS SELECT '3' FROM third~FLOW f AS INSERT INTO s.target~'silver_a'",
		"",
		"~",
		"g.v AS SELECT 'prod' FROM s.target",
		"no pipeline",
		"r AS",
	} {
		got := rewritten(t, files[i].Text)
		if expect(t, got, want); want == "" && got != "" {
			t.Errorf("%s still has %s", files[i].Name, got)
		}
	}
	if !files[4].InPipeline || files[8].InPipeline || strings.Contains(files[7].Text, "VIEW events") {
		t.Error("only a view that hides no table is shared, and a script is no part of the pipeline")
	}
	at := (&syntax.Error{Pos: strings.Index(files[2].Text, "CREATE FLOW")}).In(files[2].Text)
	if name, line := files[2].Locate(at.Line); name != "flow.sql" || line != 3 || at.Column != 3 {
		t.Errorf("the flow is at %s:%d:%d", name, line, at.Column)
	}
}

func TestReadersOfAViewShareItsInferredColumns(t *testing.T) {
	files := []*File{
		{Name: "a.sql", Text: "CREATE LIVE VIEW v AS SELECT * FROM json.`in/`; CREATE LIVE TABLE a AS TABLE v"},
		{Name: "b.sql", Text: "CREATE LIVE TABLE b AS TABLE v"},
	}
	Link(files, nil, inLake)
	stored := map[string]string{}
	for i, columns := range []string{"n INT", "n STRING"} {
		s, schemas := Read(files[i].Text, nil, inLake), sampleOf(columns, "")
		schemas.Peers, schemas.Definition = files[i].Peers, func(view string) (string, error) { return stored[view], nil }
		stored[files[i].Views[0]] = printAll(s.DeclareSources(s.Statements, schemas))
	}
	expect(t, stored["b"], "(n int,")
}

// A text that ends anywhere gets an answer and no panic.
func TestTruncatedText(t *testing.T) {
	const text = "SET a=/b" + cell + "USE ${at}; CREATE STREAMING LIVE VIEW v (a COMMENT 'c') AS SELECT *, _metadata.* " +
		"FROM STREAM cloud_files('${a}', 'csv', map('a', 'b')); APPLY CHANGES INTO live.t FROM v KEYS (a) SEQUENCE BY a;" +
		"CREATE LIVE TABLE t (a INT CONSTRAINT k FOREIGN KEY REFERENCES u (a)) CLUSTER BY AUTO AS TABLE v_${env}x"
	for n := range len(text) + 1 {
		f := &File{Name: "a.sql", Text: text[:n]}
		Link([]*File{f}, params, inLake)
		rewritten(t, f.Text)
	}
}

func TestSchemaTakesItsPartitionColumnsFromFolders(t *testing.T) {
	declare := func(path, schema, definition string) (string, int) {
		s := Read("CREATE LIVE TABLE t AS SELECT * FROM read_files('"+path+"', format => 'json', schema => '"+schema+"')",
			nil, inLake)
		return printAll(s.DeclareSources(s.Statements, sampleOf("a INT", definition))), len(s.Notes)
	}
	found, _ := declare("days", "a INT, day STRING", "")
	expect(t, found, "day=([^/]*)/")
	if without, _ := declare("days", "a INT", ""); strings.Contains(without, "day=") {
		t.Errorf("a column is added to the schema: %s", without)
	}
	if _, notes := declare("missing", "a INT, day STRING", ""); notes != 1 {
		t.Errorf("got %d notes for a folder without files", notes)
	}
	released := strings.NewReplacer("days", "other")
	stored, _ := declare("other", "a INT, day STRING", "")
	checksum := regexp.MustCompile(`read_files \w+`)
	stored = checksum.ReplaceAllString(stored, checksum.FindString(found))
	if again, _ := declare("days", "a INT, day STRING", stored); released.Replace(again) != stored {
		t.Errorf("the stored definition changed to\n%s", again)
	}
}
