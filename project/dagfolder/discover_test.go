package dagfolder

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/schedule/bundle"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// listWithAirflow prints a line for each folder with the files that Airflow would import.
const listWithAirflow = `
import os, sys
from airflow.utils.file import list_py_file_paths
for syntax, folder in zip(sys.argv[1::2], sys.argv[2::2]):
    os.environ["AIRFLOW__CORE__DAG_IGNORE_FILE_SYNTAX"] = syntax
    print(folder, *sorted(os.path.relpath(p, folder) for p in list_py_file_paths(folder, safe_mode=True)))
`

func randomFolder(t *testing.T, seed uint64, regexps bool) string {
	dir, random := t.TempDir(), rand.New(rand.NewPCG(seed, 0))
	pick := func(of ...string) string { return of[random.IntN(len(of))] }
	for _, sub := range []string{"", "a", "a/a", "a/b", "b", "b/a/b"} {
		must(t, os.MkdirAll(filepath.Join(dir, sub), 0o755))
		for _, name := range []string{"x.py", "test_y.py", "z.txt"} {
			must(t, os.WriteFile(filepath.Join(dir, sub, name), []byte(pick("Airflow DAG", "airflow dag", "airflow Asset", "airflow", "dag")), 0o644))
		}
	}
	for _, sub := range []string{"", "a"} {
		var text string
		for range 2 {
			pattern := pick("", "", "!") + pick("", "", "/", "a/", "**/", "*/") + pick("a", "b/", "x.py", "test_*", "[!x]*.py", "b/*", "a/**")
			if regexps {
				pattern = pick("", "^", "a/", ".*/") + pick("b", "b/", `x\.py`, "test_.*", "a$")
			}
			text += pattern + pick("\n", "\r\n", "  # why\n")
		}
		must(t, os.WriteFile(filepath.Join(dir, sub, airflowIgnoreFile), []byte(text), 0o644))
	}
	return dir
}

func TestDiscoveryAgreesWithAirflow(t *testing.T) {
	testenv.Part(t, "airflow")
	python := os.Getenv("WEIR_AIRFLOW")
	if python == "" {
		testenv.Missing(t, "WEIR_AIRFLOW names no python with Airflow: deploy/real/py.sh airflow prints one")
	}
	t.Setenv("AIRFLOW_HOME", t.TempDir())
	args, found := []string{"-c", listWithAirflow}, map[uint64]string{}
	for seed := range uint64(300) {
		syntax := []string{"glob", "glob", "regexp"}[seed%3]
		listing, err := bundle.List(randomFolder(t, seed, syntax == "regexp"), bundle.Options{})
		must(t, err)
		candidates, err := new(Folder).discover(listing, syntax == "regexp")
		must(t, err)
		args, found[seed] = append(args, syntax, listing.Dir), listing.Dir
		for _, f := range candidates {
			found[seed] += " " + f.Path
		}
	}
	out, err := exec.CommandContext(t.Context(), python, args...).Output()
	must(t, err)
	for seed, got := range found {
		dir, _, _ := strings.Cut(got, " ")
		if !strings.Contains(string(out), got+"\n") {
			_, want, _ := strings.Cut(string(out), dir)
			want, _, _ = strings.Cut(want, "\n")
			top, topErr := bundle.ReadIgnoreFile(dir, airflowIgnoreFile)
			sub, subErr := bundle.ReadIgnoreFile(filepath.Join(dir, "a"), airflowIgnoreFile)
			must(t, errors.Join(topErr, subErr))
			t.Errorf("seed %d: %q, %q\nWeir:   %s\nAirflow:%s", seed, top, sub, got[len(dir):], want)
		}
	}
}

func TestPackagedDAGsAreRefused(t *testing.T) {
	for text, refused := range map[string]bool{"from airflow import DAG": true, "import pyspark": false} {
		var archive bytes.Buffer
		z := zip.NewWriter(&archive)
		w, err := z.Create("a.py")
		must(t, err)
		_, err = io.WriteString(w, text)
		must(t, errors.Join(err, z.Close()))
		if err := refusePackagedDAGs(archive.Bytes()); (err != nil) != refused {
			t.Errorf("%s: %v", text, err)
		}
	}
}
