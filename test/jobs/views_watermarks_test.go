package jobs

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/test/rig"
)

// A splitBench has a job that copies a topic to the table bronze, and another that counts its rows by the hour.
type splitBench struct {
	*bench
	writer, reader dataflow.JobID
	written        node.RunRequest // of the writer
}

const bronzeView, bronzeTable = "CREATE MATERIALIZED VIEW bronze",
	"CREATE TABLE bronze WITH ('connector' = 'delta', 'table' = 'bronze')"

// newSplitBench returns when the reader has the rows of partition 0 up to 03:30, and those of partition 1 up to 00:00.
func newSplitBench(t *testing.T, bronze, settings string) *splitBench {
	b := &splitBench{bench: newBench(t, "t")}
	b.send(0, 1, "00:00")
	b.send(1, 1, "00:00")
	b.startWriter(bronze, settings)
	b.awaitCount("bronze", 2)
	b.startReader()
	b.awaitCount("seen", 2)
	b.send(0, 1, "00:30", "01:30", "02:30", "03:30")
	b.awaitCount("seen", 6)
	return b
}

const timedTopic = `CREATE TABLE t (v INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '10' MINUTE)
	WITH ('connector' = 'kafka', 'topic' = 't');`

func (b *splitBench) startWriter(bronze, settings string) {
	var err error
	b.written, err = b.request(settings+timedTopic+bronze+" AS SELECT * FROM t WHERE v > 0", false)
	rig.Check(b.t, err)
	b.writer = b.cluster.Submit(b.written)
}

func (b *splitBench) drainWriter() {
	_, err := b.cluster.Jobs.Stop(b.t.Context(), b.writer, true)
	rig.Check(b.t, err)
	b.cluster.AwaitPhase(b.writer, fsm.Finished)
}

func (b *splitBench) rerunWriter() {
	b.written.Fresh = true
	b.writer = b.cluster.Submit(b.written)
}

func (b *splitBench) startReader() {
	b.reader = b.launch(`
		CREATE MATERIALIZED VIEW seen AS SELECT * FROM STREAM bronze WATERMARK ts DELAY OF INTERVAL 10 MINUTES;
		CREATE MATERIALIZED VIEW hourly AS SELECT window.start AS since, sum(v) AS n FROM seen GROUP BY window(ts, '1 hour')`)
}

func (b *splitBench) launch(text string) dataflow.JobID {
	r, err := b.request(text, false)
	rig.Check(b.t, err)
	return b.cluster.Submit(r)
}

func (b *splitBench) send(partition int32, v int, times ...string) {
	for _, at := range times {
		b.produce("t", partition, fmt.Sprintf(`|{"v":%d,"ts":"2026-01-01 %s:00"}`, v, at))
	}
}

func (b *splitBench) awaitCount(table string, n int) {
	b.t.Helper()
	b.cluster.Eventually(fmt.Sprint(table, " has ", n, " rows"), func() bool {
		return b.snapshot(table) != nil && len(b.rows(table)) >= n
	})
}

func (b *splitBench) expectHours(sums ...int) {
	b.t.Helper()
	b.awaitCount("hourly", len(sums))
	var want []string
	for hour, n := range sums {
		want = append(want, fmt.Sprintf(`{"since": "2026-01-01 %02d:00:00", "n": %d}`, hour, n))
	}
	same(b.t, b.rows("hourly"), want...)
}

// catchUp sends the rest of partition 1. Its last record advances the watermark, and adds no row to bronze.
func (b *splitBench) catchUp() {
	b.send(1, 1, "00:30", "01:30", "02:30")
	b.awaitCount("seen", 9)
	b.send(1, 0, "03:30")
}

func TestWatermarksCrossViews(t *testing.T) {
	t.Parallel()
	b := newSplitBench(t, bronzeView, "")
	b.cluster.Restart()
	b.catchUp()
	b.expectHours(4, 2, 2)

	third := b.launch(`CREATE MATERIALIZED VIEW wide AS
		SELECT sum(n) AS n FROM STREAM hourly WATERMARK since DELAY OF INTERVAL 10 MINUTES GROUP BY window(since, '2 hours')`)
	b.awaitCount("wide", 1) // the rows of hourly alone would give a watermark of 01:50
	record, err := view.RecordOf(b.snapshot("wide"))
	rig.Check(t, err)
	for _, table := range []string{"bronze", "hourly"} {
		if record.Reflects[b.snapshot(table).Metadata().ID].Min == 0 {
			t.Errorf("the record reflects no version of %s: %v", table, record.Reflects)
		}
	}

	b.drainWriter()
	b.expectHours(4, 2, 2, 1)
	b.awaitCount("wide", 2)
	same(t, b.rows("wide"), `{"n": 6}`, `{"n": 3}`)

	// The readers keep running, so they notice that the view is computed again.
	b.cluster.Restart()
	b.cluster.AwaitPhase(third, fsm.Running)
	b.rerunWriter()
	b.cluster.AwaitPhase(b.reader, fsm.Failed)
	if reason := b.cluster.Job(b.reader).Reason; !strings.Contains(reason, "--fresh") {
		t.Errorf("the reader has failed with %q, which names no cure", reason)
	}
}

