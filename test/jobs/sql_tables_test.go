package jobs

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/test/rig"
)

const inFlink = "SET 'sql.dialect' = 'flink';\n"

func TestRevenuePerMinute(t *testing.T) {
	t.Parallel()
	b := newBench(t, "checkout_events")
	b.produce("checkout_events", 0,
		`|{"user_id":1,"category":"a","price":1.5,"ts":"2026-01-01 00:00:10"}`, `|{"user_id":"unread","category":"a","price":2,"ts":"2026-01-01T00:05:00Z"}`)
	b.produce("checkout_events", 1, `|{"category":"a","price":3.25,"ts":"2026-01-01 00:00:59.999"}`, `|{"price":4,"ts":"2026-01-01 00:00:20"}`)
	b.run(`
CREATE TABLE checkouts (user_id BIGINT, category STRING, price DECIMAL(10,2), ts TIMESTAMP,
  WATERMARK FOR ts AS ts - INTERVAL '30' SECOND) WITH ('connector' = 'kafka', 'topic' = 'checkout_events');

CREATE MATERIALIZED VIEW gold.revenue AS
SELECT window_start, category, sum(price) AS total
FROM TABLE(TUMBLE(TABLE checkouts, DESCRIPTOR(ts), INTERVAL '1' MINUTE))
GROUP BY window_start, window_end, category;`)
	same(t, b.rows("gold.revenue"),
		`{"window_start": "2026-01-01 00:00:00", "category": "a", "total": 4.75}`,
		`{"window_start": "2026-01-01 00:00:00", "category": null, "total": 4.00}`,
		`{"window_start": "2026-01-01 00:05:00", "category": "a", "total": 2.00}`)
}

func TestFormats(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("in.json", `{"id":1,"name":"a;\"b\"","at":"2026-01-31 12:00:00.5","zoned":"2026-01-31 12:00:00Z","doc":{"k":[1]}}`, `{"id":2,"name":""}`)
	b.write("loose.csv", "# a comment", "1,x,true", "two,\"y,\"\"z\",no", "3", `4,"open`)
	const columns = "(id INT, name STRING, `at` TIMESTAMP(3), zoned TIMESTAMP_LTZ(3), doc STRING) "
	csv := files("csv", "csv", "'csv.field-delimiter' = ';'", `'csv.null-literal' = '\N'`)
	b.run(inFlink + "CREATE TABLE i " + columns + files("in.json", "json") + "; CREATE TABLE o " + columns + csv + `; INSERT INTO o SELECT * FROM i;
		CREATE TABLE loose (a INT, b STRING, c BOOLEAN) ` + files("loose.csv", "csv", "'csv.allow-comments' = 'true'") + `;
		CREATE TABLE kept WITH ('connector' = 'filesystem', 'path' = '${dir}/kept') AS SELECT * FROM loose /*+ OPTIONS('csv.ignore-parse-errors' = 'true') */`)
	same(t, b.lines("csv"), `1;"a;""b""";2026-01-31 12:00:00.5;2026-01-31 12:00:00Z;"{""k"":[1]}"`, `2;"";\N;\N;\N`)
	same(t, b.lines("kept"), `{"a":1,"b":"x","c":true}`, `{"a":null,"b":"y,\"z","c":false}`, `{"a":3,"b":null,"c":null}`)

	b.run(inFlink + "CREATE TABLE i " + columns + csv + `;
		CREATE TABLE sql_times ` + files("sql", "json") + ` LIKE i (EXCLUDING OPTIONS);
		CREATE TABLE iso WITH ('path' = '${dir}/iso', 'json.timestamp-format.standard' = 'ISO-8601', 'json.encode.ignore-null-fields' = 'true') LIKE sql_times;
		EXECUTE STATEMENT SET BEGIN
			INSERT INTO sql_times SELECT * FROM i;
			INSERT INTO iso (zoned, id) SELECT zoned, CAST(id AS BIGINT) FROM i WHERE id = 1;
			INSERT INTO iso (name) VALUES ('more');
		END`)
	same(t, b.lines("sql"), `{"id":1,"name":"a;\"b\"","at":"2026-01-31 12:00:00.5","zoned":"2026-01-31 12:00:00Z","doc":"{\"k\":[1]}"}`,
		`{"id":2,"name":"","at":null,"zoned":null,"doc":null}`)
	same(t, b.lines("iso"), `{"id":1,"zoned":"2026-01-31T12:00:00Z"}`, `{"name":"more"}`)
}

