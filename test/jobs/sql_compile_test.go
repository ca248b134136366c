package jobs

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig"
)

func compile(text string) (*streaming.Job, error) {
	return streaming.Compile("job.sql", text, streaming.Options{Connectors: builtin.Connectors()})
}

// declared is the first line of the cases below.
const declared = "CREATE TABLE t (k STRING, n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts) WITH ('connector' = 'kafka', 'topic' = 't');" +
	"CREATE TABLE u (k STRING PRIMARY KEY, n INT) WITH ('connector' = 'upsert-kafka', 'topic' = 'u', 'key.format' = 'raw');\n"

// Each ^ marks the position of a mistake, whose message has the text of the same number.
func TestMistakes(t *testing.T) {
	const x, kafka = "CREATE TABLE x (a INT) WITH (", "'connector' = 'kafka', 'topic' = 'x'"
	for _, c := range [][]string{
		{x + kafka + ", ^'scan.startup.mod' = 'a', 'format' = ^'orc'); SELECT * FROM x", "did you mean 'scan.startup.mode'?", "'orc': that format is not supported"},
		{x + kafka + ", 'scan.startup.mode' = ^'soon'); SELECT a FROM x; SELECT ^b FROM t", "want one of earliest-offset", "b"},
		{x + "'connector' = ^'kafak'); SELECT * FROM x; INSERT INTO x VALUES (1)", "did you mean 'kafka'?"},
		{x + "'connector' = ^'faker')", "use 'datagen'"},
		{"CREATE TABLE ^x (a INT) WITH ('connector' = 'kafka')", "kafka needs topic"},
		{"CREATE TABLE ^x (a INT) WITH ('connector' = 'postgres', 'table' = 'x'); SELECT * FROM x", "add PRIMARY KEY"},
		{"CREATE TABLE ^x (a INT) WITH ('connector' = 'print'); SELECT * FROM x", "only writes"},
		{"CREATE TABLE ^x (a INT) WITH ('connector' = 'upsert-kafka', 'topic' = 'x')", "needs a PRIMARY KEY"},
		{x + "'connector' = 'datagen', ^'fields.b.min' = '1', ^'fields.a.max' = '1e3')", `did you mean "fields.a.min"?`, "want a whole number"},
		{x + "'connector' = 'kafka', 'topic' = ^'${topc}'); SET 'parameter.topic' = 'a'", "did you mean topic?"},
		{x + "'connector' = 'kafka', ^'topic' = '${secret:a}')", "takes no secret"},
		{"CREATE TABLE x (a ^INTT, b ^STRNG) WITH (" + kafka + ")", "intt", "strng"},
		{"CREATE TABLE x (a INT, b INT ^METADATA FROM 'ofset') WITH (" + kafka + "); SELECT * FROM x", "did you mean 'offset'?"},
		{"CREATE TABLE x (a INT, WATERMARK FOR ^a AS a) WITH (" + kafka + "); SELECT * FROM x", "needs a timestamp"},
		{"CREATE TABLE x (a TIMESTAMP, WATERMARK FOR a AS a - ^INTERVAL '1' MONTH) WITH (" + kafka + "); SELECT * FROM x", "days, hours"},
		{"CREATE TABLE x (a TIMESTAMP, WATERMARK FOR a AS ^now()) WITH (" + kafka + "); SELECT * FROM x", "less an interval"},
		{"CREATE TABLE x (a INT, now AS CURRENT_TIMESTAMP, b AS ^(SELECT 1)) WITH (" + kafka + ")", "cannot have a subquery"},
		{"CREATE TABLE x (a INT ^b) WITH (" + kafka + "); SELECT * FROM x", "expected"},
		{"CREATE TABLE x (n INT) WITH ('topic' = 'x') LIKE ^t", "has the column n too"},
		{"CREATE VIEW ^T AS SELECT 1; CREATE VIEW v AS SELECT ^nothing FROM t", "defined twice", "nothing"},
		{"^INSERT INTO t SELECT k, 1 FROM t; ^INSERT INTO u SELECT k, k FROM t; ^INSERT INTO u (n) VALUES (1)", "has 2 columns, and t takes 3", "add a CAST", "NOT NULL"},
		{"^INSERT INTO t (k, n) SELECT k, count(*) FROM t GROUP BY k", "t can only add rows"},
		{"^INSERT OVERWRITE t SELECT * FROM t; INSERT INTO ^nowhere SELECT 1", "cannot replace", "no table nowhere"},
		{"CREATE STREAMING TABLE s AS SELECT * FROM ^STREAM u", "remove STREAM"},
		{"CREATE MATERIALIZED VIEW v WITH (^'output.mod' = 'update') AS TABLE t; INSERT INTO ^v TABLE t", "did you mean 'output.mode'?", "is a view"},
		{"CREATE MATERIALIZED VIEW v SCHEDULE EVERY 1 DAY AS TABLE t; INSERT INTO ^v TABLE t", "is a view"},
		{"SELECT /*+ ^STATE_TTL('t' = '1d') */ * FROM t; SELECT * FROM t /*+ OPTIONS(^'nonsense' = '1') */", "table.exec.state.ttl", "has no option"},
		{"SET ^'table.exec.state.tll' = '1 d'; SET 'table.exec.state.ttl' = ^'soon'; SET ^'sql.dialect' = 'flink'", "did you mean", "want a duration", "before all"},
		{"SET 'errors' = 'files'; SET ^'errors.pth' = 'x'; SET 'execution.runtime-mode' = ^'batch'", "did you mean 'errors.path'?", "only 'streaming'"},
		{`SELECT ^'\d' FROM t`, "an escape in Spark"},
		{"^DELETE FROM t; ^CREATE FUNCTION f AS 'F'; ^CREATE TABLE x (a INT)", "run it with weir sql", "CREATE FUNCTION is not supported", "CREATE MATERIALIZED VIEW"},
	} {
		var want []string
		for i, column := 0, 1; i < len(c[0]); i++ {
			if c[0][i] == '^' {
				want = append(want, fmt.Sprintf("job.sql:2:%d: ", column))
			} else {
				column++
			}
		}
		_, err := compile(declared + strings.ReplaceAll(c[0], "^", ""))
		got := strings.Split(fmt.Sprint(err), "\n")
		_, ok := errors.AsType[*streaming.Mistakes](err)
		for i := 0; ok && i < len(want); i++ {
			ok = len(got) == len(want) && strings.HasPrefix(got[i], want[i]) && strings.Contains(got[i], c[i+1])
		}
		if !ok {
			t.Errorf("%s\n%v\nwant %q with %q", c[0], err, want, c[1:])
		}
	}
}

