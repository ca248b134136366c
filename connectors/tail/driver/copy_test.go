package driver

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/internal/testenv"
)

// However long a copy rests until its log is cut, and whoever is away meanwhile, no line is read twice, and those alone
// may be missing that were written between a copy and its cut.
func TestRestingCopies(t *testing.T) {
	for seed := range testenv.Seeds(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			onHost(t, func(h *host) {
				rnd, n := rand.New(rand.NewPCG(seed, 2)), 0
				lost := map[string]bool{} // perhaps
				var did []string
				uncut := false
				write := func(most int) {
					for range rnd.IntN(most + 1) {
						n++
						line := fmt.Sprint("line ", n)
						lost[line] = uncut
						h.write(line + "\n")
						did = append(did, line)
					}
				}
				change := func() {
					synctest.Wait() // files have their times before they are looked at
					write(3)
					switch k := rnd.IntN(8); {
					case uncut && k < 4:
						did, uncut = append(did, "cut"), false
						h.cut()
					case uncut:
					case k < 3:
						if h.copied() {
							did, uncut = append(did, "copy"), true
						}
					case k < 4:
						did = append(did, "rename")
						h.rename()
					}
				}
				n++
				h.write("line 1\n")
				h.open(nil)
				for range 40 {
					change()
					switch rnd.IntN(5) {
					case 0, 1:
						d := time.Duration(rnd.IntN(5000)) * time.Millisecond
						did = append(did, "read for "+d.String())
						h.take(d, -1)
					case 2:
						h.take(time.Duration(rnd.IntN(500))*time.Millisecond, rnd.IntN(4))
						at, taken := h.r.Snapshot(), len(h.got)
						if rnd.IntN(2) == 0 { // what was read since comes again
							change()
							h.take(time.Duration(rnd.IntN(3000))*time.Millisecond, rnd.IntN(9))
						}
						did = append(did, fmt.Sprintf("killed after %d at %s", taken, at))
						h.check(h.r.Close())
						h.got = h.got[:taken]
						for range rnd.IntN(4) {
							change()
						}
						h.open(at)
					}
				}
				if uncut {
					h.cut()
				}
				h.take(time.Minute, -1)
				next := 1
				for _, line := range h.got {
					for next <= n && line != fmt.Sprint("line ", next) && lost[fmt.Sprint("line ", next)] {
						next++
					}
					if line != fmt.Sprint("line ", next) {
						t.Fatalf("got %s where line %d was due after\n%s", line, next, strings.Join(did, "\n"))
					}
					next++
				}
				for ; next <= n; next++ {
					if !lost[fmt.Sprint("line ", next)] {
						t.Fatalf("line %d is missing after\n%s", next, strings.Join(did, "\n"))
					}
				}
			})
		})
	}
}

// Logs that are renamed and have the same text are no copies of each other.
func TestLogsAlike(t *testing.T) {
	onHost(t, func(h *host) {
		later := func() { // the disk tells when a file was made in steps
			for first := int64(0); ; {
				f, err := os.CreateTemp(t.TempDir(), "")
				h.check(err)
				born := samefile.OfOpen(f).Born
				h.check(f.Close())
				if first == 0 {
					first = born
				}
				if born != first || born == 0 {
					return
				}
			}
		}
		h.write("done\n")
		h.open(nil)
		h.take(time.Second, -1)
		at := h.r.Snapshot()
		h.check(h.r.Close())
		for range 2 {
			h.rename()
			later()
			h.write("done\n")
		}
		h.write("more\n")
		h.open(at)
		h.take(10*time.Second, -1)
		if got := strings.Join(h.got, " "); got != "done done done more" {
			t.Errorf("got %s", got)
		}
	})
}