// The sink's key is not the query's, and rows move between its keys.
func TestUpsertsThroughKafka(t *testing.T) {
	t.Parallel()
	b := newBench(t, "users", "cities")
	b.produce("users", 0, `ann|{"city":"Oslo"}`, `bob|{"city":"Rome"}`, `ann|{"city":"Rome"}`, `nobody|`)
	b.produce("users", 1, `cy|{"city":"Lima"}`, `dan|{"city":"Bern"}`, `cy|`, `dan|{"city":"Bern"}`)
	const tables = inFlink + `
		CREATE TABLE users (name STRING PRIMARY KEY NOT ENFORCED, city STRING) WITH ('connector' = 'upsert-kafka', 'topic' = 'users',
			'key.format' = 'raw', 'value.format' = 'json', 'value.fields-include' = 'EXCEPT_KEY');
		CREATE TABLE cities (k_n BIGINT, city STRING, PRIMARY KEY (k_n) NOT ENFORCED) WITH ('connector' = 'upsert-kafka', 'topic' = 'cities',
			'key.format' = 'json', 'key.fields-prefix' = 'k_', 'value.format' = 'csv', 'value.fields-include' = 'EXCEPT_KEY',
			'properties.group.id' = 'g', 'properties.linger.ms' = '1');`
	b.run(tables + `INSERT INTO cities SELECT count(*), city FROM users GROUP BY city;
		CREATE TABLE copy (name STRING, city STRING, PRIMARY KEY (name) NOT ENFORCED) WITH ('connector' = 'delta', 'table' = 'silver.users');
		INSERT INTO copy SELECT * FROM users`)
	same(t, b.rows("silver.users"), `{"name": "ann", "city": "Rome"}`, `{"name": "bob", "city": "Rome"}`, `{"name": "dan", "city": "Bern"}`)
	b.run(tables + "CREATE TABLE o (n BIGINT, city STRING) " + files("out", "debezium-json") + "; INSERT INTO o SELECT * FROM cities")
	same(t, b.remaining("out"), `{"n":1,"city":"Bern"}`, `{"n":2,"city":"Rome"}`)
}

func TestDebezium(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("whole.json", `{"op":"r","after":{"id":1,"n":5}}`, `{"op":"c","before":null,"after":{"id":2,"n":7}}`,
		`{"op":"u","before":{"id":1,"n":5},"after":{"id":1,"n":6}}`, `{"op":"d","before":{"id":2,"n":7}}`, `{"op":"u","after":{"id":1,"n":9}}`)
	b.write("keyed.json", `{"payload":{"op":"c","after":{"id":1,"n":5}}}`, `{"payload":{"op":"c","after":{"id":2,"n":7}}}`, `{"payload":{"op":"c","after":{"id":2,"n":7}}}`,
		`{"payload":{"op":"u","after":{"id":1,"n":6}}}`, `{"payload":{"op":"u","before":{"id":2},"after":{"id":3,"n":8}}}`, `{"payload":{"op":"d","before":{"id":1}}}`)
	b.run(`SET 'errors' = 'files'; SET 'errors.path' = '${dir}/errors';
		CREATE TABLE whole (id INT, n INT, line BIGINT METADATA) ` + files("whole.json", "debezium-json") + `;
		CREATE TABLE keyed (id INT PRIMARY KEY, n INT) ` + files("keyed.json", "debezium-json", "'debezium-json.schema-include' = 'true'") + `;
		CREATE TABLE o ` + files("out", "debezium-json") + ` AS SELECT 'whole' AS t, n FROM whole UNION ALL SELECT 'keyed', n FROM keyed`)
	same(t, b.remaining("out"), `{"t":"whole","n":6}`, `{"t":"keyed","n":8}`)
	if letters := b.lines("errors"); len(letters) != 1 || !strings.Contains(letters[0], "REPLICA IDENTITY FULL") {
		t.Errorf("the dead letters are %q", letters)
	}
}

