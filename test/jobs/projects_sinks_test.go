package jobs

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

const pairsTable = "CREATE TABLE n (id INT, v BIGINT) WITH ('connector' = 'kafka', 'topic' = 'n');\n"

// A sinkProject has the job serve, which mostly reads pairs of numbers from the topic n.
type sinkProject struct {
	rig.Folder
	t       *testing.T
	cluster *editCluster
	broker  *cluster.Broker
}

func newSinkProject(t *testing.T) *sinkProject {
	p := &sinkProject{Folder: rig.Folder{TB: t, Dir: t.TempDir()}, t: t,
		broker: cluster.StartBroker(t, 1, "n", "o", "log")}
	p.cluster = startEditCluster(t, p.broker)
	p.Write("weir.yaml", "project: p\nexternal: ['topic:n', 'topic:o', 'topic:log']\njobs: {serve: {parallelism: 2}}\n"+
		"environments: {prod: {cluster: '"+p.cluster.address+"'}}\n")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(rig.ReadFile(t, p.cluster.program.Path("log")))
		}
	})
	return p
}

// send writes records such as 1=10 to the topic n.
func (p *sinkProject) send(pairs string) {
	for pair := range strings.FieldsSeq(pairs) {
		id, v, _ := strings.Cut(pair, "=")
		p.broker.Send("n", fmt.Sprintf(`{"id": %s, "v": %s}`, id, v))
	}
}

func (p *sinkProject) weir(args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(p.Context(), 2*testenv.Patience)
	defer cancel()
	return p.cluster.weir(ctx, args...)
}

func (p *sinkProject) tryApply(flags ...string) ([]byte, error) {
	return rig.Accepting(p.weir, append([]string{"apply", p.Dir, "--env", "prod", "-o", "json"}, flags...)...)
}

