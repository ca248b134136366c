package memtune

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"syscall"
)

// ForgetProgram gives back the memory in which the system holds this program's file: what runs is read
// again, and the rest, some ten times as much, is not. It is for small processes that run for long.
func ForgetProgram() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	f, err := os.Open("/proc/self/smaps")
	if err != nil {
		return err
	}
	defer f.Close()
	var start, end uintptr
	for s := bufio.NewScanner(f); s.Scan(); {
		line := s.Text()
		switch head, _, _ := strings.Cut(line, " "); {
		case head == "Anonymous:": // what this process has written must stay
			if end > start && strings.HasSuffix(line, " 0 kB") {
				forget(start, end-start)
			}
			end = 0
		case !strings.HasSuffix(head, ":"):
			var from, to uintptr
			var may string
			if _, err := fmt.Sscanf(line, "%x-%x %s", &from, &to, &may); err == nil && (may == "r-xp" || may == "r--p") && strings.HasSuffix(line, " "+self) {
				start, end = from, to
			}
		}
	}
	return nil
}

// forget drops pages that the system can read again. It may refuse: they stay then.
func forget(start, length uintptr) {
	const noHugePages = 15
	for _, advice := range []uintptr{noHugePages, syscall.MADV_DONTNEED} {
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, start, length, advice)
	}
}