func opsOf[Op plan.Op](p *plan.Plan) (all []Op) {
	for _, n := range p.Nodes {
		if op, ok := n.Op.(Op); ok {
			all = append(all, op)
		}
	}
	return all
}

func TestOptionsAndSettings(t *testing.T) {
	job, err := streaming.Compile("job.sql", `SET 'pipeline.name' = 'orders-${env}'; SET 'parameter.env' = 'test'; SET 'parameter.topic' = 'unused';
SET table.exec.state.ttl = 36h; SET 'table.exec.source.idle-timeout' = '2 min'; SET 'table.exec.mini-batch.enabled' = 'true';
CREATE TABLE t (a INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '1' MINUTE - INTERVAL '5' SECOND) WITH ('connector' = 'kafka', 'topic' = '${topic}',
  'scan.startup.mode' = 'specific-offsets', 'scan.startup.specific-offsets' = 'partition:0,offset:42;partition:1,offset:3', 'max_record_bytes' = '1MiB',
  'properties.sasl.password' = '${secret:kafka}', 'properties.acks' = 'all', 'scan.topic-partition-discovery.interval' = '10 s', 'sink.parallelism' = '2');
SELECT /*+ BROADCAST(t) */ a FROM t`, streaming.Options{Connectors: builtin.Connectors(), Params: map[string]string{"topic": "orders"}})
	rig.Check(t, err)
	scan := opsOf[plan.Scan](job.Plan)[0]
	want := map[string][]string{
		"topic": {"orders"}, "start": {"specific"}, "start_offsets": {"orders/0=42", "orders/1=3"}, "max_record_bytes": {"1MiB"},
		"properties.sasl.password": {"secret:kafka"}, "discovery_interval": {"10s"},
	}
	if !reflect.DeepEqual(scan.Source.Options, want) || scan.Time.Lag != 65*time.Second || scan.Time.Idle != 2*time.Minute {
		t.Errorf("the scan has %v and %+v", scan.Source.Options, scan.Time)
	}
	if job.Name != "orders-test" || job.Plan.TTL != 36*time.Hour || len(job.Warnings) != 4 || job.Warnings[1].Line != 5 {
		t.Errorf("the job %s has the TTL %v and the warnings %v", job.Name, job.Plan.TTL, job.Warnings)
	}
}

