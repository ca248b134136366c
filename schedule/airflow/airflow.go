// Package airflow reads Airflow's files and makes DAGs of Weir's of them.
//
// A Reader uses the real Airflow package, through package sdk, if the interpreter has it. Otherwise it uses the
// stand-in: the Python package in the folder python, which answers to the names that files import from Airflow. The
// stand-in is shipped with the DAG and runs each task by the protocol of schedule.Process.
//
// Concurrency: functions may be called at the same time. Durability: none.
package airflow

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/airflow/sdk"
)

//go:embed python/airflow/*.py
var embedded embed.FS

// exitFaults is the exit code with which Python says what Weir does not know in a file.
const exitFaults = 3

// Describe reads the DAGs of a file with the stand-in, with all files that their tasks need. python is what
// reads the file and runs its tasks (python3 if it is empty); older gives dates and defaults the
// meaning they had in Airflow 2.
//
// The error has a line for each thing that Weir does not know, with its place in the file.
func Describe(ctx context.Context, python, file string, older bool) ([]schedule.DAG, error) {
	dags, _, err := describeIn(ctx, python, filepath.Dir(file), file, older)
	return dags, err
}

// describeIn is Describe for a file that may also import the modules of a DAG folder above it. It also returns
// warnings about differences from Airflow, and about calls that will fail in a task.
func describeIn(ctx context.Context, python, folder, file string, older bool) ([]schedule.DAG, []string, error) {
	python = cmp.Or(python, "python3")
	folder, folderErr := filepath.Abs(folder)
	file, err := filepath.Abs(file)
	if err := cmp.Or(err, folderErr); err != nil {
		return nil, nil, err
	}
	dir, err := os.MkdirTemp("", "weir-airflow-")
	if err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(dir)
	own, err := unpack(dir)
	if err == nil {
		err = sdk.Unpack(dir) // for its check of calls, which tasks do not need
	}
	if err != nil {
		return nil, nil, err
	}
	version := "3"
	if older {
		version = "2"
	}
	cmd := exec.CommandContext(ctx, python, "-m", "airflow", "--airflow", version, "describe", "--python", python, file)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "WEIR_DAG_FOLDER="+folder)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err = cmd.Run()
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return nil, nil, fmt.Errorf("%s was not read to its end: %w", file, ctx.Err())
	case errors.Is(err, exec.ErrNotFound):
		return nil, nil, fmt.Errorf("%s is there to be read by Python, and there is no %s: install it, or name another one", filepath.Base(file), python)
	case errors.As(err, &exit) && exit.ExitCode() == exitFaults:
		return nil, nil, errors.New(strings.TrimSpace(stdout.String()))
	case err != nil:
		return nil, nil, fmt.Errorf("%s could not read %s: %w: %s", python, file, err, strings.TrimSpace(stderr.String()))
	}
	var report struct {
		DAGs     []schedule.DAG `json:"dags"`
		Warnings []string       `json:"warnings"`
	}
	decoder := json.NewDecoder(&stdout)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&report); err != nil {
		return nil, nil, fmt.Errorf("%s was read as no DAG: %w", file, err)
	}
	for _, dag := range report.DAGs {
		maps.Copy(dag.Files, own)
	}
	return report.DAGs, report.Warnings, nil
}

// unpack writes the Python package below dir and returns its files by their names there.
func unpack(dir string) (map[string]string, error) {
	entries, err := embedded.ReadDir("python/airflow")
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Join(dir, "airflow"), 0o700); err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, e := range entries {
		text, err := embedded.ReadFile("python/airflow/" + e.Name())
		if err != nil {
			return nil, err
		}
		name := "airflow/" + e.Name()
		files[name] = string(text)
		if err := os.WriteFile(filepath.Join(dir, filepath.FromSlash(name)), text, 0o600); err != nil {
			return nil, err
		}
	}
	return files, nil
}
