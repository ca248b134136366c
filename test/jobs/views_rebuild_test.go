package jobs

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A rebuildBench deploys versions of the SQL job "views", which reads numbered records.
type rebuildBench struct {
	*bench
	input string // the kind
	sent  int
}

func newRebuildBench(t *testing.T, input string) *rebuildBench {
	t.Parallel()
	b := &rebuildBench{bench: newBench(t, "t"), input: input}
	b.send(4)
	if input == "table" {
		r, err := b.request(`CREATE TABLE t (v INT) WITH ('connector' = 'kafka', 'topic' = 't');
			CREATE MATERIALIZED VIEW numbers AS SELECT * FROM t`, false)
		rig.Check(t, err)
		b.cluster.Submit(r)
		b.cluster.Eventually("the input", func() bool { return b.snapshot("numbers") != nil })
	}
	return b
}

// table declares the input under a name. Its column bad cannot be read.
func (b *rebuildBench) table(name string) string {
	return "CREATE TABLE " + name + map[string]string{
		"topic": " (v INT, bad INT) WITH ('connector' = 'kafka', 'topic' = 't');",
		"table": " (v INT) WITH ('connector' = 'delta', 'table' = 'numbers');",
		"folder": " (v INT) WITH ('connector' = 'filesystem', 'path' = '" + b.dir + "/in', 'format' = 'json', " +
			"'source.monitor-interval' = '50 ms');",
	}[b.input]
}

