package jobs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig"
)

// A steppedJob is a job over the declared tables that takes checkpoints only when its test says so.
type steppedJob struct {
	*streamtest.Harness
	compiled *streaming.Job
}

func startStepped(t testing.TB, text string) steppedJob {
	job, err := compile(inFlink + declared + text)
	rig.Check(t, err)
	return steppedJob{streamtest.New(t, func(g *stream.Graph) error {
		_, err := exec.Build(g, job.Plan, exec.Options{Connectors: builtin.Connectors(), Test: true})
		return err
	}, nil, streamtest.Parallelism(2), streamtest.Room(3)), job}
}

// add adds a row to t, at a second of 1970.
func (j steppedJob) add(k string, n int, second int64) {
	ts := time.Unix(second, 0).UTC().Format(time.DateTime)
	j.Push("t", fmt.Appendf(nil, `{"k":%q,"n":%d,"ts":%q}`, k, n, ts))
}

// set replaces a row of u, or with 0 deletes it.
func (j steppedJob) set(k string, n int) {
	if n == 0 {
		j.Push("u", fmt.Appendf(nil, `{"k":%q,"_change_type":"delete"}`, k))
	} else {
		j.Push("u", fmt.Appendf(nil, `{"k":%q,"n":%d}`, k, n))
	}
}

// written returns all changes that the job's sink has got.
func (j steppedJob) written() []exec.Row {
	return streamtest.Rows[exec.Row](j.Harness, j.compiled.Inserts[0].Node.Name)
}

// result returns the first column of the rows that remain of those changes, sorted.
func (j steppedJob) result() string {
	counts := map[int64]int{}
	for _, r := range j.written() {
		counts[r.Value(0).Int] += int(stream.Change[int]{Kind: r.Change}.Sign())
	}
	var values []int64
	for _, v := range slices.Sorted(maps.Keys(counts)) {
		values = append(values, slices.Repeat([]int64{v}, counts[v])...)
	}
	return strings.Trim(fmt.Sprint(values), "[]")
}

// A sink gets one change for each key whose row differs from that of the last checkpoint. The negative control is a
// sink that writes at least once, which gets the intermediate results.
func TestKeyedSinksGetNetChanges(t *testing.T) {
	const text = `CREATE TABLE o (id INT PRIMARY KEY, n INT) WITH ('connector' = 'upsert-kafka', 'topic' = 'o',
		'key.format' = 'json', 'sink.delivery-guarantee' = '%s');
		INSERT INTO o SELECT t.n, coalesce(u.n, 0) FROM t LEFT JOIN u ON t.k = u.k WHERE coalesce(u.n, 0) < 3`
	for guarantee, net := range map[string]bool{"exactly-once": true, "at-least-once": false} {
		extra := 0
		for seed := range testenv.Seeds(4) {
			j, rng := startStepped(t, fmt.Sprintf(text, guarantee)), rand.New(rand.NewPCG(seed, 1))
			partners, sink, seen := map[string]int{}, map[int]int{}, 0
			var orders []string
			for range 6 {
				for range 12 {
					if k := fmt.Sprint(rng.IntN(3)); rng.IntN(3) == 0 {
						j.add(k, len(orders), 0)
						orders = append(orders, k)
					} else {
						partners[k] = rng.IntN(4)
						j.set(k, partners[k])
					}
				}
				j.Rescale(1 + rng.IntN(3))
				want, changes := map[int]int{}, j.written()[seen:]
				seen, extra = seen+len(changes), extra+len(changes)
				for id, k := range orders {
					was, had := sink[id]
					if partners[k] < 3 {
						want[id] = partners[k]
					}
					if now, has := want[id]; now != was || has != had {
						extra--
					}
				}
				for _, r := range changes {
					sink[int(r.Value(0).Int)] = int(r.Value(1).Int)
					if r.Gone() {
						delete(sink, int(r.Value(0).Int))
					}
				}
				if !maps.Equal(sink, want) {
					t.Fatalf("%s, seed %d: the sink has %v, want %v", guarantee, seed, sink, want)
				}
			}
		}
		if (extra == 0) != net {
			t.Errorf("%s: the sink got %d changes beside the net ones", guarantee, extra)
		}
	}
}

