package main

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/web"
)

// A job that fails before it has run, or at its first records, is cancelled; one with a
// checkpoint of its own has run, and cancelling it would give that up.
func TestOnlyAJobThatNeverRanIsCancelled(t *testing.T) {
	record := fsm.EpochRecord{Ref: checkpoint.Ref{Epoch: 3, Kind: checkpoint.Periodic}}
	for _, tt := range []struct {
		name   string
		info   jobmanager.Info
		runs   bool // at the first look
		cancel bool
	}{
		{"fresh", jobmanager.Info{}, false, true},
		{"at the first records", jobmanager.Info{}, true, true},
		{"resumed", jobmanager.Info{After: 3, Epochs: []fsm.EpochRecord{record}}, false, true},
		{"ran", jobmanager.Info{After: 2, Epochs: []fsm.EpochRecord{record}}, false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cancelled := false
			tt.info.Phase, tt.info.Reason = fsm.Restarting, "no such topic"
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == "PATCH" {
					cancelled = true
					_, _ = w.Write([]byte("{}"))
					return
				}
				now := tt.info
				if tt.runs {
					now.Phase, tt.runs = fsm.Running, false
				}
				if err := json.NewEncoder(w).Encode(now); err != nil {
					t.Error(err)
				}
			}))
			defer s.Close()
			c := &client.Conn{API: web.Client(s.Config.Handler), Progress: cli.NewProgress(io.Discard, time.Second)}
			if _, err := deploy.AwaitRunning(t.Context(), c, "job-000001"); (err != nil) != tt.cancel || cancelled != tt.cancel {
				t.Errorf("cancelled: %v, %v; want %v", cancelled, err, tt.cancel)
			}
		})
	}
}

func connTo(address string, patience time.Duration) *client.Conn {
	return &client.Conn{Target: &target.Target{Cluster: target.Cluster{Address: address}}, Patience: patience}
}

// serveJob starts a job manager that accepts every submission and knows one job. It returns the flag that names it.
func serveJob(t *testing.T, j jobmanager.Info) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer any = api.JobRef{Job: j.ID}
		if strings.HasPrefix(r.URL.Path, "/jobs/") {
			answer = j
		}
		if err := json.NewEncoder(w).Encode(answer); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(s.Close)
	return "--job-manager=" + s.URL
}

// What takes a connection and says nothing, as a Kafka broker does, is not waited for.
func TestSilentJobManager(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c := connTo(l.Addr().String(), 50*time.Millisecond)
	if err := c.Reach(t.Context()); err == nil || !strings.Contains(err.Error(), "says nothing for 50ms: is a job manager there?") {
		t.Errorf("error %v", err)
	}
}

// One that answers, and knows of no leader, says more than those that are away, wherever it stands in the list.
func TestNoMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := api.Options{Addresses: []string{"left:1", "gone:1"}, Transport: lastJobManager("left:1")}
		c := &client.Conn{Target: new(target.Target), API: must(api.NewClient(o))}
		if err := c.Reach(t.Context()); !errors.Is(err, api.Unavailable) {
			t.Errorf("error %v", err)
		}
	})
}

// A lastJobManager is a network on which only this address answers, and it knows no leader.
type lastJobManager string

func (address lastJobManager) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != string(address) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	w := httptest.NewRecorder()
	api.Errorf(api.Unavailable, "no job manager leads").Write(w)
	response := w.Result()
	response.Request = r
	return response, nil
}

// The port of members is told from that of users.
func TestPortOfMembers(t *testing.T) {
	p, err := cluster.OpenPort(cluster.PortOptions{Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	c := connTo(p.Address(), time.Minute)
	if err := c.Reach(t.Context()); err == nil || !strings.Contains(err.Error(), "not the one at which nodes join") {
		t.Errorf("error %v", err)
	}
}

// A server with a certificate of another cluster is not said to be away.
func TestForeignCertificate(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	c := connTo(server.URL, time.Minute)
	if err := c.Reach(t.Context()); err == nil || !strings.Contains(err.Error(), "give --tls-ca the ca.pem of its cluster") {
		t.Errorf("error %v", err)
	}
}

// A job that panicked takes one line of weir list.
func TestListHasALinePerJob(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		jobs := []jobmanager.Info{{ID: "job-000001", Reason: "panic: no such shop\ngoroutine 1 [running]:"}}
		if err := json.NewEncoder(w).Encode(map[string]any{"jobs": jobs}); err != nil {
			t.Error(err)
		}
	}))
	defer s.Close()
	out, _, err := weir(t, "list", "--job-manager", strings.TrimPrefix(s.URL, "http://"))
	if err != nil || strings.Count(out, "\n") != 2 || !strings.HasSuffix(out, "panic: no such shop\n") {
		t.Errorf("printed %q, %v", out, err)
	}
}

