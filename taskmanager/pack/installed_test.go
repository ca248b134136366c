package pack

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// release publishes this tree as a version of its module in a folder that the go command
// takes for a proxy, and returns the version. What the go command keeps of it goes with t.
func release(t *testing.T) (version string) {
	t.Helper()
	// The version is part of the build cache's keys, so the same tree gets the same version.
	files, sum := treeFiles(t)
	version = fmt.Sprint("v0.99.", sum)
	proxy := t.TempDir()
	dir := filepath.Join(proxy, filepath.FromSlash(weirModule), "@v")
	info, err := json.Marshal(map[string]any{"Version": version, "Time": time.Now().UTC()})
	mod, merr := os.ReadFile(filepath.Join(tree(t), "go.mod"))
	if err := errors.Join(err, merr, os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, version+".info"), info, 0o644),
		os.WriteFile(filepath.Join(dir, version+".mod"), mod, 0o644), os.WriteFile(filepath.Join(dir, "list"), []byte(version+"\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	zipTree(t, filepath.Join(dir, version+".zip"), weirModule+"@"+version+"/", files)
	env := func(name string) string {
		out, err := exec.Command("go", "env", name).Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(out))
	}
	cache := env("GOMODCACHE")
	t.Cleanup(func() {
		kept, err := filepath.Glob(filepath.Join(cache, "cache", "download", filepath.FromSlash(weirModule), "@v", version+".*"))
		if err != nil {
			t.Error(err)
		}
		for _, path := range append(kept, filepath.Join(cache, filepath.FromSlash(weirModule)+"@"+version)) {
			if out, err := exec.Command("chmod", "-R", "u+w", path).CombinedOutput(); err != nil {
				t.Errorf("%s", out)
			}
			if err := os.RemoveAll(path); err != nil {
				t.Error(err)
			}
		}
	})
	t.Setenv("GOPROXY", "file://"+proxy+","+env("GOPROXY"))
	t.Setenv("GONOSUMDB", weirModule)
	return version
}

// treeFiles returns what git would commit of this tree, and a checksum of that.
func treeFiles(t *testing.T) (files map[string][]byte, sum uint32) {
	t.Helper()
	list := exec.Command("git", "ls-files", "-co", "--exclude-standard", "-z")
	list.Dir = tree(t)
	names, err := list.Output()
	if err != nil {
		testenv.Missing(t, "this tree is no checkout: %v", err)
	}
	files, h := map[string][]byte{}, fnv.New32a()
	for _, name := range strings.Split(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		b, err := os.ReadFile(filepath.Join(tree(t), filepath.FromSlash(name)))
		if errors.Is(err, os.ErrNotExist) {
			continue // deleted, not committed
		} else if err != nil {
			t.Fatal(err)
		}
		files[name] = b
		fmt.Fprintf(h, "%s %d %s", name, len(b), b)
	}
	return files, h.Sum32()
}

