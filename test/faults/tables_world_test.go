package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/clock"
)

// A sharedLake is a cluster, its lake, and two SQL servers, of which one knows the cluster.
type sharedLake struct {
	t         *testing.T
	weir, dir string
	lake      string
	manager   string // the cluster's address
	kill      func() // ends the cluster with SIGKILL
	informed  string // address of the SQL server that knows the cluster
	unaware   string

	mu    sync.Mutex
	steps []string // for the report of a failure
}

func newSharedLake(t *testing.T, weir string) *sharedLake {
	w := &sharedLake{t: t, weir: weir, dir: t.TempDir()}
	w.lake = filepath.Join(w.dir, "data", "lake")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(strings.Join(w.steps, "\n"))
		}
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w.manager = l.Addr().String()
	l.Close()
	w.startCluster()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // stands for a cluster that does not answer
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { silent.Close() })
	go func() {
		for c, err := silent.Accept(); err == nil; c, err = silent.Accept() {
			c.Close()
		}
	}()
	serve := func(manager string) string {
		port, _ := w.start(`ready.*-p (\d+)`, "sql", "--lake", w.lake, "--listen", "127.0.0.1:0", "--threads", "1", "--job-manager", manager)
		return "postgres://me@127.0.0.1:" + port + "/lake"
	}
	w.informed, w.unaware = serve(w.manager), serve(silent.Addr().String())
	return w
}

func (w *sharedLake) startCluster() {
	_, w.kill = w.start(`(http://)`, "dev", "--dir", "data", "--listen", w.manager, "--checkpoint-interval", "150ms", "--slots", "32")
}

// start runs a server until the test ends, and returns what it printed when it was ready.
func (w *sharedLake) start(ready string, args ...string) (said string, kill func()) {
	log, err := os.CreateTemp(w.dir, "log-")
	if err != nil {
		w.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(w.weir, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = w.dir, log, log, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append(os.Environ(), "TMPDIR="+w.dir)
	if err := cmd.Start(); err != nil {
		w.t.Fatal(err)
	}
	kill = sync.OnceFunc(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		cmd.Wait()
	})
	w.t.Cleanup(kill)
	w.await(func() string {
		text, _ := os.ReadFile(log.Name())
		if m := regexp.MustCompile(ready).FindSubmatch(text); m != nil {
			said = string(m[1])
			return ""
		}
		return fmt.Sprintf("weir %s is not ready: %s", args[0], text)
	})
	return said, kill
}

// await waits until missing returns "".
func (w *sharedLake) await(missing func() string) {
	w.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; pause(200 * time.Millisecond) {
		what := missing()
		if what == "" {
			return
		}
		if time.Now().After(deadline) {
			w.t.Fatal(what)
		}
	}
}

func (w *sharedLake) note(what string, err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps = append(w.steps, fmt.Sprintf("%s %s: %v", time.Now().Format("05.000"), what, err))
	return err
}

func (w *sharedLake) output(input string, args ...string) ([]byte, error) {
	cmd := exec.Command(w.weir, args...)
	var complaint bytes.Buffer
	cmd.Dir, cmd.Stdin, cmd.Stderr, cmd.Env = w.dir, strings.NewReader(input), &complaint, append(os.Environ(), "WEIR_JOB_MANAGER="+w.manager)
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(complaint.Bytes()))
	}
	return out, err
}

// command runs weir with some input.
func (w *sharedLake) command(input string, args ...string) error {
	_, err := w.output(input, args...)
	return w.note("weir "+strings.Join(args, " "), err)
}

func (w *sharedLake) connect(address string) *pgx.Conn {
	c, err := pgx.Connect(w.t.Context(), address)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// sql runs a statement and returns the rows that it changed.
func (w *sharedLake) sql(c *pgx.Conn, format string, args ...any) (int64, error) {
	text := fmt.Sprintf(format, args...)
	tag, err := c.Exec(w.t.Context(), text)
	return tag.RowsAffected(), w.note(text, err)
}

// A listedJob is what the cluster says of the newest one of a pipeline.
type listedJob struct {
	Pipeline, Phase, Reason string
	Submitted               time.Time
}

func (w *sharedLake) jobs() map[string]listedJob {
	var all []listedJob
	out, err := w.output("", "list", "-o", "json")
	if err == nil {
		err = json.Unmarshal(out, &all)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	newest := map[string]listedJob{}
	for _, j := range all {
		if j.Submitted.After(newest[j.Pipeline].Submitted) {
			newest[j.Pipeline] = j
		}
	}
	return newest
}

// pause lets the real processes work.
func pause(d time.Duration) { _ = clock.Sleep(context.Background(), clock.Wall(), d) }