// A parameter that refers to a secret does so also within a longer option.
func TestAParametersSecretInALongerOption(t *testing.T) {
	job, err := streaming.Compile("job.sql", `CREATE TABLE t (a INT) WITH ('connector' = 'kafka', 'topic' = 't',
  'properties.sasl.password' = 'v1:${key}'); SELECT a FROM t`,
		streaming.Options{Connectors: builtin.Connectors(), Params: map[string]string{"key": "secret:kafka"}})
	rig.Check(t, err)
	got := opsOf[plan.Scan](job.Plan)[0].Source.Options["properties.sasl.password"]
	if !reflect.DeepEqual(got, []string{"v1:${secret:kafka}"}) {
		t.Errorf("the password is %q", got)
	}
}

// Every source and sink can be declared with the options that its Spec requires.
func TestEveryConnector(t *testing.T) {
	examples := map[string]string{"url": "http://localhost/x", "address": "localhost:5140", "command": "date -u", "every": "1 min", "path": "/x", "body": "a"}
	declare := func(name string, required map[string]bool) string {
		text := "CREATE TABLE x (a STRING, PRIMARY KEY (a) NOT ENFORCED) WITH ('connector' = '" + name + "'"
		if name == "kafka" {
			text = "CREATE TABLE x (a STRING) WITH ('connector' = 'kafka'"
		}
		for option := range required {
			value, ok := examples[option]
			if !ok {
				value = "x"
			} else if name == "redis" || name == "mqtt" {
				value = name + "://localhost"
			}
			text += fmt.Sprintf(", '%s' = '%s'", option, value)
		}
		return text + ");"
	}
	for _, s := range builtin.Connectors().Sources() {
		required := map[string]bool{}
		for _, o := range s.Offered() {
			if o.Required || o.Name == "table" {
				required[o.Name] = true
			}
		}
		if _, err := compile(declare(s.Name, required) + "SELECT * FROM x"); err != nil {
			t.Errorf("the source %s: %v", s.Name, err)
		}
	}
	for _, s := range builtin.Connectors().Sinks() {
		required := map[string]bool{}
		for _, o := range s.Offered() {
			if o.Required && o.Name != s.KeyOption {
				required[o.Name] = true
			}
		}
		if _, err := compile(declare(s.Name, required) + "INSERT INTO x VALUES ('a')"); err != nil {
			t.Errorf("the sink %s: %v", s.Name, err)
		}
	}
}

func TestOutputsShareNodes(t *testing.T) {
	job, err := compile(declared + `CREATE MATERIALIZED VIEW a AS SELECT k, sum(n) AS total FROM t GROUP BY k;
CREATE MATERIALIZED VIEW b AS SELECT k FROM a WHERE total > 1;
INSERT INTO u SELECT k, n FROM t;
EXPLAIN SELECT count(*) FROM u;
CREATE TEMPORARY VIEW chain AS WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM r) SELECT * FROM r;
CREATE TEMPORARY VIEW longer AS SELECT * FROM chain;
CREATE MATERIALIZED VIEW c SCHEDULE EVERY 1 HOUR AS SELECT * FROM longer`)
	rig.Check(t, err)
	if len(opsOf[plan.Scan](job.Plan)) != 1 || len(opsOf[plan.Aggregate](job.Plan)) != 1 || len(job.Inserts) != 1 || len(job.Explained) != 1 {
		t.Errorf("the plan is\n%s", job.Plan.Explain())
	}
	if len(job.Views) != 3 || !slices.Contains(job.Plan.Nodes, job.Views[1].Node) || !slices.Equal(job.Views[0].Node.Key, []string{"k"}) || job.Views[2].Node != nil {
		t.Errorf("the views are %+v", job.Views)
	}
}

// Two views keep the rows of a join once if they need the same columns of it, or read it from a temporary view.
func TestViewsShareAJoin(t *testing.T) {
	const join = "(SELECT t.k, t.n, u.n AS m FROM t JOIN u USING (k))"
	for _, c := range []struct {
		from, second string
		joins        int
	}{
		{join, "max(n)", 1},
		{"joined", "max(m)", 1},
		{join, "max(m)", 2}, // the names of their state are those of released versions
	} {
		job, err := compile(declared + "CREATE TEMPORARY VIEW joined AS " + join + ";" +
			"CREATE MATERIALIZED VIEW a AS SELECT sum(n) AS v FROM " + c.from + ";" +
			"CREATE MATERIALIZED VIEW b AS SELECT " + c.second + " AS v FROM " + c.from)
		rig.Check(t, err)
		if len(opsOf[plan.Join](job.Plan)) != c.joins {
			t.Errorf("%+v: the plan is\n%s", c, job.Plan.Explain())
		}
	}
}