func (b *rebuildBench) send(n int) {
	for range n {
		b.sent++
		record := fmt.Sprintf(`{"v":%d,"bad":"x"}`, b.sent)
		if b.input != "folder" {
			b.produce("t", int32(b.sent%2), "|"+record)
			continue
		}
		rig.Check(b.t, os.MkdirAll(b.dir+"/in", 0o755))
		file, err := os.OpenFile(fmt.Sprint(b.dir, "/in/", b.sent/50, ".json"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		rig.Check(b.t, err)
		_, err = file.WriteString(record + "\n")
		rig.Check(b.t, errors.Join(err, file.Close()))
	}
}

func (b *rebuildBench) job() jobmanager.Info { return b.cluster.Job("views") }

func (b *rebuildBench) pack(text string) node.RunRequest {
	(&lake{b.t, b.dir}).build(text)
	return node.RunRequest{Pack: packIn(b.dir), Parallelism: 2, KeyGroups: 4}
}

func (b *rebuildBench) upgrade(text string) {
	b.t.Helper()
	_, err := b.cluster.Upgrade(b.t.Context(), b.pack(text), "views")
	rig.Check(b.t, err)
}

// sums returns a job with the view kept, which sums all records, and the view changed.
func (b *rebuildBench) sums(value string) string {
	return b.table("t") + `CREATE MATERIALIZED VIEW kept AS SELECT sum(v) AS n FROM t;
		CREATE MATERIALIZED VIEW changed AS SELECT CAST(sum(` + value + `) AS BIGINT) AS n FROM t;`
}

func (b *rebuildBench) total() int { return b.sent * (b.sent + 1) / 2 }

func (b *rebuildBench) await(view string, n int) {
	b.t.Helper()
	want := fmt.Sprintf(`[{"n": %d}]`, n)
	b.cluster.Eventually(view+" is "+want, func() bool {
		return b.snapshot(view) != nil && fmt.Sprint(b.rows(view)) == want
	})
}

func (b *rebuildBench) sources() (n int) {
	for _, op := range b.job().Plan.Graph.Operators {
		if op.Kind == dataflow.KindSource && op.Connector.Kind != "gen" {
			n++
		}
	}
	return n
}

// The second change loses its cluster while the sources are held, or else right after they were merged.
func TestRebuiltViewsShareTheirSources(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	const changes = 2
	for _, input := range []string{"topic", "folder", "table"} {
		t.Run(input, func(t *testing.T) {
			b := newRebuildBench(t, input)
			b.cluster.Submit(b.pack(b.sums("v")))
			b.await("changed", b.total())
			for i := 1; i <= changes; i++ {
				b.upgrade(b.sums(fmt.Sprint("v * ", i+1)))
				kill := i%2 == 0
				for steps := 0; b.sources() > 1; steps++ {
					if steps == 20 {
						t.Fatal("the sources are never merged")
					}
					attempt := b.job().Attempt
					b.cluster.Eventually("the next step of the rebuild", func() bool {
						b.send(1)
						return b.job().Attempt > attempt || b.sources() == 1
					})
					if j := b.job(); kill && (j.Unsettled() || b.sources() == 1) {
						b.cluster.Restart()
						kill = false
					}
				}
				b.await("changed", (i+1)*b.total())
				b.await("kept", b.total())
			}
		})
	}
}

// One source is held while the other advances. Without AlignWith, which is the control, both read all records.
func TestAlignedSourcesStopAtTheSameRecord(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	for _, input := range []string{"topic", "folder", "table"} {
		t.Run(input, func(t *testing.T) {
			b := newRebuildBench(t, input)
			r, err := b.request(b.table("a")+b.table("b")+`CREATE MATERIALIZED VIEW x AS SELECT sum(v) AS n FROM a;
				CREATE MATERIALIZED VIEW y AS SELECT sum(v) AS n FROM b`, false)
			rig.Check(t, err)
			id := b.cluster.Submit(r)
			align := func(with map[dataflow.OperatorID][]dataflow.OperatorID) {
				j := b.cluster.Jobs.Live(b.cluster.AwaitPhase(id, fsm.Running).Pipeline)
				s := jobmanager.Submission{Request: jobmanager.Request(r), Pipeline: j.Pipeline, Graph: j.Graph, Replaces: id}
				s.Options, s.Graph.Operators = j.Options, slices.Clone(j.Graph.Operators)
				for i, op := range s.Graph.Operators {
					s.Graph.Operators[i].AlignWith = with[op.Name]
				}
				_, err := b.cluster.Jobs.Submit(t.Context(), s)
				rig.Check(t, err)
			}
			b.await("y", b.total())
			align(map[dataflow.OperatorID][]dataflow.OperatorID{"b": {"b"}})
			b.send(60)
			held := b.total()
			b.await("x", held)
			align(map[dataflow.OperatorID][]dataflow.OperatorID{"a": {"a"}, "b": {"b"}})
			b.send(60)
			same(t, b.rows("y"), `{"n": 10}`)

			align(map[dataflow.OperatorID][]dataflow.OperatorID{"a": {"a", "b"}, "b": {"a", "b"}})
			b.await("y", held)
			b.cluster.Restart()
			b.cluster.AwaitPhase(id, fsm.Running)
			b.cluster.Checkpoint(id)
			b.await("x", held)
			b.await("y", held)

			align(nil)
			b.await("x", b.total())
			b.await("y", b.total())
		})
	}
}

// restartModes has the options of a job that restarts quickly after a failure, and of one that fails for good.
var restartModes = map[string]fsm.Options{
	"restarting": {Restart: fsm.Restart{Delay: 50 * time.Millisecond, MaxDelay: 200 * time.Millisecond}},
	"failed":     {MaxRestarts: -1},
}

func TestARebuildAndItsOldQueryAreIndependent(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	const failsAt5 = "v + 0 / (v - 5)"
	for mode, options := range restartModes {
		start := func(t *testing.T, value string, interval time.Duration) *rebuildBench {
			b := newRebuildBench(t, "topic")
			r := b.pack(b.sums(value))
			r.Options = options
			r.Options.Checkpoint.Interval = interval
			b.cluster.Submit(r)
			return b
		}
		for name, interval := range map[string]time.Duration{"with": 0, "without": time.Hour} {
			t.Run(mode+" before the upgrade, "+name+" a checkpoint", func(t *testing.T) {
				b := start(t, failsAt5, interval)
				if interval == 0 {
					b.await("changed", b.total())
				}
				b.send(2)
				b.cluster.Eventually("a failure", func() bool { return b.job().Failures != nil })
				r := b.pack(b.sums("2 * v"))
				r.Options.Checkpoint.Interval = 200 * time.Millisecond
				_, err := b.cluster.Upgrade(t.Context(), r, "views")
				rig.Check(t, err)
				b.await("changed", 2*b.total())
				b.await("kept", b.total())
			})
		}
		t.Run(mode+" in the old query", func(t *testing.T) {
			b := start(t, failsAt5, 0)
			b.await("changed", b.total())
			_, err := b.cluster.Jobs.Stop(t.Context(), b.job().ID, false)
			rig.Check(t, err)
			b.send(2)
			r := b.pack(b.sums("2 * v"))
			r.Options = options
			b.cluster.Submit(r)
			b.await("changed", 2*b.total())
			b.await("kept", b.total())
		})
		t.Run(mode+" in the new query", func(t *testing.T) {
			b := start(t, "v", 0)
			b.await("changed", b.total())
			for _, value := range []string{"v / (v - 1)", "bad", "bad"} {
				before := b.job().Attempt
				b.upgrade(b.sums(value))
				b.cluster.Eventually("the old plan", func() bool {
					j := b.job()
					return j.Attempt > before && strings.Contains(j.Abandoned, "the rebuild of changed keeps failing")
				})
				b.send(2)
				b.await("changed", b.total())
				b.await("kept", b.total())
			}
			b.upgrade(b.sums("2 * v"))
			b.await("changed", 2*b.total())
			if cause := b.job().Abandoned; cause != "" {
				t.Errorf("the job still says that %s", cause)
			}
		})
	}
}

// The second partition is empty, so the windows close only after the idle timeout.
func TestARebuildKeepsClosedWindows(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	for _, way := range []string{"upgrade", "fresh", "drained", "table"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			b := &rebuildBench{bench: newBench(t, "t")}
			(&splitBench{bench: b.bench}).send(0, 1, "00:30", "01:30", "02:30")
			text := func(value string) string {
				create := map[bool]string{false: bronzeView, true: bronzeTable}[way == "table"]
				return "SET 'table.exec.source.idle-timeout' = '2 s';" + timedTopic + create +
					" AS SELECT sum(" + value + ") AS n FROM t GROUP BY window(ts, '1 hour')"
			}
			id := b.cluster.Submit(b.pack(text("v")))
			b.cluster.Eventually("two windows", func() bool { return b.snapshot("bronze") != nil && len(b.rows("bronze")) == 2 })
			first := b.snapshot("bronze").Version()
			if way == "fresh" || way == "drained" {
				_, err := b.cluster.Jobs.Stop(t.Context(), id, way == "drained")
				rig.Check(t, err)
			}
			switch r := b.pack(text("2 * v")); way {
			case "upgrade":
				b.upgrade(text("2 * v"))
			case "fresh":
				r.Fresh = true
				b.cluster.Submit(r)
			default:
				request := api.RebuildRequest{ID: "1", Tables: []string{"bronze"}, Upgrade: (*api.JobRequest)(&r)}
				_, err := b.cluster.Rebuilds.Rebuild(t.Context(), "views", request)
				rig.Check(t, err)
			}
			b.cluster.Eventually("the new rows", func() bool {
				return fmt.Sprint(b.rows("bronze")) == `[{"n": 2} {"n": 2}]` && b.job().Rebuild == nil
			})
			table := (&lake{t, b.dir}).open("bronze")
			for version := first; version <= table.Latest().Version(); version++ {
				s, err := table.At(t.Context(), version)
				rig.Check(t, err)
				if rows := cluster.Rows(t, s); len(rows) < 2 {
					t.Errorf("version %d has only %v", version, rows)
				}
			}
		})
	}
}

