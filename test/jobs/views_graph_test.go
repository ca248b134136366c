package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// TestRandomViewGraphs splits three to five random views into jobs, so that a diamond or a watermark crosses them. It
// runs them in one process with a lagging partition, stops, rescaling and a simulated clock. A kill ends one job or the
// whole cluster without a checkpoint, but not the process. DuckDB computes every committed version from the test's own
// record of the input. Each must hold over one version of each table, and every view must catch up.
//
// Two negative controls switch off rounds and watermarks across tables. A failure prints the seed, the SQL, the history
// and all versions. The graphs have no late records, no INSERT jobs and no jobs that read each other.
//
//	WEIR_VIEW_SEEDS=0-1999 go test ./test/jobs -run '^TestRandomViewGraphs$' -parallel 12 -timeout 2h

// Each seed is a graph of views in several jobs, with a history of records, commits, stops, kills and jumps of the
// clock. Every version of every view must be DuckDB's answer over one version of each table, and every view must catch
// up unless it depends on a stopped job. The seed decides the graph and the history, but not the timing.
func TestRandomViewGraphs(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	duck := newGraphDatabase(t)
	for seed := range seeds(t, 8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 5))
			w := newGraphWorld(t, duck, randomGraph(r))
			defer w.explainFailure()
			w.logf("WEIR_VIEW_SEEDS=%d-%[1]d repeats this graph and this history", seed)
			w.playRandom(r)
			rig.Check(t, w.finish())
			if seed%64 == 0 {
				w.verify(nil)
			}
		})
	}
}

// controlGraph plays a history, which must have no fault. It then plays it without a guard, and both the oracle and
// weir verify must find the fault in the last view. Guards are those of the process, so its callers are not parallel.
func controlGraph(t *testing.T, g *viewGraph, guard failpoint.Guard, fault error, play func(*graphWorld)) {
	duck := newGraphDatabase(t)
	t.Run("guarded", func(t *testing.T) {
		w := newGraphWorld(t, duck, g)
		defer w.explainFailure()
		play(w)
		w.catchUp()
		rig.Check(t, w.finish())
		w.verify(nil)
	})
	t.Run("negative control", func(t *testing.T) {
		t.Cleanup(failpoint.SwitchOff(guard))
		w := newGraphWorld(t, duck, g)
		defer w.explainFailure()
		play(w)
		if err := w.finish(); !errors.Is(err, fault) {
			t.Errorf("the oracle says %v, want %v", err, fault)
		}
		w.verify(g.views[len(g.views)-1])
	})
}

func TestViewGraphNeedsRounds(t *testing.T) {
	testenv.QuickPart(t, "sql")
	g := newViewGraph(1)
	shared := g.tables[0]
	gap := g.add(1, gapShape, shared, g.add(0, groupShape, shared))
	controlGraph(t, g, failpoint.Rounds, errMixed, func(w *graphWorld) {
		w.write(shared, graphRow{1, 1, 0})
		w.catchUp()
		w.stop(0)
		w.write(shared, graphRow{1, 1, 0}, graphRow{1, 5, 0})
		if failpoint.Off(failpoint.Rounds) {
			w.awaitRow(gap, "0,5,")
		}
		w.checkpoint(1)
	})
}

func TestViewGraphNeedsWatermarks(t *testing.T) {
	testenv.QuickPart(t, "sql")
	g := newViewGraph(0)
	bronze := g.add(0, filterShape, g.topic)
	sums := g.add(1, tumbleShape, bronze)
	controlGraph(t, g, failpoint.TableWatermarks, errWrongRows, func(w *graphWorld) {
		w.catchUp()
		w.send(0, graphRow{1, 10, 150})
		w.await(bronze)
		if failpoint.Off(failpoint.TableWatermarks) {
			w.awaitRow(sums, "0,")
		}
		w.checkpoint(1)
		w.send(1, graphRow{2, 20, 30}, graphRow{2, 40, 300}) // the partition that lags
		if failpoint.Off(failpoint.TableWatermarks) {
			w.awaitRow(sums, "1,10,")
		}
	})
}

// A graphWorld runs the jobs of a graph in one process, and tells an oracle of their input.
type graphWorld struct {
	*graphOracle
	t       *testing.T
	broker  *cluster.Broker
	cluster *cluster.Cluster
	clock   *clock.Fake

	running []dataflow.JobID // of the jobs that have been started; empty while one is stopped
	latest  [2]int           // the second of the latest record in each partition
	kills   int
	log     *slog.Logger // of the test and the cluster
	history string       // its file
}

