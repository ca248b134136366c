package sdk

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/schedule/dagfile"
)

// An example is a file of testdata/files.txt with what Parse must say about it.
type example struct {
	name, text string
	wants      []string // a kind, a space, and a text
}

func readExamples(t *testing.T) (examples []example) {
	text, err := os.ReadFile("testdata/files.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, section := range strings.Split(string(text), "\n== ")[1:] {
		parts := strings.Split(strings.TrimSpace(section), "\n-- ")
		name, text, _ := strings.Cut(parts[0], "\n")
		examples = append(examples, example{name, text, parts[1:]})
	}
	return examples
}

func (e example) check(t *testing.T, f dagfile.File) {
	dags, err := json.Marshal(f.DAGs)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{"dags": string(dags), "note": strings.Join(f.Notes, "\n"), "error": fmt.Sprint(f.Err)}
	expected := map[string]bool{}
	for _, want := range e.wants {
		kind, text, _ := strings.Cut(want, " ")
		expected[kind] = true
		if !strings.Contains(got[kind], text) {
			t.Errorf("%s: want %s\ngot %s", e.name, want, got[kind])
		}
	}
	if f.Err != nil && (!expected["error"] || f.DAGs != nil) || f.Notes != nil && !expected["note"] {
		t.Errorf("%s: unexpected: %v, %q", e.name, f.Err, f.Notes)
	}
}

func TestFiles(t *testing.T) {
	testenv.Part(t, "airflow")
	examples, texts := readExamples(t), map[string]string{}
	for _, e := range examples {
		texts[e.name] = e.text
	}
	folder, home := writeFolder(t, texts), t.TempDir()
	secrets := writeFolder(t, map[string]string{"AIRFLOW_VAR_REGION": "eu\n", "AIRFLOW_CONN_SHOP": "postgres://me:hunter22@db/shop"})
	t.Setenv("HOME", home)
	t.Setenv("AIRFLOW_VAR_REGION", "hidden_by_the_secret")
	t.Setenv("AIRFLOW_VAR_STAGE", "test")
	t.Setenv("AIRFLOW__CORE__MAX_ACTIVE_RUNS_PER_DAG", "7")
	eachAirflow(t, func(t *testing.T, python string) {
		for _, airflow2 := range []bool{false, true} {
			var chosen []example
			var names []string
			for _, e := range examples {
				if strings.HasPrefix(e.name, "airflow2/") == airflow2 {
					chosen, names = append(chosen, e), append(names, e.name)
				}
			}
			for i, f := range parse(t, Options{Python: python, Folder: folder, Secrets: secrets, Airflow2: airflow2}, names...) {
				chosen[i].check(t, f)
			}
		}
	})
	for _, dir := range []string{folder, home} {
		err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && texts[name] == "" {
				t.Errorf("%s was written to %s", name, dir)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}

func TestHangingFile(t *testing.T) {
	testenv.Part(t, "airflow")
	t.Setenv("AIRFLOW__DAG_PROCESSOR__DAG_FILE_PROCESSOR_TIMEOUT", "5")
	folder := writeFolder(t, map[string]string{"hangs.py": "import time\ntime.sleep(600)", "next.py": "1 / 0"})
	eachAirflow(t, func(t *testing.T, python string) {
		files := parse(t, Options{Python: python, Folder: folder}, "hangs.py", "next.py")
		example{wants: []string{"error hangs.py: parsing took more than 5 s"}}.check(t, files[0])
		example{wants: []string{"error next.py:1: ZeroDivisionError"}}.check(t, files[1])
	})
}

// Installing Airflow does not break the files that the stand-in package accepts.
func TestFilesOfTheStandIn(t *testing.T) {
	testenv.Part(t, "airflow")
	eachAirflow(t, func(t *testing.T, python string) {
		for folder, files := range map[string][]string{"dags": {"groups.py", "more.py", "nightly.py", "taskflow.py"}, "behaviour": {"core.py"}} {
			for _, f := range parse(t, Options{Python: python, Folder: "../testdata/" + folder}, files...) {
				if len(f.DAGs) == 0 {
					t.Errorf("%s: %v", f.Path, f.Err)
				}
			}
		}
	})
}

// A new version of Airflow cannot bring an argument of which the manual does not say what Weir does with it.
func TestEveryArgumentIsDocumented(t *testing.T) {
	testenv.Part(t, "airflow")
	page, err := os.ReadFile("../../../docs/reference/airflow.md")
	if err != nil {
		t.Fatal(err)
	}
	folder := writeFolder(t, map[string]string{"names.py": `from inspect import signature
from airflow.sdk import DAG, BaseOperator
with DAG("d"):
    for name in {*signature(DAG.__init__).parameters, *signature(BaseOperator.__init__).parameters} - {"self", "kwargs"}:
        BaseOperator(task_id=name)
`})
	eachAirflow(t, func(t *testing.T, python string) {
		f := parse(t, Options{Python: python, Folder: folder}, "names.py")[0]
		if f.Err != nil || len(f.DAGs[0].Tasks) < 70 {
			t.Fatalf("%+v", f)
		}
		for _, argument := range f.DAGs[0].Tasks {
			if !strings.Contains(string(page), "`"+argument.Name+"`") {
				t.Errorf("%s is not documented", argument.Name)
			}
		}
	})
}
