package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/weir/table"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
)

const checkoutsTable = `CREATE TABLE checkouts (user_id BIGINT, category STRING, price DECIMAL(10,2), ts TIMESTAMP,
  WATERMARK FOR ts AS ts - INTERVAL '30' SECOND) WITH ('connector' = 'kafka', 'topic' = 'in');
`

const revenueView = `CREATE MATERIALIZED VIEW gold.revenue AS
SELECT window_start, category, sum(price) AS total
FROM TABLE(TUMBLE(TABLE checkouts, DESCRIPTOR(ts), INTERVAL '1' MINUTE))
GROUP BY window_start, window_end, category;
`

// checkouts produces further records: one a second, each for 1.25 in one of three categories.
func (r *cliRig) checkouts(n int) {
	var records []string
	for range n {
		at := time.Date(2026, 1, 1, 0, 0, r.produced, 0, time.UTC).Format(time.DateTime)
		records = append(records, fmt.Sprintf(`{"user_id": %d, "category": "c%d", "price": 1.25, "ts": %q}`, r.produced, r.produced%3, at))
		r.produced++
	}
	r.produce(records...)
}

// dev starts weir dev as a process, and waits for a running job. kill ends it as kill -9 does.
func (r *cliRig) dev(args ...string) (kill func()) {
	r.startProcess(args...)
	r.eventually("a running job", func() bool {
		out, err := r.try("list")
		return err == nil && strings.Contains(out, " running ")
	})
	return r.stop
}

// A viewState is what a reader sees of a view that has a column n.
type viewState struct {
	id            string
	columns, rows int
	n             int64 // the sum
}

func (r *cliRig) view(name string) (v viewState) {
	t, err := table.Open(r.Context(), r.path("data/lake/"+name))
	if err != nil {
		return v
	}
	return r.stateOf(t.Latest())
}

func (r *cliRig) stateOf(s *deltalake.Snapshot) (v viewState) {
	v.id, v.columns = s.Metadata().ID, len(s.Schema().Fields)
	for row, err := range s.Rows(r.Context(), deltalake.ScanOptions{}) {
		if err != nil {
			return viewState{}
		}
		n, _ := row["n"].(int64)
		v.rows, v.n = v.rows+1, v.n+n
	}
	return v
}

func TestSQLJobIsKilledAndResumed(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newKafkaRig(t)
	file := r.write("revenue.sql", checkoutsTable+revenueView+totalView)
	for _, closed := range []int{3, 6} { // each kill leaves a window open
		kill := r.dev(file, "--checkpoint-interval", "100ms")
		r.checkouts(80)
		r.checkouts(20)
		r.eventually("closed windows", func() bool { return r.view("gold/revenue").rows == closed })
		r.checkouts(5)
		kill()
	}
	r.checkouts(30)
	out, err := exec.Command(testenv.Weir(t), "dev", file, "--until-done", "--dir", r.path("data"), "--kafka", r.broker.Addr, "--listen", "").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "revenue resumes from checkpoint") {
		t.Fatalf("%v\n%s", err, out)
	}
	if total := r.view("gold/total"); total.n != 240 {
		t.Errorf("%d of 240 records count", total.n)
	}
	const script = `import os, sys, deltalake
t = deltalake.DeltaTable(sys.argv[1])
for b in deltalake.QueryBuilder().register("t", t).execute("select * from t").read_all().to_batches():
    for row in zip(*(c.to_pylist() for c in b.columns)): print(row[0].strftime("%H:%M"), *row[1:], flush=True)
os._exit(0)  # the threads of delta-rs can abort the interpreter's shutdown`
	out, err = exec.Command(testenv.Python(t), "-c", script, r.path("data/lake/gold/revenue")).CombinedOutput()
	var want []string
	for i := range 12 {
		want = append(want, fmt.Sprintf("00:0%d c%d 25.00", i/3, i%3))
	}
	if got := slices.Sorted(strings.SplitSeq(strings.TrimSpace(string(out)), "\n")); err != nil || !slices.Equal(got, want) {
		t.Errorf("delta-rs reads %q, %v; want %q", got, err, want)
	}
}

