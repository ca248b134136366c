package driver

import (
	"os"
	"strings"
	"testing"
	"time"
)

// Rotated files with one modification time are read once and in the order of their names, wherever the job restarts.
func TestEqualTimes(t *testing.T) {
	for _, suffixes := range [][]string{{".10", ".2", ".1"}, {"-20261230", "-20261231", "-20270101"}} {
		for before := range 6 { // lines that are read before the restart
			onHost(t, func(h *host) {
				at := time.Now().Add(-time.Hour)
				for i, text := range []string{"a\nb\n", "c\n", "d\n"} {
					h.write(text)
					h.check(os.Chtimes(h.log, at, at))
					h.check(os.Rename(h.log, h.log+suffixes[i]))
				}
				h.write("e\n")
				h.open(nil)
				h.take(time.Second, before)
				position := h.r.Snapshot()
				h.check(h.r.Close())
				h.open(position)
				h.take(10*time.Second, -1)
				h.pack(1) // the same lines in another file
				h.rename()
				h.write("f\n")
				h.take(10*time.Second, -1)
				if got := strings.Join(h.got, " "); got != "a b c d e f" {
					t.Errorf("%v, restart after %d lines: got %s", suffixes, before, got)
				}
			}, "start", "oldest")
		}
	}
}
