package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/node"
)

// A file that is no pack is named as the user knows it.
func TestHalfAPack(t *testing.T) {
	t.Parallel()
	c := startRig(t, node.Options{})
	file := filepath.Join(t.TempDir(), "half.wj")
	if err := os.WriteFile(file, []byte("PK"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.weir("run", file); err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("got %v", err)
	}
}
