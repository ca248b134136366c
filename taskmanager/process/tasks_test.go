package process

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
)

type ends chan control.TaskEnded

func (e ends) Send(m control.Message) { e <- m.(control.TaskEnded) }

func startTasks(t *testing.T) (*Tasks, ends, objstore.Store) {
	t.Helper()
	t.Chdir(t.TempDir())
	store, up := objstore.NewMem(time.Now), make(ends, 10)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte("sesame-open"), 0o600); err != nil {
		t.Fatal(err)
	}
	secrets := secret.New(dir)
	tasks, err := NewTasks(TaskOptions{Dir: "tasks", Store: store, Up: up, Reveal: secrets.RevealAll, Hide: secrets.Hide, Weir: "/bin/echo", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tasks.Close)
	return tasks, up, store
}

func run(key, script string) control.RunTask {
	return control.RunTask{To: control.To{Job: dataflow.JobID(key)}, Command: []string{"/bin/sh", "-c", script}, Log: "log/" + key, Results: json.RawMessage(`{"a":1}`)}
}

func printed(t *testing.T, store objstore.Store, key string) string {
	t.Helper()
	var all strings.Builder
	for info, err := range objstore.All(context.Background(), store, "log/"+key+"/", "") {
		if err != nil {
			t.Fatal(err)
		}
		b, err := objstore.ReadAll(t.Context(), store, info.Key)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(b)
	}
	return all.String()
}

// A process reaches the cluster with its own token, which no log shows, and not with what its
// task manager has.
func TestTaskCallsAPI(t *testing.T) {
	t.Setenv("WEIR_JOB_MANAGER", "where task managers join")
	t.Setenv("WEIR_SECRET_FILE", "the cluster's")
	store, up := objstore.NewMem(time.Now), make(ends, 10)
	secrets := secret.New(t.TempDir())
	tasks, err := NewTasks(TaskOptions{Dir: filepath.Join(t.TempDir(), "tasks"), Store: store, Up: up, Reveal: secrets.RevealAll, Hide: secrets.Hide, Log: slog.New(slog.DiscardHandler),
		API: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "the cluster") })})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tasks.Close)
	where := filepath.Join(t.TempDir(), "where")
	m := run("k", `printf %s "$WEIR_JOB_MANAGER" >`+where+`; echo "token $WEIR_TOKEN, secret ${WEIR_SECRET_FILE-none}"; exit 1`)
	m.Env = map[string]string{"WEIR_TOKEN": "weir_task_x"}
	tasks.Run(m)
	const want = "token WEIR_TOKEN, secret none"
	if e := <-up; e.Reason != want {
		t.Errorf("it ended with %+v", e)
	}
	if got := printed(t, store, "k"); got != want+"\n" {
		t.Errorf("it printed %q", got)
	}
	address, err := os.ReadFile(where)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.Get(string(address))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if said, err := io.ReadAll(answer.Body); string(said) != "the cluster" || err != nil {
		t.Errorf("it was answered %q, %v", said, err)
	}
}

