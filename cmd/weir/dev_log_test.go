package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/cmd/weir/daemon"
)

// The log of a weir that runs for years takes no more than its few files, and goes on in
// the one that was there. What is no file is left alone.
func TestLogIsRotated(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "weir.log")
	line := bytes.Repeat([]byte("x"), 1<<18)
	for range 2 {
		f, err := daemon.OpenRotated(path, 1)
		if err != nil {
			t.Fatal(err)
		}
		for range 14 {
			if _, err := f.Write(line); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 3 || len(files) > 7 { // old ones are removed in the background
		t.Errorf("files %v", files)
	}
	if st, err := os.Stat(path); err != nil || st.Size() > 1<<20 {
		t.Errorf("the newest has %v, %v", st, err)
	}
	if _, err := daemon.OpenRotated(dir, 1); err == nil {
		t.Error("a folder was taken for a log file")
	}
}
