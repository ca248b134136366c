package jobs

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
)

// The queries of TestEraseShapes, by name. Each reads the topics in one view, and changing copies of them in another.
var untimedShapes = [][2]string{
	{"copy", "SELECT id, who AS buyer, email FROM $orders WHERE amount > 10"},
	{"nameless", "SELECT id, email FROM $orders"},
	{"computed", "SELECT who || '!' AS w, count(*) AS n FROM $orders GROUP BY who || '!'"},
	{"by_person", "SELECT who, count(DISTINCT item) AS n, max(email) AS e FROM $orders GROUP BY who"},
	{"two_stages", "SELECT who, count(DISTINCT item) AS n, count(DISTINCT email) AS e FROM $orders GROUP BY who"},
	{"by_both", "SELECT item, who, sum(amount) AS n FROM $orders GROUP BY item, who HAVING count(*) > 1"},
	{"nested", "SELECT who, max(n) AS m FROM (SELECT who, item, count(*) AS n FROM $orders GROUP BY who, item) GROUP BY who"},
	{"names", "SELECT item, max(who) AS w, max(concat(email, id)) AS e FROM $orders GROUP BY item"},
	{"buyers", "SELECT item, count(DISTINCT who) AS n FROM $orders GROUP BY item"},
	{"distinct", "SELECT DISTINCT who, email FROM $orders"},
	{"union", "SELECT who, count(*) AS n FROM (SELECT who FROM $orders UNION ALL SELECT who FROM $visits) GROUP BY who"},
	{"except", "SELECT who, item FROM $orders EXCEPT SELECT who, item FROM $visits"},
	{"inner", "SELECT o.id, v.who, email FROM $orders o JOIN $visits v ON o.who = v.who AND o.item = v.item"},
	{"left", "SELECT o.who, email, v.id FROM $orders o LEFT JOIN $visits v ON o.who = v.who AND o.id = v.id"},
	{"right", "SELECT o.who, email, v.id FROM $orders o RIGHT JOIN $visits v ON o.id = v.id"},
	{"full", "SELECT o.who, v.who AS w FROM $orders o FULL JOIN $visits v ON o.who = v.who AND o.id = v.id"},
	{"semi", "SELECT who, id, email FROM $orders WHERE who IN (SELECT who FROM $visits)"},
	{"anti", "SELECT who, id FROM $orders o WHERE NOT EXISTS (SELECT * FROM $visits v WHERE v.who = o.who AND v.item = o.item)"},
	{"range", "SELECT o.who, email, v.id FROM $orders o JOIN $visits v ON o.item = v.item AND o.id BETWEEN v.id AND v.id + 3"},
	{"by_item", "SELECT who, email, o.id, i.id AS label FROM $orders o JOIN items i ON o.item = i.item"},
	{"mixed", "SELECT o.who, count(*) AS n FROM $orders o JOIN visits v ON o.who = v.who GROUP BY o.who"},
	{"top_own", "SELECT who, id, email FROM $orders QUALIFY row_number() OVER (PARTITION BY who ORDER BY amount, id) <= 2"},
	{"top_all", "SELECT who, id FROM $orders QUALIFY row_number() OVER (PARTITION BY item ORDER BY email DESC, id) <= 3"},
	{"latest", "SELECT who, id, email FROM $orders QUALIFY row_number() OVER (PARTITION BY who ORDER BY id DESC) = 1"},
	{"over_own", "SELECT who, id, sum(amount) OVER (PARTITION BY who ORDER BY id) AS n FROM $orders"},
	{"over_all", "SELECT who, id, lag(email) OVER (PARTITION BY item ORDER BY id) AS e FROM $orders"},
	{"changelog", "SELECT id, who, email FROM $accounts"},
	{"owned", "SELECT who, sum(amount) AS n FROM $accounts GROUP BY who"},
}

// These read only topics.
var timedShapes = [][2]string{
	{"window", "SELECT who, window_start, max(email) AS e, count(*) AS n FROM tumble(orders) GROUP BY who, window_start, window_end"},
	{"window_stages", "SELECT who, window_start, count(DISTINCT email) AS n FROM tumble(orders) " +
		"GROUP BY who, window_start, window_end"},
	{"window_top", "SELECT who, id FROM tumble(orders) " +
		"QUALIFY row_number() OVER (PARTITION BY window_start, window_end ORDER BY email DESC, id) <= 2"},
	{"window_join", "SELECT o.who, email, v.id FROM (SELECT * FROM tumble(orders)) o JOIN (SELECT * FROM tumble(visits)) v " +
		"ON o.who = v.who AND o.window_start = v.window_start AND o.window_end = v.window_end"},
	{"interval", "SELECT o.who, email, v.id FROM orders o LEFT JOIN visits v " +
		"ON o.who = v.who AND v.ts BETWEEN o.ts AND o.ts + INTERVAL '1' MINUTE"},
	{"first", "SELECT who, id, email FROM orders QUALIFY row_number() OVER (PARTITION BY who ORDER BY ts) = 1"},
	{"first_of_id", "SELECT who, id FROM orders QUALIFY row_number() OVER (PARTITION BY id ORDER BY ts) = 1"},
	{"running", "SELECT who, email, sum(amount) OVER (PARTITION BY who ORDER BY ts) AS n FROM orders"},
}