// The second window closes only because the writer is idle, which a stopped job is not. The rebuild gives up on the
// idle timeouts after a minute. With a longer delay, the new query never gets that window.
func TestARebuildWaitsForAStoppedWriter(t *testing.T) {
	testenv.Part(t, "projects")
	t.Parallel()
	for _, way := range []string{"upgrade", "from scratch", "from scratch with a longer delay"} {
		t.Run(way, func(t *testing.T) { rebuildBehindAStoppedWriter(t, way) })
	}
}

func rebuildBehindAStoppedWriter(t *testing.T, way string) {
	t.Parallel()
	b := &splitBench{bench: newBench(t, "t", "u")}
	reader := &rebuildBench{bench: b.bench}
	b.send(0, 1, "00:30")
	b.send(1, 1, "00:30")
	b.produce("u", 0, `|{"v":1,"ts":"2026-01-01 01:30:00"}`)
	b.produce("u", 0, `|{"v":1,"ts":"2026-01-01 02:30:00"}`)
	b.produce("u", 1, `|{"v":1,"ts":"2026-01-01 02:30:00"}`)
	b.startWriter(bronzeView, "SET 'table.exec.source.idle-timeout' = '1 s';")
	b.awaitCount("bronze", 2)
	tables, delay, want := []string{"hourly", "inserted"}, "'10'", []string{`{"n": 10}`, `{"n": 20}`}
	if way == "upgrade" {
		tables = tables[:1]
	}
	text := func(value string) string {
		query := ` AS SELECT sum(` + value + `) AS n FROM (SELECT v, ts FROM u UNION ALL
			SELECT v, ts FROM STREAM bronze WATERMARK ts DELAY OF INTERVAL 10 MINUTES) GROUP BY window(ts, '1 hour');`
		text := strings.NewReplacer("TABLE t", "TABLE u", "'t'", "'u'", "'10'", delay).Replace(timedTopic) +
			"CREATE MATERIALIZED VIEW hourly" + query
		if way != "upgrade" {
			text += "CREATE TABLE inserted WITH ('connector' = 'delta', 'table' = 'inserted')" + query
		}
		return text
	}
	b.cluster.Submit(reader.pack(text("v")))
	for _, table := range tables {
		b.awaitCount(table, 2)
	}
	_, err := b.cluster.Jobs.Stop(t.Context(), b.writer, false)
	rig.Check(t, err)
	b.cluster.AwaitPhase(b.writer, fsm.Finished)

	if strings.HasSuffix(way, "delay") {
		delay, want = "'50'", want[1:]
	}
	if way == "upgrade" {
		reader.upgrade(text("10 * v"))
	} else {
		r := reader.pack(text("10 * v"))
		for _, id := range []string{"unfinished", "superseding"} { // the second must not take the watermark of the first
			request := api.RebuildRequest{ID: id, Tables: tables, Upgrade: (*api.JobRequest)(&r)}
			_, err := b.cluster.Rebuilds.Rebuild(t.Context(), "views", request)
			rig.Check(t, err)
			b.cluster.Eventually("the wait for the watermark", func() bool {
				progress := reader.job().Rebuild
				return progress == nil || progress.AwaitsWatermark
			})
		}
	}
	asked := 0
	b.cluster.Eventually("some checkpoints after the timeouts", func() bool {
		job := reader.job()
		if job.Rebuild == nil {
			t.Fatalf("the view was published with %v", b.rows("hourly"))
		}
		if strings.Contains(job.Rebuild.Text, "a job upstream is stopped") {
			b.cluster.Checkpoint(job.ID)
			asked++
		}
		return asked == 10
	})
	for _, table := range tables {
		same(t, b.rows(table), `{"n": 1}`, `{"n": 2}`)
	}
	b.cluster.Submit(b.written)
	b.cluster.Eventually("the end of the rebuild", func() bool { return reader.job().Rebuild == nil })
	for _, table := range tables {
		same(t, b.rows(table), want...)
	}
}

