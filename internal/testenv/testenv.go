// Package testenv gives tests what they need from outside their package: their tier, the
// built programs and packs, and outside tools. Only tests import it.
//
// Every skip goes through this package, so that each has one of three meanings: the test
// belongs to a slower tier (Part), a tool is not installed (Missing), or the test does not
// apply on this system (NotApplicable). docs/internals/testing.md describes the tiers.
//
// Concurrency: all functions may be called from parallel tests and from several test
// processes. Durability: builds go to bin and installed tools to .real, as with make.
package testenv

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Part takes a test out of make test and assigns it to the named parts of .ci/part.
// The test then runs only when -run selects it, which is what make test-PART does.
//
// The call must be the first statement of the test, with literal names: the command in
// internal/testenv/run finds a part's tests by reading the source.
func Part(t *testing.T, parts ...string) {
	t.Helper()
	if flag.Lookup("test.run").Value.String() == "" {
		t.Skipf("runs in make test-%s, or when -run selects it", strings.Join(parts, " and make test-"))
	}
}

// QuickPart is Part for a test that also runs at the quick size of its parts, as in .ci/run and make test-changed.
func QuickPart(t *testing.T, parts ...string) {
	t.Helper()
	Part(t, parts...)
}

// Missing ends a test that needs a tool or server which is not there. The test is skipped,
// or fails if WEIR_NO_SKIP is set. The message should say how to get what is missing.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("WEIR_NO_SKIP") != "" {
		t.Fatalf(format+" (WEIR_NO_SKIP is set)", args...)
	}
	t.Skipf(format, args...)
}

// NotApplicable skips a test for a reason that installing something cannot cure, such as
// a kernel without the tested feature. WEIR_NO_SKIP does not make it fail.
func NotApplicable(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Skipf(format, args...)
}

// Server returns a variable that deploy/real/SCRIPT.sh sets for its running server.
func Server(t testing.TB, script, variable string) string {
	t.Helper()
	value := os.Getenv(variable)
	if value == "" {
		Missing(t, `%s is not set: run deploy/real/%s.sh start; eval "$(deploy/real/%[2]s.sh env)"`, variable, script)
	}
	return value
}

// Program returns the path of a program on the PATH.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, "%s is not on the PATH: install it", name)
	}
	return path
}

// Python returns an interpreter that has delta-rs, DuckDB and PyArrow. The first call
// installs them, unless WEIR_PYTHON names an interpreter.
func Python(t testing.TB) string {
	t.Helper()
	path, err := python()
	if err != nil {
		Missing(t, "delta-rs, DuckDB and PyArrow cannot be installed: %v", err)
	}
	return path
}

var python = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("WEIR_PYTHON"); path != "" {
		return path, nil
	}
	return inRoot("deploy/real/py.sh")
})

// RetailData returns the path of the UCI data set "Online Retail" as a compressed CSV file. It is optional, because it
// is not part of the repository.
func RetailData(t testing.TB) string {
	t.Helper()
	file := os.Getenv("WEIR_RETAIL_DATA")
	if file == "" {
		NotApplicable(t, "WEIR_RETAIL_DATA does not name the file online_retail.csv.gz")
	}
	return file
}

// DeltaData returns the folder of the public Delta Lake conformance tables. They are
// optional, because they are not part of the repository.
func DeltaData(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("WEIR_DELTA_DATA")
	if dir == "" {
		NotApplicable(t, "WEIR_DELTA_DATA does not name a folder with the Delta Lake conformance tables")
	}
	return dir
}

// Root returns the top folder of the repository.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := root()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// The runner raises GOGC for test binaries, whose runtime has read it by now. The programs that they start must tune
// their garbage collector as they do for users.
var _ = os.Unsetenv("GOGC")

// The folder is looked up at start, because tests change their working folder.
var startDir, startErr = os.Getwd()

func root() (string, error) {
	for dir := startDir; startErr == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("testenv: no folder above %q has a go.mod", startDir)
}

// inRoot runs a command in the top folder and returns its standard output.
func inRoot(name string, args ...string) (string, error) {
	dir, err := root()
	if err != nil {
		return "", err
	}
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, out, stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}
