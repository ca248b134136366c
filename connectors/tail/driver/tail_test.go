package driver

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// text is the codec of tests.
type text struct{}

func (text) Schema() string { return "" }
func (text) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	return append(dst, *(*string)(p)...), nil
}
func (text) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error {
	*(*string)(p) = a.String(src)
	return nil
}

// A host is a machine with one log and who reads it, in a bubble of time.
type host struct {
	t       *testing.T
	log     string
	options map[string]string
	r       spi.Reader
	got     []string
	bad     []spi.Rejected
	last    time.Time // when a file was written last
	node    string    // folder of the node; "": it has none
}

func onHost(t *testing.T, f func(h *host), options ...string) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		h := &host{t: t, last: time.Now(), log: filepath.Join(dir, "app.log"), options: map[string]string{"path": filepath.Join(dir, "*.log*")}}
		for i := 0; i < len(options); i += 2 {
			h.options[options[i]] = options[i+1]
		}
		defer func() {
			if h.r != nil && h.r.Close() != nil {
				t.Error("it did not close")
			}
		}()
		f(h)
	})
}

func (h *host) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) env() spi.Env {
	return spi.Env{
		Parallelism: 1, Connector: dataflow.Connector{Kind: "tail", Format: "raw", Options: h.options}, Elem: reflect.TypeFor[string](), Value: text{},
		Log: slog.New(slog.NewTextHandler(h.t.Output(), nil)), Settings: map[string]string{"node.dir": h.node}, Wake: func() {}, Count: func(string, int64) {},
	}
}

func (h *host) open(restored []dataflow.SplitState) {
	h.t.Helper()
	var err error
	h.r, err = Source{}.Open(context.Background(), h.env(), restored, nil)
	h.check(err)
}

// take lets time go by and reads what there is, up to some records; all with less than 0.
func (h *host) take(d time.Duration, most int) {
	h.t.Helper()
	for end := time.Now().Add(d); ; {
		synctest.Wait()
		for most != 0 {
			b := &batchtest.Batch[string]{}
			some := 3
			if most > 0 {
				some = min(some, most)
			}
			_, n, err := h.r.Poll(b, some, &h.bad)
			h.check(err)
			if n == 0 && h.r.Lag() <= 0 {
				break
			}
			most -= n
			h.got = append(h.got, b.Values...)
		}
		if !time.Now().Before(end) {
			return
		}
		h.check(clock.Sleep(h.t.Context(), clock.Wall(), 100*time.Millisecond))
	}
}