const (
	countsView = "CREATE MATERIALIZED VIEW gold.counts AS SELECT category, count(*) AS n FROM checkouts GROUP BY category;\n"
	totalView  = "CREATE MATERIALIZED VIEW gold.total AS SELECT count(*) AS n FROM checkouts;\n"
)

// A reader sees the old view and then the new one, each with all rows, although the cluster is killed in between.
func TestViewIsRebuiltBesideTheOldOne(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newKafkaRig(t)
	file := r.write("shop.sql", checkoutsTable+countsView+totalView)
	kill := r.dev(file, "--checkpoint-interval", "-1s") // so the rebuild goes on only when the test asks
	catchUp := func(columns int) {
		r.Helper()
		r.eventually("all rows", func() bool {
			_, _ = r.try("checkpoint", "shop") // a handover may refuse it
			counts := r.view("gold/counts")
			return counts.n == int64(r.produced) && counts.columns == columns && r.view("gold/total").n == counts.n
		})
	}
	r.checkouts(300)
	catchUp(2)

	ctx, stopReading := context.WithCancel(t.Context())
	var reading sync.WaitGroup
	defer reading.Wait()
	defer stopReading()
	seen := []viewState{r.view("gold/counts")}
	reading.Go(func() {
		for clock.Sleep(ctx, clock.Wall(), 2*time.Millisecond) == nil {
			seen = append(seen, r.view("gold/counts"))
		}
	})

	r.write("shop.sql", checkoutsTable+strings.Replace(countsView, "AS n", "AS n, max(user_id) AS last", 1)+totalView)
	r.says("gold.counts: rebuild", "plan", file, "--against", "shop")
	r.says("is upgraded", "upgrade", "shop", file)
	r.checkouts(30)
	kill()
	r.dev("--checkpoint-interval", "-1s")
	if v := r.view("gold/counts"); v.columns != 2 {
		t.Fatalf("the view was replaced before the kill: %+v", v)
	}
	r.says("is upgraded", "upgrade", "shop", file, "-p", "3")
	catchUp(3)
	r.checkouts(30)
	r.says("", "rescale", "shop", "-p", "1")
	catchUp(3)
	stopReading()
	reading.Wait()
	for i, v := range seen[1:] {
		if was := seen[i]; v.id != was.id || v.rows != 3 || v.n < was.n || v.columns < was.columns {
			t.Fatalf("a reader saw %+v after %+v", v, was)
		}
	}
	counts := must(table.Open(t.Context(), r.path("data/lake/gold/counts")))
	for version := range counts.Latest().Version() { // the reader may have missed some
		seen = append(seen, r.stateOf(must(counts.At(t.Context(), version))))
	}
	if !slices.ContainsFunc(seen, func(v viewState) bool { return v.columns == 2 && v.n > 300 }) {
		t.Error("the old view was not updated during the rebuild")
	}
	if out, err := r.try("plan", r.write("shop.sql", "-- a comment\n"+string(must(os.ReadFile(file)))), "--against", "shop"); err != nil ||
		!strings.HasPrefix(out, "unchanged: ") || strings.Count(out, "\n") != 1 {
		t.Errorf("the next version does not reuse all state: %v\n%s", err, out)
	}
}

