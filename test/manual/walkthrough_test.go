package manual

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// walkthroughs are the pages whose commands are run as printed.
var walkthroughs = []string{"README.md", "docs/tutorial.md", "docs/guides/ingest.md", "docs/guides/build.md", "docs/guides/go-back.md"}

// queries are the commands that a reader repeats until the result is there. The walkthroughs change nothing with them.
var queries = []string{
	"sql", "list", "why", "info", "status", "table show", "topic read", "errors list", "dag runs", "apply --dry-run",
}

// The commands of each walkthrough succeed, and print what the page says.
func TestWalkthroughs(t *testing.T) {
	t.Parallel()
	// The readers mostly wait for checkpoints, so they all run at once, whatever -parallel says.
	var readers sync.WaitGroup
	for _, name := range walkthroughs {
		readers.Go(func() { t.Run(name, func(t *testing.T) { walk(t, readPage(t, name)) }) })
	}
	readers.Wait()
}

func walk(t *testing.T, p *page) {
	if p.path == "README.md" {
		// The first block builds weir and runs the tests, of which this is one.
		if !strings.Contains(p.blocks[0].text, "make test") {
			t.Fatal("the first block of README.md does not run the tests")
		}
		p.blocks = p.blocks[1:]
	}
	report(t, newReader(t, patience).follow(p))
}

// A reader follows a page in an empty folder, with weir dev in one terminal and all other commands in another.
type reader struct {
	t        *testing.T
	dir      string
	bin      string             // holds the wrapper that gives weir dev a free port
	patience time.Duration      // for a query to print what is expected
	cluster  string             // address of the REST API
	stopDev  func()             // presses Ctrl-C in the first terminal, and waits
	repeats  func(command) bool // reports whether the reader repeats a command until it prints what is expected
}

func newReader(t *testing.T, patience time.Duration) *reader {
	r := &reader{t: t, dir: t.TempDir(), bin: t.TempDir(), patience: patience, cluster: noCluster, stopDev: func() {}}
	r.repeats = func(c command) bool { return slices.ContainsFunc(queries, c.is) }
	// The wrapper is a shell function, because a script that was just written cannot always be executed while other
	// tests start processes.
	wrapper := fmt.Sprintf(`weir() {
if [ "$1" = dev ] && [ -e weir.yaml ]; then set -- "$@" --{broker,sql,metastore}-listen=127.0.0.1:0; fi
if [ "$1" = dev ]; then exec %[1]q "$@" --listen 127.0.0.1:0; fi
case $1 in broker | jobmanager | taskmanager) exec %[1]q "$@" ;; esac # so that $! is the server's process
%[1]q "$@"
}
`, program(t))
	rig.WriteFile(t, filepath.Join(r.bin, "weir.sh"), wrapper)
	return r
}

// program returns the weir that readers use. The tests of the installation name theirs in WEIR_MANUAL_PROGRAM.
func program(t *testing.T) string {
	if installed := os.Getenv("WEIR_MANUAL_PROGRAM"); installed != "" {
		return installed
	}
	return testenv.Weir(t)
}

// follow saves the files of a page and runs its commands. It stops at the first fault, since later steps depend on it.
func (r *reader) follow(p *page) (faults []string) {
	ran := 0
	for i, b := range p.blocks {
		if b.file != "" {
			rig.WriteFile(r.t, filepath.Join(r.dir, b.file), b.text)
		}
		if b.language != "sh" {
			continue
		}
		want := "…\n"
		if i+1 < len(p.blocks) && p.blocks[i+1].language == "text" {
			want = p.blocks[i+1].text
		}
		if err := r.step(b.text, want); err != nil {
			return []string{p.at(b.line) + err.Error()}
		}
		ran++
	}
	if ran == 0 {
		return []string{p.at(1) + "the page has no commands"}
	}
	return nil
}

func (r *reader) step(script, want string) error {
	commands := splitScript(script)
	if commands[len(commands)-1].is("dev") {
		return r.startDev(script, want)
	}
	once := func() error {
		ctx, cancel := context.WithTimeout(r.t.Context(), patience)
		defer cancel()
		out, err := r.shell(ctx, script).CombinedOutput()
		if err != nil {
			return fmt.Errorf("the commands failed with %w:\n%s", err, out)
		}
		return compareOutput(string(out), want)
	}
	if slices.ContainsFunc(commands, func(c command) bool { return !r.repeats(c) }) {
		return once()
	}
	return r.repeat(time.Second, once)
}