// apply applies the project, whose plan must have these ways for the outputs of serve. An exclamation mark stands for
// a need of consent.
func (p *sinkProject) apply(want string, flags ...string) {
	p.Helper()
	out, err := p.tryApply(append(flags, "--yes")...)
	if err != nil {
		p.Fatalf("%v\n%s", err, out)
	}
	var plan project.Plan
	rig.Check(p, json.Unmarshal(out, &plan))
	var got []string
	for _, s := range plan.Steps {
		for _, c := range s.Datasets {
			if s.Name == "serve" {
				got = append(got, string(c.Way)+strings.Repeat("!", min(1, len(c.Loses))))
			}
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want || want == "" && len(plan.Steps) > 0 && flags != nil {
		p.Errorf("the ways are %q, want %q: %s", got, want, out)
	}
}

// applyUntil starts an apply, and kills it and the cluster once the job has had so many further plans.
func (p *sinkProject) applyUntil(plans int) {
	client := must(api.NewClient(api.Options{Addresses: []string{p.cluster.address}}))(p.t)
	seen := map[string]bool{must(client.Job(p.Context(), "serve"))(p.t).Pack: true}
	ctx, cancel := context.WithCancel(p.Context())
	done := make(chan error, 1)
	go func() {
		run := func(args ...string) ([]byte, error) { return p.cluster.weir(ctx, args...) }
		_, err := rig.Accepting(run, "apply", p.Dir, "--env", "prod", "--yes")
		done <- err
	}()
	testenv.Within(p, testenv.Patience, "the plans of the job", func() error {
		if seen[must(client.Job(ctx, "serve"))(p.t).Pack] = true; len(seen) <= plans && len(done) == 0 {
			return fmt.Errorf("it has had %d", len(seen))
		}
		return nil
	})
	cancel()
	p.cluster.kill()
	<-done
	p.cluster.start()
}

// expire deletes the records of the topic n, as retention does.
func (p *sinkProject) expire() {
	admin := kadm.NewClient(must(kgo.NewClient(kgo.SeedBrokers(p.broker.Addr), kgo.DisableClientMetrics()))(p.t))
	defer admin.Close()
	ends := must(admin.ListEndOffsets(p.Context(), "n"))(p.t)
	rig.Check(p, must(admin.DeleteRecords(p.Context(), ends.Offsets()))(p.t).Error())
}

// A testSink is the target of an INSERT. A row is its values that are not null, by the names of their columns.
type testSink struct {
	options string
	rows    func() []string
	put     func() // writes the row 0=0, as another application would; it may be nil
}

func (s testSink) text() string { return strings.Join(slices.Sorted(slices.Values(s.rows())), " ") }

// has checks the rows of a sink at once, and gets waits for them.
func (p *sinkProject) has(s testSink, want string) {
	p.Helper()
	if got := s.text(); got != want {
		p.Fatalf("the sink has %q, want %q", got, want)
	}
}

func (p *sinkProject) gets(s testSink, want string) {
	p.Helper()
	testenv.Within(p, testenv.Patience, "the rows "+want, func() error {
		if got := s.text(); got != want {
			return fmt.Errorf("the sink has %q", got)
		}
		return nil
	})
}

func joinedValues[V any](row map[string]V) string {
	var values []string
	for _, name := range slices.Sorted(maps.Keys(row)) {
		if any(row[name]) != nil {
			values = append(values, fmt.Sprint(row[name]))
		}
	}
	return strings.Join(values, "=")
}

func (p *sinkProject) valuesOf(object string) string {
	var row map[string]any
	rig.Check(p, json.Unmarshal([]byte(object), &row))
	return joinedValues(row)
}

func (p *sinkProject) table(name string) testSink {
	store := deltalake.NewFolderStore(filepath.Join(p.cluster.options.Lake, "s", name))
	return testSink{options: "'delta', 'table' = 's." + name + "'", rows: func() (all []string) {
		t, err := deltalake.Open(p.Context(), store, deltalake.TableOptions{})
		if err != nil {
			return []string{err.Error()}
		}
		for _, row := range cluster.Rows(p, t.Latest()) {
			all = append(all, p.valuesOf(row))
		}
		return all
	}}
}

// topic returns a topic with the last value of each key, or with all records that have none. history has every record.
func (p *sinkProject) topic(name string) (s testSink, history *[]string) {
	consumer := must(kgo.NewClient(kgo.SeedBrokers(p.broker.Addr), kgo.DisableClientMetrics(), kgo.ConsumeTopics(name),
		kgo.FetchIsolationLevel(kgo.ReadCommitted())))(p.t)
	p.Cleanup(consumer.Close)
	rows, history := map[string]string{}, new([]string)
	s.options = "'upsert-kafka', 'topic' = '" + name + "', 'key.format' = 'json', 'value.format' = 'json'"
	s.put = func() {
		p.broker.Produce(&kgo.Record{Topic: name, Key: []byte(`{"id":0}`), Value: []byte(`{"id":0,"v":0}`)})
	}
	s.rows = func() []string {
		var noWaiting context.Context
		for _, r := range consumer.PollFetches(noWaiting).Records() {
			key := string(r.Key)
			if r.Key == nil {
				key = fmt.Sprint(r.Offset)
			}
			if r.Value == nil {
				*history = append(*history, "-"+p.valuesOf(key))
				delete(rows, key)
				continue
			}
			rows[key] = p.valuesOf(string(r.Value))
			*history = append(*history, rows[key])
		}
		return slices.Collect(maps.Values(rows))
	}
	return s, history
}

func keyedTable(name string, s testSink) string {
	return "CREATE TABLE " + name + " (id INT, v BIGINT, PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = " +
		s.options + ");\n"
}

// changeKeyedInsert takes a sink through all ways, and leaves it with the sums 1=5 3=40, which no replay can give.
func (p *sinkProject) changeKeyedInsert(s testSink) {
	foreign := ""
	if s.put != nil {
		foreign = "0=0 "
		s.put()
	}
	insert := func(query string) { p.Write("serve.sql", pairsTable+keyedTable("o", s)+"INSERT INTO o SELECT "+query) }
	insert("id, v FROM n")
	p.send("1=1 2=2 3=1 3=2 3=3")
	p.apply("create")
	p.gets(s, foreign+"1=1 2=2 3=3")

	insert("id, 10 * v FROM n WHERE id > 1") // the old query has no state
	p.apply("rebuild")
	p.gets(s, foreign+"2=20 3=30")

	insert("id + 10, sum(v) FROM n GROUP BY id UNION ALL SELECT id, 30 FROM n WHERE id = 3")
	p.applyUntil(1)
	insert("id, sum(v) FROM n WHERE id <> 2 GROUP BY id")
	p.applyUntil(2)
	p.send("1=4")
	_, err := p.tryApply()
	rig.Check(p, err)
	p.gets(s, foreign+"1=5 3=6")

	p.expire()
	insert("id, sum(v) FROM n WHERE id <> 2 GROUP BY id HAVING sum(v) > 5")
	p.apply("derive")
	p.gets(s, foreign+"3=6")

	insert("id, sum(v) FROM n WHERE id <> 4 GROUP BY id HAVING sum(v) > 0")
	p.apply("continue")
	p.send("4=1 3=34")
	p.gets(s, foreign+"1=5 3=40")
	p.apply("", "--dry-run")
}

func TestChangedInsertIntoTopic(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := newSinkProject(t)
	s, history := p.topic("o")
	p.changeKeyedInsert(s)
	ofKey := slices.DeleteFunc(*history, func(row string) bool { return row != "-3" && !strings.HasPrefix(row, "3=") })
	if got := fmt.Sprint(slices.Compact(ofKey[slices.Index(ofKey, "3=3"):])); got != "[3=3 3=30 3=6 3=40]" {
		t.Errorf("a reader of one key has seen %s", got)
	}
	p.Edit("serve.sql", "KEY (id)", "KEY (v)")
	p.apply("continue!")
	p.send("1=-5")
	p.gets(s, "0=0 3=40")
}

func TestChangedInsertIntoRedis(t *testing.T) {
	testenv.QuickPart(t, "connectors")
	url, prefix := testenv.Server(t, "redis", "WEIR_REDIS"), rand.Text()
	p, server := newSinkProject(t), must(redis.DialURL(url))(t)
	defer server.Close()
	s := testSink{options: fmt.Sprintf("'redis', 'url' = '%s', 'key' = '%s:{id}'", url, prefix)}
	s.put = func() { must(server.Do("HSET", prefix+":0", "id", 0, "v", 0))(t) }
	s.rows = func() (all []string) {
		for _, key := range must(redis.Values(server.Do("KEYS", prefix+":*")))(t) {
			all = append(all, joinedValues(must(redis.StringMap(server.Do("HGETALL", key)))(t)))
		}
		return all
	}
	p.changeKeyedInsert(s)
	p.Edit("serve.sql", "v BIGINT, PRIMARY", "total BIGINT, PRIMARY")
	p.apply("continue")
	p.has(s, "0=0 1=5 3=40")
	p.Edit("serve.sql", ":{id}", ":user:{id}")
	p.apply("derive!")
	p.has(s, "0=0 1=5 3=40")
	if n := must(redis.Int(server.Do("EXISTS", prefix+":user:1")))(t); n != 1 {
		t.Error("the rows do not have their new keys")
	}
	p.Edit("serve.sql", url, "redis://"+rig.FreeAddress(t))
	if out, err := p.tryApply("--yes"); err == nil || !strings.Contains(string(out), "connection refused") {
		t.Errorf("an apply without the server gives %v: %s", err, out)
	}
}

// Two sinks share the nodes of one query, and part company.
func TestChangedColumnsOfKeyedTables(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := newSinkProject(t)
	a, b := p.table("a"), p.table("b")
	change := func(columns, query, ways string) {
		t.Helper()
		p.Write("serve.sql", pairsTable+keyedTable("b", b)+"INSERT INTO b SELECT id, sum(v) FROM n GROUP BY id;\n"+
			"CREATE TABLE a ("+columns+" NOT ENFORCED) WITH ('connector' = "+a.options+");\nINSERT INTO a SELECT "+query)
		p.apply(ways)
	}
	p.send("1=1 2=2 3=3")
	change("id INT, v BIGINT, PRIMARY KEY (id)", "id, sum(v) FROM n GROUP BY id", "create create")
	p.gets(a, "1=1 2=2 3=3")
	change("id INT, v BIGINT, w BIGINT, PRIMARY KEY (id)", "id, sum(v), count(*) FROM n WHERE v > 1 GROUP BY id",
		"keep rebuild")
	p.has(a, "2=2=1 3=3=1")
	change("id BIGINT, x STRING, PRIMARY KEY (id)", "id, concat('x', sum(v)) FROM n WHERE v < 3 GROUP BY id",
		"keep rebuild")
	p.has(a, "1=x1 2=x2")
	change("k INT, x STRING, PRIMARY KEY (k)", "id + 1, 'y' FROM n", "keep rebuild!")
	p.has(a, "2=y 3=y 4=y")
	old := a
	a = p.table("c")
	change("k INT, x STRING, PRIMARY KEY (k)", "id + 1, 'y' FROM n", "keep rebuild")
	p.send("9=9")
	p.gets(a, "10=y 2=y 3=y 4=y")
	p.gets(b, "1=1 2=2 3=3 9=9")
	p.has(old, "2=y 3=y 4=y")
}

func TestSinksFollowAReplacedInput(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := newSinkProject(t)
	keyed, _ := p.topic("o")
	log, _ := p.topic("log")
	copies := p.table("copies")
	const logs = "CREATE TABLE log WITH ('connector' = 'kafka', 'topic' = 'log') AS SELECT id FROM s.clean;\n"
	p.Write("clean.sql", pairsTable+"CREATE MATERIALIZED VIEW s.clean AS SELECT id, v FROM n WHERE id > 0")
	p.Write("serve.sql", keyedTable("o", keyed)+"INSERT INTO o SELECT id, v FROM s.clean;\n"+logs+
		"CREATE TABLE copies WITH ('connector' = "+copies.options+") AS SELECT id, v FROM s.clean")
	p.send("1=1 2=2")
	p.apply("create create create")
	p.gets(keyed, "1=1 2=2")
	p.gets(log, "1 2")

	p.Edit("clean.sql", "id > 0", "id > 1")
	p.apply("rebuild rebuild rebuild!")
	p.has(copies, "2=2")
	p.gets(keyed, "2=2")
	p.gets(log, "1 2 2")

	p.Edit("serve.sql", logs, "")
	p.apply("keep keep remove!")
	for _, name := range []string{"s.clean", "topic:o"} {
		p.broker.Produce(&kgo.Record{Topic: "o", Key: []byte(`{"id":2}`)})
		p.gets(keyed, "")
		must(p.weir("rebuild", name, "--yes"))(t)
		p.gets(keyed, "2=2")
		p.has(copies, "2=2")
	}
	p.Edit("serve.sql", "CREATE TABLE copies", logs+"CREATE TABLE copies")
	p.apply("create! keep keep")
}

func TestAppendingSinkGetsNoRowTwice(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := newSinkProject(t)
	s, want := p.table("log"), ""
	for i, step := range []struct{ input, columns, sink, query, way, row string }{
		{"n", "id INT, v BIGINT", "log", "id FROM n", "create", "1"},
		{"events", "id INT, v BIGINT", "log", "id, v FROM events", "continue", "2=7"},
		{"events", "id INT, v BIGINT", "journal", "id, v FROM events", "keep", "3=7"},
		{"events", "id BIGINT, v BIGINT, ts TIMESTAMP METADATA FROM 'timestamp', WATERMARK FOR ts AS ts", "journal",
			"id, v + 1 AS w FROM events", "continue", "4=8"},
	} {
		p.Write("serve.sql", fmt.Sprintf("CREATE TABLE %s (%s) WITH ('connector' = 'kafka', 'topic' = 'n');\n"+
			"CREATE TABLE %s WITH ('connector' = %s) AS SELECT %s", step.input, step.columns, step.sink, s.options, step.query))
		p.apply(step.way)
		p.send(fmt.Sprint(i+1, "=7"))
		want = strings.TrimSpace(want + " " + step.row)
		p.gets(s, want)
	}
}

// The fix of a failing query needs no old query. Later, the sink is the only copy of its rows.
func TestKeyedSinkAfterFailureAndRetention(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := newSinkProject(t)
	s := p.table("o")
	p.Write("serve.sql", pairsTable+keyedTable("o", s)+"INSERT INTO o SELECT id, max(12 DIV v) FROM n GROUP BY id")
	p.send("1=1 2=2 3=3")
	p.apply("create")
	p.gets(s, "1=12 2=6 3=4")
	p.send("4=0")
	p.Edit("serve.sql", "FROM n GROUP", "FROM n WHERE v > 1 GROUP")
	p.apply("rebuild")
	p.has(s, "2=6 3=4")

	p.expire()
	p.Edit("serve.sql", "max(12 DIV v) FROM n WHERE v > 1 GROUP BY id", "v FROM n")
	p.apply("continue!")
	p.send("3=30")
	p.gets(s, "2=6 3=30")
}

// The switch also works with a TTL, with dead letters, and for a query whose input has ended.
func TestKeyedSinksOfOtherJobs(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := newSinkProject(t)
	a, b := p.table("a"), p.table("b")
	p.Write("serve.sql", "SET 'errors' = 'delta'; SET 'errors.table' = 's.errors';\n"+
		pairsTable+keyedTable("a", a)+keyedTable("b", b)+
		"INSERT INTO a SELECT id, sum(v) FROM n WHERE v > 0 GROUP BY id;\nINSERT INTO b VALUES (1, 1), (2, 2);\n")
	p.send("1=1 2=2 3=3")
	p.apply("create create")
	p.gets(a, "1=1 2=2 3=3")
	p.Edit("serve.sql", "(1, 1)", "(3, 3)")
	p.Edit("serve.sql", "v > 0", "v > 1")
	p.Edit("serve.sql", "SET 'errors' ", "SET 'table.exec.state.ttl' = '1 d'; SET 'errors' ")
	p.apply("rebuild rebuild")
	p.has(a, "2=2 3=3")
	p.has(b, "2=2 3=3")
	p.Edit("serve.sql", "v > 1", "v > 2")
	p.apply("keep rebuild")
	p.has(a, "3=3")
}
