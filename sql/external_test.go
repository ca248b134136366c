package sql

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/catalog"
	delta "github.com/weirstream/weir/connectors/delta/driver"
	files "github.com/weirstream/weir/connectors/files/driver"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A world is a folder for files and, once it is needed, a broker with the topic events of two partitions.
type world struct {
	t       *testing.T
	dir     string
	brokers string
}

func newWorld(t *testing.T) *world { return &world{t: t, dir: t.TempDir()} }

func (o *world) options() Options {
	return Options{Lake: filepath.Join(o.dir, "lake"), Threads: 1, External: External{
		Connectors: spec.NewRegistry(kafka.Spec(), files.Spec(stores.Openers()), delta.Spec(stores.Openers())),
		Settings: func(context.Context) (map[string]string, error) {
			return map[string]string{"connections.kafka.default.bootstrap.servers": o.brokers}, nil
		},
	}}
}

func (o *world) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *world) file(name string, lines ...string) string {
	name = filepath.Join(o.dir, name)
	o.must(os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return name
}

func (o *world) client(opts ...kgo.Opt) *kgo.Client {
	if o.brokers == "" {
		broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "events"))
		o.must(err)
		o.t.Cleanup(broker.Close)
		o.brokers = broker.ListenAddrs()[0]
	}
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(o.brokers), kgo.DefaultProduceTopic("events"), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	o.must(err)
	o.t.Cleanup(client.Close)
	return client
}

// produce writes records KEY=VALUE. One without a value is a tombstone.
func (o *world) produce(client *kgo.Client, partition int32, records ...string) {
	for _, text := range records {
		r := &kgo.Record{Partition: partition, Timestamp: time.Unix(1, 0), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}}
		key, value, ok := strings.Cut(text, "=")
		if r.Key = []byte(key); ok {
			r.Value = []byte(value)
		}
		o.must(client.ProduceSync(o.t.Context(), r).FirstErr())
	}
}

// expect runs statements, and wants the last line of each answer, or a part of its error after an exclamation mark.
func expect(t *testing.T, s *Session, pairs ...string) {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		r := &record{lines: []string{""}}
		err := s.Run(t.Context(), pairs[i], r)
		got := r.lines[len(r.lines)-1]
		if want, fails := strings.CutPrefix(pairs[i+1], "!"); fails != (err != nil) || fails && !strings.Contains(err.Error(), want) || !fails && got != want {
			t.Errorf("%s\n got %s (%v)\nwant %s", pairs[i], got, err, pairs[i+1])
		}
	}
}

func TestTopics(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	plain, transactional := o.client(), o.client(kgo.TransactionalID("t"))
	o.produce(plain, 0, `a={"n": 1}`, `b={"n": 2}`, `a={"n": 4}`)
	o.must(transactional.BeginTransaction())
	o.produce(transactional, 1, `c={"n": 100}`)
	o.must(transactional.EndTransaction(t.Context(), kgo.TryAbort))
	o.produce(plain, 1, `c={"n": 8}`)
	o.must(transactional.BeginTransaction())
	o.produce(transactional, 1, `d={"n": 200}`)

	const declared = "CREATE TEMPORARY TABLE e (n INT, half AS n / 2, at BIGINT METADATA FROM 'offset') WITH ('connector' = 'kafka', 'topic' = 'events')"
	duck := begin(t, o.options())
	expect(t, duck,
		declared+"; SELECT sum(n), sum(half), max(\"at\") FROM e", "15|7.5|2",
		"SELECT count(*), max(\"offset\"), min(decode(key)), epoch(max(timestamp)), max(decode(headers[1].value)) FROM read_kafka('events')", "4|2|a|1|v",
		"CREATE TEMP VIEW v AS FROM e JOIN read_kafka('events') k ON e.n = decode(k.value)->>'n'; SELECT count(*) FROM v", "4",
		"CREATE TABLE kept AS FROM e; SELECT count(*) FROM kept", "4",
		"CREATE VIEW stored AS FROM read_kafka('events')", "!cannot read a topic",
		"DELETE FROM e", "!only queries it",
		"FROM read_kafka('none')", "!none",
		"FROM read_kafka('events', brokers => 'x')", "!line 1, column 6: write read_kafka('TOPIC')",
		"SELECT 1;\nCREATE TABLE f (n INT) WITH ('connector' = 'kafka', 'topik' = 'x')", "!line 2, column")
	o.must(transactional.EndTransaction(t.Context(), kgo.TryCommit))
	expect(t, duck, "SELECT count(*) FROM v", "5")

	o.produce(plain, 0, "b", "x=no JSON")
	options := o.options()
	options.Dialect = "flink"
	const upserts = "CREATE OR REPLACE TABLE u (k STRING, n INT, PRIMARY KEY (k) NOT ENFORCED) WITH ('connector' = 'upsert-kafka', 'topic' = 'events', 'key.format' = 'raw', 'value.fields-include' = 'EXCEPT_KEY'"
	expect(t, begin(t, options),
		upserts+"); SELECT * FROM u", "!events/0 at 4",
		upserts+", 'value.format' = 'json', 'value.json.ignore-parse-errors' = 'true'); SELECT count(*), sum(n) / 5 FROM u", "3|42",
		"SELECT CAST(`key` AS STRING) FROM read_kafka('events') WHERE `value` IS NULL", "b")

	options = o.options()
	options.Confined = true
	expect(t, begin(t, options),
		"SELECT count(*) FROM read_kafka('events')", "7",
		fmt.Sprintf("CREATE TABLE p (n INT) WITH ('connector' = 'kafka', 'topic' = 'events', 'properties.bootstrap.servers' = '%s'); FROM p", o.brokers), "!its own connections",
		fmt.Sprintf("CREATE TABLE f (n INT) WITH ('connector' = 'files', 'path' = '%s'); FROM f", o.file("f.json", `{"n": 1}`)), "!reads only its lake")
	options.Person = func(context.Context) (catalog.Person, error) { return catalog.Person{Name: "ann", Viewer: true}, nil }
	expect(t, begin(t, options), "FROM read_kafka('events')", "!needs the role operator")
}