func newGraphWorld(t *testing.T, duck *graphDatabase, g *viewGraph) *graphWorld {
	w := &graphWorld{graphOracle: newGraphOracle(t, duck, g), t: t, clock: clock.NewFake(graphOrigin)}
	w.history = filepath.Join(w.lake.dir, "history.log")
	file, err := os.Create(w.history)
	rig.Check(t, err)
	t.Cleanup(func() { rig.Check(t, file.Close()) })
	w.log = slog.New(slog.NewTextHandler(file, &slog.HandlerOptions{Level: slog.LevelWarn}))
	w.broker = cluster.StartBroker(t, int32(len(w.latest)), g.topic.name)
	w.cluster = cluster.Start(t, node.Options{
		Dir: w.lake.dir, Slots: 16, Settings: w.broker.Settings(),
		CheckpointInterval: 200 * time.Millisecond, ViewClock: w.clock.Now, Log: w.log,
	})
	for _, table := range g.tables {
		w.lake.create(table.name, graphColumns, nil)
		w.note(table.name)
	}
	for partition := range w.latest { // the watermark waits only a minute for a partition without records
		w.send(partition, graphRow{0, 1, 0})
	}
	return w
}

func (w *graphWorld) logf(format string, args ...any) {
	w.log.Warn(fmt.Sprintf(format, args...))
}

// explainFailure prints the SQL, the history, the state of the jobs and all versions, if the test has failed.
func (w *graphWorld) explainFailure() {
	if !w.t.Failed() {
		return
	}
	out := w.t.Output()
	for job := range w.jobs {
		fmt.Fprint(out, w.file(job))
	}
	history, err := os.ReadFile(w.history)
	rig.Check(w.t, err)
	fmt.Fprintf(out, "%s", history)
	for _, j := range w.cluster.Jobs.Statuses() {
		if !slices.Contains(w.running, j.ID) {
			continue
		}
		info := w.cluster.Job(j.ID)
		fmt.Fprintf(out, "%+v %s %s, targets %v\n", j, info.Reason, info.Trouble, w.cluster.Jobs.Last(j.Pipeline).Targets)
		for _, s := range w.cluster.Jobs.SubtasksOf(j.ID) {
			fmt.Fprintf(out, "  %s/%d: %d in, %d out, barrier %d, idle %t, watermark %d %s\n",
				s.Operator, s.Subtask.Index, s.In, s.Out, s.Barrier, s.Idle, s.Watermark, s.HeldBy)
		}
	}
	for _, v := range w.views {
		if w.cluster.Table(v.name) == nil {
			continue
		}
		for version, snap := range w.snapshots(v) {
			record, _ := snap.Domain(view.Domain)
			fmt.Fprintf(out, "%s@%d %v %s\n", v.name, version, w.lake.rows(snap), cmp.Or(record, snap.Metadata().ID))
		}
	}
}

// playRandom plays a history, at whose end all views have caught up.
func (w *graphWorld) playRandom(r *rand.Rand) {
	randomRow := func(second int) graphRow { return graphRow{r.IntN(3), r.IntN(10), second} }
	parallelism := func() int { return pick(r, 1, 1, 1, 2) }
	moment := func() time.Duration { return time.Duration(r.IntN(250)) * time.Millisecond }
	var changes []func()
	if w.reads(w.topic) {
		send := func() {
			partition := pick(r, 0, 0, 1) // the second one lags
			second := w.latest[partition] + r.IntN(100)
			w.send(partition, randomRow(second), randomRow(second-r.IntN(4)))
		}
		changes = append(changes, send, send)
	}
	for _, table := range w.tables {
		var rows []graphRow
		changes = append(changes, func() {
			rows = slices.DeleteFunc(rows, func(graphRow) bool { return r.IntN(4) == 0 })
			rows = append(rows, randomRow(r.IntN(180)), randomRow(r.IntN(180)))
			w.write(table, rows...)
		})
	}
	if slices.ContainsFunc(w.views, followsClock) {
		changes = append(changes, func() { w.advance(time.Duration(1+r.IntN(200)) * 500 * time.Millisecond) })
	}
	for range 6 {
		for len(w.running) < w.jobs && (len(w.running) == 0 || r.IntN(3) > 0) {
			w.start(len(w.running), parallelism())
		}
		for range 1 + r.IntN(3) {
			pick(r, changes...)()
		}
		job := r.IntN(len(w.running))
		switch action := r.IntN(20); {
		case action < 1:
			w.kill(moment())
		case w.running[job] == "":
			w.start(job, parallelism())
		case action < 3:
			w.killJob(job, moment())
		case action < 6:
			w.stop(job)
		case action < 8:
			w.checkpoint(job)
		default:
			w.awaitJob(job)
		}
	}
	// The partition that lags catches up. Filters drop these records, so the watermark also has to advance without rows.
	end := slices.Max(w.latest[:]) + 180
	w.send(1, randomRow(w.latest[1]), graphRow{0, 0, end})
	w.send(0, graphRow{0, 0, end})
	w.catchUp()
	w.advance(time.Minute)
	w.catchUp()
}

