package testenv

import (
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
)

// Weir returns the path of the weir that make build produces. weir-sql lies beside it.
// All tests share these files and must not change them.
//
// With WEIR_RACE set, the programs and packs are built with the race detector.
func Weir(t testing.TB) string {
	t.Helper()
	built(t, "weir-sql")
	return built(t, "weir")
}

// WeirSQL returns weir-sql, for a test that does not need weir.
func WeirSQL(t testing.TB) string {
	t.Helper()
	return built(t, "weir-sql")
}

// Pack returns the path of a pack that the Makefile has a rule for, built for Weir.
func Pack(t testing.TB, name string) string {
	t.Helper()
	return built(t, name+".wj")
}

var builds sync.Map // file name -> func() error

// built asks make for a file, once per process. make does nothing if the file is up to
// date, so a run of all tests builds each file once.
func built(t testing.TB, name string) string {
	t.Helper()
	bin, flags := "bin", ""
	if os.Getenv("WEIR_RACE") != "" {
		bin, flags = "bin/race", "-race"
	}
	dir := filepath.Join(Root(t), bin)
	build, _ := builds.LoadOrStore(name, sync.OnceValue(func() error {
		return locked(dir, func() error {
			_, err := inRoot("make", "-s", "BIN="+bin, "BUILDFLAGS="+flags, bin+"/"+name)
			return err
		})
	}))
	if err := build.(func() error)(); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, name)
}

// locked runs f while no other test process builds in dir.
func locked(dir string, f func() error) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	return f()
}

// OlderWeir returns the source tree of an earlier commit and the weir built from it. Both
// are kept in bin, so each commit is built once.
func OlderWeir(t testing.TB, commit string) (tree, weir string) {
	t.Helper()
	return OlderTree(t, commit), OlderProgram(t, commit, "weir")
}

// OlderTree returns a folder with the files of a commit.
func OlderTree(t testing.TB, commit string) string {
	t.Helper()
	hash, err := inRoot("git", "rev-parse", "--verify", "--short=12", commit+"^{commit}")
	if err != nil {
		Missing(t, "this checkout does not have commit %s: run git fetch --unshallow", commit)
	}
	tree := filepath.Join(Root(t), "bin", "older", hash)
	inOlder(t, tree, `[ -d "$1/bin" ] || { git archive "$2" | tar x -C "$1" && mkdir "$1/bin"; }`, hash)
	return tree
}

var olderPrograms sync.Map // the paths of those that this process has built

// OlderProgram returns weir or weir-sql as a commit builds it.
func OlderProgram(t testing.TB, commit, name string) string {
	t.Helper()
	tree := OlderTree(t, commit)
	program := filepath.Join(tree, "bin", name)
	if _, done := olderPrograms.Load(program); !done { // go build takes seconds even if it has nothing to do
		const build = `CGO_ENABLED=1 go build -C "$1" -trimpath -buildvcs=false -ldflags=-w -o "bin/$2" "./cmd/$2"`
		inOlder(t, tree, build, name)
		olderPrograms.Store(program, true)
	}
	return program
}

// inOlder runs a script with the folder of a commit as $1, while no other test changes that folder.
func inOlder(t testing.TB, tree, script, arg string) {
	t.Helper()
	err := locked(tree, func() error {
		_, err := inRoot("bash", "-o", "pipefail", "-c", script, "bash", tree, arg)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
