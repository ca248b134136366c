package disk

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Each letter is a probe, two seconds after the one before: "." succeeds, "x" fails, "t" succeeds on a disk that is
// nearly full, and "F" succeeds after a real write has failed. "S" is sick afterwards.
func TestVerdict(t *testing.T) {
	for _, tt := range []struct{ name, probes, want string }{
		{"one failure is forgiven", ".x.x..", "......"},
		{"but not at the start", "x......", "SSSSS.."},
		{"two are not", ".xx......", "..SSSSS.."},
		{"a disk that comes and goes stays sick", ".xx...x...x......", "..SSSSSSSSSSSSS.."},
		{"little room makes nobody sick", ".ttt", "...."},
		{"but keeps a node from recovering", ".xxtttttt.....", "..SSSSSSSSSSS."},
		{"a real write counts at once", ".F.....", ".SSSSS."},
		{"a relapse doubles the wait", "F.....F..........", "SSSSS.SSSSSSSSSS."},
		{"unless it is long ago", "F" + strings.Repeat(".", 1900) + "F.....",
			"SSSSS" + strings.Repeat(".", 1896) + "SSSSS."},
	} {
		var v verdict
		got := ""
		for i, probe := range tt.probes {
			now, space := time.Duration(i)*2*time.Second, Space{Free: 1 << 30, Size: 1 << 40}
			var err error
			switch probe {
			case 'x':
				err = syscall.ENOSPC
			case 't':
				space.Free = 1 << 20
			case 'F':
				v.fail(now, "full")
			}
			v.onProbe(now, []Space{space}, err)
			got += map[bool]string{true: "S", false: "."}[v.sick != ""]
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// A probe that does not return makes the node sick, and its late success does not end that at once.
func TestHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, released := clock.NewFake(time.Now()), make(chan struct{})
		w := start(c, slog.New(slog.DiscardHandler), func() ([]Space, error) { <-released; return nil, nil })
		defer w.Close()
		after := func(seconds int) (sick string) {
			for range seconds {
				synctest.Wait()
				c.Advance(time.Second)
				synctest.Wait()
				sick = w.Report().Sick
			}
			return sick
		}
		if sick := after(9); sick != "" {
			t.Errorf("a slow disk: %s", sick)
		}
		if sick := after(60); !strings.Contains(sick, "hangs") {
			t.Errorf("a hanging disk: %q", sick)
		}
		close(released)
		if after(5) == "" || after(10) != "" {
			t.Error("want a recovery after 10 seconds of successful probes")
		}
	})
}

func TestProbe(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := errors.Join(os.WriteFile(file, nil, 0o644), os.Mkdir(filepath.Join(dir, "state"), 0o755)); err != nil {
		t.Fatal(err)
	}
	disks, err := probeAll([]string{dir, filepath.Join(dir, "absent"), filepath.Join(dir, "state")})
	if err != nil || len(disks) != 1 || disks[0].Folder != dir || disks[0].Free == 0 || disks[0].Free > disks[0].Size {
		t.Errorf("one file system: %v, %v", disks, err)
	}
	if left, _ := os.ReadDir(dir); len(left) != 2 {
		t.Errorf("the probe has left %v", left)
	}
	_, err = probeAll([]string{file})
	if err == nil || err.Error() != "cannot write to the disk of "+file+": not a directory" {
		t.Errorf("a folder that cannot be written: %v", err)
	}
}
