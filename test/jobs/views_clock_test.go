package jobs

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A clockBench runs versions of one job with the view gold.v. Its clock is on a day of January 2026.
type clockBench struct {
	*cluster.Cluster
	t     *testing.T
	dir   string
	kafka *cluster.Broker
	day   atomic.Int64
	id    dataflow.JobID
}

const lastFiveDays = " WHERE ts BETWEEN now() - INTERVAL 5 DAYS AND now()"

func newClockBench(t *testing.T, interval time.Duration) *clockBench {
	b := &clockBench{t: t, dir: t.TempDir(), kafka: cluster.StartBroker(t, 1, "visits")}
	b.day.Store(2)
	rig.WriteFile(t, filepath.Join(b.dir, "planned.json"), visitOn(3, 20)+"\n")
	o := node.Options{Dir: b.dir, Settings: b.kafka.Settings(), CheckpointInterval: interval, ViewClock: b.now}
	b.Cluster = cluster.Start(t, o)
	return b
}

func visitOn(id, day int) string {
	return fmt.Sprintf(`{"id":%d,"ts":"2026-01-%02d 00:00:00"}`, id, day)
}

func (b *clockBench) now() time.Time {
	return time.Date(2026, 1, int(b.day.Load()), 0, 0, 0, 0, time.UTC)
}

// submit runs the query of the view.
func (b *clockBench) submit(query string, o sqljob.Options) {
	b.t.Helper()
	b.id = b.Submit(b.request(query, o))
}

// request returns what runs the query of the view, in a pack that is built without the lake.
func (b *clockBench) request(query string, o sqljob.Options) node.RunRequest {
	b.t.Helper()
	o.Connectors = builtin.Connectors()
	file := strings.ReplaceAll(files("planned.json", "json"), "${dir}", b.dir)
	job, err := sqljob.Compile(b.t.Context(), "job.sql", []byte(`
		CREATE TABLE visits (id INT, ts TIMESTAMP) WITH ('connector' = 'kafka', 'topic' = 'visits');
		CREATE TABLE planned (id INT, ts TIMESTAMP) `+file+`;
		CREATE MATERIALIZED VIEW gold.v AS `+query), o)
	rig.Check(b.t, err)
	path := filepath.Join(b.t.TempDir(), "job.wj")
	rig.Check(b.t, jobfile.Pack(job, path, ""))
	return node.RunRequest{Pack: path, KeyGroups: 8, Parallelism: 2}
}

func (b *clockBench) becomes(want string) {
	b.t.Helper()
	b.Eventually(want, func() bool {
		s := b.Table("gold/v")
		return s != nil && fmt.Sprint(cluster.Rows(b.t, s)) == want
	})
}

// hasNote checks the note of the view in the project's status and in the job's details.
func (b *clockBench) hasNote(want string) {
	b.t.Helper()
	outputs := []api.Output{{Dataset: lineage.Table("gold.v"), Mode: api.WriteView}}
	p := &api.Project{Name: "p", Resources: []api.Resource{{Kind: api.JobResource, Name: "job", Outputs: outputs}}}
	s, err := b.ProjectStatus(b.t.Context(), p)
	rig.Check(b.t, err)
	details := strings.Join(b.Queries.TimeFilterNotes(b.t.Context(), "job", b.id), "")
	if s.Datasets[0].Note != want || details != want {
		b.t.Fatalf("the status has the note %q and the job %q, want %q", s.Datasets[0].Note, details, want)
	}
}

// Rows enter and leave without input, after a stop, and behind a file that has ended. In between, the job is idle.
func TestViewsFollowTheClock(t *testing.T) {
	t.Parallel()
	b := newClockBench(t, 100*time.Millisecond)
	b.kafka.Send("visits", visitOn(1, 1), visitOn(2, 10))
	b.submit("SELECT id FROM visits"+lastFiveDays+" UNION ALL SELECT id FROM planned"+lastFiveDays, sqljob.Options{})
	becomes := func(want string) {
		t.Helper()
		b.becomes(want)
		r, err := view.RecordOf(b.Table("gold/v"))
		rig.Check(t, err)
		if r.Clock != b.now().UnixMicro() {
			t.Fatalf("the commit has the clock %v, want %v", time.UnixMicro(r.Clock), b.now())
		}
	}
	becomes(`[{"id": 1}]`)
	b.day.Store(10)
	becomes(`[{"id": 2}]`)
	b.day.Store(15)
	b.Eventually("idleness", func() bool { return new(b.Job(b.id)).Idle() })
	b.Stop()
	b.day.Store(21)
	b.Restart()
	becomes(`[{"id": 3}]`)
	b.day.Store(1)
	b.Checkpoint(b.id)
	same(t, cluster.Rows(t, b.Table("gold/v")), `{"id": 3}`)
	b.day.Store(26)
	becomes(`[]`)
}

// Each row enters and leaves once, whether it is due at a handover or after it.
func TestTimeFiltersAreHandedOver(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	b := newClockBench(t, 100*time.Millisecond)
	var visits []string
	for id := range 700 {
		visits = append(visits, visitOn(id, 2+id%7))
	}
	b.kafka.Send("visits", visits...)
	b.submit("SELECT count(*) AS n, sum(id % 7) AS days FROM visits WHERE to_date(ts) = current_date", sqljob.Options{})
	isCurrent := func() { b.becomes(fmt.Sprintf(`[{"n": 100, "days": %d}]`, 100*(b.day.Load()-2))) }
	isCurrent()
	for _, parallelism := range []int{3, 1, 2} {
		b.day.Add(1)
		_, err := b.Jobs.Rescale(t.Context(), b.id, parallelism)
		rig.Check(t, err)
		isCurrent()
		b.day.Add(1)
		isCurrent()
	}
	b.day.Add(1)
	b.becomes(`[{"n": 0, "days": null}]`)
}

// The clock does not keep a job alive whose inputs have ended, and the status says that it has stopped.
func TestTimeFilterOverAFile(t *testing.T) {
	t.Parallel()
	b := newClockBench(t, time.Hour)
	b.day.Store(21)
	b.submit("SELECT id FROM planned"+lastFiveDays, sqljob.Options{})
	b.AwaitPhase(b.id, fsm.Finished)
	b.becomes(`[{"id": 3}]`)
	b.hasNote(sqljob.StoppedClockNote("gold.v"))
}

// The job manager refuses a pack that would remove the rows of a view which has tested each once, until the file asks.
func TestChangedTimeFilterNeedsConsent(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	b := newClockBench(t, 100*time.Millisecond)
	const query = "SELECT id FROM visits WHERE ts > now();"
	b.kafka.Send("visits", `{"id":1,"ts":"2200-01-01 00:00:00"}`, `{"id":2,"ts":"2240-01-01 00:00:00"}`)
	b.day.Store(200 * 365) // between the two. A filter that tests each row once reads the real time.
	b.submit(query, sqljob.Options{Dialect: "flink"})
	b.becomes(`[{"id": 1} {"id": 2}]`)
	_, err := b.Run(t.Context(), b.request(query, sqljob.Options{}))
	if !strings.Contains(fmt.Sprint(err), "SET 'sql.time-filters' = 'arrival'") {
		t.Fatalf("got %v, want a refusal with the setting", err)
	}
	b.submit(query+"SET 'sql.time-filters' = 'continuous';", sqljob.Options{})
	b.becomes(`[{"id": 2}]`)
	b.hasNote("")
}