func TestOutputModeIsThatOfEachView(t *testing.T) {
	const query = " AS SELECT window_end, count(*) AS n FROM TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' HOUR) GROUP BY window_start, window_end;"
	job, err := compile(declared + "CREATE MATERIALIZED VIEW closed" + query + "CREATE MATERIALIZED VIEW open WITH ('output.mode' = 'update')" + query)
	rig.Check(t, err)
	if job.Views[0].Node.Mode != plan.Append || job.Views[1].Node.Mode != plan.Retract || len(opsOf[plan.Scan](job.Plan)) != 1 {
		t.Errorf("the plan is\n%s", job.Plan.Explain())
	}
}

func TestWatermarkAfterTable(t *testing.T) {
	job, err := compile(`CREATE TABLE t (ts TIMESTAMP) WITH ('connector' = 'kafka', 'topic' = 't');
CREATE STREAMING TABLE s AS SELECT window.start, count(*) AS n FROM STREAM t WATERMARK ts DELAY OF INTERVAL 10 SECONDS GROUP BY window(ts, '1 minute')`)
	rig.Check(t, err)
	if job.Views[0].Node.Mode != plan.Append || opsOf[plan.Scan](job.Plan)[0].Time.Lag != 10*time.Second {
		t.Errorf("the plan is\n%s", job.Plan.Explain())
	}
}

func TestLookupByProctimeOfTheTable(t *testing.T) {
	job, err := compile(declared + `CREATE TABLE d (k STRING, p AS PROCTIME()) WITH ('connector' = 'filesystem', 'path' = 'd');
SELECT t.n FROM t JOIN d FOR SYSTEM_TIME AS OF p ON t.k = d.k`)
	rig.Check(t, err)
	if len(opsOf[plan.LookupJoin](job.Plan)) != 1 {
		t.Errorf("the plan is\n%s", job.Plan.Explain())
	}
}

func TestDefinitionStandsAlone(t *testing.T) {
	job, err := compile(inFlink + declared + `SET 'parameter.topic' = 'in';
CREATE TABLE base (a INT) WITH ('connector' = 'kafka', 'topic' = '${topic}', 'properties.sasl.password' = 'hunter2', 'properties.sasl.username' = 'ann');
CREATE TABLE x LIKE base;
CREATE TABLE web (a INT) WITH ('connector' = 'http', 'url' = 'https://ann:hunter2@localhost/a', 'headers.X-Own' = 'hunter2', 'every' = '1 h');
CREATE VIEW two AS SELECT a FROM x /*+ OPTIONS('properties.sasl.password' = 'hunter2') */ UNION ALL SELECT a FROM web;
CREATE MATERIALIZED VIEW v AS SELECT a / 2 AS half FROM two`)
	rig.Check(t, err)
	script := job.Views[0].Definition
	again, err := compile(script)
	rig.Check(t, err)
	if strings.Contains(script, "hunter2") || !strings.Contains(script, "'ann'") || len(again.Tables) != 2 || again.Views[0].Definition != script {
		t.Errorf("the definition is\n%s\nand then\n%s", script, again.Views[0].Definition)
	}
}

func TestExpectationsAreCounted(t *testing.T) {
	job, err := compile(declared + `CREATE STREAMING TABLE s (CONSTRAINT small EXPECT (n < 10), CONSTRAINT named EXPECT (k <> '') ON VIOLATION DROP ROW)
AS SELECT k, n FROM STREAM t`)
	rig.Check(t, err)
	h := streamtest.New(t, func(g *stream.Graph) error {
		_, err := exec.Build(g, job.Plan, exec.Options{Connectors: builtin.Connectors(), Test: true})
		return err
	}, nil)
	for _, fields := range []string{`"k":"a","n":1`, `"k":"a","n":10`, `"k":"a"`, `"n":2`} {
		h.Push("t", []byte(`{"ts":"2026-01-01",`+fields+"}"))
	}
	h.Drain()
	small, named := h.Counter("s expects small", exec.ViolationsMetric), h.Counter("s expects named", exec.ViolationsMetric)
	if rows := streamtest.Rows[exec.Row](h, "s expects named"); small != 2 || named != 1 || len(rows) != 3 {
		t.Errorf("%d and %d violations, and the rows %v", small, named, rows)
	}
}
