package node

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/alert"
	"github.com/weirstream/weir/schedule/book"
)

// People hear once of a DAG that fails, however often it does, and once that it has recovered.
func TestAlerts(t *testing.T) {
	told := make(chan alert.Alert, 10)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var a alert.Alert
		if err := json.NewDecoder(r.Body).Decode(&a); err != nil {
			t.Error(err)
		}
		told <- a
	}))
	defer s.Close()
	dir := t.TempDir()
	t.Setenv("WEIR_TEST_HOOK", s.URL)
	c, err := Start(t.Context(), Options{Dir: dir, Log: testLog(t), Settings: map[string]string{"alerts.ops.webhook": "env:WEIR_TEST_HOOK", "alerts.page": "https://weir.example.com"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	good := filepath.Join(dir, "good")
	d := schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "look", Process: &schedule.Process{Command: []string{"/bin/sh", "-c", "test -e " + good}}}}, Alerts: schedule.Alerts{Failure: []string{"ops"}}}
	if err := c.Scheduler.SubmitDAG(t.Context(), d, "me"); err != nil {
		t.Fatal(err)
	}
	for _, run := range []string{"one", "two", "three"} {
		if run == "three" {
			if err := os.WriteFile(good, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: run, Kind: book.Manual}}); err != nil {
			t.Fatal(err)
		}
		awaitRun(t, c, "d/"+run)
	}
	failed, recovered := <-told, <-told
	if failed.Kind != alert.Failed || failed.Run != "one" || !strings.Contains(failed.Reason, "look") || failed.Link != "https://weir.example.com/#dags/d/one" {
		t.Errorf("got %+v", failed)
	}
	if recovered.Kind != alert.Recovered || recovered.Run != "three" || recovered.Incident != failed.Incident {
		t.Errorf("got %+v", recovered)
	}
}

// An alert goes to whoever reads its channel, so it has no error that may quote a closed table.
func TestAlertsKeepToTheGrants(t *testing.T) {
	t.Parallel()
	told := make(chan string, 2)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var a alert.Alert
		if err := json.NewDecoder(r.Body).Decode(&a); err != nil {
			t.Error(err)
		}
		told <- a.Reason
	}))
	defer s.Close()
	o := Options{Dir: t.TempDir(), Lake: t.TempDir(), Log: testLog(t), Secret: "the secret of this cluster"}
	o.Settings = map[string]string{"alerts.ops.webhook": s.URL}
	c, err := Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	names, err := catalog.Open(t.Context(), o.Lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	for _, dag := range []string{"open", "closed"} {
		task := schedule.Task{Name: "a", Process: shellProcess(`echo '{"fail": "CANARY"}' >"$WEIR_ANSWER"; exit 1`, nil)}
		d := schedule.DAG{Name: dag, Tasks: []schedule.Task{task}, Alerts: schedule.Alerts{Failure: []string{"ops"}}}
		if err := c.Scheduler.SubmitDAG(t.Context(), d, ""); err != nil {
			t.Fatal(err)
		}
		runDAGOnce(t, c, dag, "r", nil)
		if reason := <-told; strings.Contains(reason, "CANARY") != (dag == "open") {
			t.Errorf("the alert of the DAG %s has the reason %q", dag, reason)
		}
		if err := names.Grant(t.Context(), catalog.Person{Admin: true}, catalog.Change{On: catalog.OnDatabase("hr")}); err != nil {
			t.Fatal(err)
		}
	}
}

// A channel that cannot work keeps the cluster from starting, with the name of its setting.
func TestWrongChannel(t *testing.T) {
	t.Parallel()
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Log: testLog(t), Settings: map[string]string{"alerts.ops.slack": "ops"}})
	if err == nil || !strings.Contains(err.Error(), "alerts.ops.slack: want a URL") {
		t.Errorf("got %v", err)
	}
	if c != nil {
		c.Close()
	}
}

// A DAG names only channels that there are.
func TestUnknownChannel(t *testing.T) {
	t.Parallel()
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Log: testLog(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	d := schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "a"}}, Alerts: schedule.Alerts{Failure: []string{"ops"}}}
	if err := c.Scheduler.SubmitDAG(t.Context(), d, ""); err == nil || !strings.Contains(err.Error(), "d wants to alert ops") {
		t.Errorf("got %v", err)
	}
}
