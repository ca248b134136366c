package busy

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestCrowded(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	stat, load := write("stat", "cpu  9 9\ncpu0 4 4\ncpu1 5 5\nintr 7\n"), write("load", "")
	m := open(stat, load)
	defer m.load.Close()
	for text, want := range map[string]bool{
		"9.10 8.20 7.30 2/345 6789\n":  false,
		"0.10 0.20 0.30 3/345 6789\n":  true,
		"0.10 0.20 0.30 12/345 6789\n": true,
		"0.00 0.00 0.00 0/0 0\n":       false,
		"other text":                   false,
		"":                             false,
	} {
		if write("load", text); m.CPUContended() != want {
			t.Errorf("two processors and %q: crowded is %v", text, !want)
		}
	}
	none := filepath.Join(dir, "none")
	if write("load", "0.10 0.20 0.30 3/345 6789\n"); open(none, load).CPUContended() || open(stat, none).CPUContended() {
		t.Error("a machine of which nothing is known is crowded")
	}
}

func TestHereHasAllProcessors(t *testing.T) {
	if m := Here(); m.load != nil && m.processors < runtime.NumCPU() {
		t.Errorf("%d processors, and this process may use %d", m.processors, runtime.NumCPU())
	}
}
