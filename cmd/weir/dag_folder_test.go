package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/test/rig"
)

// pythonDAG has a start date that differs each time it is read, and is not due during a test.
func pythonDAG(name, body string) string {
	return fmt.Sprintf(`import datetime, os
from airflow.sdk import DAG, task
with DAG(%q, schedule="@daily", start_date=datetime.datetime.now() + datetime.timedelta(days=9)):
    @task
    def t():
        %s
    t()
`, name, body)
}

func yamlDAG(name string) string {
	return "dag: " + name + "\nschedule: {cron: '@daily', start: 2100-01-01}\ntasks:\n  t: {shell: 'ls \"$WEIR_DAG_FOLDER\"'}\n"
}

func (c *cliRig) dagState(name string) (state book.DAG, definition schedule.DAG) {
	c.Book().Look(func(s *book.State) {
		if d := s.DAGs[name]; d != nil {
			state, definition = *d, *s.Definitions[d.Definition]
		}
	})
	return state, definition
}

func TestDAGFolderCheck(t *testing.T) {
	needsPython(t)
	inFolder(t, map[string]string{
		"a.py": pythonDAG("a", "pass"), "broken.py": "import airflow # dag\n1/0", "factory.py": "from airflow import DAG", "lib/script.py": "1/0",
		"one.yaml": yamlDAG("twice"), "two.yml": yamlDAG("twice"), "config.yaml": "dag:\n  owner: me\n", "job.yaml": "dag: j\ntasks: {t: {job: gone.yaml}}",
		".airflowignore": "old/ # retired\n", "old/a.py": pythonDAG("a", "pass"),
	})
	expectOutput(t, "!dag check . --stand-in", "ok a.py: a", "error broken.py broken.py:2: ZeroDivisionError", "helper factory.py", "helper lib/script.py",
		"error one.yaml the DAG twice is defined in both one.yaml and two.yml", "error two.yml", "error job.yaml task t:", "ignored old/a.py", "1 data", "4 of 5 DAG files")
	expectOutput(t, "dag check old --stand-in -o json", `"a.py"`, `"ok"`)
	expectOutput(t, "!dag check lib", "has no DAGs")
	expectOutput(t, "!explain a.py --folder lib", "not in the folder lib")
}

func TestDAGFolderSync(t *testing.T) {
	inFolder(t, map[string]string{"dags/a.yaml": yamlDAG("a"), "dags/b.yaml": yamlDAG("b"), "dags/model.bin": "\x00", "other/x.yaml": yamlDAG("a")})
	c := startGuarded(t, node.Options{}).export()
	var writes atomic.Int32
	c.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet {
			writes.Add(1)
		}
		return false
	})
	expectOutput(t, "dag sync dags --dry-run", "2 would change")
	expectOutput(t, "dag submit dags", "create a (a.yaml)", "create b")
	expectOutput(t, "dag sync dags", "0 changed, 2 unchanged")
	if n := writes.Load(); n != 3 {
		t.Errorf("%d requests changed something, want one upload and two submissions", n)
	}
	expectOutput(t, "dag run a --wait")
	expectOutput(t, "dag pause b")
	expectOutput(t, "!dag sync other", "both x.yaml and a.yaml of the source")
	expectOutput(t, "!dag submit other/x.yaml", "both other/x.yaml and a.yaml of the source")

	rig.WriteFile(t, "dags/a.yaml", "dag: a\ntasks: [")
	rig.Check(t, os.Remove("dags/b.yaml"))
	rig.WriteFile(t, "dags/c.yaml", yamlDAG("c"))
	expectOutput(t, "!dag sync dags --prune", "error a.yaml", "keep a", "retire b", "create c")
	rig.Check(t, os.Remove("dags/a.yaml"))
	expectOutput(t, "dag submit dags", "1 changed")
	expectOutput(t, "dag sync dags", "retire a", "1 changed")
	expectOutput(t, "dag list", "a when asked retired")
	if a, _ := c.dagState("a"); a.Next != 0 {
		t.Errorf("a retired DAG is due: %+v", a)
	}

	rig.WriteFile(t, "dags/moved.yaml", yamlDAG("a"))
	rig.WriteFile(t, "dags/b.yaml", yamlDAG("b"))
	rig.Check(t, os.Remove("dags/c.yaml"))
	expectOutput(t, "dag sync dags --prune", "restore a (moved.yaml)", "restore b", "remove c")
	expectOutput(t, "dag list", "a @daily 2100-01-0", "b @daily paused")
	expectOutput(t, "!dag runs c")
	expectOutput(t, "dag sync other --replace", "update a")
	expectOutput(t, "dag logs a last t", "model.bin")
}