// mayFail is a test whose job may fail.
type mayFail struct{ testing.TB }

func (mayFail) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// failureOf returns the message with which f fails, if it does.
func failureOf(t testing.TB, f func(testing.TB)) (message string) {
	defer func() { message = fmt.Sprint(recover()) }()
	f(mayFail{t})
	return ""
}

func TestConstraintsSeeWhatACheckpointCommits(t *testing.T) {
	const known = "n, CONSTRAINT known EXPECT (n IS NOT NULL)"
	for _, c := range []struct {
		columns, metric, failure string
	}{
		{known, exec.ViolationsMetric, ""},
		{known + " ON VIOLATION DROP ROW", exec.ViolationsMetric, ""},
		{known + " ON VIOLATION FAIL UPDATE", exec.ViolationsMetric, "FAIL UPDATE"},
		{"n, CONSTRAINT computable EXPECT (10 / coalesce(n, 0) > 0)", spi.RejectedRecords, ""},
		{"n INT NOT NULL", spi.RejectedRecords, ""},
	} {
		var counts []int64
		failure := failureOf(t, func(t testing.TB) {
			j := startStepped(t, "CREATE MATERIALIZED VIEW v (k, "+c.columns+
				") AS SELECT t.k, u.n FROM t LEFT JOIN u ON t.k = u.k")
			j.add("a", 1, 0)
			for _, partners := range [][]int{{1}, {0, 2}, {0, 3, 0}} {
				for _, n := range partners {
					j.set("a", n)
				}
				j.Checkpoint()
				counts = append(counts, j.Counter(j.compiled.Views[0].Node.Inputs[0].Name, c.metric))
			}
		})
		want := []int64{0, 0, 1}
		if c.failure != "" {
			want = want[:2]
		}
		if !slices.Equal(counts, want) || !strings.Contains(failure, c.failure) {
			t.Errorf("%s: got %v and the failure %q, want %v and %q", c.columns, counts, failure, want, c.failure)
		}
	}
}

// A violation is found at the barrier, long after its record was read.
func TestAViolationNamesItsRecord(t *testing.T) {
	t.Parallel()
	b := newBench(t, "u")
	b.produce("u", 0, `a|{"k":"a","n":1}`, `b|{"k":"b","n":-1}`, `c|{"k":"c","n":1}`)
	request, err := b.request(inFlink+declared+
		"CREATE MATERIALIZED VIEW v (CONSTRAINT c EXPECT (n > 0) ON VIOLATION FAIL UPDATE) AS SELECT * FROM u", false)
	rig.Check(t, err)
	b.cluster.Submit(request)
	testenv.Within(t, testenv.Patience, "the command that skips the record", func() error {
		job, err := b.cluster.Jobs.Job(request.Pack)
		if err == nil && !strings.Contains(fmt.Sprint(job.Failures), "--split u/0 --offset 1)") {
			err = fmt.Errorf("the failures are %v", job.Failures)
		}
		return err
	})
}

func TestKeyedSourcesOutliveTheTTL(t *testing.T) {
	j := startStepped(t, "SET 'table.exec.state.ttl' = '1 min'; SELECT n FROM u")
	j.set("a", 1)
	j.set("b", 2)
	j.Wait(time.Hour)
	j.Rescale(1)
	j.set("a", 10)
	j.set("b", 0)
	if got := j.result(); got != "10" {
		t.Errorf("got %s, want 10", got)
	}
}

