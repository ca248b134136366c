package memtune

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

// The test maps the program's file again, because the system reads the running code back at once, in amounts that vary
// with the address at which it was loaded.
func TestForgetProgram(t *testing.T) {
	for _, tc := range []struct {
		name       string
		protection int
		written    bool
	}{
		{"code", syscall.PROT_READ | syscall.PROT_EXEC, false},
		{"constants", syscall.PROT_READ, false},
		{"relocated data", syscall.PROT_READ, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			mapping := mapProgram(t)
			if tc.written {
				mapping[0]++
			}
			if err := syscall.Mprotect(mapping, tc.protection); err != nil {
				t.Fatal(err)
			}
			content := bytes.Clone(mapping)
			if residentKiB(t, mapping) == 0 {
				t.Fatal("reading the mapping brought nothing into memory")
			}
			if err := ForgetProgram(); err != nil {
				t.Fatal(err)
			}
			if got := residentKiB(t, mapping); (got > 0) != tc.written {
				t.Errorf("%d KiB are in memory", got)
			}
			if !bytes.Equal(mapping, content) {
				t.Error("the content has changed")
			}
		})
	}
}

// mapProgram returns a private, writable mapping of the start of this program's file.
func mapProgram(t *testing.T) []byte {
	f, err := os.Open("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	mapping, err := syscall.Mmap(int(f.Fd()), 0, 1<<20, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Munmap(mapping) })
	return mapping
}

// residentKiB returns how much of a mapping is in memory.
func residentKiB(t *testing.T, mapping []byte) (size int) {
	text, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	_, entry, _ := strings.Cut(string(text), fmt.Sprintf("\n%#p-", mapping))
	_, entry, _ = strings.Cut(entry, "\nRss:")
	if _, err := fmt.Sscan(entry, &size); err != nil {
		t.Fatalf("no size for the mapping at %p: %v", mapping, err)
	}
	return size
}