func (h *host) write(text string) {
	h.t.Helper()
	f, err := os.OpenFile(h.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	h.check(err)
	_, err = io.WriteString(f, text)
	h.check(errors.Join(err, f.Close()))
	h.stamp(h.log)
}

// stamp sets when a file was written last, a little behind all others: nobody rotates a log twice in a millisecond.
func (h *host) stamp(name string) {
	h.t.Helper()
	if h.last = h.last.Add(time.Millisecond); h.last.Before(time.Now()) {
		h.last = time.Now()
	}
	h.check(os.Chtimes(name, h.last, h.last))
}

// turn makes room for another older part.
func (h *host) turn() {
	h.t.Helper()
	parts, err := filepath.Glob(h.log + ".*")
	h.check(err)
	for i := 60; i > 0; i-- {
		for _, ext := range []string{"", ".gz"} {
			if from := fmt.Sprintf("%s.%d%s", h.log, i, ext); slices.Contains(parts, from) {
				h.check(os.Rename(from, fmt.Sprintf("%s.%d%s", h.log, i+1, ext)))
			}
		}
	}
}

func (h *host) rename() {
	h.turn()
	if err := os.Rename(h.log, h.log+".1"); err != nil && !errors.Is(err, os.ErrNotExist) {
		h.t.Fatal(err)
	}
}

func (h *host) copyAndCut() {
	if h.copied() {
		h.cut()
	}
}

func (h *host) cut() {
	h.check(os.Truncate(h.log, 0))
	h.stamp(h.log)
}

// copied copies the log, if there is one, which is to be cut then.
func (h *host) copied() bool {
	h.turn()
	b, err := os.ReadFile(h.log)
	if errors.Is(err, os.ErrNotExist) {
		return false
	}
	h.check(errors.Join(err, os.WriteFile(h.log+".1", b, 0o600)))
	h.stamp(h.log + ".1")
	return true
}

func (h *host) pack(i int) {
	name := fmt.Sprintf("%s.%d", h.log, i)
	b, err := os.ReadFile(name)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	h.check(err)
	info, err := os.Stat(name)
	h.check(err)
	f, err := os.Create(name + ".gz")
	h.check(err)
	w := gzip.NewWriter(f)
	_, err = w.Write(b)
	h.check(errors.Join(err, w.Close(), f.Close(), os.Chtimes(name+".gz", info.ModTime(), info.ModTime()), os.Remove(name)))
}

// Every line is read once and in order, however a log is rotated and whoever is away meanwhile. Nothing is written
// between a copy and its cut, which take such lines away before anybody can read them. Seeds 119 and 221 cut logs of
// which nothing was read yet, and then rename them.
func TestRotations(t *testing.T) {
	for _, seed := range slices.AppendSeq([]uint64{119, 221}, testenv.Seeds(20)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			onHost(t, func(h *host) {
				rnd, n := rand.New(rand.NewPCG(seed, 1)), 0
				var did []string
				uncut := false
				change := func() {
					synctest.Wait() // files have their times before they are looked at
					if uncut {
						did, uncut = append(did, "cut"), false
						h.cut()
					}
					switch k := rnd.IntN(8); {
					case k < 4:
						lines := 1 + rnd.IntN(5)
						for range lines {
							n++
							h.write(fmt.Sprintf("line %d\n", n))
						}
						did = append(did, fmt.Sprint("write ", lines))
					case k < 6:
						did = append(did, "rename")
						h.rename()
					case k < 7:
						did = append(did, "copy")
						uncut = h.copied()
						if uncut && seed%2 == 1 { // otherwise it is read between the two
							did, uncut = append(did, "cut"), false
							h.cut()
						}
					default:
						did = append(did, "pack")
						h.pack(2 + rnd.IntN(2))
					}
				}
				h.write("line 0\n")
				h.open(nil)
				for range 25 {
					change()
					switch rnd.IntN(4) {
					case 0:
						d := time.Duration(rnd.IntN(4000)) * time.Millisecond
						did = append(did, "read for "+d.String())
						h.take(d, -1)
					case 1:
						h.take(time.Duration(rnd.IntN(500))*time.Millisecond, rnd.IntN(4))
						at := h.r.Snapshot()
						did = append(did, fmt.Sprintf("restart after %d at %s", len(h.got), at))
						h.check(h.r.Close())
						for range rnd.IntN(4) {
							change()
						}
						h.open(at)
					}
				}
				h.take(time.Minute, -1)
				if seed%10 == 0 {
					h.take(6*time.Minute, -1) // until older parts are not looked at any more
				}
				for i := range max(n+1, len(h.got)) {
					if i >= len(h.got) || h.got[i] != fmt.Sprint("line ", i) {
						t.Fatalf("line %d is missing in %q after %s", i, h.got[max(0, i-3):min(len(h.got), i+3)], strings.Join(did, ", "))
					}
				}
			})
		})
	}
}

// What a program still writes to a log that was renamed is read, too, and so is its last line.
func TestLateLines(t *testing.T) {
	onHost(t, func(h *host) {
		h.write("a\n")
		h.open(nil)
		h.take(time.Second, -1)
		h.rename()
		f, err := os.OpenFile(h.log+".1", os.O_APPEND|os.O_WRONLY, 0)
		h.check(err)
		h.write("c\n")
		h.take(time.Second, -1)
		_, err = io.WriteString(f, "b")
		h.check(err)
		h.stamp(h.log + ".1")
		h.take(10*time.Second, -1)
		_, err = io.WriteString(f, "\nlate\n")
		h.check(errors.Join(err, f.Close()))
		h.stamp(h.log + ".1")
		h.take(10*time.Second, -1)
		if got := strings.Join(h.got, " "); got != "a b c late" {
			t.Errorf("got %s", got)
		}
	})
}