// Over topics, these keep counting the erased rows.
var countingShapes = [][2]string{
	{"total", "SELECT count(*) AS n, sum(amount) AS s FROM $orders"},
	{"by_email", "SELECT email, count(*) AS n FROM $orders GROUP BY email"},
	{"minutes", "SELECT window_start, count(*) AS n FROM tumble(orders) WHERE amount > 0 GROUP BY window_start, window_end"},
}

// The keyed sinks have the columns who, item and n. A sink with a second query is compared with that.
var sinkShapes = []struct{ name, key, query, batch string }{
	{"person", "who", "SELECT who, max(email), count(*) FROM $orders WHERE who IS NOT NULL GROUP BY who", ""},
	{"pair", "item, who", "SELECT who, item, sum(amount) FROM $orders WHERE who IS NOT NULL GROUP BY who, item", ""},
	{"account", "n", "SELECT who, email, id FROM $accounts", ""},
	{"last", "who", "SELECT who, email, id FROM orders WHERE who IS NOT NULL",
		"SELECT who, max(email), max(id) FROM orders WHERE who IS NOT NULL GROUP BY who"},
}

var (
	tumble       = regexp.MustCompile(`tumble\((\w+)\)`)
	waitsForTime = regexp.MustCompile(`\bts\b`)
)

// An erasedOutput is a view or a sink of the project, with its query for DuckDB.
type erasedOutput struct {
	name, batch string
	counts      bool // the erased rows too
}

// An erasedProject has the SQL of its jobs, by name.
type erasedProject struct {
	jobs    map[string]string
	outputs []erasedOutput
}

func (p *erasedProject) add(job, statement string, o erasedOutput) {
	statement = tumble.ReplaceAllString(statement, "TABLE(TUMBLE(TABLE $1, DESCRIPTOR(ts), INTERVAL '1' MINUTE))")
	o.batch = tumble.ReplaceAllString(strings.ReplaceAll(o.batch, "$", ""),
		"(SELECT *, date_trunc('minute', ts) AS window_start, 0 AS window_end FROM $1)")
	p.jobs[job], p.outputs = p.jobs[job]+statement+";\n", append(p.outputs, o)
}

func (p *erasedProject) view(job, query string, o erasedOutput) {
	p.add(job, "CREATE MATERIALIZED VIEW "+o.name+" AS "+query, o)
}

// readings returns a query by what it reads.
func readings(query string) (all [][2]string) {
	all = append(all, [2]string{"topic", strings.ReplaceAll(query, "$", "")})
	if strings.Contains(query, "$") {
		all = append(all, [2]string{"table", strings.ReplaceAll(query, "$", "silver.")})
	}
	return all
}

// newErasedProject spreads the shapes over jobs, in which they share nodes, and puts further views on some.
func newErasedProject(r *rand.Rand, jdbc string) *erasedProject {
	p := &erasedProject{jobs: map[string]string{"searched": searchedViews}}
	for _, table := range []string{"orders", "visits", "accounts"} {
		p.view("bronze", "SELECT * FROM "+table, erasedOutput{name: "bronze." + table, batch: "FROM " + table})
		p.view("silver", "SELECT DISTINCT * FROM bronze."+table, erasedOutput{name: "silver." + table, batch: "FROM " + table})
	}
	const later = "SELECT who, max(email) AS e FROM orders WHERE id > 1 GROUP BY who"
	p.view("pinned", later, erasedOutput{name: "of_topic.pinned", batch: later})
	for _, shape := range append(untimedShapes, timedShapes...) {
		for _, read := range readings(shape[1]) {
			job, name := fmt.Sprint("views", r.IntN(3)), "of_"+read[0]+".v_"+shape[0]
			if read[0] == "topic" && r.IntN(4) == 0 { // or the appends of a table
				read[1] = strings.ReplaceAll(shape[1], "$", "bronze.")
			}
			p.view(job, read[1], erasedOutput{name: name, batch: shape[1]})
			refilled := shape[0] == "by_item"
			if refilled || r.IntN(2) == 0 {
				job = "chained"
			}
			if refilled || r.IntN(6) == 0 {
				p.view(job, "SELECT DISTINCT * FROM "+name,
					erasedOutput{name: name + "_again", batch: "SELECT DISTINCT * FROM (" + shape[1] + ")"})
			}
		}
	}
	for _, shape := range countingShapes {
		for _, read := range readings(shape[1]) {
			p.view("counting", read[1], erasedOutput{"of_" + read[0] + ".v_" + shape[0], shape[1], read[0] == "topic"})
		}
	}
	for _, s := range sinkShapes {
		for _, read := range readings(s.query) {
			name := read[0] + "_" + s.name
			const insert = "CREATE TABLE %s (who STRING, item STRING, n BIGINT, PRIMARY KEY (%s) NOT ENFORCED) " +
				"WITH ('connector' = %s); INSERT INTO %[1]s %[4]s"
			p.add(read[0]+"_sinks", fmt.Sprintf(insert, name, s.key, "'jdbc', 'url' = '"+jdbc+"', 'table-name' = '"+name+"'", read[1]),
				erasedOutput{name: "postgres:" + name, batch: cmp.Or(s.batch, s.query)})
			p.add("upserts", fmt.Sprintf(insert, name, s.key, "'delta', 'table' = 'upserted."+name+"'", read[1]),
				erasedOutput{name: "upserted." + name, batch: cmp.Or(s.batch, s.query)})
		}
	}
	return p
}