func TestSQLJobCommands(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newKafkaRig(t)
	r.start()
	r.checkouts(30)
	holds := func(view string, n int64) {
		r.Helper()
		r.eventually(view, func() bool { return r.view(view).n == n })
	}
	const queue = "SET 'errors' = 'kafka'; SET 'errors.topic' = 'letters';\n"
	file := r.write("shop.sql", queue+checkoutsTable+countsView)
	r.write("report.sql", "SELECT * FROM gold.counts")
	r.says("start", "apply", r.dir)
	holds("gold/counts", 30)
	r.says("the running version matches the file", "apply", r.dir)

	r.produce(`{"ts": "never"}`)
	r.eventually("a dead letter", func() bool {
		out, _ := r.try("errors", "list", file) // the topic may be empty yet
		return strings.Contains(out, "checkouts")
	})
	r.refuses("every replayed record was rejected again", "errors", "replay", "shop")
	letters := must(r.try("errors", "list", "shop", "-o", "json"))
	_, id, _ := strings.Cut(letters, `"id": "`)
	r.says("never", "errors", "show", file, id[:12])
	r.says("", "errors", "done", "shop", id[:12])

	r.says("job-", "run", r.write("sums.sql", "CREATE MATERIALIZED VIEW gold.sums AS SELECT sum(n) AS n FROM gold.counts"))
	holds("gold/sums", 30)
	r.says("job-", "run", r.write("log.sql", "SET 'pipeline.name' = 'log';"+checkoutsTable+"SET 'errors' = 'drop'; CREATE MATERIALIZED VIEW gold.log AS SELECT 1 AS n FROM checkouts"))
	r.eventually("the log", func() bool { return r.view("gold/log").rows == 30 })
	r.says("job-", "run", r.write("tail.sql", "CREATE STREAMING TABLE gold.tail AS SELECT n FROM STREAM gold.log"))
	r.says(`of the job tail takes only the appends of gold.log`, "plan", r.write("log.sql", checkoutsTable+"SET 'errors' = 'drop'; CREATE MATERIALIZED VIEW gold.log AS SELECT 2 AS n FROM checkouts"), "--against", "log")
	r.says("", "cancel", "tail")

	// A stopped job rebuilds when it is started again, and a view over its view follows.
	savepoint := strings.TrimSpace(must(r.try("savepoint", "shop")))
	if !strings.Contains(savepoint, "shop") {
		t.Errorf("the savepoint is %q", savepoint)
	}
	r.says("", "stop", "shop")
	r.write("shop.sql", queue+checkoutsTable+strings.Replace(countsView, "count(*)", "2 * count(*)", 1))
	r.says("job-", "run", file)
	holds("gold/sums", 60)
	r.write("shop.sql", queue+checkoutsTable+countsView+totalView)
	r.says("is upgraded", "upgrade", "shop", file)
	if counts, total := r.view("gold/counts"), r.view("gold/total"); counts.n != 30 || total.n != 30 {
		t.Errorf("after the upgrade the views have %+v and %+v", counts, total)
	}

	cl := must(kgo.NewClient(kgo.SeedBrokers(r.broker.Addr)))
	defer cl.Close()
	deleted := kadm.Offsets{}
	deleted.AddOffset("in", 0, 10, -1)
	r.must(must(kadm.NewClient(cl).DeleteRecords(t.Context(), deleted)).Error())
	changed := strings.Replace(totalView, "count(*)", "count(category)", 1)
	r.write("shop.sql", queue+checkoutsTable+countsView+changed)
	if _, err := r.try("plan", file, "--against", "shop"); !strings.Contains(fmt.Sprint(err), "mixes two expressions") {
		t.Errorf("a total of two expressions needs no consent: %v", err)
	}
	r.says("in/0 no longer reaches back", "plan", file, "--against", "shop", "--allow-non-restored-state")
	starting := func(options string) string {
		return r.write("shop.sql", queue+strings.Replace(checkoutsTable, "'in'", "'in', "+options, 1)+countsView+changed)
	}
	r.says("its start is latest", "plan", starting("'scan.startup.mode' = 'latest-offset'"), "--against", "shop", "--allow-non-restored-state")
	const news = "CREATE TABLE news (n INT) WITH ('connector' = 'kafka', 'topic' = 'letters', 'scan.startup.mode' = 'latest-offset');\n"
	switched := r.write("shop.sql", queue+checkoutsTable+news+countsView+strings.Replace(totalView, "checkouts", "news", 1))
	if _, err := r.try("plan", switched, "--against", "shop"); !strings.Contains(fmt.Sprint(err), "--lose-history gold.total") {
		t.Errorf("a view is emptied without consent: %v", err)
	}
	r.says("it gets none of the records that news has now", "plan", switched, "--against", "shop", "--lose-history", "gold.total")
	later := starting("'scan.startup.mode' = 'specific-offsets', 'scan.startup.specific-offsets' = 'partition:0,offset:10'")
	r.says("gold.total: continue", "plan", later, "--against", "shop", "--allow-non-restored-state")
	r.says("is upgraded", "upgrade", "shop", later, "--lose-history", "gold.total")
	holds("gold/total", 20)
	holds("gold/counts", 30)
}