// A job that was away reads what it missed at once, and waits for late lines of the part that was rotated last alone.
func TestBacklog(t *testing.T) {
	onHost(t, func(h *host) {
		h.write("0\n")
		h.open(nil)
		h.take(time.Second, -1)
		at := h.r.Snapshot()
		h.check(h.r.Close())
		want := []string{"0"}
		for i := 1; i < 20; i++ {
			if i%2 == 0 {
				h.rename()
			} else {
				h.copyAndCut()
			}
			h.write(fmt.Sprintln(i))
			want = append(want, fmt.Sprint(i))
		}
		h.check(clock.Sleep(h.t.Context(), clock.Wall(), rested))
		h.open(at)
		h.take(rested+time.Second, -1)
		if !slices.Equal(h.got, want) {
			t.Errorf("got %q", h.got)
		}
	})
}

// A log that was cut and deleted is still known: its older parts are not read again.
func TestCutAndDeleted(t *testing.T) {
	onHost(t, func(h *host) {
		h.write("old\n")
		h.rename()
		h.write("a\n")
		h.open(nil)
		h.take(time.Second, -1)
		h.cut()
		h.check(os.Remove(h.log))
		h.take(time.Second, -1)
		at := h.r.Snapshot()
		h.check(h.r.Close())
		h.open(at)
		h.write("b\n")
		h.take(10*time.Second, -1)
		if got := strings.Join(h.got, " "); got != "a b" {
			t.Errorf("got %s", got)
		}
	})
}

// behind has read one line of a log, which was then rotated and has two more.
func (h *host) behind() {
	h.t.Helper()
	h.write("a\n")
	h.open(nil)
	h.take(time.Second, -1)
	h.rename()
	h.write("b\nc\n")
}

// A log that is looked at between its copy and its cut is read once.
func TestCopyBeforeCut(t *testing.T) {
	onHost(t, func(h *host) {
		h.behind()
		h.copied()
		h.take(10*time.Second, -1)
		h.write("d\n")
		h.take(time.Second, 0)
		at := h.r.Snapshot()
		h.check(h.r.Close())
		h.copyAndCut()
		h.write("e\n")
		h.open(at)
		h.take(10*time.Second, -1)
		if got := strings.Join(h.got, " "); got != "a b c d e" {
			t.Errorf("got %s", got)
		}
	})
}

// A copy that still grows is waited for: the log itself is read when it was cut.
func TestSlowCopy(t *testing.T) {
	onHost(t, func(h *host) {
		h.behind()
		h.turn()
		for i := range 7 {
			h.check(os.WriteFile(h.log+".1", []byte("b\nc\nd\n")[:i], 0o600))
			h.stamp(h.log + ".1")
			if i == 2 {
				h.write("d\n")
			}
			h.take(time.Second, -1)
		}
		h.cut()
		h.write("e\n")
		h.take(10*time.Second, -1)
		if got := strings.Join(h.got, " "); got != "a b c d e" {
			t.Errorf("got %s", got)
		}
	})
}

// A job that is killed before its first checkpoint begins again where it began, and so does a log that came behind the
// last one, though they were rotated meanwhile. Older parts of a log are none of the job's.
func TestKilledEarly(t *testing.T) {
	node := t.TempDir()
	onHost(t, func(h *host) {
		h.node = node
		h.write("old\n")
		h.rename()
		h.write("a\n")
		for range 2 {
			h.got = nil
			h.open(nil)
			h.take(time.Second, 1)
			h.check(h.r.Close())
			h.rename()
			h.write("b\n")
		}
		h.got = nil
		h.open(nil)
		h.take(10*time.Second, -1)
		at := h.r.Snapshot()
		h.r.Completed(1, at)
		h.check(h.r.Close())
		first := h.log
		h.log = strings.Replace(h.log, "app", "new", 1)
		h.write("c\n")
		h.rename()
		h.write("d\n")
		h.open(at)
		h.take(10*time.Second, -1)
		h.check(h.r.Close())
		h.log = first
		h.open(nil) // another job of that name
		h.take(10*time.Second, -1)
		if got := strings.Join(h.got, " "); got != "a b b c d b d" {
			t.Errorf("got %s", got)
		}
	})
}