func TestAJobWhoseInputsEndIsUpgraded(t *testing.T) {
	testenv.QuickPart(t, "projects")
	b := newRebuildBench(t, "topic")
	text := func(rate int, value string) string {
		return fmt.Sprintf(`CREATE TABLE g (v INT) WITH ('connector' = 'datagen', 'rows-per-second' = '%d',
			'fields.v.kind' = 'sequence', 'fields.v.start' = '1', 'fields.v.end' = '1000');
			CREATE MATERIALIZED VIEW changed AS SELECT sum(%s) AS n FROM g`, rate, value)
	}
	id := b.cluster.Submit(b.pack(text(1, "v")))
	b.cluster.AwaitPhase(id, fsm.Running)
	b.cluster.Checkpoint(id)
	b.upgrade(text(1_000_000, "2 * v"))
	b.cluster.AwaitPhase(id, fsm.Finished)
	b.await("changed", 1000*1001)
}

func TestAReaderFollowsTheRebuildOfAnEmptyView(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	b := &splitBench{bench: newBench(t, "t")}
	writer := &rebuildBench{bench: b.bench}
	b.send(0, 0, "00:10")
	b.send(1, 0, "00:10")
	b.writer = b.cluster.Submit(writer.pack(timedTopic + bronzeView + " AS SELECT * FROM t WHERE v > 5"))
	b.cluster.AwaitPhase(b.writer, fsm.Running)
	b.startReader()
	b.cluster.Eventually("the reader's watermark", func() bool {
		return slices.ContainsFunc(b.cluster.Job(b.reader).Operators, func(o jobmanager.OperatorInfo) bool {
			return o.Watermark > 0
		})
	})
	writer.upgrade(timedTopic + bronzeView + " AS SELECT * FROM t WHERE v > 0")
	b.cluster.Eventually("the rebuild", func() bool { return writer.job().Rebuild == nil })
	b.send(0, 1, "00:30", "01:30")
	b.send(1, 1, "00:30", "01:30")
	b.expectHours(2)
}