func TestDAGFolderFromGit(t *testing.T) {
	program := testenv.Program(t, "git")
	inFolder(t, map[string]string{"dags/a.yaml": yamlDAG("a"), "outside.yaml": yamlDAG("outside")})
	git := func(commands ...string) {
		t.Helper()
		for _, command := range commands {
			args := strings.Fields("-c user.name=n -c user.email=n@example.com -c commit.gpgsign=false " + command)
			if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
				t.Fatalf("git %s: %v: %s", command, err, out)
			}
		}
	}
	git("init", "add .", "commit -m first", "tag -a v1 -m v1")
	dir, err := os.Getwd()
	rig.Check(t, err)
	key := filepath.Join(t.TempDir(), "key")
	signer, err := pack.NewKey(key)
	rig.Check(t, err)
	c := startGuarded(t, node.Options{Signers: []string{signer}}).export()
	sync := "dag sync file://" + dir + " --subfolder dags"
	expectOutput(t, "!"+sync, "is not signed")
	sync += " --sign " + key
	expectOutput(t, "!"+sync+" --subfolder gone", "has no folder gone")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd, ended := root(), make(chan error, 1)
	cmd.SetOut(io.Discard)
	cmd.SetArgs(strings.Fields(sync + " --every 1s"))
	go func() { ended <- cmd.ExecuteContext(ctx) }()
	c.eventually("the first pass", func() bool { _, a := c.dagState("a"); return a.SignedBy == signer })
	rig.WriteFile(t, "dags/b.yaml", yamlDAG("b"))
	git("rm dags/a.yaml", "add .", "commit -m second")
	c.eventually("the second commit", func() bool { _, a := c.dagState("a"); return a.Retired })
	cancel()
	rig.Check(t, <-ended)
	expectOutput(t, sync, "0 changed, 1 unchanged")
	expectOutput(t, sync+" --ref v1", "restore a", "retire b")

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the token hunter2 has expired", http.StatusForbidden)
	}))
	defer server.Close()
	t.Setenv("no_proxy", "*")
	for _, login := range []string{"anna:hunter2", "hunter2", "anna:hunter2%"} {
		if got := expectOutput(t, "!dag sync http://"+login+"@"+server.Listener.Addr().String()+"/dags.git", "git"); strings.Contains(got, "hunter2") {
			t.Errorf("the password is shown: %s", got)
		}
	}
}

// A file that the stand-in reads is still submitted where its folder cannot be.
func TestDAGFolderFallsBack(t *testing.T) {
	needsPython(t)
	inFolder(t, map[string]string{"a.py": pythonDAG("a", "pass"), "huge": ""})
	c := startGuarded(t, node.Options{}).export()
	submit := func(warning string) {
		t.Helper()
		expectOutput(t, "dag submit a.py --stand-in", warning)
		if _, d := c.dagState("a"); (d.Bundle != "") != (warning == "") {
			t.Errorf("with the warning %q, the bundle is %q", warning, d.Bundle)
		}
	}
	submit("")
	rig.Check(t, os.Truncate("huge", bundle.MaxBytes+1))
	submit("more than 128 MiB")
}

