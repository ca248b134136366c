package pack

import (
	"archive/zip"
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// release publishes this tree as a version of its module in a folder that the go command
// takes for a proxy, and returns the version. What the go command keeps of it goes with t.
func release(t *testing.T) (version string) {
	t.Helper()
	now := time.Now().UTC()
	version = "v0.99." + now.Format("20060102150405")
	proxy := t.TempDir()
	dir := filepath.Join(proxy, filepath.FromSlash(weirModule), "@v")
	info, err := json.Marshal(map[string]any{"Version": version, "Time": now})
	mod, merr := os.ReadFile(filepath.Join(tree(t), "go.mod"))
	if err := errors.Join(err, merr, os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, version+".info"), info, 0o644),
		os.WriteFile(filepath.Join(dir, version+".mod"), mod, 0o644), os.WriteFile(filepath.Join(dir, "list"), []byte(version+"\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	zipTree(t, filepath.Join(dir, version+".zip"), weirModule+"@"+version+"/")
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

// zipTree writes what git would commit of this tree.
func zipTree(t *testing.T, path, prefix string) {
	t.Helper()
	list := exec.Command("git", "ls-files", "-co", "--exclude-standard", "-z")
	list.Dir = tree(t)
	names, err := list.Output()
	if err != nil {
		t.Skipf("skipped: this tree is no checkout: %v", err)
	}
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	z := zip.NewWriter(f)
	for _, name := range strings.Split(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		b, err := os.ReadFile(filepath.Join(tree(t), filepath.FromSlash(name)))
		if errors.Is(err, os.ErrNotExist) {
			continue // deleted, not committed
		}
		w, werr := z.Create(prefix + name)
		if err := errors.Join(err, werr); err != nil {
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

// The first screen of README works by copy and paste: go install makes a weir that says
// its version, builds the job of a module that requires it and runs it.
//
// Most people have no GOFLAGS. With those of make test it shares the compiled dependencies with
// all other tests; make test-real runs it without.
func TestFirstScreen(t *testing.T) {
	if testing.Short() {
		t.Skip("skipped: it builds weir anew; run go test ./internal/pack without -short")
	}
	version := release(t)
	w := &weirCLI{t: t, dir: t.TempDir()}
	w.bin = filepath.Join(w.dir, "bin", "weir")
	t.Setenv("GOBIN", filepath.Dir(w.bin))
	t.Setenv("PATH", anyPorts(t, w.bin)+string(os.PathListSeparator)+os.Getenv("PATH"))
	screen := readmeScripts(t)
	shell := func(dir, script string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
		cmd.Dir = filepath.Join(w.dir, dir)
		return cmd
	}

	dev := shell("", screen[0])
	dev.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	dev.Stderr = os.Stderr
	out, err := dev.StdoutPipe()
	if err == nil {
		err = dev.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		err := syscall.Kill(-dev.Process.Pid, syscall.SIGTERM)
		_, rerr := io.Copy(io.Discard, out) // its end is that of weir dev, not of the shell
		if err := errors.Join(err, rerr); err != nil {
			t.Error(err)
		}
		_ = dev.Wait() // it was told to end
	}()
	lines := bufio.NewScanner(out)
	at := regexp.MustCompile(`http://(\S+)\s+kafka (\S+)`)
	var where []string
	for where == nil && lines.Scan() {
		where = at.FindStringSubmatch(lines.Text())
	}
	if where == nil {
		t.Fatal("weir dev did not start")
	}
	t.Setenv("TEST_REST", where[1])
	t.Setenv("TEST_KAFKA", where[2])
	if out, _, err := w.run("version"); err != nil || !strings.HasPrefix(out, "weir "+version+" ") {
		t.Errorf("weir version says %q, %v", out, err)
	}

	most, show, _ := strings.Cut(screen[1], "weir table show")
	if out, err := shell("", most).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for {
		out, err := shell("shop", "weir table show"+show).CombinedOutput()
		if err == nil && strings.Contains(string(out), "ann") {
			break
		}
		if clock.Sleep(t.Context(), clock.Wall(), 100*time.Millisecond) != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	w.static(testdata(t, "first"), version)
}

// static makes a static pack of a job with an installed weir, which needs all of weir's
// source, and runs it.
func (w *weirCLI) static(job, version string) {
	w.t.Helper()
	get := exec.CommandContext(w.t.Context(), "go", "get", weirModule+"@"+version)
	get.Dir = job
	if out, err := get.CombinedOutput(); err != nil {
		w.t.Fatalf("%v\n%s", err, out)
	}
	for _, args := range [][]string{{"build", job, "--static"}, {"dev", "--dir", "data", "--listen", "", "--kafka", "127.0.0.1:9", "--until-done", "first.wj"}} {
		if out, said, err := w.run(args...); err != nil {
			w.t.Fatalf("weir %v: %v\n%s%s", args, err, out, said)
		}
	}
	if rows := w.lines("words"); len(rows) != 3 {
		w.t.Errorf("rows %q, want 3", rows)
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

// readmeScripts returns the shell scripts of README.
func readmeScripts(t *testing.T) (scripts []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(tree(t), "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range strings.Split(string(text), "```sh\n")[1:] {
		script, _, _ := strings.Cut(part, "```")
		scripts = append(scripts, script)
	}
	return scripts
}
