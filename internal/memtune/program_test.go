package memtune

import (
	"fmt"
	"os"
	"testing"
)

// A program is forgotten also while its file is not on the disk yet, as that of a test is.
func TestForgetProgram(t *testing.T) {
	before := ofFiles(t)
	if err := ForgetProgram(); err != nil {
		t.Fatal(err)
	}
	if after := ofFiles(t); after > before*3/4 {
		t.Errorf("%d pages of files are in memory, and were %d before", after, before)
	}
}

// ofFiles returns how many pages of files this process has in memory.
func ofFiles(t *testing.T) (n int) {
	text, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(text), new(int), new(int), &n)
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}
