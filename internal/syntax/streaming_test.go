package syntax

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"
)

// streamingTexts are statements of streaming SQL, and how they are printed if that is not as they are written.
var streamingTexts = []struct{ text, want string }{
	{"CREATE TEMPORARY TABLE IF NOT EXISTS a.t (id bigint NOT NULL, at2 timestamp_ltz(3) METADATA FROM 'timestamp' VIRTUAL, p AS PROCTIME() COMMENT 'c', " +
		"WATERMARK FOR at2 AS at2 - INTERVAL '5' SECOND, PRIMARY KEY (id) NOT ENFORCED) COMMENT 'c' PARTITIONED BY (id) WITH ('connector' = 'kafka')", ""},
	{"create table t (id int primary key, r row<a int not null 'first', b array<row(c bytes)>>, m map<string not null, int>, s int not null array multiset, " +
		"z timestamp(3) with local time zone, n timestamp(6) without time zone) with (connector = upsert-kafka)",
		"CREATE TABLE t (id int, r struct<a int NOT NULL COMMENT 'first', b array<struct<c bytes>>>, m map<string NOT NULL, int>, s multiset<array<int NOT NULL>>, " +
			"z timestamp_ltz(3), n timestamp_ntz(6), PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = 'upsert-kafka')"},
	{"create table t like u (excluding all including generated)", "CREATE TABLE t LIKE u (EXCLUDING ALL, INCLUDING GENERATED)"},
	{"CREATE VIEW v AS SELECT 1", ""},
	{"CREATE TABLE t WITH ('connector' = 'print') AS SELECT 1", ""},
	{"CREATE OR REPLACE TEMPORARY VIEW v (a) COMMENT 'c' AS SELECT window.`end` FROM t", "CREATE OR REPLACE TEMPORARY VIEW v (a) COMMENT 'c' AS SELECT `window`.`end` FROM t"},
	{"CREATE OR REFRESH STREAMING TABLE s.t (a, b int, CONSTRAINT ok EXPECT (a > 0) ON VIOLATION DROP ROW, CONSTRAINT seen EXPECT (b IS NOT NULL)) " +
		"COMMENT 'c' PARTITIONED BY (a) WITH ('output.mode' = 'update') TBLPROPERTIES ('k' = 'v') AS SELECT * FROM STREAM(u)", ""},
	{"create materialized view v freshness = interval '5' minute as table t",
		"CREATE MATERIALIZED VIEW v FRESHNESS = INTERVAL '5' MINUTE AS SELECT * FROM t"},
	{"create streaming table v target_lag = '1 hour' comment 'c' as table t",
		"CREATE STREAMING TABLE v COMMENT 'c' FRESHNESS = '1 hour' AS SELECT * FROM t"},
	{"create materialized view v target_lag = downstream as table t",
		"CREATE MATERIALIZED VIEW v FRESHNESS = 'DOWNSTREAM' AS SELECT * FROM t"},
	{"create materialized view v schedule refresh every 2 hours as table t", "CREATE MATERIALIZED VIEW v SCHEDULE EVERY 2 HOUR AS SELECT * FROM t"},
	{"EXPLAIN CREATE MATERIALIZED VIEW v SCHEDULE CRON '0 * * * *' AT TIME ZONE 'UTC' AS SELECT 1", ""},
	{"begin statement set; insert into a select case when b then 1 end; insert into c (d) values row(1); end",
		"EXECUTE STATEMENT SET BEGIN INSERT INTO a SELECT CASE WHEN b THEN 1 END; INSERT INTO c (d) VALUES (1); END"},
	{"explain plan for execute insert into a select 1", "EXPLAIN INSERT INTO a SELECT 1"},
	{"set table.exec.state-ttl=1h", "SET 'table.exec.state-ttl' = '1h'"},
	{"select * from table(session(table t partition by k, descriptor(ts), interval '1' day(3))) w",
		"SELECT * FROM session(TABLE t PARTITION BY (k), descriptor(ts), INTERVAL '1' DAY) AS w"},
	{"select * from hop(data => (select 1), timecol => descriptor(ts)), lateral table(f(a)) as g(b), unnest(c) with ordinality",
		"SELECT * FROM hop(data => TABLE (SELECT 1), timecol => descriptor(ts)), LATERAL f(a) AS g(b), unnest(c) WITH ORDINALITY"},
	{"SELECT /*+ STATE_TTL('a' = '1d'), BROADCAST('r') */ * FROM a JOIN r /*+ OPTIONS('k' = 'v') */ FOR SYSTEM_TIME AS OF a.ts AS r ON a.k = r.k", ""},
	{"select * from t watermark window.end as e delay of interval 1 hour",
		"SELECT * FROM t WATERMARK `window`.`end` AS e DELAY OF INTERVAL 1 HOUR"},
	{"select * from t watermark cast(s as timestamp) as e delay of interval 1 hour",
		"SELECT * FROM t WATERMARK CAST(s AS timestamp) AS e DELAY OF INTERVAL 1 HOUR"},
	{"select * from stream t watermark ts delay of interval 10 seconds x", "SELECT * FROM STREAM(t) AS x WATERMARK ts DELAY OF INTERVAL 10 SECOND"},
	{"SELECT * FROM t MATCH_RECOGNIZE (PARTITION BY k ORDER BY ts MEASURES FINAL LAST(a.x) AS final, RUNNING count(b.*) AS n ALL ROWS PER MATCH WITH UNMATCHED ROWS " +
		"AFTER MATCH SKIP TO FIRST b PATTERN (^ a+? (b | c d){2,3} e{2,} f?? (g*){4} {- h -} PERMUTE(i, j) [^k] $) WITHIN INTERVAL '1' HOUR SUBSET u = (a, b) " +
		"DEFINE a AS a.x > 1, b AS TRUE) AS m", ""},
	{"select * from t match_recognize (after match skip to b pattern (a{,2} b))", "SELECT * FROM t MATCH_RECOGNIZE (AFTER MATCH SKIP TO LAST b PATTERN (a{0,2} b))"},
	{"select array[1], map['a', 1], map['a'], row(1, 2), floor(ts to hour), timestampadd(day, 1, ts), a is not json object, a similar to 'b', a > all (select 1)",
		"SELECT array(1), map('a', 1), map['a'], row(1, 2), floor(ts TO HOUR), timestampadd(DAY, 1, ts), a IS NOT JSON OBJECT, a SIMILAR TO 'b', a > ALL (SELECT 1)"},
	{"select json_value(a, '$.b' returning int default 0 on empty error on error), json_object(key 'a' value 1, 'b' value 2 absent on null), json_query(a, '$' with conditional array wrapper)",
		"SELECT json_value(a, '$.b' RETURNING int DEFAULT 0 ON EMPTY ERROR ON ERROR), json_object('a', 1, 'b', 2 ABSENT ON NULL), json_query(a, '$' WITH CONDITIONAL WRAPPER)"},
}

