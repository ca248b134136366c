package process

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/testenv"
)

// A prepared process stands back until its rows come, whether as a standby or not, and in the end is as any other.
func TestPriorities(t *testing.T) {
	own, back := niceness()
	if !back {
		testenv.NotApplicable(t, "this user may not raise a priority")
	}
	dir, next := t.TempDir(), control.Deploy{To: control.To{Job: "j", Attempt: 2}, Pack: "pack"}
	exe := filepath.Join(dir, "worker")
	const script = `#!/bin/sh
echo '{"protocol":2}' >&4
while read -r line <&3; do
	case $line in *'"type":"prepare"'*) echo '{"type":"prepared","body":{"job":"j","attempt":2}}' >&4 ;; esac
done
`
	if err := os.WriteFile(exe, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, first := range []control.Message{next, control.Cut{To: next.To}} {
		up := heard{make(chan control.Message, 9)}
		w := newWorkers(t, dir, &agent{heard: up}, up, func(string) ([]string, error) { return []string{exe}, nil })
		w.Send(control.Prepare{Deploy: next})
		<-up.got
		p := w.prepared["j"]
		now := func() int {
			w.mu.Lock()
			defer w.mu.Unlock()
			nice, _ := nicenessOf(p.cmd.Process.Pid)
			return nice - own
		}
		if now() <= 0 {
			t.Errorf("a prepared process has the niceness %+d", now())
		}
		if w.Send(first); now() > 0 {
			t.Errorf("behind a %s it has %+d", control.Name(first), now())
		}
		testenv.Eventually(t, "the normal priority", func() bool { return now() == 0 })
		w.Close()
	}
}
