package node

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// An SQL job that fills its node fails for good, and its neighbour goes on. Beyond --job-memory alone, it finishes.
func TestJobFailsAloneAtItsMemoryLimit(t *testing.T) {
	testenv.Part(t, "faults")
	const healthy = `CREATE TABLE t (n BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '20');
		CREATE MATERIALIZED VIEW good AS SELECT count(*) AS n FROM t`
	const exploding = `CREATE TABLE t (s STRING)
		WITH ('connector' = 'datagen', 'number-of-rows' = '1', 'fields.s.length' = '10000');
		CREATE MATERIALIZED VIEW wide AS SELECT s, i FROM t LATERAL VIEW explode(sequence(1, 1000)) x AS i`
	for limit, want := range map[int64]fsm.Phase{8 << 20: fsm.Failed, 0: fsm.Finished} {
		t.Run(string(want), func(t *testing.T) {
			c, err := Start(t.Context(), Options{Dir: t.TempDir(), Slots: -1, TaskManagers: "127.0.0.1:0", Log: testLog(t)})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			defer taskManagerWith(t, c, TaskManagerOptions{Name: "tm", Slots: 2, JobMemory: 4 << 20, totalJobMemory: limit})()
			testenv.Eventually(t, "the task manager", func() bool {
				_, members := c.Members()
				return len(members) == 1
			})
			run := func(name, text string) func() jobmanager.Info {
				req := RunRequest{Pack: sqlPack(t, text)}
				req.Name, req.Parallelism = name, 1
				id, err := c.Run(t.Context(), req)
				if err != nil {
					t.Fatal(err)
				}
				return func() jobmanager.Info {
					info, err := c.Jobs.Job(string(id))
					if err != nil {
						t.Fatal(err)
					}
					return info
				}
			}
			good := run("good", healthy)
			testenv.Eventually(t, "the neighbour's memory", func() bool { j := good(); return j.Memory() > 0 })
			wide := run("wide", exploding)
			testenv.Eventually(t, "the job's end", func() bool { return wide().Phase == want })
			if j := wide(); j.Restarts != 0 || strings.Contains(j.Reason, "expand shorter arrays") != (want == fsm.Failed) {
				t.Errorf("%d restarts, reason %q", j.Restarts, j.Reason)
			}
			rows := func() (n int64) {
				for _, o := range good().Operators {
					n += o.In
				}
				return n
			}
			before := rows()
			testenv.Eventually(t, "more rows of the neighbour", func() bool { return rows() > before })
			if j := good(); j.Restarts != 0 {
				t.Errorf("the neighbour was restarted %d times", j.Restarts)
			}
		})
	}
}
