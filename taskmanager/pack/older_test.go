package pack

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// olderCommit is one whose packs do not name their host and whose weir kept none.
const olderCommit = "be1d096"

// A job that an older weir stopped waits for its code to be built for this one, and then goes on without loss or
// double. The folder was moved meanwhile.
func TestOlderWeir(t *testing.T) {
	testenv.Part(t, "releases")
	was, bin := testenv.OlderWeir(t, olderCommit)
	now, old := builtWeir(t), weirIn(t, bin, t.TempDir())
	old.Weir("build", moduleOf(t, "slow", was), "--name", "slow")
	old.runDev(1, "slow.wj")
	if n := len(old.lines("totals")); n >= 4000 {
		t.Fatalf("the older weir wrote all %d rows", n)
	}

	w := weirIn(t, now.Program, filepath.Join(t.TempDir(), "moved"))
	rig.Check(t, os.CopyFS(w.Dir, os.DirFS(old.Dir)))
	waiting := rig.Start(w, w.Command(w.Context(), devArgs...))
	waiting.Within(testenv.Patience, "the advice", func() bool { return strings.Contains(waiting.Output(), "build it again") })
	rig.Check(t, waiting.Stop(syscall.SIGTERM))

	w.runDev(4000, moduleOf(t, "slow", tree(t)))
	rows := w.lines("totals")
	if n := len(slices.Compact(slices.Clone(rows))); len(rows) != 4000 || n != 4000 {
		t.Errorf("%d rows, %d of them distinct, want 4000", len(rows), n)
	}
}

var devArgs = []string{"dev", "--dir", "data", "--listen", "", "--kafka", "127.0.0.1:9"}

// runDev runs weir dev until the job has written so many rows, and stops it with a
// checkpoint. It returns what was printed.
func (w *weirCLI) runDev(rows int, args ...string) string {
	w.Helper()
	args = slices.Concat(devArgs, args)
	dev := rig.Start(w, w.Command(w.Context(), args...))
	dev.Within(buildTime, "the rows", func() bool { return len(w.lines("totals")) >= rows })
	rig.Check(w, dev.Stop(syscall.SIGTERM))
	return dev.Output()
}

// buildTime bounds a wait during which a job may be compiled with an empty cache.
const buildTime = 30 * time.Minute
