// Package sdk parses DAG files with the Airflow 3 package that the user has installed.
//
// The embedded Python package weir_airflow configures Airflow to work without a database, adds the names of
// Airflow 2, and translates each DAG into a schedule.DAG. docs/reference/airflow.md says what is accepted.
//
// Concurrency: functions may be called at the same time. Durability: none.
package sdk

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

//go:embed weir_airflow/*.py weir_airflow/*/*.py
var embedded embed.FS

// defaultPython is used where the user names no interpreter.
const defaultPython = "python3"

// versions are the supported minor versions. weir_airflow/environment.py has the same list.
var versions = []string{"3.2", "3.3"}

// Unpack writes the Python package weir_airflow below dir. Every user can read it, whatever the umask.
func Unpack(dir string) error {
	return fs.WalkDir(embedded, "weir_airflow", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(dir, filepath.FromSlash(name))
		if entry.IsDir() {
			return cmp.Or(os.MkdirAll(target, 0o755), os.Chmod(target, 0o755))
		}
		text, err := embedded.ReadFile(name)
		if err != nil {
			return err
		}
		return cmp.Or(os.WriteFile(target, text, 0o644), os.Chmod(target, 0o644))
	})
}

// printVersion ignores the working directory, whose files could hide modules of the standard library.
const printVersion = `import sys
sys.path = [entry for entry in sys.path if entry]
from importlib import metadata
for name in ("apache-airflow-core", "apache-airflow"):
    try:
        print(metadata.version(name))
        break
    except metadata.PackageNotFoundError:
        pass
`

// Installed returns the version of the Airflow that an interpreter has, or "" if it has none. It does not import
// Airflow.
func Installed(ctx context.Context, python string) (version string, err error) {
	python, err = findPython(python)
	if err != nil {
		return "", err
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, python, "-c", printVersion)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %w: %w: %s", python, ErrBroken, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(bytes.TrimSpace(out)), nil
}

// Supported returns an error that names a version of Airflow if Weir cannot use it.
func Supported(version string) error {
	if slices.ContainsFunc(versions, func(minor string) bool { return strings.HasPrefix(version+".", minor+".") }) {
		return nil
	}
	return fmt.Errorf("Airflow %s is not supported: install apache-airflow %s", version, strings.Join(versions, " or "))
}

// findPython returns a path of the interpreter that is valid in any working directory.
func findPython(python string) (string, error) {
	found, err := exec.LookPath(cmp.Or(python, defaultPython))
	if err != nil {
		return "", fmt.Errorf("Python was not found: install it, or name another interpreter: %w", err)
	}
	return filepath.Abs(found)
}
