package sdk

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/schedule/dagfile"
)

// graphs has the upstream tasks by DAG and task.
type graphs map[string]map[string][]string

func graphsOf(f dagfile.File) graphs {
	all := graphs{}
	for _, d := range f.DAGs {
		all[d.Name] = map[string][]string{}
		for _, task := range d.Tasks {
			all[d.Name][task.Name] = append([]string{}, task.After...)
		}
	}
	return all
}

// A tally counts files: all, those that Airflow loads, those of them that Weir accepts, and those that only Weir does.
type tally struct{ files, loaded, accepted, onlyWeir int }

// compare parses files with Weir and with a plain DagBag. Weir may refuse a file, but must not change a graph.
func (n *tally) compare(t *testing.T, python, folder string, files []string) {
	theirs := map[string]graphs{}
	for line := range bytes.Lines(runScript(t, python, "dagbag.py", append([]string{folder}, files...)...)) {
		if err := json.Unmarshal(line, &theirs); err != nil {
			t.Fatal(err)
		}
	}
	n.files, n.loaded = n.files+len(files), n.loaded+len(theirs)
	for _, f := range parse(t, Options{Python: python, Folder: folder}, files...) {
		name := filepath.Join(filepath.Base(folder), f.Path)
		switch want, loads := theirs[f.Path]; {
		case !loads && len(f.DAGs) > 0:
			n.onlyWeir++
		case !loads && f.Err != nil:
			t.Logf("neither loads %s: %.300q", name, f.Err)
		case !loads:
		case len(f.DAGs) == 0:
			t.Logf("refused %s: %.300v %q", name, f.Err, f.Notes)
		case !reflect.DeepEqual(graphsOf(f), want):
			t.Errorf("%s:\n got %v\nwant %v", name, graphsOf(f), want)
		default:
			n.accepted++
		}
	}
}

func (n *tally) check(t *testing.T, leastFiles int) {
	t.Logf("Airflow loads %d of %d files; Weir accepts %d of those, and %d more", n.loaded, n.files, n.accepted, n.onlyWeir)
	if n.files < leastFiles || n.loaded < leastFiles/2 || n.accepted*100 < n.loaded*95 {
		t.Errorf("want at least %d files, and 95 %% of those that Airflow loads", leastFiles)
	}
}

// The examples of Airflow's core and of its standard provider have the same tasks and edges in Weir.
func TestAirflowExamples(t *testing.T) {
	testenv.Part(t, "airflow")
	eachAirflow(t, func(t *testing.T, python string) {
		packages, err := exec.Command(python, "-c", "import sysconfig; print(sysconfig.get_path('purelib'))").Output()
		if err != nil {
			t.Fatal(err)
		}
		var n tally
		for _, examples := range []string{"example_dags", "providers/standard/example_dags"} {
			folder := filepath.Join(strings.TrimSpace(string(packages)), "airflow", examples)
			files, err := fs.Glob(os.DirFS(folder), "[a-z]*.py")
			if err != nil {
				t.Fatal(err)
			}
			n.compare(t, python, folder, files)
		}
		n.check(t, 60)
	})
}

// WEIR_AIRFLOW_CORPUS names a folder with public repositories and files.json, which lists DAG files by DAG folder.
// The test executes those files with WEIR_AIRFLOW, so run it in a sandbox without a network.
func TestPublicDAGs(t *testing.T) {
	testenv.Part(t, "airflow")
	corpus := os.Getenv("WEIR_AIRFLOW_CORPUS")
	if corpus == "" {
		testenv.NotApplicable(t, "WEIR_AIRFLOW_CORPUS is not set: other people's DAGs are not part of this repository")
	}
	var files map[string][]string
	list, err := os.ReadFile(filepath.Join(corpus, "files.json"))
	if err == nil {
		err = json.Unmarshal(list, &files)
	}
	if err != nil {
		t.Fatal(err)
	}
	var n tally
	for _, folder := range slices.Sorted(maps.Keys(files)) {
		n.compare(t, os.Getenv("WEIR_AIRFLOW"), filepath.Join(corpus, folder), files[folder])
	}
	n.check(t, 150)
}
