package web

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	httpsource "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/stream"
)

// markers are planted wherever users put data or credentials. One is a number.
var markers = []string{"MARK-row", "MARK-parameter", "MARK-default", "MARK-option", "MARK-description", "MARK-joblog",
	"MARK-command", "MARK-dagparameter", "MARK-tasklog", "MARK-lastwords", "MARK-result", "MARK-key", "7700554411"}

// markedCluster starts a cluster with the job "broken", which has failed, the job "live", and a run of the DAG "d".
func markedCluster(t *testing.T) (*token.Keeper, http.Handler) {
	t.Helper()
	dir := t.TempDir()
	empty := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "[]") }))
	t.Cleanup(empty.Close)
	logs := joblog.NewRecorder(clock.Wall(), func(line string) string { return line })
	log := logs.Logger(slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})))
	jobs := map[string]node.Build{
		"broken": func(g *stream.Graph) error {
			stream.Param(g, "customer", "")
			stream.Param(g, "fallback", "MARK-default")
			rows := stream.Read(g, "in", gen.Sequence(1, func(int64) string { return "MARK-row" })).Describe("MARK-description")
			stream.Write(stream.Map(rows, "pay", func(row string) string {
				log.Warn("MARK-joblog", "row", row)
				panic("cannot pay " + row)
			}), "out", files.Sink(filepath.Join(dir, "broken"), "raw"))
			return nil
		},
		"live": func(g *stream.Graph) error {
			type item struct{ N int64 }
			url := strings.Replace(empty.URL, "://", "://ann:MARK-option@", 1) + "/MARK-option?key=MARK-option"
			stream.Write(stream.Read(g, "in", httpsource.Source(url, stream.JSON[item](), httpsource.Every(time.Hour))), "out", files.Sink(filepath.Join(dir, "live"), "json"))
			return nil
		},
	}
	c, keeper, h := guarded(t, node.Options{Dir: dir, Jobs: jobs, Log: log, JobLogs: logs})
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(c.Run(t.Context(), node.RunRequest{Pack: "broken", Params: map[string]string{"customer": "MARK-parameter"}, Options: fsm.Options{MaxRestarts: -1}}))
	must(c.Run(t.Context(), node.RunRequest{Pack: "live"}))
	shell := func(script string) *schedule.Process {
		return &schedule.Process{Command: []string{"/bin/sh", "-c", strings.ReplaceAll(script, "@", `MARK""-`) + " # MARK-command"}}
	}
	must(nil, c.Scheduler.SubmitDAG(t.Context(), schedule.DAG{Name: "d", Parameters: map[string]string{"p": "MARK-dagparameter"}, Tasks: []schedule.Task{
		{Name: "object", Process: shell(`echo "{\"result\": {\"@key\": \"@result\"}}" >$WEIR_ANSWER`)},
		{Name: "number", Process: shell(`echo "{\"result\": 77005""54411}" >$WEIR_ANSWER`)},
		{Name: "fails", Process: shell(`echo @tasklog; echo @lastwords; exit 3`)},
	}}, "me"))
	must(c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}}))
	testenv.Eventually(t, "the jobs and the run", func() (ready bool) {
		all := c.Jobs.Jobs()
		c.Book().Look(func(s *book.State) { ready = len(s.Live()) == 0 })
		return ready && all[0].Phase.Terminal() && (len(all[1].Operators) > 0 || all[1].Reason != "")
	})
	return keeper, h
}

func TestNoRoleSeesDatabasePasswords(t *testing.T) {
	for given, want := range map[string]string{"hunter2": secret.Redacted, "secret:db": "secret:db"} {
		var info api.JobInfo
		running := &dataflow.Connector{Kind: "mysql", Options: map[string]string{"password": given}}
		info.Plan.Graph.Operators = []dataflow.Operator{{Connector: running}, {}}
		shown := jobOf(info).Plan.Graph.Operators[0].Connector.Options["password"]
		if kept := info.Plan.Graph.Operators[0].Connector.Options["password"]; shown != want || kept != given {
			t.Errorf("%s is shown as %s, and the job keeps %s", given, shown, kept)
		}
	}
}

// missingFields lists the fields of full that shown lacks. A hidden result has none.
func missingFields(path string, full, shown any) (missing []string) {
	switch full := full.(type) {
	case map[string]any:
		shown, _ := shown.(map[string]any)
		for name, value := range full {
			if _, ok := shown[name]; !ok {
				missing = append(missing, path+"."+name)
			} else if name != "result" {
				missing = append(missing, missingFields(path+"."+name, value, shown[name])...)
			}
		}
	case []any:
		shown, _ := shown.([]any)
		for i := range min(len(full), len(shown)) {
			missing = append(missing, missingFields(path, full[i], shown[i])...)
		}
	}
	return missing
}

// Every route that a viewer may read answers them without a marker. An operator finds all the markers there.
func TestViewersSeeNoData(t *testing.T) {
	keeper, h := markedCluster(t)
	viewer, err := keeper.Create("vera", token.Viewer, 0)
	if err != nil {
		t.Fatal(err)
	}
	operator, err := keeper.Create("otto", token.Operator, 0)
	if err != nil {
		t.Fatal(err)
	}
	var toViewer, toOperator strings.Builder
	for _, op := range new(server).operations() {
		pattern, reads := strings.CutPrefix(op.route, "GET ")
		if !reads {
			continue
		}
		for _, job := range []string{"broken", "live"} {
			path := strings.NewReplacer("{$}", "", "{id}", job, "{operator}", "in", "{dag}", "d", "{run}", "r", "{task}", "fails").Replace(pattern)
			for _, path := range []string{path, "/v1" + path} {
				full, shown := ask(h, "GET", path, operator), ask(h, "GET", path, viewer)
				checkResponse(t, &op, full)
				checkResponse(t, &op, shown)
				if shown.Code != full.Code {
					t.Errorf("%s: a viewer gets %d %s, an operator %d", path, shown.Code, shown.Body, full.Code)
				}
				for _, marker := range markers {
					if strings.Contains(shown.Body.String(), marker) {
						t.Errorf("%s shows a viewer %s", path, marker)
					}
				}
				toViewer.WriteString(shown.Body.String())
				toOperator.WriteString(full.Body.String())
				var all, some any
				still := job == "broken" && pattern != "/jobs" && pattern != "/jobs/overview" && pattern != "/history" // what is live changes between two requests
				if still && json.Unmarshal(full.Body.Bytes(), &all) == nil && json.Unmarshal(shown.Body.Bytes(), &some) == nil {
					if missing := missingFields("", all, some); len(missing) > 0 {
						t.Errorf("%s: its view does not say what a viewer gets of %v", path, missing)
					}
				}
			}
		}
	}
	for _, marker := range markers {
		if !strings.Contains(toOperator.String(), marker) {
			t.Errorf("no route shows an operator %s", marker)
		}
	}
	for _, want := range []string{`in/0: operator \"pay\": [hidden`, `"phase":"failed"`, `/broken"}`, "weir_job_phase", "level=WARN"} {
		if !strings.Contains(toViewer.String(), want) {
			t.Errorf("no route shows a viewer %s", want)
		}
	}
}
