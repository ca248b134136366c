package pack

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
)

// olderCommit is one whose packs do not name their host and whose weir kept none.
const olderCommit = "be1d096"

// A job that an older weir stopped goes on under this one without loss or double: run by
// the older weir, if that is still there, or with its code built for this one. The folder
// was moved meanwhile.
func TestOlderWeir(t *testing.T) {
	testenv.Part(t, "upgrades")
	was, bin := testenv.OlderWeir(t, olderCommit)
	now, old := builtWeir(t), &weirCLI{t: t, dir: t.TempDir(), bin: bin}
	if out, said, err := old.run("build", moduleOf(t, "slow", was), "--name", "slow"); err != nil {
		t.Fatalf("%v\n%s%s", err, out, said)
	}
	old.until(1, "slow.wj")
	if n := len(old.lines("totals")); n >= 4000 {
		t.Fatalf("the older weir wrote all %d rows", n)
	}

	for how, args := range map[string][]string{"older weir": {"--older-weir", old.bin}, "new code": {moduleOf(t, "slow", tree(t))}} {
		w := &weirCLI{t: t, bin: now.bin, dir: filepath.Join(t.TempDir(), "moved")}
		if err := os.CopyFS(w.dir, os.DirFS(old.dir)); err != nil {
			t.Fatal(err)
		}
		if out := w.until(4000, args...); !strings.Contains(out, "slow resumes from checkpoint ") {
			t.Errorf("%s: weir dev said %s", how, out)
		}
		rows := w.lines("totals")
		if n := len(slices.Compact(slices.Clone(rows))); len(rows) != 4000 || n != 4000 {
			t.Errorf("%s: %d rows, %d of them distinct, want 4000", how, len(rows), n)
		}
	}
}

// until runs weir dev until the job has written so many rows, and stops it with a
// checkpoint. It returns what was printed.
func (w *weirCLI) until(rows int, args ...string) string {
	w.t.Helper()
	dev := exec.Command(w.bin, append([]string{"dev", "--dir", "data", "--listen", "", "--kafka", "127.0.0.1:9"}, args...)...)
	var out bytes.Buffer
	dev.Dir, dev.Stdout = w.dir, &out
	if err := dev.Start(); err != nil {
		w.t.Fatal(err)
	}
	over := make(chan error, 1)
	go func() { over <- dev.Wait() }()
	for len(w.lines("totals")) < rows {
		select {
		case err := <-over:
			w.t.Fatalf("weir dev ended: %v\n%s", err, out.String())
		default:
		}
		if err := clock.Sleep(w.t.Context(), clock.Wall(), 10*time.Millisecond); err != nil {
			w.t.Fatal(err)
		}
	}
	if err := errors.Join(dev.Process.Signal(syscall.SIGTERM), <-over); err != nil {
		w.t.Fatal(err)
	}
	return out.String()
}