// A change is a bad record if the job would use Debezium's placeholder.
func TestDebeziumPlaceholder(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	const unknown = `"s":"__debezium_unavailable_value"`
	b.write("in.json", `{"op":"c","after":{"id":1,"s":"a"}}`, `{"op":"c","after":{"id":2,"s":"b"}}`,
		`{"op":"u","before":{"id":1,"s":"a"},"after":{"id":1,`+unknown+`}}`, `{"op":"d","before":{"id":2,`+unknown+`}}`)
	b.run(`SET 'errors' = 'files'; SET 'errors.path' = '${dir}/errors';
		CREATE TABLE whole (id INT, s STRING) ` + files("in.json", "debezium-json") + `;
		CREATE TABLE keyed (id INT PRIMARY KEY, s STRING) ` + files("in.json", "debezium-json") + `;
		CREATE TABLE o ` + files("out", "debezium-json") + ` AS
		SELECT 'whole' AS t, s FROM whole UNION ALL SELECT 'keyed', s FROM keyed`)
	same(t, b.remaining("out"), `{"t":"whole","s":"a"}`, `{"t":"whole","s":"b"}`, `{"t":"keyed","s":"a"}`)
	if letters := b.lines("errors"); len(letters) != 3 || !strings.Contains(letters[0], "placeholder") {
		t.Errorf("the dead letters are %q", letters)
	}
}

// Each partition has a watermark of its own, also if the event time is computed.
func TestComputedAndMetadataColumns(t *testing.T) {
	t.Parallel()
	b := newBench(t, "events")
	b.produce("events", 0, `k1|{"kind":0,"a":{"ts":"2026-01-01 09:00:00","n":1}}`, `k2|{"kind":0,"a":{"ts":"2026-01-01 09:30:00","n":2}}`)
	b.produce("events", 1, `k3|{"kind":1,"b":{"ts":"2026-01-01 01:00:00"}}`, `k4|{"kind":1}`)
	b.run(inFlink + `SET 'errors' = 'files'; SET 'errors.path' = '${dir}/errors';
		CREATE TABLE events (id STRING, kind INT, a ROW<ts TIMESTAMP(3), n INT>, b ROW<ts TIMESTAMP(3)>,
			p BIGINT METADATA FROM 'partition' VIRTUAL, written TIMESTAMP(3) METADATA FROM 'timestamp', twice AS a.n * 2,
			headers MAP<STRING, BYTES> METADATA VIRTUAL,
			ts AS CASE WHEN kind = 0 THEN a.ts ELSE b.ts END, WATERMARK FOR ts AS ts)
		WITH ('connector' = 'kafka', 'topic' = 'events', 'key.format' = 'raw', 'key.fields' = 'id', 'value.format' = 'json', 'value.fields-include' = 'EXCEPT_KEY');
		CREATE TABLE o ` + files("out", "csv") + ` AS SELECT window_start, p, max(id) AS id, sum(twice) AS n, count(written) AS w,
			max(CAST(headers['from'] AS STRING)) AS h
		FROM TABLE(TUMBLE(TABLE events, DESCRIPTOR(ts), INTERVAL '1' HOUR)) GROUP BY window_start, window_end, p`)
	same(t, b.lines("out"), "2026-01-01 09:00:00,0,k2,6,2,test", "2026-01-01 01:00:00,1,k3,,1,test")
	if letters := b.lines("errors"); len(letters) != 1 || !strings.Contains(letters[0], "no event time") || !strings.Contains(letters[0], "k4") {
		t.Errorf("the dead letters are %q", letters)
	}
}

// A record that cannot be decoded does not advance the watermark, also in a job with several sources.
func TestBadRecordsMakeNoRowLate(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	lines := []string{`{"n":"bad","ts":"2026-01-02 00:00:00"}`}
	b.write("a.json", append(lines, slices.Repeat([]string{`{"n":1,"ts":"2026-01-01 00:00:00"}`}, 5000)...)...)
	b.write("b.json", `{"s":"x"}`)
	b.run(`SET 'errors' = 'drop';
		CREATE TABLE a (n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts) ` + files("a.json", "json") + `; CREATE TABLE b (s STRING) ` + files("b.json", "json") + `;
		CREATE TABLE o (v STRING) ` + files("out", "raw") + `;
		INSERT INTO o SELECT upper(s) FROM b WHERE s <> '';
		INSERT INTO o SELECT sum(n) FROM TUMBLE(TABLE a, DESCRIPTOR(ts), INTERVAL '1' HOUR) GROUP BY window_start, window_end`)
	same(t, b.lines("out"), "X", "5000")
}