// is reports whether c runs the weir command that the words name.
func (c command) is(words string) bool {
	args, ok := c.weirArguments()
	return ok && strings.HasPrefix(strings.Join(args, " ")+" ", words+" ")
}

func (r *reader) shell(ctx context.Context, script string) *exec.Cmd {
	cmd := rig.InGroup(exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", script))
	cmd.Dir = r.dir
	cmd.Env = append(environment(r.cluster), "BASH_ENV="+filepath.Join(r.bin, "weir.sh"))
	if r.cluster == noCluster { // or commands would ask it for its lake
		cmd.Env = append(cmd.Env, "WEIR_LAKE=weir-data/lake")
	}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = patience
	return cmd
}

// repeat returns nil as soon as try does, or its last error when the reader's patience is at an end. The pauses grow
// to two seconds, because a query starts a process, and may have to wait for several checkpoints.
func (r *reader) repeat(pause time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), r.patience)
	defer cancel()
	for ; ; pause = min(pause*5/4, 2*time.Second) {
		err := try()
		if err == nil || clock.Sleep(ctx, clock.Wall(), pause) != nil {
			return err
		}
	}
}

var restAddress = regexp.MustCompile(`http://(127\.0\.0\.1:\d+)\s`)

// startDev runs a script that ends in weir dev, in place of the previous one, and waits for the start of its output.
func (r *reader) startDev(script, want string) error {
	r.stopDev()
	dev := rig.Start(r.t, r.shell(context.Background(), script))
	r.stopDev = func() { _ = dev.Stop(syscall.SIGINT) }
	r.t.Cleanup(r.stopDev)
	return r.repeat(20*time.Millisecond, func() error {
		out := dev.Output()
		m := restAddress.FindStringSubmatch(out)
		if m == nil {
			return fmt.Errorf("weir dev did not start:\n%s", out)
		}
		r.cluster = m[1]
		return compareOutput(strings.ReplaceAll(out, r.cluster, "127.0.0.1:8081"), want+"…\n")
	})
}

// progress matches what a command prints while it waits. A terminal erases these lines.
var progress = regexp.MustCompile(`^ *\d+s  `)

// compareOutput ignores blank lines, progress lines and the width of spaces. In want, "…" stands for any text within a
// line, and a line with nothing else stands for any number of lines.
func compareOutput(got, want string) error {
	normal := func(text string) (lines []string) {
		for l := range strings.Lines(text) {
			if words := strings.Fields(l); len(words) > 0 && !progress.MatchString(l) {
				lines = append(lines, strings.Join(words, " ")+"\n")
			}
		}
		return lines
	}
	var pattern strings.Builder
	for _, l := range normal(want) {
		if l == "…\n" {
			pattern.WriteString(`(?:.*\n)*`)
		} else {
			pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(l), "…", ".*"))
		}
	}
	if !regexp.MustCompile(`^` + pattern.String() + `$`).MatchString(strings.Join(normal(got), "")) {
		return fmt.Errorf("the commands printed:\n%s\nbut the page says:\n%s", got, want)
	}
	return nil
}

func TestWalkthroughsFindMistakes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		"~~~sql\n-- a.sql\nb  c\nd\n~~~\n~~~sh\ncat a.sql\n~~~\n~~~text\n-- ….sql\nb c\n…\n~~~": nil,
		"~~~sh\necho 12\n~~~\n~~~text\n1\n~~~":                                                  {":1: the commands printed"},
		"~~~sh\necho 1; echo 2\n~~~\n~~~text\n1\n~~~":                                           {":1: the commands printed"},
		"~~~sh\ntrue\n~~~\n~~~sh\nweir check gone.yaml | cat\ntrue\n~~~":                        {":4: the commands failed"},
		"~~~sh\nweir sql 'select 1 as n'\n~~~\n~~~text\nn\n2\n~~~":                              {":1: the commands printed"},
		"~~~sh\nweir dev --no-such-flag\n~~~":                                                   {":1: weir dev did not start"},
		"Nothing to do.":                                                                        {"no commands"},
	} {
		expectFaults(t, newReader(t, 0).follow(sample(text)), want...)
	}
}
