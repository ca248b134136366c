package sdk

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/schedule/dagfile"
)

// eachAirflow runs a test with an interpreter for each supported version.
func eachAirflow(t *testing.T, test func(t *testing.T, python string)) {
	for _, v := range [][2]string{{"airflow", "WEIR_AIRFLOW"}, {"airflow-3.2", "WEIR_AIRFLOW_OLDER"}} {
		t.Run(v[0], func(t *testing.T) {
			python := os.Getenv(v[1])
			if python == "" {
				testenv.Missing(t, "%s names no Python with Airflow: deploy/real/py.sh %s prints one", v[1], v[0])
			}
			test(t, python)
		})
	}
}

// writeFolder returns a new folder with texts by name.
func writeFolder(t *testing.T, files map[string]string) string {
	t.Helper()
	folder := t.TempDir()
	for name, text := range files {
		file := filepath.Join(folder, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func parse(t *testing.T, opts Options, files ...string) []dagfile.File {
	t.Helper()
	parsed, err := Parse(t.Context(), opts, files)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// runScript runs a script of testdata, whose first argument is a file to write, and returns that file's content.
func runScript(t *testing.T, python, script string, args ...string) []byte {
	t.Helper()
	home := t.TempDir()
	out := filepath.Join(home, "out")
	cmd := exec.CommandContext(t.Context(), python, append([]string{filepath.Join("testdata", script), out}, args...)...)
	cmd.Env = append(os.Environ(), "AIRFLOW_HOME="+home, "AIRFLOW__LOGGING__LOGGING_LEVEL=ERROR", "PYTHONHASHSEED=0")
	if log, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, log)
	}
	text, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestSupported(t *testing.T) {
	for version, want := range map[string]bool{"3.2.0": true, "3.3.2": true, "3.3.0rc1": true, "3.1.8": false, "3.20.0": false, "2.10.5": false} {
		if err := Supported(version); (err == nil) != want || err != nil && !strings.Contains(err.Error(), version) {
			t.Errorf("%s: %v", version, err)
		}
	}
}

// The version comes from the package's metadata, and Python refuses it with the same words as Go.
func TestUnsupportedAirflow(t *testing.T) {
	python := testenv.Program(t, "python3")
	t.Setenv("PYTHONPATH", writeFolder(t, map[string]string{
		"apache_airflow_core-3.0.6.dist-info/METADATA": "Name: apache-airflow-core\nVersion: 3.0.6\n",
		"airflow.py": "raise SystemExit('imported')",
	}))
	version, err := Installed(t.Context(), python)
	if version != "3.0.6" || err != nil {
		t.Fatalf("found %q, %v", version, err)
	}
	_, err = Parse(t.Context(), Options{Python: python, Folder: t.TempDir()}, []string{"a.py"})
	if err == nil || !strings.HasSuffix(err.Error(), Supported(version).Error()) {
		t.Errorf("Parse: %v", err)
	}
}

func TestBadOptions(t *testing.T) {
	opts := Options{Python: "no-such-python", Folder: t.TempDir()}
	for file, want := range map[string]string{"a.py": "no-such-python", "../a.py": "outside the DAG folder"} {
		if _, err := Parse(t.Context(), opts, []string{file}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", file, err)
		}
	}
}
