package sdk

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/dagfile"
)

// Options say how files are parsed.
type Options struct {
	Python   string // the interpreter that has Airflow; python3
	Folder   string // of DAGs; it contains the files and the modules that they import
	Airflow2 bool   // dates and defaults have the meaning of Airflow 2
	Secrets  string // a folder with files named AIRFLOW_VAR_* and AIRFLOW_CONN_*; optional
}

// ErrBroken reports that the installed Airflow fails before it has read any file.
var ErrBroken = errors.New("could not load Airflow")

// A request is the standard input of weir_airflow.parse.
type request struct {
	Folder   string   `json:"folder"`
	Home     string   `json:"home"`
	Secrets  string   `json:"secrets"`
	Airflow2 bool     `json:"airflow2"`
	Files    []string `json:"files"` // relative to Folder
}

// A report is what weir_airflow.parse prints for each file.
type report struct {
	DAGs  json.RawMessage `json:"dags"`
	Notes []string        `json:"notes"`
	Error string          `json:"error"`

	Warnings []string `json:"warnings"`
}

// Parse returns a result for each of files, which are absolute or relative to the folder. Each is executed in a
// process of its own, so one that crashes or hangs does not affect the others. An error means that Airflow itself
// could not be used.
func Parse(ctx context.Context, opts Options, files []string) ([]dagfile.File, error) {
	if len(files) == 0 {
		return nil, nil
	}
	req, err := newRequest(opts, files)
	if err != nil {
		return nil, err
	}
	out, err := runParser(ctx, opts.Python, req)
	if err != nil {
		return nil, err
	}
	parsed, decoder := make([]dagfile.File, len(files)), json.NewDecoder(bytes.NewReader(out))
	for i, name := range req.Files {
		var r report
		if err := decoder.Decode(&r); err != nil {
			return nil, fmt.Errorf("the parser gave no report for %s: %w", name, err)
		}
		parsed[i] = dagfile.File{Path: files[i], Notes: r.Notes, Warnings: r.Warnings}
		parsed[i].DAGs, parsed[i].Err = r.checked(opts, filepath.ToSlash(name))
	}
	return parsed, nil
}

func newRequest(opts Options, files []string) (req request, err error) {
	req.Airflow2 = opts.Airflow2
	req.Folder, err = filepath.Abs(opts.Folder)
	if err == nil && opts.Secrets != "" {
		req.Secrets, err = filepath.Abs(opts.Secrets)
	}
	if err != nil {
		return req, err
	}
	for _, file := range files {
		name := filepath.Clean(file)
		if filepath.IsAbs(name) {
			name, err = filepath.Rel(req.Folder, name)
		}
		if err != nil || !filepath.IsLocal(name) {
			return req, fmt.Errorf("%s is outside the DAG folder %s", file, req.Folder)
		}
		req.Files = append(req.Files, name)
	}
	return req, nil
}

// runParser runs weir_airflow.parse with a temporary Airflow home, and returns its reports.
func runParser(ctx context.Context, python string, req request) ([]byte, error) {
	python, err := findPython(python)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "weir-airflow-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := Unpack(dir); err != nil {
		return nil, err
	}
	req.Home = filepath.Join(dir, "home")
	input, err := json.Marshal(req)
	if err != nil {
		return nil, err
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, python, "-c", "import os, sys; sys.path = [os.getcwd(), *filter(None, sys.path)]; from weir_airflow.parse.main import main; main()")
	cmd.Dir, cmd.Stdin, cmd.Stderr = dir, bytes.NewReader(input), &stderr
	// Files that iterate over sets must give the same DAG each time, or every sync would make a new version.
	cmd.Env = append(os.Environ(), "PYTHONHASHSEED=0")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // the parser then kills its child
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.Output()
	if ctx.Err() != nil {
		return nil, fmt.Errorf("parsing was interrupted: %w", ctx.Err())
	}
	printed := bytes.TrimSpace(stderr.Bytes())
	if cmd.ProcessState.ExitCode() > 0 && len(out) == 0 {
		return nil, fmt.Errorf("%s %w: %s", python, ErrBroken, printed[bytes.LastIndexByte(printed, '\n')+1:])
	}
	if err != nil {
		return nil, fmt.Errorf("%s could not parse the files: %w: %s", python, err, printed)
	}
	return out, nil
}

// checked returns the DAGs of the report of a file, if the scheduler accepts them all.
func (r *report) checked(opts Options, file string) (dags []schedule.DAG, err error) {
	if r.Error != "" {
		return nil, errors.New(r.Error)
	}
	decoder := json.NewDecoder(bytes.NewReader(r.DAGs))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&dags); err != nil {
		return nil, fmt.Errorf("%s: a setting has the wrong type or is too large: %w", file, err)
	}
	for i := range dags {
		d := &dags[i]
		d.SDK.Python, d.SDK.File, d.SDK.Airflow2 = cmp.Or(opts.Python, defaultPython), file, opts.Airflow2
		_, err := d.Schedule.Times()
		if err == nil {
			err = d.Check()
		}
		if err != nil {
			return nil, fmt.Errorf("%s: DAG %s: %w", file, d.Name, err)
		}
	}
	return dags, nil
}