// The negative control is a view without the key, whose deduplication expires.
func TestFirstRowsOfAViewOutliveTheTTL(t *testing.T) {
	for columns, want := range map[string]int{"k, n": 1, "n": 2} {
		j := startStepped(t, "SET 'table.exec.state.ttl' = '1 min'; CREATE MATERIALIZED VIEW v AS SELECT "+columns+
			" FROM t QUALIFY row_number() OVER (PARTITION BY k ORDER BY ts) = 1")
		j.add("a", 1, 0)
		j.Watermark("t", time.Unix(10, 0))
		j.Wait(time.Hour)
		j.add("a", 2, 20)
		j.Drain()
		if got := streamtest.Rows[exec.Row](j.Harness, j.compiled.Views[0].Node.Name); len(got) != want {
			t.Errorf("%s: got %v, want %d rows", columns, got, want)
		}
	}
}

func TestTiesByArrival(t *testing.T) {
	const windows, setting = "TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' HOUR)", "sql.deduplication.ties"
	const late = "SET 'table.exec.emit.allow-lateness' = '1 h';"
	for _, c := range []struct{ set, from, over, want string }{
		{"", "t", "k ORDER BY ts DESC", "3"},
		{"", "t", "k ORDER BY ts", "2"},
		{"", windows, "window_start, window_end ORDER BY ts DESC", "3"},
		{"", windows, "window_start, window_end ORDER BY ts", "2"},
		{late, windows, "window_start, window_end ORDER BY ts DESC", "3"},
	} {
		query := fmt.Sprintf("%s SELECT n FROM %s QUALIFY row_number() OVER (PARTITION BY %s) = 1;", c.set, c.from, c.over)
		for set, want := range map[string]string{"": "1", "SET '" + setting + "' = 'arrival'": c.want} {
			j := startStepped(t, query+set)
			for _, n := range []int{2, 1, 4, 3} {
				j.add("a", n, 5)
				j.Rescale(1 + n%2)
			}
			j.Drain()
			if got, warnings := j.result(), fmt.Sprint(j.compiled.Warnings); got != want ||
				strings.Contains(warnings, setting) != (set == "") {
				t.Errorf("%s%s: got %s, want %s; the warnings are %s", query, set, got, want, warnings)
			}
		}
	}
}

// A window fires at its end, takes late rows for the allowed lateness, and then frees its state.
func TestAllowedLateness(t *testing.T) {
	const ten, bounds = "DESCRIPTOR(ts), INTERVAL '10' SECOND)", " window_start, window_end"
	const tumble, session = "TUMBLE(TABLE t, " + ten, "SESSION(TABLE t PARTITION BY k, " + ten
	for query, want := range map[string]string{
		"SELECT sum(n) FROM " + tumble + " WHERE k = 'a' GROUP BY" + bounds:     "|1|3|3|7|7|7",
		"SELECT sum(n) FROM " + session + " WHERE k = 'a' GROUP BY k," + bounds: "|1|3|3|7|7|7",
		"SELECT n FROM " + session + " WHERE k = 'a'":                           "|1|1 2|1 2|1 2 4|1 2 4|1 2 4",
		"SELECT n FROM w QUALIFY row_number() OVER " +
			"(PARTITION BY" + bounds + " ORDER BY n DESC) = 1": "|1|2|2|4|4|4",
		"SELECT coalesce(a.n, 0) + coalesce(b.n, 0) FROM w a FULL JOIN w b " +
			"ON a.window_end = b.window_end AND a.n = b.n + 1": "|1 1|1 2 3|1 2 3|1 2 3 4 4|1 2 3 4 4|1 2 3 4 4",
		"CREATE VIEW s AS SELECT window_time AS ts, sum(n) AS n FROM w GROUP BY window_time," + bounds +
			"; SELECT max(n) FROM TUMBLE(TABLE s, " + ten + " GROUP BY" + bounds: "|1|3|3|7|7|7",
	} {
		j := startStepped(t, "SET 'table.exec.emit.allow-lateness' = '1 min';"+
			"CREATE VIEW w AS SELECT * FROM "+tumble+" WHERE k = 'a';"+query)
		var got []string
		for i, second := range []int64{0, 11, 0, 69, 0, 71, 0} { // the rows of b only advance the watermark
			j.add("ab"[i%2:][:1], 1<<(i/2), second)
			j.Checkpoint()
			j.Restart()
			got = append(got, j.result())
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%s\ngot %q, want %s", query, got, want)
		}
		j.Watermark("t", time.Unix(200, 0))
		for _, op := range j.Job().Graph().Operators {
			if op.Keyed && j.State(string(op.Name)) > 0 {
				t.Errorf("%s\n%s keeps state", query, op.Name)
			}
		}
	}
}