// Processes run as another user of the machine if they are told to, who reads what is theirs and
// not what is this process's.
func TestTaskUser(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.NotApplicable(t, "only root can start processes of others")
	}
	open, err := os.MkdirTemp("", "tasks") // the folders of a test are closed to others
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(open)
	key := filepath.Join(open, "key")
	if err := errors.Join(os.Chmod(open, 0o711), os.WriteFile(key, []byte("sesame"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"": "0 sesame", "nobody": "65534 "} {
		store, up := objstore.NewMem(time.Now), make(ends, 10)
		secrets := secret.New("")
		tasks, err := NewTasks(TaskOptions{Dir: filepath.Join(open, "tasks"), Store: store, Up: up, Reveal: secrets.RevealAll, Hide: secrets.Hide, User: name, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		tasks.Run(run("k", `echo "{\"result\": \"$(id -u) $(cat `+key+` 2>/dev/null)\"}" >$WEIR_ANSWER && touch here && cat $WEIR_RESULTS`))
		e := <-up
		tasks.Close()
		if got := `{"result": "` + want + "\"}\n"; e.Exit != 0 || string(e.Answer) != got {
			t.Errorf("as %q: %+v with %s, want %s", name, e, e.Answer, got)
		}
	}
	if _, err := NewTasks(TaskOptions{Dir: filepath.Join(open, "tasks"), User: "nobody-has-this-name"}); err == nil || !strings.Contains(err.Error(), "are to run as nobody-has-this-name") {
		t.Errorf("an unknown user: %v", err)
	}
}

// A process runs once however often it is asked for, with its files, results and secrets, and
// what it prints is kept without them.
func TestTask(t *testing.T) {
	tasks, up, store := startTasks(t)
	count := filepath.Join(t.TempDir(), "count")
	if err := objstore.PutBytes(t.Context(), store, TaskFiles+"h", []byte("text of a file\n")); err != nil {
		t.Fatal(err)
	}
	m := run("k", `test -x sub/f && cat sub/f $WEIR_RESULTS; echo " $KEY"; echo x >>`+count+`; echo '{"result": 5}' >$WEIR_ANSWER`)
	m.Files, m.Env = map[string]string{"sub/f": "h"}, map[string]string{"KEY": "secret:key"}
	tasks.Run(m)
	tasks.Run(m)
	if e := <-up; e.Exit != 0 || string(e.Answer) != "{\"result\": 5}\n" {
		t.Errorf("it ended with %+v", e)
	}
	tasks.Run(m) // the job manager has not heard it
	if e := <-up; e.Exit != 0 {
		t.Errorf("asked again: %+v", e)
	}
	tasks.End(control.EndTask{To: m.To})
	tasks.Run(m) // that came late
	if got := printed(t, store, "k"); got != "text of a file\n{\"a\":1} secret:key\n" {
		t.Errorf("it printed %q", got)
	}
	if b, err := os.ReadFile(count); err != nil || string(b) != "x\n" {
		t.Errorf("it ran %q, %v", b, err)
	}
}

// Each way to fail has its reason.
func TestTaskFails(t *testing.T) {
	tasks, up, _ := startTasks(t)
	for _, tt := range []struct {
		name   string
		m      control.RunTask
		exit   int
		reason string
	}{
		{"exit code", run("a", "echo first; echo no disk >&2; exit 3"), 3, "no disk"},
		{"no such program", control.RunTask{To: control.To{Job: "b"}, Command: []string{"no-such-program"}, Log: "log/b"}, -1, "no-such-program"},
		{"no JSON", run("c", "echo 5, >$WEIR_ANSWER"), -1, "is no JSON"},
		{"killed", run("d", "kill -9 $$"), -1, "killed"},
		{"a file that is gone", control.RunTask{To: control.To{Job: "e"}, Command: []string{"true"}, Log: "log/e", Files: map[string]string{"f": "none"}}, -1, "file f"},
		{"a time-out", control.RunTask{To: control.To{Job: "f"}, Command: []string{"sleep", "600"}, Log: "log/f", Timeout: 10 * time.Millisecond}, -1, "time-out"},
	} {
		tasks.Run(tt.m)
		if e := <-up; e.Exit != tt.exit || !strings.Contains(e.Reason, tt.reason) {
			t.Errorf("%s: %+v, want exit %d and %q", tt.name, e, tt.exit, tt.reason)
		}
	}
	tasks.Run(run("g", `echo '{"fail": "no shop"}' >$WEIR_ANSWER; exit 4`))
	if e := <-up; e.Exit != 4 || string(e.Answer) != "{\"fail\": \"no shop\"}\n" {
		t.Errorf("an answer beside an exit code: %+v", e)
	}
}

// What a run does not want any more is killed, with the processes that it started.
func TestTaskEnds(t *testing.T) {
	tasks, _, _ := startTasks(t)
	dir := t.TempDir()
	fifo := filepath.Join(dir, "alive")
	m := run("k", "echo up >"+fifo+"; sleep 600 & wait")
	tasks.Run(m)
	for {
		if _, err := os.Stat(fifo); err == nil {
			break
		}
	}
	tasks.End(control.EndTask{To: m.To})
	tasks.Close() // returns when nothing runs
}