// graphTable describes the rows of a graph to table.json.
var graphTable = table{fields: []field{{name: "k"}, {name: "n"}, {name: "ts"}}}

func (r graphRow) values() row {
	return row{strconv.Itoa(r.k), strconv.Itoa(r.n), strconv.Quote(r.time().Format(time.RFC3339Nano))}
}

func (w *graphWorld) send(partition int, rows ...graphRow) {
	split := fmt.Sprint(w.topic.name, "/", partition)
	w.logf("send %v to %s at %d", rows, split, w.head[split])
	var records []*kgo.Record
	for _, r := range rows {
		value := []byte(graphTable.json(r.values()))
		records = append(records, &kgo.Record{Topic: w.topic.name, Partition: int32(partition), Value: value})
		w.note(split, r)
		w.head[split]++
		w.latest[partition] = max(w.latest[partition], r.second)
	}
	w.broker.Produce(records...)
	watermark := graphRow{second: slices.Min(w.latest[:])}.time().Add(-eventDelay)
	for _, v := range w.views {
		w.head[v.name+" closed"] = closedMinute(watermark)
	}
}

// write replaces the rows of a table, as a writer outside the cluster.
func (w *graphWorld) write(table *relation, rows ...graphRow) {
	var values []row
	for _, r := range rows {
		values = append(values, r.values())
	}
	version := w.lake.overwrite(w.lake.open(table.name), graphTable, values)
	w.logf("write %v as version %d of %s", rows, version, table.name)
	w.note(table.name, rows...)
	w.head[table.name] = version
}

func (w *graphWorld) advance(by time.Duration) {
	w.clock.Advance(by)
	w.clocks = append(w.clocks, w.clock.Now())
	w.head["clock"]++
	w.logf("move the clock to %s", timeLiteral(w.clock.Now()))
}

// start resumes a job, or starts the next one.
func (w *graphWorld) start(job, parallelism int) {
	w.logf("start job%d with %d subtasks", job, parallelism)
	pack := filepath.Join(w.lake.dir, fmt.Sprint("job", job, ".wj"))
	if job == len(w.running) {
		w.lake.build(w.file(job))
		rig.Check(w.t, os.Rename(packIn(w.lake.dir), pack))
		w.running = append(w.running, "")
	}
	w.running[job] = w.cluster.Submit(node.RunRequest{
		Pack: pack, Parallelism: parallelism, KeyGroups: 4,
		Options: fsm.Options{Restart: fsm.Restart{Delay: 100 * time.Millisecond}},
	})
	for _, v := range w.views {
		if v.job == job { // the next job is planned with its columns
			w.cluster.Eventually("the table of "+v.name, func() bool { return w.cluster.Table(v.name) != nil })
		}
	}
}

// insist repeats a request, which is refused while its job is being deployed.
func (w *graphWorld) insist(what string, request func(context.Context) error) {
	w.logf("%s", what)
	ctx, cancel := context.WithTimeout(w.t.Context(), testenv.Patience)
	defer cancel()
	testenv.Within(w.t, testenv.Patience, what, func() error {
		w.checkJobs()
		return request(ctx)
	})
}

func (w *graphWorld) stop(job int) {
	id := w.running[job]
	w.insist(fmt.Sprint("stop job", job), func(ctx context.Context) error {
		_, err := w.cluster.Jobs.Stop(ctx, id, false)
		return err
	})
	w.cluster.Eventually("the end of the job", func() bool { return w.cluster.Job(id).Phase.Terminal() })
	w.running[job] = ""
}

func (w *graphWorld) checkpoint(job int) {
	w.insist(fmt.Sprint("checkpoint job", job), func(ctx context.Context) error {
		_, err := w.cluster.Jobs.Checkpoint(ctx, w.running[job], false)
		return err
	})
}

// kill ends the job manager and all jobs without a checkpoint, and starts them again. The delay only varies the moment.
func (w *graphWorld) kill(after time.Duration) {
	w.logf("kill the cluster after %v", after)
	rig.Check(w.t, clock.Sleep(w.t.Context(), clock.Wall(), after))
	w.kills++
	w.cluster.Restart()
}