// Each partition has the newest record of one key, so no order of reading gives the right rows by chance.
func TestAKeyedTopicHasTheNewestRecordOfEachKey(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	record := func(partition int32, second int64, key string, value []byte) *kgo.Record {
		return &kgo.Record{Partition: partition, Timestamp: time.Unix(second, 0), Key: []byte(key), Value: value}
	}
	one, ten := []byte(`{"n": 1}`), []byte(`{"n": 10}`)
	o.must(o.client().ProduceSync(t.Context(), record(0, 1, "a", one), record(1, 1, "b", one), record(0, 1, "c", one),
		record(1, 2, "a", ten), record(0, 2, "b", ten), record(1, 2, "c", nil)).FirstErr())
	expect(t, begin(t, o.options()), `CREATE TABLE u (k STRING PRIMARY KEY, n INT) WITH ('connector' = 'upsert-kafka',
		'topic' = 'events', 'key.format' = 'raw', 'value.format' = 'json', 'value.fields-include' = 'EXCEPT_KEY');
		SELECT count(*), sum(n) FROM u`, "2|20")
}

func TestRefreshMaterializedView(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	input := o.file("in.json", `{"n": 2}`, `{"n": -1}`)
	refresh := func(job, view string) string {
		return "REFRESH MATERIALIZED VIEW gold.v FOR JOB '" + job + "' AS " +
			sqltext.Literal(fmt.Sprintf("CREATE TABLE t (n INT) WITH ('connector' = 'files', 'path' = '%s');\nCREATE MATERIALIZED VIEW gold.v %s;", input, view))
	}
	const recursive = `(CONSTRAINT positive EXPECT (n > 0) ON VIOLATION DROP ROW, CONSTRAINT small EXPECT (n < 9) ON VIOLATION FAIL UPDATE) SCHEDULE EVERY 1 HOUR AS
		WITH RECURSIVE c AS (SELECT n FROM t UNION ALL SELECT n - 1 FROM c WHERE n > 0) SELECT n FROM c`
	s := begin(t, o.options())
	expect(t, s,
		"REFRESH MATERIALIZED VIEW gold.v", "!there is no table",
		refresh("shop", recursive), "gold.v is at version 0",
		"SELECT sum(n) FROM gold.v", "3",
		"INSERT INTO gold.v VALUES (1)", "!materialized view",
		refresh("other", recursive), "!belongs to the job shop",
		refresh("shop", "AS SELECT n FROM t"), "!only a view with a SCHEDULE")
	o.file("in.json", `{"n": 3}`)
	expect(t, s, "REFRESH MATERIALIZED VIEW gold.v", "gold.v is at version 1", "SELECT sum(n) FROM gold.v", "6")
	o.file("in.json", `{"n": 10}`)
	expect(t, s,
		"REFRESH MATERIALIZED VIEW gold.v", "!2 rows violate the constraint small",
		refresh("shop", "SCHEDULE EVERY 1 DAY AS SELECT n * 25e-2 AS quarter FROM t"), "gold.v is at version 2",
		"SELECT quarter FROM gold.v", "2.5",
		"CREATE TABLE gold.t (n int); DROP MATERIALIZED VIEW gold.t", "!no materialized view")
	if got := ask(t, s, "SHOW CREATE MATERIALIZED VIEW gold.v; DESCRIBE gold.v"); !strings.Contains(got[0], "SCHEDULE EVERY 1 DAY") || !strings.HasPrefix(got[1], "quarter|DOUBLE") {
		t.Errorf("got %q", got)
	}
	expect(t, s, "DROP MATERIALIZED VIEW gold.v; DROP MATERIALIZED VIEW IF EXISTS gold.v", "there is no gold.v")
}
