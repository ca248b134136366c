package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/udf"
)

// ridesWith declares a topic with further options.
func ridesWith(options string) string {
	return "CREATE TABLE rides (km INT, ts TIMESTAMP) WITH ('connector' = 'kafka', 'topic' = 'rides'" + options + ");\n"
}

func TestCheckAdmitsConnectors(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW v AS SELECT km FROM rides"
	const flow = "flow: f\nsource: {kafka: {topic: a, fields: {n: long}}}\nsteps: [{select: [n]}]\nsink: "
	const project = "project: p\ntopics: {rides: }\nenvironments:\n"
	inFolder(t, map[string]string{
		"typo.sql": "\n" + ridesWith(", 'properties.fetch.min.byte' = '1'") + view,
		"port.sql": ridesWith(", 'properties.bootstrap.servers' = 'host.invalid:x'") + view,
		"login.sql": ridesWith(`, 'properties.bootstrap.servers' = '${secret:brokers}',
			'properties.security.protocol' = 'SASL_SSL', 'properties.ssl.ca.location' = 'on/the/nodes.pem'`) + view,
		"once.yaml":     flow + "{kafka: {topic: b, properties: {enable.idempotence: false}}}",
		"linger.yaml":   flow + "{kafka: {topic: b, properties: {linger.ms: 600000}}}",
		"timeout.yaml":  flow + "{kafka: {topic: b, properties: {transaction.timeout.ms: 3000}}}",
		"failover.yaml": flow + "{kafka: b, failover: {kafka: {topic: c, properties: {enable.idempotence: false}}}}",
		"lake.yaml":     flow + "{delta: ../outside}",
		"database.yaml": flow + "{postgres: {table: t, key: n, connection: shop}}",
		"p/v.sql":       ridesWith("") + view,
		"p/weir.yaml": project +
			"  good: {cluster: a, connections: {kafka: {default: {bootstrap.servers: 'secret:brokers'}}}}\n" +
			"  bad: {cluster: b, connections: {kafka: {default: {bootstrap.servers: h, security.protocol: SASL_SSL}}}}\n",
	})
	expectLines(t, [][2]string{
		{"!check typo.sql", `typo.sql:2:1: rides: kafka source: unknown client property "fetch.min.byte"`},
		{"!check port.sql", "client properties are not valid"},
		{"check login.sql", "the setting connections.kafka.default.sasl.username"},
		{"check login.sql -o json", "note: not checked without a cluster: kafka endpoints, " +
			"the setting connections.kafka.default.sasl.username, the value of secret:brokers"},
		{"!check once.yaml", "once.yaml:4:1:"},
		{"!check linger.yaml", "linger"},
		{"check timeout.yaml", "warning: timeout.yaml:4:1:"},
		{"!check failover.yaml", "enable.idempotence is false"},
		{"!check lake.yaml", "leaves the lake"},
		{"check database.yaml", "the setting connections.postgres.shop.host"},
		{"check p --env good", "v.sql is valid"},
		{"!check p --env bad", "sasl.username is not set"},
	})
}

func TestCheckLoadsPythonFunctions(t *testing.T) {
	needsPython(t)
	t.Setenv(udf.InterpreterVariable, "")
	t.Setenv("WEIR_PYTHON_CACHE", t.TempDir())
	const declaration = "CREATE FUNCTION fare(km INT) RETURNS INT LANGUAGE PYTHON AS "
	view := ridesWith("") + "CREATE MATERIALIZED VIEW v AS SELECT fare(km) AS f FROM rides"
	job := func(code string) string { return declaration + "$$\n" + code + "\n$$;\n" + view }
	inFolder(t, map[string]string{
		"good.sql":             job("return km"),
		"import.sql":           job("import tarifs\ndef fare(km): pass"),
		"raise.sql":            job("raise RuntimeError('no GPU')"),
		"name.sql":             job("RATE = tarif"),
		"arity.sql":            job("def fare(km, rate): pass"),
		"secret.sql":           job("import os\nKEY = os.environ['FARE_KEY']"),
		"server.sql":           job("import socket\ns = socket.create_server(('127.0.0.1', 0))\nsocket.create_connection(s.getsockname())"),
		"script.sql":           declaration + "$$ return km + $$; SELECT fare(1)",
		"p/weir.yaml":          "project: p\ntopics: {rides: }\n",
		"p/requirements.txt":   "tariffs==1",
		"p/v.sql":              view,
		"p/d.yaml":             "dag: d\ntasks:\n  a: {sql: SELECT tip()}\n",
		"p/functions/f.sql":    declaration + "'fares.fare';\nCREATE FUNCTION tip() RETURNS INT LANGUAGE PYTHON AS 'math.tip'",
		"p/functions/fares.py": "import tariffs",
	})
	expectLines(t, [][2]string{
		{"check good.sql", "good.sql is valid\nnote: not checked without a cluster"},
		{"check import.sql", "fare is not checked: ModuleNotFoundError: No module named 'tarifs'"},
		{"check raise.sql", "fare is not checked: loading it on this machine raises RuntimeError: no GPU"},
		{"!check name.sql", "name.sql:1:1: the function fare cannot be loaded: NameError"},
		{"!check arity.sql", "has 1 parameters in SQL"},
		{"check secret.sql", "it reads the environment variable 'FARE_KEY'"},
		{"check server.sql", "it connects to a server"},
		{"!check script.sql", "SyntaxError"},
		{"check p/v.sql", "its environment is not built yet"},
		{"!check p", "functions/f.sql:2:1: the function tip names math.tip"},
	})
	t.Setenv("PATH", "")
	expectLines(t, [][2]string{{"check import.sql", "note: the Python function fare is not checked"}})
}