// A dead letter has the whole record, also the fields that the job did not read.
func TestReplayOfNarrowedRecords(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("in.csv", "1,a,x", "2.5,b,y", "3,c")
	job := func(columns, selected string) string {
		return "SET 'errors' = 'files'; SET 'errors.path' = '${dir}/errors'; CREATE TABLE t (" + columns + ") " + files("in.csv", "csv") +
			"; CREATE TABLE o " + files("out", "json") + " AS SELECT " + selected + " FROM t"
	}
	b.run(job("n INT, s STRING, u STRING", "n"))
	for _, n := range b.plans[0].Nodes {
		if _, reads := n.Op.(plan.Scan); reads && !slices.Equal(n.Names(), []string{"n"}) {
			t.Errorf("the scan reads %v", n.Names())
		}
	}
	for _, line := range b.lines("errors") {
		var letter exec.DeadLetter
		rig.Check(t, json.Unmarshal([]byte(line), &letter))
		b.replay = append(b.replay, letter)
	}
	b.run(job("n DOUBLE, s STRING", "n, s"))
	same(t, b.lines("out"), `{"n":1}`, `{"n":2.5,"s":"b"}`, `{"n":3,"s":"c"}`)
}

func TestViewsOfViews(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("in.json", `{"k":"a","n":1}`, `{"k":"a","n":-2}`, `{"k":null,"n":4}`, `{"k":"b"}`)
	raw := "CREATE TABLE raw (k STRING, n INT) " + files("in.json", "json") + ";"
	b.run(raw + `
		CREATE OR REFRESH STREAMING TABLE silver.t (CONSTRAINT positive EXPECT (n > 0) ON VIOLATION DROP ROW, CONSTRAINT named EXPECT (k IS NOT NULL))
		AS SELECT * FROM STREAM raw;
		CREATE TEMPORARY VIEW sums (key, total) AS SELECT k, sum(n) FROM STREAM(silver.t) GROUP BY k;
		CREATE MATERIALIZED VIEW gold.sums AS SELECT * FROM sums`)
	same(t, b.rows("gold.sums"), `{"key": "a", "total": 1}`, `{"key": null, "total": 4}`)
	b.run("CREATE MATERIALIZED VIEW gold.top (most DOUBLE) AS SELECT max(total) FROM gold.sums")
	same(t, b.rows("gold.top"), `{"most": "4.0"}`)
}

func TestDatagen(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	job := func(folder, splits string) string {
		return inFlink + `CREATE TABLE g (id INT, n BIGINT, s STRING, d DECIMAL(4,2), ts TIMESTAMP(3), l ARRAY<BOOLEAN>, m MAP<TINYINT, FLOAT>, r ROW<x DATE>)
		WITH ('connector' = 'datagen', 'rows-per-second' = '1000000', 'splits' = '` + splits + `', 'fields.id.kind' = 'sequence', 'fields.id.start' = '5',
			'fields.id.end' = '204', 'fields.n.min' = '-1', 'fields.n.max' = '1', 'fields.s.length' = '3', 'fields.s.null-rate' = '0.5',
			'fields.ts.max-past' = '1 h', 'fields.m.key.min' = '7', 'fields.m.key.max' = '7');
		CREATE TABLE o ` + files(folder, "json") + " AS SELECT * FROM g"
	}
	b.run(job("one", "1"))
	b.run(job("three", "3"))
	same(t, b.lines("one"), b.lines("three")...)
	ids, numbers, lengths := map[int]bool{}, map[int]bool{}, map[int]bool{}
	for _, line := range b.lines("one") {
		var row struct {
			ID, N int
			S, TS string
			L     []bool
			M     map[string]float64
		}
		rig.Check(t, json.Unmarshal([]byte(line), &row))
		ids[row.ID], numbers[row.N], lengths[len(row.S)] = true, true, true
		if row.ID < 5 || row.ID > 204 || row.N*row.N > 1 || len(row.L) != 3 || len(row.M) != 1 || row.TS < "2025-12-31 23" || row.TS > "2026-01-01 00:01" {
			t.Errorf("%s is out of bounds", line)
		}
	}
	if len(ids) != 200 || len(numbers) != 3 || len(lengths) != 2 || !lengths[3] {
		t.Errorf("there are %d ids, the numbers %v and the lengths %v", len(ids), numbers, lengths)
	}
}