// An upgrade gives a windowed view a dead-letter queue and keeps its open windows. It also changes scheduled views.
func TestUpgradeAddsAQueueAndChangesSchedules(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newKafkaRig(t)
	r.start()
	r.checkouts(100)
	const views = `CREATE MATERIALIZED VIEW minutes AS SELECT window_start, count(*) AS n
		FROM TABLE(TUMBLE(TABLE checkouts, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end;
		CREATE MATERIALIZED VIEW daily SCHEDULE EVERY 1 DAY AS SELECT 1 AS n;`
	r.says("job-", "run", r.write("shop.sql", checkoutsTable+views))
	r.eventually("the first minute", func() bool { return r.view("minutes").n == 60 })

	const queue = "SET 'errors' = 'kafka'; SET 'errors.topic' = 'letters';\n"
	r.says("is upgraded", "upgrade", "shop", r.write("shop.sql", queue+checkoutsTable+strings.Replace(views, "EVERY 1 DAY", "CRON '7 3 * * *'", 1)))
	r.says("7 3 * * *", "dag", "list")
	r.produce(`{"user_id": 1, "category": "c0", "price": 1.25, "ts": "2026-01-01 00:00:07"}`)
	r.checkouts(60)
	r.eventually("the second minute", func() bool { return r.view("minutes").n == 120 })
	r.eventually("the late row", func() bool {
		out, _ := r.try("errors", "list", "shop", "-o", "json") // the topic may be empty yet
		return strings.Contains(out, "the record is late") && strings.Contains(out, `\"ts\":\"2026-01-01T00:00:07`)
	})
}

func TestDeadLettersOfAnInsertAreReplayed(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newKafkaRig(t)
	r.start()
	job := func(typ string) string {
		return r.write("shop.sql", `SET 'errors' = 'kafka'; SET 'errors.topic' = 'letters';
			CREATE TABLE events (n `+typ+`) WITH ('connector' = 'kafka', 'topic' = 'in');
			CREATE TABLE copies (n BIGINT) WITH ('connector' = 'delta', 'table' = 'copies');
			INSERT INTO copies SELECT n FROM events`)
	}
	r.produce(`{"n": 1}`, `{"n": 1000}`)
	r.says("job-", "run", job("TINYINT"))
	r.eventually("the good row and the bad one", func() bool {
		out, _ := r.try("errors", "list", "shop") // the topic may be empty yet
		return r.view("copies").n == 1 && strings.Contains(out, "events")
	})
	r.says("is upgraded", "upgrade", "shop", job("BIGINT"))
	r.says("", "errors", "replay", "shop")
	if v := r.view("copies"); v.n != 1001 {
		t.Errorf("the table has %+v", v)
	}
}

func TestFollow(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newKafkaRig(t)
	cmd := exec.Command(testenv.Weir(t), "sql", "--follow", "--kafka", r.broker.Addr, "-f", r.write("tables.sql", checkoutsTable), "SELECT category, count(*) FROM checkouts WHERE category = 'c0' GROUP BY 1")
	cmd.Env, cmd.Stderr = []string{"PATH="}, os.Stderr
	lines := bufio.NewScanner(must(cmd.StdoutPipe()))
	r.must(cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill() }) // it has ended, unless the test has failed
	for _, changes := range [][]string{{"+I[c0, 1]"}, {"-U[c0, 1]", "+U[c0, 2]"}} {
		r.checkouts(3)
		for _, want := range changes {
			if !lines.Scan() || lines.Text() != want {
				t.Fatalf("got %q, want %q", lines.Text(), want)
			}
		}
	}
	r.must(cmd.Process.Signal(os.Interrupt))
	r.must(cmd.Wait())
}

