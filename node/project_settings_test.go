package node

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/alert"
)

func TestJobKeepsItsOwnConnections(t *testing.T) {
	testenv.Part(t, "faults")
	t.Setenv("OWN_BROKERS", broker(t, 100))
	ctx, own := t.Context(), map[string]string{kafkaSetting: "env:OWN_BROKERS"}
	opts := Options{Dir: t.TempDir(), Log: testLog(t), Jobs: map[string]Build{"forever": foreverJob}, CheckpointInterval: 50 * time.Millisecond}
	c, err := Start(ctx, opts)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { c.Close() }()
	if _, err := c.Run(ctx, RunRequest{Pack: "forever"}); err == nil || !strings.Contains(err.Error(), "no broker is known") {
		t.Fatalf("without the connection: %v", err)
	}
	if _, err := c.Run(ctx, RunRequest{Pack: "forever", Settings: own}); err != nil {
		t.Fatal(err)
	}
	runs := func(what string) {
		t.Helper()
		began := clock.Wall().Now()
		testenv.Eventually(t, what, func() bool {
			i, err := c.Jobs.Job("forever")
			return err == nil && maps.Equal(i.Settings, own) && committedAfter(i, began)
		})
	}
	runs("the first attempt")
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if c, err = Start(ctx, opts); err != nil {
		t.Fatal(err)
	}
	runs("the attempt of the next leader")
	if _, err := c.Upgrade(ctx, RunRequest{Pack: "forever"}, "forever"); err != nil {
		t.Fatal(err)
	}
	runs("an upgrade without settings")
	if _, err := c.Upgrade(ctx, RunRequest{Pack: "forever", Settings: map[string]string{}}, "forever"); err == nil {
		t.Error("an empty map did not remove the connection")
	}
	own["connections.kafka.default.client.id"] = "shop"
	for _, want := range []bool{true, false} {
		if got, err := c.Renew(ctx, RunRequest{Pack: "forever", Settings: own}, "forever"); err != nil || got != want {
			t.Errorf("other settings: %v, %v; want %v", got, err, want)
		}
	}
	runs("other settings")
}

func TestWorkerProcessGetsTheJobsConnections(t *testing.T) {
	testenv.Part(t, "faults")
	t.Setenv("WEIR_TEST_JOB", "count")
	ctx, dir := t.Context(), t.TempDir()
	c, err := Start(ctx, Options{Dir: dir, Log: testLog(t), Jobs: map[string]Build{"count": countJob}, command: func(string) ([]string, error) {
		self, err := os.Executable()
		return []string{self}, err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Run(ctx, RunRequest{Pack: "count", Settings: map[string]string{kafkaSetting: broker(t, 100)}, Options: fsm.Options{MaxRestarts: -1}}); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(ctx, 20*time.Millisecond, nil); err != nil {
		t.Fatal(err)
	}
	if j := c.Jobs.Jobs()[0]; j.Phase != fsm.Finished || tableRows(t, dir) != 100 {
		t.Errorf("the job is %s: %s", j.Phase, j.Reason)
	}
}

// webhook returns the URL of an alert channel, and what it gets.
func webhook(t *testing.T) (string, <-chan alert.Alert) {
	alerts := make(chan alert.Alert, 8)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var a alert.Alert
		if json.NewDecoder(r.Body).Decode(&a) == nil {
			alerts <- a
		}
	}))
	t.Cleanup(hook.Close)
	return hook.URL, alerts
}

func TestLeaderEvaluatesAlertRules(t *testing.T) {
	testenv.Part(t, "faults")
	hook, alerts := webhook(t)
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Log: testLog(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.ProjectService.PutProject(t.Context(), api.Project{Name: "shop", Environment: "prod", State: api.Applied, Resources: []api.Resource{{Kind: api.TableResource, Name: "gold.carts"}},
		Alerts:   []api.AlertRule{{Datasets: []api.Dataset{{Kind: api.TableDataset, Name: "gold.carts"}}, StaleAfter: time.Millisecond, To: []string{"team"}}},
		Settings: map[string]string{"alerts.team.webhook": hook}}); err != nil {
		t.Fatal(err)
	}
	if a := <-alerts; a.Kind != alert.Late || a.Project != "shop" || a.Dataset != "gold.carts" {
		t.Errorf("got %+v", a)
	}
}

func TestDAGHasTheSettingsOfItsProject(t *testing.T) {
	testenv.Part(t, "faults")
	hook, alerts := webhook(t)
	ctx, dir := t.Context(), t.TempDir()
	c, err := Start(ctx, Options{Dir: dir, Log: testLog(t), Jobs: map[string]Build{"count": countJob}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	dag := schedule.DAG{Name: "nightly", Alerts: schedule.Alerts{Failure: []string{"team"}}, Tasks: []schedule.Task{
		{Name: "load", Job: &schedule.Job{Pack: "count"}}, {Name: "fail", After: []string{"load"}, Process: shellProcess("exit 1", nil)}}}
	if err := c.Scheduler.SubmitDAG(ctx, dag, ""); err == nil || !strings.Contains(err.Error(), "no such channel") {
		t.Fatalf("without a project: %v", err)
	}
	if _, err := c.ProjectService.PutProject(ctx, api.Project{Name: "shop", Environment: "prod", State: api.Applying, Resources: []api.Resource{{Kind: api.DAGResource, Name: "nightly"}},
		Settings: map[string]string{kafkaSetting: broker(t, 100), "alerts.team.webhook": hook}}); err != nil {
		t.Fatal(err)
	}
	if err := c.Scheduler.SubmitDAG(ctx, dag, ""); err != nil {
		t.Fatal(err)
	}
	ended := runDAGOnce(t, c, "nightly", "first", nil)
	if a := <-alerts; a.DAG != "nightly" || tableRows(t, dir) != 100 {
		t.Errorf("the run ended as %s, with the alert %+v", ended, a)
	}
}