func TestStreamingStatements(t *testing.T) {
	for _, c := range streamingTexts {
		for _, d := range []Dialect{Spark, Flink} {
			statements, mistakes := ParseScript(c.text, d)
			if len(statements) != 1 || mistakes != nil {
				t.Errorf("%s: %d statements, %v", c.text, len(statements), mistakes)
				continue
			}
			if got, want := Print(statements[0], d), cmp.Or(c.want, c.text); got != want {
				t.Errorf("%s\n got %s\nwant %s", c.text, got, want)
			}
			roundTrip(t, statements[0], d, Parse)
		}
	}
}

func TestDuckDBRefusesStreamingStatements(t *testing.T) {
	for _, text := range []string{
		"create or replace materialized view v as select 1", "create or refresh streaming table t as select 1", "begin statement set",
		"create temporary table t (a int) with ('format' = 'json', 'connector' = 'kafka')", "create table t (a timestamp, watermark for a as a)",
	} {
		_, err := Parse(text, DuckDB)
		if e, ok := errors.AsType[*Error](err); !ok || e.Code != Refused || !strings.Contains(e.Message, "weir run") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestFlinkStringsHaveNoEscapes(t *testing.T) {
	x, err := ParseExpr(`'\d''\'`, Flink)
	if err != nil || x.(*Literal).Value != `\d'\` {
		t.Errorf("%s, %v", shape(x), err)
	}
}

func TestScriptReportsEveryMistake(t *testing.T) {
	statements, mistakes := ParseScript(`create function f as 'x';
select 1;; create table t (a int, A int) with ('k' = 'v');
select a /*+ OPTIONS('k' = 'v') */ from t;
create table t (a int) with ('k' = 'v', 'k' = 'w');
select * from t match_recognize (pattern (a{3,2}));
execute statement set begin insert into a select 1; select 2; end;
select * from t /*+ OPTIONS('k' = ) */;
select cast(a as int`+strings.Repeat(" array", MaxDepth)+`); select 2; select 'a`, Flink)
	var got []string
	for _, e := range mistakes {
		got = append(got, e.Error())
	}
	want := []string{
		"line 1, column 1: CREATE FUNCTION is not supported without LANGUAGE PYTHON",
		"line 2, column 35: column A is named twice",
		"line 3, column 10: a hint belongs right after SELECT or after the name of a table",
		"line 4, column 41: the option 'k' is given twice",
		"line 5, column 44: the quantifier asks for at least 3 and at most 2 rows",
		`line 6, column 53: expected INSERT INTO or END, found "select"`,
		`line 7, column 35: in the hint, expected a value in quotes, found ")"`,
		"line 8, column 6010: the text nests too deep: the limit is 1000 levels",
		"line 8, column 6041: the quote is not closed: add the closing quote",
	}
	if len(statements) != 2 || !slices.Equal(got, want) {
		t.Errorf("%d statements, and the mistakes\n%s", len(statements), strings.Join(got, "\n"))
	}
}