// A test lists a bad record once, or once for each scan of its table. But it lists each bad record that it gives.
func TestBadRecordOfSeveralScans(t *testing.T) {
	const job = `CREATE TABLE t (id INT) WITH ('connector' = 'kafka', 'topic' = 't');
		CREATE MATERIALIZED VIEW v AS SELECT id FROM t
		UNION ALL SELECT id FROM t /*+ OPTIONS('scan.startup.mode' = 'earliest-offset') */`
	test := func(given, refused string) string {
		return "tests:\n- {name: a, given: {t: [" + given + "]}, expect: {v: []}, refused: [" + refused + "]}"
	}
	inFolder(t, map[string]string{
		"once.sql": job, "once.test.yaml": test("{id: x}", "integer"),
		"each.sql": job, "each.test.yaml": test("{id: x}", "integer, integer"),
		"more.sql": job, "more.test.yaml": test("{id: x}, {id: x}", "integer"),
	})
	expectLines(t, [][2]string{
		{"test once.sql", "ok"}, {"test each.sql", "ok"}, {"!test more.sql", "a record was refused"},
	})
}

func TestCheckRefusesWhatItCannotParse(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Setenv("PATH", filepath.Dir(testenv.Weir(t))+":"+os.Getenv("PATH"))
	inFolder(t, map[string]string{
		"jobs/good.sql": ridesWith("") + "CREATE MATERIALIZED VIEW v AS SELECT km FROM rides",
		"jobs/live.sql": "CREATE OR REFRESH LIVE TABLE t WITH ROW FILTER f ON (a) AS SELECT 1 AS a",
		"jobs/typo.sql": "CREATE MATERIALISED VIEW v AS SELECT 1",
		"stream.sql":    "CREATE TEMPORARY VIEW v AS SELECT * FROM STREAM bronze.rides",
		"duckdb.sql":    "CREATE TEMP MACRO m(x) AS x; CREATE TABLE p USING delta AS PIVOT `t` VERSION AS OF 1 ON k USING sum(n + :n)",
		"dag.yaml":      "dag: d\ntasks:\n  a: {sql: INSERT INTO t SELECT a b c FROM u}\n",
	})
	expectLines(t, [][2]string{
		{"!check jobs", "live.sql:1:"},
		{"!check jobs/typo.sql", `syntax error at or near "MATERIALISED"`},
		{"!check stream.sql", "stream.sql:1:1: syntax error"},
		{"check duckdb.sql", "duckdb.sql is valid"},
		{"!check dag.yaml", "dag.yaml:3:1: the task a cannot run: a.sql:1:"},
	})
}

// Each query is checked, which builds it as a submission does, and tested.
func TestCheckedQueriesRun(t *testing.T) {
	const rides = `{km: 4, ts: "2026-01-01 00:00:00"}, {km: 1, ts: "2026-01-01 00:00:01"}`
	const windows = "SELECT count(*) AS n FROM TABLE(%s(TABLE rides, DESCRIPTOR(ts), INTERVAL '1' SECOND, INTERVAL '%d' SECOND))"
	const share = "SELECT count(*) AS n, count_if(km > 2) / count(*) AS s FROM rides"
	for _, c := range []struct{ query, given, expect, refused string }{
		{fmt.Sprintf(windows, "HOP", 3), rides + ", {km: 0}", "{n: 6}", ""},
		{fmt.Sprintf(windows, "HOP", 5000), rides + ", {km: 0}", "{n: 10000}", ""},
		{fmt.Sprintf(windows, "CUMULATE", 4), rides, "{n: 7}", ""},
		{"SELECT a.km FROM rides a JOIN rides /*+ OPTIONS('properties.group.id' = 'g') */ b ON a.km > b.km", rides, "{km: 4}", ""},
		{share, "", "{n: 0, s: null}", ""},
		{share, rides, "{n: 2, s: 0.5}", ""},
		{share + " GROUP BY ROLLUP (km) HAVING 10 % count(*) = 0", "", "", ""},
		{"SELECT (SELECT count(*) FROM rides) / (SELECT 1.0 * count(*) FROM rides WHERE km > 9) AS s", rides, "{s: null}", ""},
		{"SELECT count(*) / count_if(km > 9) AS s FROM rides", rides, "", "refused: "}, // which fails in batch too
	} {
		t.Run(c.query, func(t *testing.T) {
			inFolder(t, map[string]string{
				"v.sql":       "SET 'sql.dialect' = 'spark';" + ridesWith("") + "CREATE MATERIALIZED VIEW v AS " + c.query,
				"v.test.yaml": fmt.Sprintf("tests: [{given: {rides: [%s]}, expect: {v: [%s]}}]", c.given, c.expect),
			})
			test := [2]string{"test v.sql", "ok "}
			if c.refused != "" {
				test = [2]string{"!test v.sql", c.refused}
			}
			expectLines(t, [][2]string{{"check v.sql", "is valid"}, test})
		})
	}
}
