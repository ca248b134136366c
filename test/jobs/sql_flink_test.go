package jobs

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/test/rig"
)

// tableWith declares the table x. Its options are written as key=value, with white space between them.
func tableWith(columns, options string) string {
	var all []string
	for option := range strings.FieldsSeq(options) {
		all = append(all, "'"+strings.Replace(option, "=", "' = '", 1)+"'")
	}
	return fmt.Sprintf("CREATE TABLE x %s WITH (%s);", columns, strings.Join(all, ", "))
}

func connectorText(c plan.Connector) string {
	text := c.Name
	for _, name := range slices.Sorted(maps.Keys(c.Options)) {
		text += " " + name + "=" + strings.Join(c.Options[name], ",")
	}
	return text
}

func compileFlink(t *testing.T, text string) *streaming.Job {
	t.Helper()
	job, err := compile(inFlink + declared + text)
	rig.Check(t, err)
	return job
}

const (
	plainColumns = "(k STRING, n BIGINT)"
	keyedColumns = "(k STRING, n BIGINT, PRIMARY KEY (k) NOT ENFORCED)"
	jdbcOptions  = "connector=jdbc table-name=a url=jdbc:mysql://db.invalid/shop"
	cdcOptions   = " hostname=db.invalid database-name=shop table-name=a "
	readX        = "SELECT * FROM x"
	countIntoX   = "INSERT INTO x SELECT k, count(*) FROM t GROUP BY k"
	lookUpX      = "SELECT x.n FROM (SELECT *, PROCTIME() AS p FROM t) l JOIN x FOR SYSTEM_TIME AS OF l.p ON "
)

func TestFlinkConnectors(t *testing.T) {
	for _, c := range []struct{ columns, options, statement, want string }{
		{plainColumns, jdbcOptions + "?useSSL=true&useUnicode=true username=ann password=${secret:db}", readX,
			"mysql password=secret:db table=a until_end=true url=mysql://db.invalid/shop?ssl-mode=REQUIRED user=ann"},
		{plainColumns, jdbcOptions + " scan.partition.column=n scan.partition.lower-bound=5 scan.partition.upper-bound=9",
			readX, "mysql query=SELECT * FROM `a` WHERE `n` BETWEEN 5 AND 9 until_end=true url=mysql://db.invalid/shop"},
		{keyedColumns, "connector=jdbc table-name=a url=jdbc:postgresql://db.invalid:1/shop?currentSchema=s&user=ann",
			countIntoX, "postgres key=k table=s.a url=postgres://db.invalid:1/shop user=ann"},
		{keyedColumns, "connector=postgres-cdc" + cdcOptions + "schema-name=s slot.name=f decoding.plugin.name=pgoutput",
			readX, "postgres slot=f table=s.a url=postgres://db.invalid:5432/shop"},
		{"(k STRING PRIMARY KEY, table_name STRING METADATA VIRTUAL)",
			"connector=mysql-cdc" + cdcOptions + "scan.startup.mode=latest-offset server-time-zone=+01:00",
			readX, "mysql start=now table=a url=mysql://db.invalid:3306/shop"},
		{keyedColumns, "connector=opensearch hosts=http://es.invalid index=a connection.path-prefix=/v1",
			countIntoX, "opensearch id=k index=a url=http://es.invalid/v1"},
		{plainColumns, `connector.type=kafka connector.version=universal connector.topic=a update-mode=append
			connector.startup-mode=latest-offset connector.properties.0.key=group.id connector.properties.0.value=g
			connector.properties.zookeeper.connect=z format.type=csv format.field-delimiter=| format.fields.0.name=k`,
			readX, "kafka properties.group.id=g start=latest topic=a"},
		{plainColumns, "connector=kafka topic=a format=debezium-json properties.acks=1 properties.retries=3",
			countIntoX, "kafka topic=a value=" + plan.ValueColumn},
		{"(k STRING PRIMARY KEY, s STRING METADATA FROM 'value.source.table')",
			"connector=kafka topic=a format=debezium-json", readX, "kafka metadata.s=change_source topic=a"},
		{plainColumns, "connector.type=jdbc connector.url=jdbc:mysql://db.invalid/shop connector.table=a",
			countIntoX, "mysql key=k table=a url=mysql://db.invalid/shop"},
		{plainColumns, `connector.type=elasticsearch connector.version=6 connector.hosts=http://es.invalid
			connector.index=a connector.document-type=d format.type=json`,
			countIntoX, "opensearch id=k index=a url=http://es.invalid/a/d"},
	} {
		p := compileFlink(t, tableWith(c.columns, c.options)+c.statement).Plan
		got := opsOf[plan.Write](p)[0].Sink
		if c.statement == readX {
			got = opsOf[plan.Scan](p)[0].Source
		}
		if connectorText(got) != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", c.options, connectorText(got), c.want)
		}
	}
}