// killJob ends the attempt of one job without a checkpoint. The other jobs and the job manager's rounds go on.
func (w *graphWorld) killJob(job int, after time.Duration) {
	w.logf("kill job%d after %v", job, after)
	id := w.running[job]
	attempt := w.cluster.AwaitPhase(id, fsm.Running).Attempt
	rig.Check(w.t, clock.Sleep(w.t.Context(), clock.Wall(), after))
	w.kills++
	w.cluster.Eventually("the end of the attempt", func() bool {
		w.cluster.Jobs.Send(control.Failed{To: control.To{Job: id, Attempt: attempt}, Reason: "the test has killed it"})
		j := w.cluster.Job(id)
		return j.Attempt > attempt || j.Phase != fsm.Running
	})
}

// checkJobs ends the test if a job has failed by itself.
func (w *graphWorld) checkJobs() {
	for job := range w.running {
		j := w.cluster.Jobs.Last(dataflow.Pipeline(fmt.Sprint("job", job)))
		if j.Restarts > w.kills || j.Phase == fsm.Failed {
			w.t.Fatalf("%s is %s after %d restarts: %s", j.Pipeline, j.Phase, j.Restarts, j.Reason)
		}
	}
}

// awaitRows waits until the rows of a view are as wanted. It requests no checkpoint.
func (w *graphWorld) awaitRows(v *relation, want any, holds func(rows []string) bool) {
	w.logf("await %s", v.name)
	table, seen := w.lake.open(v.name), int64(-1)
	var rows []string
	testenv.Within(w.t, testenv.Patience, v.name+" to catch up", func() error {
		w.checkJobs()
		snap, err := table.Refresh(w.t.Context())
		rig.Check(w.t, err)
		if snap.Version() != seen {
			rows, seen = w.lake.rows(snap), snap.Version()
		}
		if seen == 0 || !holds(rows) { // version 0 comes before the first result
			return fmt.Errorf("version %d has\n%v, want\n%v", seen, rows, want)
		}
		return nil
	})
}

func (w *graphWorld) awaitRow(v *relation, prefix string) {
	w.awaitRows(v, prefix, func(rows []string) bool {
		return slices.ContainsFunc(rows, func(row string) bool { return strings.HasPrefix(row, prefix) })
	})
}

// await waits until a view has the rows that the whole graph gives as one query over all input so far.
func (w *graphWorld) await(v *relation) {
	want := w.compute(v, w.head)
	w.awaitRows(v, want, func(rows []string) bool { return slices.Equal(rows, want) })
}

// awaitJob awaits the views of a job, unless it depends on one that is stopped.
func (w *graphWorld) awaitJob(job int) {
	for other, id := range w.running {
		if id == "" && w.dependsOn(job, other) {
			return
		}
	}
	for _, v := range w.views {
		if v.job == job {
			w.await(v)
		}
	}
}

// catchUp runs all jobs and awaits all views.
func (w *graphWorld) catchUp() {
	for job := range w.jobs {
		if job == len(w.running) || w.running[job] == "" {
			w.start(job, 1)
		}
	}
	for _, v := range w.views {
		w.await(v)
	}
}

// finish ends the cluster, and returns the first fault in any version.
func (w *graphWorld) finish() error {
	w.cluster.Stop()
	err, versions := w.check(), 0
	for _, all := range w.versions {
		versions += len(all) - 1
	}
	w.t.Logf("%d views, %d jobs, %d kills, %d versions", len(w.views), w.jobs, w.kills, versions)
	return err
}

// verify does what weir verify does without a name. Only the wrong view, if there is one, must differ.
func (w *graphWorld) verify(wrong *relation) {
	settings := func(context.Context) (map[string]string, error) { return w.broker.Settings(), nil }
	s, err := sql.New(w.t.Context(), sql.Options{
		Lake:     filepath.Join(w.lake.dir, "lake"),
		External: sql.External{Connectors: builtin.Connectors(), Settings: settings},
	})
	rig.Check(w.t, err)
	defer func() { rig.Check(w.t, s.Close()) }()
	seen := map[string]bool{}
	rig.Check(w.t, s.VerifyAll(w.t.Context(), nil, discarded{}, func(v sql.Verification) error {
		want := sql.Equal
		if wrong != nil && v.Name == wrong.name {
			want = sql.Different
		}
		seen[v.Name] = true
		// The records of a right view may not suffice to verify it.
		inDoubt := strings.Contains(v.Reason, "the watermarks of only some of its inputs") ||
			strings.Contains(v.Reason, "cancelled that change without a commit")
		if v.Verdict != want && (wrong != nil || !inDoubt) {
			w.t.Errorf("weir verify says %+v, want %s", v, want)
		}
		return nil
	}))
	if len(seen) != len(w.views) {
		w.t.Errorf("weir verify has checked only %v", seen)
	}
}