func TestSQLFilesWithoutACluster(t *testing.T) {
	const visits = "CREATE TABLE visits (id INT, ts TIMESTAMP) WITH ('connector' = 'kafka', 'topic' = 'visits');\n"
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"shop.sql":    checkoutsTable + countsView + "EXPLAIN SELECT max(price) FROM checkouts",
		"nightly.sql": "DELETE FROM gold.counts",
		"shop.test.yaml": `tests:
  - given: {checkouts: [{category: a, ts: "2026-01-01 00:00:00"}, {category: a, ts: "2026-01-01 00:00:01"}]}
    expect: {gold.counts: [{category: a, n: 2}]}
  - name: wrong
    given: {checkouts: [{category: a, ts: "2026-01-01 00:00:00"}]}
    expect: {gold.counts: [{category: a, n: 2}]}`,
		".hidden/bad.sql": "CREATE MATERIALIZED VIEW v AS\n  SELECT * FROM nowhere",
		".hidden/cdc.sql": `CREATE TABLE users (id BIGINT, city STRING, PRIMARY KEY (id) NOT ENFORCED)
  WITH ('connector' = 'upsert-kafka', 'topic' = 'users', 'key.format' = 'json', 'value.format' = 'json');
CREATE MATERIALIZED VIEW cities AS SELECT city, count(*) AS n FROM users GROUP BY city`,
		".hidden/cdc.test.yaml": `tests:
  - given: {users: [{id: 1, city: a}, {id: 2, city: a}, {id: 3, city: c}, {id: 1, city: b}, {id: 3, _change_type: delete}]}
    expect: {cities: [{city: a, n: 1}, {city: b, n: 1}]}`,
		".hidden/clock.sql": `SET 'sql.dialect' = 'spark'; SET 'spark.sql.session.timeZone' = 'Asia/Tokyo';` + visits + `
CREATE MATERIALIZED VIEW recent AS SELECT count(*) AS n FROM visits WHERE ts > now() - INTERVAL '1' DAY;
CREATE STREAMING TABLE loads AS SELECT current_date AS day, unix_timestamp() AS at, hour(localtimestamp()) AS h,
  transform(array(1), x -> year(now()) + x) AS next FROM STREAM visits WHERE id = 1`,
		".hidden/clock.test.yaml": `tests:
  - now: 2001-03-01T20:00:00Z
    given: &visits {visits: [{id: 1, ts: "2001-03-01T00:00:00Z"}, {id: 2, ts: "2001-02-28T12:00:00Z"}]}
    expect: {recent: [{n: 1}], loads: [{day: "2001-03-02", at: 983476800, h: 5, next: [2002]}]}
  - now: 2001-03-01T01:00:00Z
    given: *visits
    expect: {recent: [{n: 2}], loads: [{day: "2001-03-01", at: 983408400, h: 10, next: [2002]}]}
  - given: *visits
    expect: {recent: [{n: 0}]}`,
		".hidden/zoneless.sql":       visits + "CREATE STREAMING TABLE s AS SELECT id FROM STREAM visits",
		".hidden/zoneless.test.yaml": "tests: [{now: 2001-03-01, given: []}, {now: 1970-01-01T00:00:00Z, given: []}]",
	} {
		if err := errors.Join(os.MkdirAll(".hidden", 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		args  string
		fails bool
		want  []string
	}{
		{"check .", false, []string{"shop.sql is valid", "skipped: nightly.sql is a SQL script", "warning: shop.sql:3:", "grows without bound"}},
		{"check .hidden/bad.sql", true, []string{"bad.sql:2:17: "}},
		{"test .", true, []string{"ok    test 1", "FAIL  wrong (shop.test.yaml:4)", "n is 1"}},
		{"test .hidden/cdc.test.yaml", false, []string{"ok    test 1"}},
		{"test .hidden/clock.sql", false, []string{"ok    test 3"}},
		{"test .hidden/zoneless.sql", true, []string{"test.yaml:1:15: ", "test.yaml:1:45: ", "with its offset"}},
		{"explain shop.sql", false, []string{"retract, key: category", "freed: never, so it grows without bound", "EXPLAIN statement 1", "max(price)"}},
		{"build shop.sql", false, []string{"shop.wj"}},
		{"sql --follow -f shop.sql -f .hidden/bad.sql", true, []string{".hidden/bad.sql:2:17: "}},
		{"sql --follow -f shop.sql", true, []string{"writes nothing"}},
	} {
		out, said, err := weir(t, strings.Fields(c.args)...)
		all := fmt.Sprint(out, said, err)
		if (err != nil) != c.fails || slices.ContainsFunc(c.want, func(want string) bool { return !strings.Contains(all, want) }) {
			t.Errorf("weir %s: got\n%s\nwant %q", c.args, all, c.want)
		}
	}
}