func zipTree(t *testing.T, path, prefix string, files map[string][]byte) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	z := zip.NewWriter(f)
	for name, b := range files {
		w, err := z.Create(prefix + name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(z.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// ownEnvironment has the GOFLAGS that this test was built with. Tests change theirs.
var ownEnvironment = os.Environ()

// followTutorial runs the walkthrough of docs/tutorial.md with an installed weir.
func followTutorial(t *testing.T, program string) {
	t.Helper()
	const walkthrough = "TestWalkthroughs/docs/tutorial.md"
	cmd := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-v", "-run", walkthrough, "./test/manual")
	cmd.Dir, cmd.Env = tree(t), slices.Concat(ownEnvironment, []string{"WEIR_MANUAL_PROGRAM=" + program})
	if out := rig.Run(t, cmd); !strings.Contains(out, "--- PASS: "+walkthrough) {
		t.Errorf("the tutorial did not run:\n%s", out)
	}
}

// The tutorial and the guide to Go jobs work by copy and paste with a weir that go install got from a module proxy.
// That weir says its version, finds weir-sql, builds the job of a module that requires it and runs it.
func TestFirstScreen(t *testing.T) {
	testenv.Part(t, "releases")
	t.Setenv("GOFLAGS", "") // as most people have it
	version := release(t)
	w := weirIn(t, "", t.TempDir())
	w.Program = filepath.Join(w.Dir, "bin", "weir")
	t.Setenv("GOBIN", filepath.Dir(w.Program))
	t.Setenv("PATH", anyPorts(t, w.Program)+string(os.PathListSeparator)+os.Getenv("PATH"))
	screen := shellBlocks(t, "docs/reference/go-api.md")
	for i := range screen { // the manual takes the module from a clone, but this weir comes from the test's proxy
		screen[i] = strings.ReplaceAll(screen[i], "go mod edit -replace "+weirModule+`="$WEIR_SOURCE" && go mod tidy`,
			"go get "+weirModule+"@latest")
	}
	shell := func(dir, script string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
		cmd.Dir = filepath.Join(w.Dir, dir)
		return cmd
	}

	rig.Run(t, shell("", "go install "+weirModule+"/cmd/weir@latest "+weirModule+"/cmd/weir-sql@latest"))
	if out := w.Weir("sql", "--lake", t.TempDir(), "select 6 * 7"); !strings.Contains(out, "42") {
		t.Errorf("weir sql printed %q, want 42", out)
	}
	followTutorial(t, w.Program)

	dev := rig.Start(t, rig.InGroup(shell("", screen[0])))
	defer dev.Stop(syscall.SIGTERM)
	dev.Within(buildTime, "weir dev", func() bool { return strings.Contains(dev.Output(), "REST http") })
	where := dev.Find(`http://(\S+)\s+kafka (\S+)`)
	t.Setenv("TEST_REST", where[1])
	t.Setenv("TEST_KAFKA", where[2])
	if out, _, err := w.run("version"); err != nil || !strings.HasPrefix(out, "weir "+version+" ") {
		t.Errorf("weir version says %q, %v", out, err)
	}

	most, show, _ := strings.Cut(screen[1], "weir table show")
	rig.Run(t, shell("", most))
	dev.Eventually("a row in the table", func() bool {
		out, err := rig.Output(shell("shop", "weir table show"+show))
		return err == nil && strings.Contains(out, "ann")
	})
	w.static(testdata(t, "first"), version)
}

// static makes a static pack of a job with an installed weir, which needs all of weir's
// source, and runs it.
func (w *weirCLI) static(job, version string) {
	w.Helper()
	get := exec.CommandContext(w.Context(), "go", "get", weirModule+"@"+version)
	get.Dir = job
	rig.Run(w, get)
	w.Weir("build", job, "--static")
	w.Weir("dev", "--dir", "data", "--listen", "", "--kafka", "127.0.0.1:9", "--until-done", "first.wj")
	if rows := w.lines("words"); len(rows) != 3 {
		w.Errorf("rows %q, want 3", rows)
	}
}

// anyPorts returns a folder with a weir that calls bin, but lets it take free ports, and
// speaks to those of TEST_REST and TEST_KAFKA: the ones by default may be taken here.
func anyPorts(t *testing.T, bin string) string {
	t.Helper()
	dir := t.TempDir()
	script := "#!/bin/sh\ncase $1 in\ndev) set -- \"$@\" --listen 127.0.0.1:0 --broker-listen 127.0.0.1:0;;\n" +
		"run) set -- \"$@\" --job-manager $TEST_REST;;\ntopic) set -- \"$@\" --kafka $TEST_KAFKA;;\nesac\nexec " + bin + " \"$@\"\n"
	if err := os.WriteFile(filepath.Join(dir, "weir"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// shellBlocks returns the shell scripts of a page.
func shellBlocks(t *testing.T, page string) (scripts []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(tree(t), page))
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range strings.Split(string(text), "```sh\n")[1:] {
		script, _, _ := strings.Cut(part, "```")
		scripts = append(scripts, script)
	}
	return scripts
}