// A job shows the checkpoints that it took, and whose savepoints it found.
func TestWhoseCheckpoints(t *testing.T) {
	var epochs []fsm.EpochRecord
	for e, kind := range []checkpoint.Kind{checkpoint.Savepoint, checkpoint.Adopted, checkpoint.Savepoint} {
		epochs = append(epochs, fsm.EpochRecord{Ref: checkpoint.Ref{Epoch: dataflow.Epoch(e + 1), Kind: kind, Key: "key"}})
	}
	for _, tt := range []struct {
		name   string
		epochs []fsm.EpochRecord
		list   string
		info   string
	}{
		{"took none", epochs[:2], " - ", "savepoint 1 of an earlier job  key\n"},
		{"took one", epochs, " 3 ", "savepoint 1 of an earlier job  key\nsavepoint 3  key\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			job := jobmanager.Info{ID: "job-000002", After: 1, Epochs: tt.epochs}
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				var v any = job
				if r.URL.Path == "/jobs" {
					v = map[string]any{"jobs": []jobmanager.Info{job}}
				}
				if err := json.NewEncoder(w).Encode(v); err != nil {
					t.Error(err)
				}
			}))
			defer s.Close()
			addr := strings.TrimPrefix(s.URL, "http://")
			if out, _, err := weir(t, "list", "--job-manager", addr); err != nil || !strings.Contains(out, tt.list) {
				t.Errorf("list printed %q, %v", out, err)
			}
			if out, _, err := weir(t, "info", "job-000002", "--job-manager", addr); err != nil || !strings.HasSuffix(out, tt.info) {
				t.Errorf("info printed %q, %v", out, err)
			}
		})
	}
}

// The path of a savepoint is told so that a job manager in another folder finds it; its
// object key is not taken for a path.
func TestWholePath(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.MkdirAll("pipelines/p", 0o755); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"": "", "pipelines/p": "pipelines/p", "./pipelines/p": dir + "/pipelines/p", "s3://b/pipelines/p": "s3://b/pipelines/p"} {
		if got := deploy.WholePath(name); got != want {
			t.Errorf("wholePath(%q) = %q, want %q", name, got, want)
		}
	}
}

// What Flink's users type sets the flags that say the same here.
func TestFlinkWords(t *testing.T) {
	t.Parallel()
	run := func(args ...string) (jobmanager.Request, error) {
		var got jobmanager.Request
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == "POST" && r.URL.Path == "/jobs" {
				if err := json.NewDecoder(r.Body).Decode(&got); err != nil {
					t.Error(err)
				}
			}
			_, _ = w.Write([]byte(`{"jobid":"job-000001","phase":"running"}`))
		}))
		defer s.Close()
		pack := filepath.Join(t.TempDir(), "x.wj")
		if err := os.WriteFile(pack, nil, 0o644); err != nil {
			t.Fatal(err)
		}
		_, _, err := weir(t, append([]string{"run", pack, "--jobmanager", strings.TrimPrefix(s.URL, "http://")}, args...)...)
		return got, err
	}
	got, err := run("-s", "pipelines/x", "--allowNonRestoredState", "-Dexecution.checkpointing.interval=3 min", "-Dexecution.checkpointing.min-pause=500", "-D", "parallelism.default=3")
	if err != nil {
		t.Fatal(err)
	}
	if c := got.Options.Checkpoint; got.Restore != "pipelines/x" || !got.SkipState || c.Interval != 3*time.Minute || c.MinPause != 500*time.Millisecond || got.Parallelism != 3 {
		t.Errorf("asked for %+v", got)
	}
	for arg, want := range map[string]string{
		"-Dexecution.checkpointing.intervall=3s": "did you mean execution.checkpointing.interval?",
		"-Dtaskmanager.numberOfTaskSlots=3":      "means nothing here",
		"-Dparallelism.default":                  "want KEY=VALUE, such as execution.checkpointing.interval=10s",
		"-Dparallelism.default=many":             "--parallelism",
	} {
		if _, err := run(arg); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: error %v, want one sentence with %q", arg, err, want)
		}
	}
}

// weir run says when what the job writes is seen.
func TestFirstOutput(t *testing.T) {
	j := jobmanager.Info{ID: "job-000001", Phase: fsm.Running}
	j.Epochs = []fsm.EpochRecord{{Ref: checkpoint.Ref{Epoch: 1, Kind: checkpoint.Periodic}}} // so it has started
	file := put(t, filepath.Join(t.TempDir(), "x.wj"), nil)
	firstOutput := func() string {
		_, said, err := weir(t, "run", file, serveJob(t, j))
		rig.Check(t, err)
		return said
	}
	j.Options.Checkpoint.Interval = 3 * time.Second
	if got := firstOutput(); got != "" {
		t.Errorf("without a sink: %s", got)
	}
	j.Plan.Graph.Operators = []dataflow.Operator{{Name: "out", Kind: dataflow.KindSink, Connector: &dataflow.Connector{Kind: "delta"}}}
	if got := firstOutput(); !strings.Contains(got, "at each checkpoint, every 3s") {
		t.Errorf("got %s", got)
	}
	j.Options.Checkpoint.Interval = -1
	if got := firstOutput(); !strings.Contains(got, "weir checkpoint job-000001") {
		t.Errorf("got %s", got)
	}
}

// weir info prints the trouble of a job, and the conditions that it does not describe.
func TestInfoShowsEachTroubleOnce(t *testing.T) {
	j := jobmanager.Info{Trouble: "login is slow", Conditions: []jobmanager.Condition{
		{Text: "login is slow", InTrouble: true}, {Text: "in is slow"},
	}}
	out, _, err := weir(t, "info", "shop", serveJob(t, j))
	if err != nil || !strings.Contains(out, "restarts\ntrouble: login is slow\ntrouble: in is slow\n\n") {
		t.Errorf("printed %q, %v", out, err)
	}
}