func TestFlinkRefusals(t *testing.T) {
	const timed = "(k STRING PRIMARY KEY, ts TIMESTAMP(3))"
	for want, text := range map[string]string{
		"supports PostgreSQL": tableWith(plainColumns, "connector=jdbc url=jdbc:oracle:thin:ann/hunter2@db"),
		"sessionVariables":    tableWith(plainColumns, jdbcOptions+"?sessionVariables=a&password=hunter2"),
		"CONVERT_TZ":          tableWith(plainColumns, jdbcOptions+"?serverTimezone=Asia/Shanghai"),
		"give it a PRIMARY":   tableWith(plainColumns, jdbcOptions) + countIntoX,
		"needs = with":        tableWith(plainColumns, jdbcOptions) + lookUpX + "l.k < x.k",
		"UNION ALL":           tableWith(keyedColumns, "connector=mysql-cdc hostname=h database-name=d table-name=a.*"),
		"only reads":          tableWith(keyedColumns, "connector=mysql-cdc"+cdcOptions) + countIntoX,
		"Asia/Nowhere":        tableWith(timed, "connector=mysql-cdc"+cdcOptions+"server-time-zone=Asia/Nowhere"),
		"HOST:PORT/DATABASE":  tableWith(plainColumns, jdbcOptions+";password=hunter2"),
		"with the login in":   tableWith(plainColumns, "connector=opensearch index=a hosts=http://a:hunter2@es.invalid"),
		"the hint LOOKUP":     "SELECT /*+ LOOKUP('table' = 't', 'retry-predicate' = 'lookup_miss') */ * FROM t",
		"use a regular join": tableWith(plainColumns, jdbcOptions) +
			strings.Replace(lookUpX, "FROM t", "FROM (SELECT k, count(*) FROM t GROUP BY k)", 1) + "l.k = x.k",
		"dynamic index":      tableWith(keyedColumns, "connector=elasticsearch-7 hosts=http://es.invalid index=a-{k}"),
		"never drops":        "DROP TABLE gold.revenue",
		"with weir sql":      "CREATE MATERIALIZED VIEW v AS TABLE t; DROP TABLE IF EXISTS v",
		"drop that first":    "CREATE VIEW v AS TABLE t; DROP TABLE t",
		"no table or view t": "DROP TABLE t; SELECT * FROM t",
		"only 'disabled'":    "SET 'table.exec.legacy-cast-behaviour' = 'enabled'",
		"after RESET":        "SET 'table.exec.state.ttl' = '1 h'; RESET 'table.exec.state.ttl'",
		"a semicolon":        "SET parallelism.default = 2\nSELECT * FROM t",
	} {
		_, err := compile(inFlink + declared + text)
		if said := fmt.Sprint(err); !strings.Contains(said, want) || strings.Contains(said, "hunter2") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestJDBCLookupPlan(t *testing.T) {
	lookup := func(options string) (plan.LookupTable, []string) {
		job := compileFlink(t, tableWith(plainColumns, jdbcOptions+options)+
			"CREATE MATERIALIZED VIEW v AS "+lookUpX+"l.k = x.k")
		if strings.Contains(job.Views[0].Definition+job.Plan.Explain(), "hunter") {
			t.Errorf("%s: the password is shown", options)
		}
		var names []string
		for _, n := range job.Plan.Nodes {
			names = append(names, n.Name)
		}
		return opsOf[plan.LookupTable](job.Plan)[0], names
	}
	plain, before := lookup(" password=hunter2")
	_, after := lookup("?password=hunter3")
	cached, _ := lookup(" lookup.cache=PARTIAL lookup.partial-cache.expire-after-write=2min")
	if plain.Keep != 0 || cached.Keep != 2*time.Minute || !slices.Equal(before, after) {
		t.Errorf("the caches keep rows for %v and %v, and the nodes are %q and %q", plain.Keep, cached.Keep, before, after)
	}
}

// The event time of a table does not turn its lookups into one scan.
func TestJDBCLookupWithComputedTime(t *testing.T) {
	const columns = "(k VARCHAR(2147483647), n BIGINT, e AS TO_TIMESTAMP_LTZ(n, 3), WATERMARK FOR e AS e)"
	p := compileFlink(t, tableWith(columns, jdbcOptions)+lookUpX+"l.k = x.k AND x.e < l.ts").Plan
	if len(opsOf[plan.LookupTable](p)) != 1 {
		t.Errorf("the plan is\n%s", p.Explain())
	}
}

func TestLookupAfterWindow(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("i.csv", "a,2026-01-01 00:00:00", "a,2026-01-01 00:00:01", "a,2026-01-01 02:00:00", "b,2026-01-01 02:00:00")
	b.write("x.csv", "a,10")
	b.run(inFlink + `CREATE TABLE i (k STRING, ts TIMESTAMP(3), WATERMARK FOR ts AS ts) ` + files("i.csv", "csv") + `;
		CREATE TABLE x (k STRING, n INT) ` + files("x.csv", "csv") + `;
		CREATE TABLE o ` + files("out", "csv") + ` AS SELECT c * n AS total
		FROM (SELECT k, count(*) AS c, PROCTIME() AS p FROM i GROUP BY k, TUMBLE(ts, INTERVAL '1' HOUR)) l
		JOIN x FOR SYSTEM_TIME AS OF l.p ON l.k = x.k`)
	same(t, b.lines("out"), "10", "20")
}

func TestFlinkPasswordsAreRedacted(t *testing.T) {
	for options, columns := range map[string]string{
		`connector.type=kafka connector.topic=a
			connector.properties.0.key=sasl.password connector.properties.0.value=hunter2`: plainColumns,
		`connector.type=jdbc connector.url=jdbc:mysql://db.invalid/shop connector.table=a
			connector.password=hunter2`: plainColumns,
		jdbcOptions + "?useUnicode=true&PASSWORD=hunter2":                         plainColumns,
		"connector=mysql-cdc" + cdcOptions + "jdbc.properties.password=hunter2":   keyedColumns,
		"connector=mysql-cdc" + cdcOptions + "debezium.database.password=hunter2": keyedColumns,
	} {
		job := compileFlink(t, tableWith(columns, options)+"CREATE MATERIALIZED VIEW v AS "+readX)
		datasets := job.Tables[len(job.Tables)-1].Input.Datasets()
		shown := fmt.Sprint(job.Views[0].Definition, job.Plan.Explain(), job.Warnings, datasets)
		if strings.Contains(shown, "hunter2") {
			t.Errorf("the password is in\n%s", shown)
		}
	}
}

func TestFlinkIgnoresFirstLine(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("in/1.csv", "first,0", "a,1")
	b.write("in/2.csv", "n,k", "b,2")
	b.run(inFlink + tableWith(plainColumns, "connector.type=filesystem format.type=csv format.ignore-first-line=true "+
		"connector.path="+b.dir+"/in") + "CREATE MATERIALIZED VIEW v AS " + readX)
	same(t, b.rows("v"), `{"k": "a", "n": 1}`, `{"k": "b", "n": 2}`)
}

func TestFlinkFileMetadata(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("in/a.csv", "1")
	b.run(inFlink + `CREATE TABLE i (n INT, f STRING METADATA FROM 'file.name', s BIGINT METADATA FROM 'file.size') ` +
		files("in", "csv") + "; CREATE MATERIALIZED VIEW v AS TABLE default_catalog.default_database.i")
	same(t, b.rows("v"), `{"n": 1, "f": "a.csv", "s": 2}`)
}

func TestKeylessChangelogWarnsOnlyItsReaders(t *testing.T) {
	for _, statement := range []string{readX, countIntoX} {
		job := compileFlink(t, tableWith(plainColumns, "connector=kafka topic=a format=debezium-json")+statement)
		if strings.Contains(fmt.Sprint(job.Warnings), "has no key") != (statement == readX) {
			t.Errorf("%s has the warnings %v", statement, job.Warnings)
		}
	}
}

func TestFlinkSettings(t *testing.T) {
	job := compileFlink(t, `SET 'pipeline.name' = 'first'; SET 'pipeline.name' = 'second'; ADD JAR 'a'; ADD JAR 'b';
		SET table.exec.emit.early-fire.enabled = true; SHOW TABLES;
		SELECT count(*) FROM t GROUP BY TUMBLE(ts, INTERVAL '1' HOUR)`)
	if job.Name != "first" || len(job.Warnings) != 4 || job.Inserts[0].Node.Mode != plan.Retract {
		t.Errorf("the job %s has the warnings %v and the plan\n%s", job.Name, job.Warnings, job.Plan.Explain())
	}
}

func TestUseAndDrop(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("a.csv", "1")
	b.write("b.csv", "20")
	b.run(inFlink + `USE CATALOG default_catalog; CREATE TABLE i (n INT) ` + files("a.csv", "csv") + `;
		CREATE DATABASE IF NOT EXISTS shop; USE shop;
		DROP TABLE IF EXISTS i; CREATE TABLE i (n INT) ` + files("a.csv", "csv") + `;
		DROP TABLE i; CREATE TABLE i (n INT) ` + files("b.csv", "csv") + `;
		CREATE MATERIALIZED VIEW v AS WITH i AS (SELECT n * 2 AS n FROM i)
		SELECT i.n FROM i UNION ALL SELECT n FROM default_catalog.default_database.i`)
	b.run(inFlink + "USE shop; DROP TABLE IF EXISTS v; CREATE TABLE o " + files("out", "csv") + " AS SELECT n FROM v")
	same(t, b.lines("out"), "1", "40")
	same(t, b.rows("shop.v"), `{"n": 1}`, `{"n": 40}`)
}

func TestPartitionCommit(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.run(inFlink + `SET 'table.exec.sink.not-null-enforcer' = 'DROP';
		CREATE TABLE o (n INT NOT NULL, dt STRING, h INT) PARTITIONED BY (dt, h) ` + files("out", "csv",
		"'sink.partition-commit.policy.kind' = 'success-file'", "'sink.partition-commit.trigger' = 'partition-time'",
		"'sink.partition-commit.delay' = '1 h'", "'partition.time-extractor.timestamp-pattern' = '$dt $h:00:00'") + `;
		INSERT INTO o PARTITION (dt = '2026-01-31') VALUES (1, 9), (NULL, 9)`)
	same(t, b.lines("out/dt=2026-01-31/h=9"), "1")
	_, err := os.Stat(b.dir + "/out/dt=2026-01-31/h=9/_SUCCESS")
	rig.Check(t, err)
}

func TestElasticsearchDocument(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var request []byte
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		request, _ = io.ReadAll(r.Body) // a part of it fails the comparison
		fmt.Fprint(w, `{"items": [{"index": {"status": 201}}]}`)
	}))
	t.Cleanup(server.Close)
	newBench(t).run(inFlink + tableWith("(k STRING, n INT, ts TIMESTAMP(3), PRIMARY KEY (k, n) NOT ENFORCED)",
		"connector=elasticsearch-7 index=a document-id.key-delimiter=: hosts="+server.URL) +
		"INSERT INTO x VALUES ('k', 7, TIMESTAMP '2026-01-31 12:00:00')")
	mu.Lock()
	defer mu.Unlock()
	same(t, strings.Split(strings.TrimSpace(string(request)), "\n"),
		`{"index":{"_index":"a","_id":"k:7"}}`, `{"k":"k","n":7,"ts":"2026-01-31 12:00:00"}`)
}
