package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// weir runs the whole command line in this process.
func weir(t *testing.T, args ...string) (out, said string, err error) {
	t.Helper()
	cmd := root()
	var o, e bytes.Buffer
	cmd.SetOut(&o)
	cmd.SetErr(&e)
	cmd.SetArgs(args)
	err = cmd.ExecuteContext(t.Context())
	return o.String(), e.String(), err
}

// expectOutput runs a command, which must fail if it begins with !, and returns all that it printed.
func expectOutput(t *testing.T, command string, parts ...string) string {
	t.Helper()
	args, fails := strings.CutPrefix(command, "!")
	out, said, err := weir(t, strings.Fields(args)...)
	got := fmt.Sprintln(out, said, err)
	if (err != nil) != fails {
		t.Fatalf("weir %s:\n%s", command, got)
	}
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), part) {
			t.Fatalf("weir %s does not say %q:\n%s", command, part, got)
		}
	}
	return got
}

// expectLines runs command lines, each with a part of what it prints. One that begins with ! must fail.
func expectLines(t *testing.T, lines [][2]string) {
	t.Helper()
	for _, l := range lines {
		line, fails := strings.CutPrefix(l[0], "!")
		out, said, err := weir(t, strings.Fields(line)...)
		if strings.Contains(line, "-o json") && !json.Valid([]byte(out)) {
			t.Errorf("weir %s printed no JSON: %s", line, out)
		}
		if out += said; err != nil {
			out += err.Error()
		}
		if fails != (err != nil) || !strings.Contains(out, l[1]) {
			t.Errorf("weir %s: error %v, want %q in:\n%s", line, err, l[1], out)
		}
	}
}

// inFolder makes a new folder with some files the working folder.
func inFolder(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
}

// fakeSQL puts a shell script on the PATH as weir-sql.
func fakeSQL(t *testing.T, script string) {
	bin := t.TempDir()
	rig.Check(t, os.WriteFile(filepath.Join(bin, "weir-sql"), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
}

// printArguments is a script that prints each argument on a line.
const printArguments = `for a; do echo "$a"; done`

func ask(api http.Handler, method, path, token string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, nil)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	api.ServeHTTP(w, r)
	return w
}

func must[T any](x T, err error) T {
	if err != nil {
		panic(err)
	}
	return x
}

// linesIn returns what the JSON Lines files of a folder hold, in order.
func linesIn(t *testing.T, dir string) (rows []string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })...)
	}
	slices.Sort(rows)
	return rows
}

// runsServers is for a test that runs a command such as weir agent. It keeps the command's memory limit and logger from
// later tests, which would otherwise spend much of their time in the garbage collector.
func runsServers(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "off")
	logger, output := slog.Default(), log.Writer()
	t.Cleanup(func() {
		slog.SetDefault(logger)
		log.SetOutput(output) // the first default logger writes there
	})
}

var pythonExecutable = sync.OnceValues(func() (string, error) {
	return rig.Output(exec.Command("python3", "-c", "import sys; print(sys.executable, end='')"))
})

// needsPython puts the interpreter behind python3 first on the PATH. The wrapper script of a version manager takes
// longer to start than the interpreter, and each task would pay for it.
func needsPython(t *testing.T) {
	t.Helper()
	testenv.Program(t, "python3")
	path, err := pythonExecutable()
	rig.Check(t, err)
	t.Setenv("PATH", filepath.Dir(path)+":"+os.Getenv("PATH"))
}
