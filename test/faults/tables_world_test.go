package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/test/rig"
)

// A sharedLake is a cluster, its lake, and two SQL servers, of which one knows the cluster.
type sharedLake struct {
	t         *testing.T
	weir, dir string
	lake      string
	manager   string // the cluster's address
	cluster   *rig.Process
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
	w.manager = rig.FreeAddress(t)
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
		// Without a zone, the server would need the cluster's.
		server := w.start("sql", "--lake", w.lake, "--listen", "127.0.0.1:0", "--threads", "1", "--job-manager", manager,
			"--time-zone", "UTC")
		port := server.Find(`ready.*-p (\d+)`)[1]
		return "postgres://me@127.0.0.1:" + port + "/lake"
	}
	w.informed, w.unaware = serve(w.manager), serve(silent.Addr().String())
	return w
}

func (w *sharedLake) startCluster() {
	w.cluster = w.start("dev", "--dir", "data", "--listen", w.manager, "--checkpoint-interval", "150ms", "--slots", "32")
	w.cluster.REST()
}

// start runs a server until the test ends.
func (w *sharedLake) start(args ...string) *rig.Process {
	return w.folder("TMPDIR=" + w.dir).Start(args...)
}

func (w *sharedLake) folder(variable string) rig.Folder {
	return rig.Folder{TB: w.t, Dir: w.dir, Program: w.weir, Env: append(os.Environ(), variable)}
}

func (w *sharedLake) note(what string, err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps = append(w.steps, fmt.Sprintf("%s %s: %v", time.Now().Format("05.000"), what, err))
	return err
}

func (w *sharedLake) output(input string, args ...string) (string, error) {
	return w.folder("WEIR_JOB_MANAGER="+w.manager).Try(input, args...)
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
		err = json.Unmarshal([]byte(out), &all)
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
