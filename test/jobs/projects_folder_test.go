package jobs

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project"
)

// patience bounds each wait. No test depends on it for its result.
const patience = 90 * time.Second

// A folder is where a user runs commands.
type folder struct {
	testing.TB
	dir string
}

func (f folder) write(name, text string) {
	f.Helper()
	path := filepath.Join(f.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		f.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		f.Fatal(err)
	}
}

func (f folder) edit(name, old, now string) {
	f.Helper()
	text, err := os.ReadFile(filepath.Join(f.dir, name))
	if err != nil || !bytes.Contains(text, []byte(old)) {
		f.Fatalf("%s has no %q: %v", name, old, err)
	}
	f.write(name, strings.Replace(string(text), old, now, 1))
}

func (f folder) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, testenv.Weir(f), args...)
	cmd.Dir, cmd.Env = f.dir, slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "WEIR_") && !strings.HasPrefix(v, "WEIR_PYTHON_")
	})
	return cmd
}

// try returns what a command prints, and an error with what it says besides.
func (f folder) try(stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(f.Context(), patience)
	defer cancel()
	var said bytes.Buffer
	cmd := f.command(ctx, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &said
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("weir %s: %w\n%s%s", strings.Join(args, " "), err, out, &said)
	}
	return string(out), err
}

func (f folder) weir(args ...string) string {
	f.Helper()
	out, err := f.try("", args...)
	if err != nil {
		f.Fatal(err)
	}
	return out
}

func (f folder) refuses(want string, args ...string) {
	f.Helper()
	if _, err := f.try("", args...); err == nil || !strings.Contains(err.Error(), want) {
		f.Fatalf("weir %v: got %v, want %s", args, err, want)
	}
}

// steps returns those of the plan for prod, each as its action and its name, with a ! if it needs consent.
func (f folder) steps(more ...string) string {
	f.Helper()
	var plan project.Plan
	if err := json.Unmarshal([]byte(f.weir(append([]string{"apply", "--env", "prod", "-o", "json"}, more...)...)), &plan); err != nil {
		f.Fatal(err)
	}
	var all []string
	for _, s := range plan.Steps {
		all = append(all, fmt.Sprint(s.Action, " ", s.Name, strings.Repeat("!", min(len(s.Loses), 1))))
	}
	return strings.Join(all, ", ")
}

// applies checks the plan, applies it, and checks that nothing is left.
func (f folder) applies(want string) {
	f.Helper()
	if got := f.steps("--dry-run"); got != want {
		f.Fatalf("the plan is %q, want %q", got, want)
	}
	if strings.Contains(want, "!") {
		f.refuses("give --yes", "apply", "--env", "prod")
	}
	if got := f.steps("--yes"); got != want {
		f.Fatalf("after a dry run, the plan is %q, want %q", got, want)
	}
	if got := f.steps(); got != "" {
		f.Fatalf("after %q, the plan is %q", want, got)
	}
}

// answers repeats a query until it has a result. The jobs give no other sign that they have read everything.
func (f folder) answers(want, query string, more ...string) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), patience)
	defer cancel()
	for {
		out, err := f.try("", append([]string{"sql", query, "-o", "csv"}, more...)...)
		_, rows, _ := strings.Cut(out, "\n")
		if strings.Join(strings.Fields(rows), " ") == want {
			return
		}
		if clock.Sleep(ctx, clock.Wall(), 200*time.Millisecond) != nil {
			f.Fatalf("%s: got %q (%v), want %s", query, rows, err, want)
		}
	}
}

// A dev is a running weir dev, or another server.
type dev struct {
	testing.TB
	lines *bufio.Scanner
	stop  func()
}

func (f folder) dev(args ...string) *dev {
	return f.start(append([]string{"dev", "--listen", "127.0.0.1:0", "--broker-listen", "127.0.0.1:0"}, args...)...)
}

func (f folder) start(args ...string) *dev {
	ctx, cancel := context.WithTimeout(context.Background(), 10*patience)
	cmd := f.command(ctx, args...)
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, patience
	out, err := cmd.StdoutPipe()
	if cmd.Stderr = cmd.Stdout; err == nil {
		err = cmd.Start()
	}
	if err != nil {
		f.Fatal(err)
	}
	d := &dev{f.TB, bufio.NewScanner(out), func() {
		cancel()
		_, _ = io.Copy(io.Discard, out)
		_ = cmd.Wait() // it was interrupted
	}}
	f.Cleanup(d.stop)
	return d
}

// says reads up to a line that matches a pattern, and returns its groups.
func (d *dev) says(pattern string) []string {
	d.Helper()
	timer := time.AfterFunc(patience, d.stop)
	defer timer.Stop()
	var said []string
	for line := regexp.MustCompile(pattern); d.lines.Scan(); said = append(said, d.lines.Text()) {
		if m := line.FindStringSubmatch(d.lines.Text()); m != nil {
			return m
		}
	}
	d.Fatalf("weir dev did not say %s:\n%s", pattern, strings.Join(said, "\n"))
	return nil
}

// startProduction starts an empty one that stands for production, and returns its address.
func startProduction(t testing.TB) string {
	d := folder{t, t.TempDir()}.dev()
	address := d.says(`REST http://(\S+)`)[1]
	go func() {
		for d.lines.Scan() {
		}
	}()
	return address
}
