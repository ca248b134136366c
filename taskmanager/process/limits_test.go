package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control"
)

// Only a worker that has beaten is missed, and only when it never does in all those looks.
func TestWatchdog(t *testing.T) {
	for name, tt := range map[string]struct {
		beats func(look int64) int64
		urged bool
		want  string
	}{
		"it beats":          {func(look int64) int64 { return look / 4 }, true, ""},
		"seldom":            {func(look int64) int64 { return 1 + look/maxSilentChecks }, false, ""},
		"of an older one":   {func(int64) int64 { return 0 }, true, ""},
		"no more":           {func(look int64) int64 { return min(look, 7) }, false, "it stood still for 30s"},
		"and its job waits": {func(look int64) int64 { return min(look, 7) }, true, "it stood still for 8s"},
	} {
		w, got := watchdog{lease: 8 * time.Second}, ""
		for look := int64(0); look < 3*maxSilentChecks && got == ""; look++ {
			got = w.check(1<<40, tt.beats(look), tt.urged)
		}
		if !strings.HasPrefix(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}

// malloc has few arenas in a worker, unless the user says how many.
func TestArenas(t *testing.T) {
	arenas := func(l Limits) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "printf %s $MALLOC_ARENA_MAX")
		cmd.Env = l.environ()
		out, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		return string(out)
	}
	t.Setenv("MALLOC_ARENA_MAX", "5")
	if got := arenas(Limits{}); got != "5" {
		t.Errorf("the user asks for 5, and it has %q", got)
	}
	if err := os.Unsetenv("MALLOC_ARENA_MAX"); err != nil {
		t.Fatal(err)
	}
	if got := arenas(Limits{CPUs: 2}); got != "1" {
		t.Errorf("it has %q for two processors", got)
	}
}

// A worker that takes more memory than it may fails its attempt with the cure. It was told its
// processors, and its beats are no messages.
func TestLimits(t *testing.T) {
	dir, up := t.TempDir(), heard{make(chan control.Message, 9)}
	exe := filepath.Join(dir, "worker")
	script := `#!/bin/sh
echo '{"alive":true}' >&4
echo "{\"type\":\"declined\",\"body\":{\"reason\":\"$GOMAXPROCS\"}}" >&4
much=$(head -c 20000000 /dev/zero | tr '\0' x)
while read -r line <&3; do :; done
`
	if err := os.WriteFile(exe, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	w := newWorkers(t, dir, &agent{heard: up}, up, func(string) ([]string, error) { return []string{exe}, nil })
	defer w.Close()
	w.opts.Limits = Limits{Memory: 16 << 20, CPUs: 9999}
	w.Send(control.Deploy{To: control.To{Job: "j", Attempt: 1}})
	if m, ok := (<-up.got).(control.Declined); !ok || m.Reason != strconv.Itoa(runtime.NumCPU()) {
		t.Errorf("got %#v, want as GOMAXPROCS all that the machine has", m)
	}
	if f, ok := (<-up.got).(control.Failed); !ok || f.Unfit || !strings.Contains(f.Reason, "where a job may have 16 here") || !strings.Contains(f.Reason, "--job-memory") {
		t.Errorf("got %#v, want a failure that names the limit", f)
	}
}