func TestDAGTestChoosesReaderAndDAG(t *testing.T) {
	needsPython(t)
	inFolder(t, map[string]string{
		"dags/two.py": pythonDAG("a", "1/0") + pythonDAG("b", `print(open(os.environ["WEIR_DAG_FOLDER"] + "/data.txt").read())`), "dags/data.txt": "shipped",
		"site/apache_airflow_core-3.0.1.dist-info/METADATA": "Name: apache-airflow-core\nVersion: 3.0.1\n",
	})
	t.Setenv("PYTHONPATH", "site")
	expectOutput(t, "!test dags/two.py --dag b", "Airflow 3.0.1 is not supported", "--stand-in")
	expectOutput(t, "test dags/two.py --stand-in --dag b", "shipped")
	expectOutput(t, "!test dags/two.py --stand-in", "one of a, b")
}

func TestDAGFolderInProject(t *testing.T) {
	needsPython(t)
	dagFolderInProject(t, "{stand_in: true}")
}

func dagFolderInProject(t *testing.T, setting string) {
	c := startGuarded(t, node.Options{}).export()
	other := t.TempDir()
	rig.WriteFile(t, filepath.Join(other, "x.yaml"), yamlDAG("a"))
	a := pythonDAG("a", "from lib.words import WORD; print(WORD)")
	inFolder(t, map[string]string{
		"weir.yaml": fmt.Sprintf("project: p\nairflow: %s\nenvironments: {prod: {cluster: %q}}\n", setting, os.Getenv("WEIR_JOB_MANAGER")),
		"dags/a.py": a, "dags/lib/words.py": "WORD = 'imported'", "dags/lib/unused.py": "", "dags/config.yaml": "rows: 3",
	})
	expectOutput(t, "apply --env prod", "create dag a")
	expectOutput(t, "dag run a --wait")
	expectOutput(t, "apply --env prod", "up to date")
	expectOutput(t, "!dag sync "+other+" --replace", "both x.yaml and dags/a.py of the project p")

	rig.WriteFile(t, "dags/a.py", a+"1/0\n")
	rig.WriteFile(t, "b.yaml", yamlDAG("b"))
	expectOutput(t, "!apply --env prod", "done: create dag b", "ZeroDivisionError")
	if state, _ := c.dagState("a"); state.Next == 0 {
		t.Errorf("the DAG of a broken file is no longer due: %+v", state)
	}
	rig.Check(t, os.Rename("dags", ".away"))
	expectOutput(t, "apply --env prod", "done: retire dag a")
	rig.Check(t, os.Rename(".away", "dags"))
	rig.WriteFile(t, "dags/a.py", a)
	expectOutput(t, "apply --env prod", "scheduled again")
	expectOutput(t, "dag logs a last t", "imported")
}

func TestDAGFolderWithRealAirflow(t *testing.T) {
	testenv.Part(t, "airflow")
	python := os.Getenv("WEIR_AIRFLOW")
	if python == "" {
		testenv.Missing(t, "WEIR_AIRFLOW names no python with Airflow: deploy/real/py.sh airflow prints one")
	}
	t.Run("project", func(t *testing.T) { dagFolderInProject(t, fmt.Sprintf("{python: %q}", python)) })
	inFolder(t, map[string]string{
		"lib/words.py": "from airflow.sdk import DAG\nWORD = 'imported'",
		".weirignore":  "local.py", "local.py": "", "needs_local.py": "import local\n" + pythonDAG("n", "pass"),
		"team/pair.py": `from airflow.sdk import DAG, task
from airflow.providers.standard.operators.trigger_dagrun import TriggerDagRunOperator
from lib.words import WORD
with DAG("first", params={"file": __file__}, on_success_callback=lambda context: print("called back")):
    TriggerDagRunOperator(task_id="t", trigger_dag_id="second", conf={"n": "{{ dag_run.conf['n'] }}"})
with DAG("second", is_paused_upon_creation=True):
    @task
    def t(dag_run):
        print(WORD, dag_run.conf["n"])
    t()
`,
	})
	startGuarded(t, node.Options{}).export()
	expectOutput(t, "!dag sync . --python "+python, "create first", "create second", "No module named 'local'")
	expectOutput(t, "!dag sync . --python "+python, "0 changed, 2 unchanged, 1 failed")
	expectOutput(t, `test team/pair.py --folder . --dag first --conf {"n":7} --python `+python, "called back", "imported 7")
}
