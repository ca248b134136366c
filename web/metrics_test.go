package web

import (
	"fmt"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig/cluster"
)

// Each job manager tells Prometheus its own figures, and only the one that leads those of
// the cluster: else three that are scraped would count everything three times.
func TestMetricsOfLeaderAlone(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, node.Options{Dir: t.TempDir(), Slots: 3}).Cluster
	scrape := func(leading *jobmanager.Manager) string {
		w := httptest.NewRecorder()
		metricsHandler(func() *jobmanager.Manager { return leading }, false).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		return w.Body.String()
	}
	for _, want := range []string{"\nweir_job_manager_leads 1\n", "\nweir_task_manager_slots{node=\"\"} 3\n"} {
		if got := scrape(c.Jobs); !strings.Contains(got, want) {
			t.Errorf("the leader says %s, without %q", got, want)
		}
	}
	got := scrape(nil)
	if !strings.Contains(got, "\nweir_job_manager_leads 0\n") || !strings.Contains(got, "\nprocess_resident_memory_bytes ") || strings.Contains(got, "weir_task_manager") {
		t.Errorf("one that does not lead says %s", got)
	}
}

// A hot key is named only where that was asked for, and as text, whatever its bytes.
func TestMetricsNameHotKeys(t *testing.T) {
	t.Parallel()
	build := func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(gen.Forever, func(i int64) int64 { return i }, gen.Rate(100_000)))
		byShop := stream.KeyBy(rows, func(int64) string { return "shop\xff" })
		stream.Discard(stream.Last(byShop, "last", nil), "out")
		return nil
	}
	c := cluster.Start(t, node.Options{Dir: t.TempDir(), Jobs: map[string]node.Build{"shops": build}}).Cluster
	if _, err := c.Run(t.Context(), node.RunRequest{Pack: "shops"}); err != nil {
		t.Fatal(err)
	}
	scrape := func(keys bool) string {
		w := httptest.NewRecorder()
		metricsHandler(func() *jobmanager.Manager { return c.Jobs }, keys).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		return w.Body.String()
	}
	testenv.Eventually(t, "the hot key", func() bool {
		return strings.Contains(scrape(false), `weir_operator_hot_key_ratio{operator="last",pipeline="shops"} 1`)
	})
	named := regexp.MustCompile(`\nweir_subtask_hot_key_ratio\{key="[^\n]*shop[^\n]*,operator="last",pipeline="shops",subtask="0"\} 1\n`)
	if got := scrape(true); !named.MatchString(got) {
		t.Errorf("the key is not named: %s", got)
	}
	if got := scrape(false); strings.Contains(got, "key=") {
		t.Errorf("the key is named unasked: %s", got)
	}
}

// The released alert WeirCheckpointsStand reads the time of the last checkpoint. A skipped one counts.
func TestMetricsOfAnIdleJob(t *testing.T) {
	for asOf, want := range map[time.Time][2]int{{}: {0, 100}, time.Unix(9000, 0): {1, 9000}} {
		j := &jobmanager.Info{Pipeline: "p", Phase: fsm.Running, IdleAsOf: asOf}
		j.Checkpoints = []checkpoint.Stat{{Status: "finished", Started: time.Unix(100, 0)}}
		job := prometheus.CollectorFunc(func(ch chan<- prometheus.Metric) { collectJob(ch, j) })
		w := httptest.NewRecorder()
		handler := metricsHandler(func() *jobmanager.Manager { return nil }, false, job)
		handler.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		for i, name := range []string{"weir_job_idle", "weir_checkpoint_last_completed_seconds"} {
			if line := fmt.Sprintf("\n%s{pipeline=\"p\"} %d\n", name, want[i]); !strings.Contains(w.Body.String(), line) {
				t.Errorf("idle as of %v: %q is missing in %s", asOf, line, w.Body)
			}
		}
	}
}