// DuckDB has no equivalent of these, so only their files are searched.
const searchedViews = `
CREATE TABLE arriving (id BIGINT, who STRING, arrived AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'visits');
CREATE TEMPORARY VIEW newest AS SELECT * FROM orders QUALIFY row_number() OVER (PARTITION BY who ORDER BY ts DESC) = 1;
CREATE MATERIALIZED VIEW searched.lookups AS
  SELECT v.who, a.email FROM arriving v JOIN bronze.accounts FOR SYSTEM_TIME AS OF v.arrived AS a ON a.who = v.who;
CREATE MATERIALIZED VIEW searched.versions AS
  SELECT v.who, o.email FROM visits v JOIN newest FOR SYSTEM_TIME AS OF v.ts AS o ON o.who = v.who;
CREATE MATERIALIZED VIEW searched.sessions AS SELECT who, window_start, max(email) AS e
  FROM TABLE(SESSION(TABLE orders PARTITION BY who, DESCRIPTOR(ts), INTERVAL '9' SECOND))
  GROUP BY who, window_start, window_end;
CREATE MATERIALIZED VIEW searched.hops AS SELECT who, window_start, count(DISTINCT email) AS n
  FROM TABLE(HOP(TABLE orders, DESCRIPTOR(ts), INTERVAL '20' SECOND, INTERVAL '1' MINUTE))
  GROUP BY who, window_start, window_end;
CREATE MATERIALIZED VIEW searched.matches AS SELECT * FROM orders MATCH_RECOGNIZE (
  PARTITION BY who ORDER BY ts MEASURES LAST(P.email) AS e PATTERN (P{3}) DEFINE P AS true);
`

const searchedFlow = `flow: windows
source: {kafka: {topic: orders, fields: {who: "string?", email: string, ts: timestamp}, time: ts}}
steps: [{name: w, window: {every: 1m, by: [who], select: {e: max(email)}}}]
sink: {delta: {table: searched.flow}}
`

const erasedSources = `
CREATE TABLE orders (id BIGINT, who STRING, email STRING, item STRING, amount BIGINT, ts TIMESTAMP,
  WATERMARK FOR ts AS ts - INTERVAL '30' SECOND) WITH ('connector' = 'kafka', 'topic' = 'orders');
CREATE TABLE visits (id BIGINT, who STRING, item STRING, ts TIMESTAMP,
  WATERMARK FOR ts AS ts - INTERVAL '30' SECOND) WITH ('connector' = 'kafka', 'topic' = 'visits');
CREATE TABLE items (id BIGINT, item STRING) WITH ('connector' = 'kafka', 'topic' = 'items');
CREATE TABLE accounts (id BIGINT, who STRING, email STRING, amount BIGINT, PRIMARY KEY (id) NOT ENFORCED)
  WITH ('connector' = 'upsert-kafka', 'topic' = 'accounts', 'key.format' = 'json', 'value.format' = 'json');
`

// erasedSourcesInDuckDB are the same tables, over the records that meet a condition.
const erasedSourcesInDuckDB = `
CREATE OR REPLACE VIEW records AS FROM sent WHERE %s;
CREATE OR REPLACE VIEW orders AS SELECT id, who, email, item, amount, ts FROM records WHERE topic = 'orders';
CREATE OR REPLACE VIEW visits AS SELECT id, who, item, ts FROM records WHERE topic = 'visits';
CREATE OR REPLACE VIEW items AS SELECT id, item FROM records WHERE topic = 'items';
CREATE OR REPLACE VIEW accounts AS SELECT id, who, email, amount FROM records WHERE topic = 'accounts'
  QUALIFY row_number() OVER (PARTITION BY id ORDER BY ts DESC) = 1`