// The logs of the two views are read by different subtasks.
func TestReadersOfFinishedViewsEmitAllResults(t *testing.T) {
	t.Parallel()
	b := &splitBench{bench: newBench(t, "t")}
	if spi.OwnsSplit("bx", 0, 0, 2) == spi.OwnsSplit("by2", 0, 0, 2) {
		t.Fatal("the views need other names")
	}
	b.send(0, 1, "00:10", "00:20")
	b.run(timedTopic + "CREATE MATERIALIZED VIEW bx AS SELECT * FROM t; CREATE MATERIALIZED VIEW by2 AS SELECT * FROM t")
	b.launch(`SET 'sql.dialect' = 'spark';
		CREATE VIEW x AS SELECT * FROM STREAM bx WATERMARK ts DELAY OF INTERVAL 10 MINUTES;
		CREATE VIEW y AS SELECT * FROM STREAM by2 WATERMARK ts DELAY OF INTERVAL 10 MINUTES;
		CREATE MATERIALIZED VIEW merged AS
			SELECT count(*) AS n FROM (SELECT * FROM x UNION ALL SELECT * FROM y) GROUP BY window(ts, '1 hour');
		CREATE MATERIALIZED VIEW assigned AS SELECT count(*) AS n
			FROM (SELECT explode(array(ts)) AS e FROM x) WATERMARK e DELAY OF INTERVAL 1 DAY GROUP BY window(e, '1 hour');
		CREATE MATERIALIZED VIEW greedy AS SELECT n FROM x MATCH_RECOGNIZE (PARTITION BY v ORDER BY ts
			MEASURES count(A.v) AS n AFTER MATCH SKIP PAST LAST ROW PATTERN (A+) DEFINE A AS A.v > 0)`)
	for name, want := range map[string]string{"merged": `{"n": 4}`, "assigned": `{"n": 2}`, "greedy": `{"n": 2}`} {
		b.awaitCount(name, 1)
		same(t, b.rows(name), want)
	}
}

func TestAReaderOutlivesAnEmptyView(t *testing.T) {
	t.Parallel()
	b := &splitBench{bench: newBench(t, "t")}
	b.startWriter(bronzeView, "")
	b.cluster.AwaitPhase(b.writer, fsm.Running)
	b.drainWriter()
	b.startReader()
	b.cluster.Eventually("the first result", func() bool {
		s := b.snapshot("seen")
		return s != nil && s.Version() > 0
	})
	b.send(0, 1, "00:30", "01:30")
	b.send(1, 1, "00:30", "01:30")
	b.rerunWriter()
	b.expectHours(2)
}

// The windows of a finished view close, but not those that it shares with a topic which is only idle.
func TestAFinishedViewMakesNoOtherInputLate(t *testing.T) {
	t.Parallel()
	b := &splitBench{bench: newBench(t, "t")}
	b.send(0, 1, "00:10")
	b.startWriter(bronzeView, "")
	b.awaitCount("bronze", 1)
	b.launch("SET 'table.exec.source.idle-timeout' = '1 ms';" + timedTopic + `
		CREATE VIEW past AS SELECT * FROM STREAM bronze WATERMARK ts DELAY OF INTERVAL 10 MINUTES;
		CREATE MATERIALIZED VIEW seen AS SELECT * FROM past UNION ALL SELECT * FROM t;
		CREATE MATERIALIZED VIEW own AS SELECT sum(v) AS n FROM past GROUP BY window(ts, '1 hour');
		CREATE MATERIALIZED VIEW hourly AS SELECT window.start AS since, sum(v) AS n FROM seen GROUP BY window(ts, '1 hour')`)
	b.awaitCount("seen", 2)
	b.drainWriter()
	b.awaitCount("own", 1)
	b.send(0, 1, "00:20", "01:30")
	b.expectHours(3)
}

// An INSERT commits no progress without rows, so only the job manager can have closed the last window.
func TestWatermarksCrossTables(t *testing.T) {
	t.Parallel()
	b := newSplitBench(t, bronzeTable, "")
	b.catchUp()
	b.expectHours(4, 2, 2)
}