// Lines that go on with a record are part of it, and named groups become JSON. What does not match is
// refused with its line.
func TestRecords(t *testing.T) {
	onHost(t, func(h *host) {
		h.write("old\n")
		h.open(nil)
		h.write("1 failed\n  at x\n  at y\n2 well\nnothing\n")
		h.take(500*time.Millisecond, -1)
		if want := []string{`{"n":"1","what":"failed"}`}; !slices.Equal(h.got, want) {
			t.Errorf("at once %q, want %q", h.got, want)
		}
		h.write("3\n")
		h.take(3*time.Second, -1)
		if want := []string{`{"n":"1","what":"failed"}`, `{"n":"2","what":"well"}`, `{"n":"3","what":null}`}; !slices.Equal(h.got, want) {
			t.Errorf("got %q, want %q", h.got, want)
		}
		if len(h.bad) != 0 {
			t.Errorf("refused %+v", h.bad)
		}
	}, "begins", `^\d`, "match", `^(?P<n>\d)(?: (?P<what>\w+))?`, "start", "end", "bad_records", "dead-letter")
	onHost(t, func(h *host) {
		h.write("one\n2\n")
		h.open(nil)
		h.take(time.Second, -1)
		if len(h.bad) != 1 || h.bad[0].Offset != 1 || string(h.bad[0].Value) != "one\n" || !slices.Equal(h.got, []string{`{"n":"2"}`}) {
			t.Errorf("got %q and refused %+v", h.got, h.bad)
		}
	}, "match", `^(?P<n>\d)`, "bad_records", "dead-letter")
}

// Names tell which files are older parts of a log.
func TestLogOf(t *testing.T) {
	for path, want := range map[string]string{
		"/l/app.log": "", "/l/app.log.1": "/l/app.log", "/l/app.log.12.gz": "/l/app.log", "/l/app.log-20261224": "/l/app.log", "/l/app-20261224.log": "/l/app.log",
		"/l/app-2026-12-24T02-00-00.000.log.gz": "/l/app.log", "/l/syslog.1": "/l/syslog", "/l/app2.log": "", "/l/2026.log": "", "/l/app.log.gz": "/l/app.log", "/l/error.log": "",
	} {
		if got, older := logOf(path); older != (want != "") || older && got != want {
			t.Errorf("%s is a part of %s, %v; want %q", path, got, older, want)
		}
	}
}

// Of the logs that the path finds those are read whose whole names the one expression matches and the other does not,
// with their older parts.
func TestNamedLogs(t *testing.T) {
	onHost(t, func(h *host) {
		dir := filepath.Dir(h.log)
		for _, name := range []string{"web7.log", "app.log.tmp", "app9.log", "app7.log"} {
			h.log = filepath.Join(dir, name)
			h.write(name + "\n")
		}
		h.open(nil)
		h.write("more\n")
		h.rename()
		h.write("new\n")
		h.take(10*time.Second, -1)
		if got := strings.Join(h.got, " "); got != "app7.log more new" {
			t.Errorf("got %s", got)
		}
	}, "names", `app\d\.log|x`, "except", `.*9.*`)
}

// A file that is compressed with xz is no log of its own.
func TestXZIsNotReadAsText(t *testing.T) {
	onHost(t, func(h *host) {
		h.check(os.WriteFile(h.log+".2.xz", []byte("\xfd7zXZ\x00\x00\x04\n"), 0o600))
		h.write("a\n")
		h.open(nil)
		h.take(10*time.Second, -1)
		if got := strings.Join(h.got, " "); got != "a" || len(h.bad) > 0 {
			t.Errorf("got %q and the bad records %v", got, h.bad)
		}
	}, "start", "oldest")
}

// A new job reads the older parts that its path finds if it is told to, the oldest first and each line once, also when it ends
// before its first checkpoint. Else the log names them.
func TestFromOldest(t *testing.T) {
	for start, want := range map[string]string{"oldest": "a b c d", "beginning": "c d", "end": "d"} {
		onHost(t, func(h *host) {
			h.node = t.TempDir()
			h.write("x\n")
			h.check(os.Rename(h.log, h.log+".2")) // which is not named
			h.write("a\n")
			h.check(os.Rename(h.log, h.log+".2024-01-01"))
			h.write("b\n")
			h.check(os.Rename(h.log, h.log+".1"))
			h.write("c\n")
			h.options["except"] = `.*\.2`
			h.open(nil)
			h.check(h.r.Close())
			h.open(nil)
			h.take(10*time.Second, -1)
			h.write("d\n")
			h.take(10*time.Second, -1)
			if got := strings.Join(h.got, " "); got != want {
				t.Errorf("start %s: got %s, want %s", start, got, want)
			}
		}, "start", start)
	}
}
