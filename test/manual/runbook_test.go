package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// The commands of the runbook succeed in one shell, and print what the page says.
func TestRunbook(t *testing.T) {
	testenv.Part(t, "faults")
	r := newReader(t, patience)
	r.repeats = func(c command) bool {
		return c.words[0] == "count" || slices.ContainsFunc([]string{"history", "dag runs"}, c.is) || c.is("nodes") && !c.is("nodes keys") && !c.is("nodes drain")
	}
	// Each block is a process of its own, so variables and functions pass from one to the next in a file.
	rig.WriteFile(t, filepath.Join(r.bin, "weir.sh"), fmt.Sprintf("unset BASH_ENV WEIR_LAKE\nPATH=%q:$PATH\nsession=%q\n[ ! -e \"$session\" ] || . \"$session\"\ntrap '{ export -p; declare -f; } >\"$session\"' EXIT\n",
		filepath.Dir(testenv.Weir(t)), filepath.Join(r.bin, "session.sh")))
	t.Cleanup(func() {
		if t.Failed() { // otherwise the page has stopped them
			stopNodes(t, r.dir)
		}
	})
	report(t, r.follow(readPage(t, "docs/guides/runbook.md")))
}

// stopNodes kills the processes that the runbook has started in dir, and logs the end of their output.
func stopNodes(t *testing.T, dir string) {
	files, _ := filepath.Glob(filepath.Join(dir, "*.pid")) // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file)
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		}
		log, _ := os.ReadFile(strings.TrimSuffix(file, "pid") + "log")
		t.Logf("%s:\n%s", filepath.Base(file), log[max(0, len(log)-2000):])
	}
}