func TestIdlePartitionsHoldNoReaderBack(t *testing.T) {
	t.Parallel()
	newSplitBench(t, bronzeView, "SET 'table.exec.source.idle-timeout' = '100 ms';").expectHours(3, 1, 1)
}

// This is the negative control.
func TestWithoutTableWatermarksRowsAreLate(t *testing.T) {
	defer failpoint.SwitchOff(failpoint.TableWatermarks)()
	b := newSplitBench(t, bronzeView, "")
	b.awaitCount("hourly", 3)
	b.catchUp()
	b.cluster.Checkpoint(b.reader)
	b.expectHours(3, 1, 1)
}

func TestLagsOfAView(t *testing.T) {
	const end, hours = -time.Microsecond, "TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' HOUR)"
	const sums = "(SELECT window_start AS s, window_end AS e FROM " + hours + " GROUP BY window_start, window_end)"
	const joined = sums + " a LEFT JOIN " + sums + " b ON a.s = b.s AND a.e = b.e"
	for query, want := range map[string]map[string]time.Duration{
		"SELECT a.s, b.s AS padded FROM " + joined:                                {"s": time.Hour + end},
		"SELECT ts FROM t UNION ALL SELECT s FROM " + sums:                        {"ts": time.Hour + end},
		"SELECT s FROM " + sums + " UNION ALL SELECT timestamp_seconds(n) FROM t": nil,

		"SELECT ts AS A, ts - INTERVAL '1' HOUR AS b, timestamp_seconds(n) AS c FROM t": {"a": 0, "b": time.Hour},
		"SELECT window, count(*) AS n FROM t GROUP BY window(ts, '1 hour')": {
			"window.start": time.Hour + end, "window.end": end,
		},
		"SELECT window_start AS s, max(ts) AS m FROM " + hours + " GROUP BY window_start, window_end": {"s": time.Hour + end},
		"SELECT ts, count(*) AS n FROM t GROUP BY ts":                                                 nil,
		"SELECT ts FROM (SELECT * FROM t) WATERMARK ts DELAY OF INTERVAL '1' HOUR":                    {"ts": time.Hour},
	} {
		job, err := compile(declared + "CREATE MATERIALIZED VIEW v AS " + query)
		rig.Check(t, err)
		if got := job.Views[0].Node.Inputs[0].Lags(); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
}

// Rows that are filtered out before the clause do not advance the watermark, and need no time.
func TestWatermarkAfterParsing(t *testing.T) {
	t.Parallel()
	b := newBench(t, "raw")
	b.produce("raw", 0, `|{"ok":true,"ts":"2026-01-01 09:00:00"}`, `|{"ok":false}`)
	b.produce("raw", 1, `|{"ok":false,"ts":"2026-01-01 08:00:00"}`, `|{"ok":true,"ts":"2026-01-01 01:00:00"}`)
	b.run(`SET 'sql.dialect' = 'spark';
		CREATE TABLE raw (body STRING) WITH ('connector' = 'kafka', 'topic' = 'raw', 'format' = 'raw');
		CREATE VIEW parsed AS SELECT j.ts FROM (SELECT from_json(body, 'ok BOOLEAN, ts TIMESTAMP') AS j FROM raw) WHERE j.ok;
		CREATE MATERIALIZED VIEW at_source AS SELECT hour(window.start) AS h
			FROM parsed WATERMARK ts DELAY OF INTERVAL 1 MINUTE GROUP BY window(ts, '1 hour');
		CREATE MATERIALIZED VIEW assigned AS SELECT hour(window.start) AS h
			FROM (SELECT explode(array(ts)) AS e FROM parsed) WATERMARK e DELAY OF INTERVAL 1 DAY GROUP BY window(e, '1 hour')`)
	for _, name := range []string{"at_source", "assigned"} {
		same(t, b.rows(name), `{"h": 1}`, `{"h": 9}`)
		if table, _ := b.Table(name); !table.AppendOnly {
			t.Errorf("the windows of %s do not close", name)
		}
	}
	if all := opsOf[plan.Watermark](b.plans[0]); len(all) != 2 || !all[0].AtSource || all[1].AtSource {
		t.Errorf("the plan is\n%s", b.plans[0].Explain())
	}
	for from, want := range map[string]string{
		"(SELECT max(ts) AS ts FROM t) WATERMARK ts":         "rows that are only added",
		"(SELECT n FROM t) WATERMARK n":                      "a timestamp is needed",
		"(SELECT n FROM t) WATERMARK timestamp_seconds(n)":   "needs a name",
		"(SELECT PROCTIME() AS p FROM t) AS x WATERMARK x.p": "needs no watermark",
	} {
		_, err := compile(declared + "SELECT * FROM " + from + " DELAY OF INTERVAL '1' HOUR")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", from, err, want)
		}
	}
}