func TestAllowedLatenessIsThatOfEachView(t *testing.T) {
	const query = " AS SELECT count(*) AS n FROM t GROUP BY TUMBLE(ts, INTERVAL '1' HOUR);"
	job, err := compile(inFlink + declared + "SET 'table.exec.emit.allow-lateness' = '1 min';" +
		"CREATE MATERIALIZED VIEW a" + query + "CREATE MATERIALIZED VIEW b WITH ('allowed-lateness' = '0')" + query +
		"CREATE MATERIALIZED VIEW c WITH ('allowed-lateness' = '1 h') AS SELECT * FROM b")
	rig.Check(t, err)
	for i, late := range []bool{true, false, false} {
		again, err := compile(job.Views[i].Definition)
		rig.Check(t, err)
		if text := again.Plan.Explain(); strings.Contains(text, "allowed lateness") != late {
			t.Errorf("the definition of view %d has the plan\n%s", i, text)
		}
	}
	if len(job.Warnings) != 1 || !strings.Contains(job.Warnings[0].Message, "has no effect") {
		t.Errorf("the warnings are %v", job.Warnings)
	}
}

// A row reaches the join before its own group, which the aggregate holds back. No checkpoint has it without that.
func TestChangeLogsGetNetChanges(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("in.json", `{"id":1}`, `{"id":2}`)
	b.run(inFlink + "CREATE TABLE n (id INT) " + files("in.json", "json") +
		"; CREATE TABLE o " + files("out", "debezium-json") +
		" AS SELECT a.id, p.c FROM n a LEFT JOIN (SELECT id, count(*) AS c FROM n GROUP BY id) p ON a.id = p.id")
	same(t, b.remaining("out"), `{"id":1,"c":1}`, `{"id":2,"c":1}`)
	if events := b.lines("out"); len(events) != 2 {
		t.Errorf("the events are %q", events)
	}
}

func TestSourcesThatDelayCheckpoints(t *testing.T) {
	const table, topic = "'delta', 'table'", "'kafka', 'topic'"
	const fails = "(CONSTRAINT c EXPECT (k > 0) ON VIOLATION FAIL UPDATE)"
	const join = " AS SELECT b.k FROM a LEFT JOIN b ON a.k = b.k"
	for _, c := range []struct{ connector, view, want string }{
		{table, join, ""},
		{table, "(k INT NOT NULL)" + join, "b"},
		{table, fails + join, "ab"},
		{topic, "(k INT NOT NULL)" + join, ""},
		{topic, fails + join, "b"},
		{topic, fails + " AS SELECT sum(k) AS k FROM a", "a"},
		{topic, fails + " AS SELECT k FROM a", ""},
	} {
		job, err := compile(inFlink + fmt.Sprintf("CREATE TABLE a (k INT) WITH ('connector' = %s = 'a');"+
			"CREATE TABLE b (k INT) WITH ('connector' = %[1]s = 'b'); CREATE MATERIALIZED VIEW v %s", c.connector, c.view))
		rig.Check(t, err)
		built, err := stream.Build(nil, func(g *stream.Graph) error {
			_, err := exec.Build(g, job.Plan, exec.Options{Connectors: builtin.Connectors()})
			return err
		})
		rig.Check(t, err)
		got := ""
		for _, op := range built.Graph().Operators {
			if slices.ContainsFunc(built.Hooks(op.Name), func(h spi.Hook) bool { return h.Name == spi.CatchUpHook }) {
				got += string(op.Name)
			}
		}
		if got != c.want {
			t.Errorf("%s, %s: checkpoints wait for %q, want %q", c.connector, c.view, got, c.want)
		}
	}
}
