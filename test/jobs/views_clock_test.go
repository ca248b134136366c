package jobs

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// Rows enter and leave without input, after a stop, and behind a file that has ended. In between, the job is idle.
func TestViewsFollowTheClock(t *testing.T) {
	t.Parallel()
	dir, kafka := t.TempDir(), cluster.StartBroker(t, 1, "visits")
	rig.WriteFile(t, filepath.Join(dir, "planned.json"), `{"id":3,"ts":"2026-01-20 00:00:00"}`+"\n")
	kafka.Send("visits", `{"id":1,"ts":"2026-01-01 00:00:00"}`, `{"id":2,"ts":"2026-01-10 00:00:00"}`)
	const recent = " WHERE ts BETWEEN now() - INTERVAL 5 DAYS AND now()"
	job, err := streaming.Compile("job.sql", `
		CREATE TABLE visits (id INT, ts TIMESTAMP) WITH ('connector' = 'kafka', 'topic' = 'visits');
		CREATE TABLE planned (id INT, ts TIMESTAMP) `+files("planned.json", "json")+`;
		CREATE MATERIALIZED VIEW gold.v AS SELECT id FROM visits`+recent+` UNION ALL SELECT id FROM planned`+recent,
		streaming.Options{Connectors: builtin.Connectors(), Params: map[string]string{"dir": dir}})
	rig.Check(t, err)
	var day atomic.Int64
	day.Store(2)
	now := func() time.Time { return time.Date(2026, 1, int(day.Load()), 0, 0, 0, 0, time.UTC) }
	c := cluster.Start(t, node.Options{
		Dir: dir, Settings: kafka.Settings(), CheckpointInterval: 100 * time.Millisecond, ViewClock: now,
		Jobs: map[string]node.Build{"job": func(g *stream.Graph) error {
			_, err := exec.Build(g, job.Plan, exec.Options{Connectors: builtin.Connectors()})
			return err
		}},
	})
	id := c.Submit(node.RunRequest{Pack: "job", KeyGroups: 4, Parallelism: 2})
	becomes := func(want string) {
		t.Helper()
		c.Eventually(want, func() bool {
			s := c.Table("gold/v")
			return s != nil && fmt.Sprint(cluster.Rows(t, s)) == want
		})
		r, err := view.RecordOf(c.Table("gold/v"))
		rig.Check(t, err)
		if r.Clock != now().UnixMicro() {
			t.Fatalf("the commit has the clock %v, want %v", time.UnixMicro(r.Clock), now())
		}
	}
	becomes(`[{"id": 1}]`)
	day.Store(10)
	becomes(`[{"id": 2}]`)
	day.Store(15)
	c.Eventually("idleness", func() bool { return new(c.Job(id)).Idle() })
	c.Stop()
	day.Store(21)
	c.Restart()
	becomes(`[{"id": 3}]`)
	day.Store(1)
	c.Checkpoint(id)
	same(t, cluster.Rows(t, c.Table("gold/v")), `{"id": 3}`)
	day.Store(26)
	becomes(`[]`)
}

// The clock does not keep a job alive whose inputs have ended.
func TestTimeFilterOverAFile(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("in.json", `{"ts":"2001-01-01 00:00:00"}`, `{"ts":"2201-01-01 00:00:00"}`)
	b.run("CREATE TABLE t (ts TIMESTAMP) " + files("in.json", "json") +
		"; CREATE MATERIALIZED VIEW gold.v AS SELECT ts FROM t WHERE ts > now()")
	same(t, b.rows("gold.v"), `{"ts": "2201-01-01 00:00:00"}`)
}
