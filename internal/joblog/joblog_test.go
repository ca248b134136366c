package joblog

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
)

const folder = "logs/j-1"

// A node is a process that records attempt 3 of the job j.
type node struct {
	*Recorder
	t     *testing.T
	clock *clock.Fake
	log   *slog.Logger // about j
	own   bytes.Buffer // the log of the process
	stop  func()
}

func startNode(t *testing.T, store objstore.Store, name string, secrets *secret.Store) *node {
	n := &node{t: t, clock: clock.NewFake(time.Unix(1e9, 0))}
	n.Recorder = NewRecorder(n.clock, secrets.HideLine)
	n.log = n.Logger(slog.New(slog.NewTextHandler(&n.own, nil))).With("job", "j")
	n.stop = n.Start(Destination{Store: store, Node: name})
	t.Cleanup(n.stop)
	n.Describe("j", Job{Folder: folder, Pipeline: "shop", Attempt: 3})
	return n
}

func (n *node) flush() {
	n.t.Helper()
	if err := n.Flush(n.t.Context(), "j", ""); err != nil {
		n.t.Fatal(err)
	}
}

// say logs a message at a second.
func (n *node) say(second int64, message string) {
	n.t.Helper()
	if err := n.log.Handler().Handle(n.t.Context(), slog.NewRecord(time.Unix(second, 0), slog.LevelInfo, message, 0)); err != nil {
		n.t.Fatal(err)
	}
}

func read(t *testing.T, store objstore.Store, q Query) Page {
	t.Helper()
	page, err := Read(t.Context(), store, folder, q)
	if err != nil {
		t.Fatal(err)
	}
	if page.Next, err = ParseCursor(page.Next.String()); err != nil {
		t.Fatal(err)
	}
	return page
}

var message = regexp.MustCompile(`msg=(\S+)`)

func messages(p Page) string {
	var all []string
	for _, line := range p.Lines {
		all = append(all, message.FindStringSubmatch(line)[1])
	}
	return strings.Join(all, " ")
}

// The lines of all nodes are merged by time, and a follower gets each once, even one that is stored late.
func TestMergeAndFollow(t *testing.T) {
	store := objstore.NewMem(nil)
	a, b := startNode(t, store, "a", secret.New("")), startNode(t, store, "jobmanager/1", secret.New(""))
	a.say(1, "a1")
	a.say(4, "a4")
	a.say(3, "after-a-step-back")
	b.say(2, "b2")
	b.say(5, "b5")
	a.flush()
	b.stop()
	for want, q := range map[string]Query{
		"a1 b2 a4 after-a-step-back b5": {Tail: -1},
		"after-a-step-back b5":          {Tail: 2},
		"b2 b5":                         {Tail: -1, Node: "jobmanager"},
		"":                              {Tail: 0},
	} {
		if got := messages(read(t, store, q)); got != want {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
	page := read(t, store, Query{Tail: 0})
	for _, late := range []string{"late", "", "later"} {
		if late != "" {
			a.say(4, late)
			a.flush()
		}
		if page = read(t, store, Query{Tail: -1, After: page.Next}); messages(page) != late {
			t.Errorf("a follower got %q, want %q", messages(page), late)
		}
	}
	for _, text := range []string{"", "x", "1_A.1", "1_A.-1.0", "1_A.1.2x"} {
		if _, err := ParseCursor(text); err == nil {
			t.Errorf("%q is taken for a cursor", text)
		}
	}
}

// Whatever is logged or printed becomes one line without secrets and control characters.
func TestLines(t *testing.T) {
	dir, store := t.TempDir(), objstore.NewMem(nil)
	const key = "-----BEGIN PRIVATE KEY-----\nMIIEvQIBADANBgkqhkiG9w0BAQEFAASC\n"
	secrets, token := secret.New(dir), strings.Repeat("s3cr3t", 100)
	for name, value := range map[string]string{"key": key, "token": token} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(value), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := secrets.Reveal("secret:" + name); err != nil {
			t.Fatal(err)
		}
	}
	n := startNode(t, store, "tm 1", secrets)
	n.log.WithGroup("g").Warn("a\nb", "k", []byte(token), "attempt", 9)
	n.log.Info("old", "attempt", 2)
	out := NewOutput(func(line string) { Print(n.log, "worker", line) })
	fmt.Fprint(out, "\x1b[2J\r\xff\u202e\n", "time=1 level=ERROR msg=x n=1\n", "time=1 level=ERROR msg=\a\n", key, "no end")
	out.End()
	Print(n.log, "worker", strings.Repeat(token, 200)[:MaxLine])
	Print(n.log, "worker", strings.Repeat("é", maxText))
	n.flush()
	want := []string{
		`level=WARN node="tm 1" attempt=3 msg="a\nb" job=j g.k=secret:token g.attempt=9`,
		`level=INFO node="tm 1" attempt=2 msg=old job=j`,
		`level=INFO node="tm 1" attempt=3 source=worker msg="\x1b[2J\r\xff\u202e"`,
		`level=ERROR node="tm 1" attempt=3 source=worker msg=x n=1`,
		`level=INFO node="tm 1" attempt=3 source=worker msg="time=1 level=ERROR msg=\a"`,
		`level=INFO node="tm 1" attempt=3 source=worker msg="secret:key"`,
		`level=INFO node="tm 1" attempt=3 source=worker msg="secret:key"`,
		`level=INFO node="tm 1" attempt=3 source=worker msg="no end"`,
	}
	lines := read(t, store, Query{Tail: -1}).Lines
	if len(lines) != len(want)+2 {
		t.Fatalf("got %d lines, want %d", len(lines), len(want)+2)
	}
	for i, line := range lines {
		got := strings.TrimSuffix(line[timeWidth+1:], "\n")
		if i < len(want) && got != want[i] {
			t.Errorf("got  %s\nwant %s", got, want[i])
		}
		if len(line) > maxText+200 || !printable(got) || strings.Contains(line, "s3cr3t") {
			t.Errorf("line %d has %d bytes: %.200s", i, len(line), line)
		}
	}
}

// A line that names no job goes to the running job of its pipeline, or to the Go jobs in this process.
func TestLinesWithoutJob(t *testing.T) {
	store := objstore.NewMem(nil)
	n := startNode(t, store, "a", secret.New(""))
	log := n.Logger(slog.New(slog.DiscardHandler))
	log.Info("before", "pipeline", "shop")
	n.Running("j", true)
	n.Running("other", true)
	n.Describe("other", Job{Pipeline: "till"})
	log.Info("mine", "pipeline", "shop")
	log.Info("theirs", "pipeline", "till")
	log.Info("in-a-worker")
	n.InProcess("j", true)
	log.Info("here")
	n.Printed("stdout", "printed")
	n.Running("j", false)
	log.Info("after")
	n.flush()
	if got, want := messages(read(t, store, Query{Tail: -1})), `mine here "printed"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

var dropped = regexp.MustCompile(` dropped=(\d+)\n`)

// counted returns how many lines a page has or says were dropped.
func counted(t *testing.T, p Page) (n int) {
	for _, line := range p.Lines {
		count := 1
		if m := dropped.FindStringSubmatch(line); m != nil {
			var err error
			if count, err = strconv.Atoi(m[1]); err != nil {
				t.Fatal(err)
			}
		}
		n += count
	}
	return n
}

// A stuckStore takes no object until it is released.
type stuckStore struct {
	objstore.Store
	released chan struct{}
}

func (s stuckStore) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	<-s.released
	return s.Store.Put(ctx, key, body, size)
}

// A flood waits for no store, keeps its end, and counts the rest. Little of it reaches the log of the process.
func TestFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := stuckStore{objstore.NewMem(nil), make(chan struct{})}
		n := startNode(t, store, "a", secret.New(""))
		const lines = 5000
		for i := range lines {
			Print(n.log, "worker", fmt.Sprint(i, strings.Repeat("x", 1000)))
			if i == 0 {
				n.clock.Advance(flushSoon)
				synctest.Wait()
			}
		}
		if n.own.Len() > 2*echoBytes {
			t.Errorf("the log of the process has %d bytes", n.own.Len())
		}
		close(store.released)
		synctest.Wait()
		n.clock.Advance(echoPeriod)
		synctest.Wait()
		page := read(t, store, Query{Tail: -1})
		if got := counted(t, page); got != lines || len(page.Lines) > lines/2 || !strings.Contains(page.Lines[len(page.Lines)-1], `"4999x`) {
			t.Errorf("%d lines account for %d, want %d", len(page.Lines), got, lines)
		}
		if Print(n.log, "worker", "again"); !strings.Contains(n.own.String(), "line=again lines_skipped=") {
			t.Error("the log of the process does not count what it lacks")
		}
	})
}

// Lines that the store refused are written when it is back, without anybody asking.
func TestStoreIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := objstore.NewFaulty(objstore.NewMem(nil), objstore.FaultyOptions{})
		n := startNode(t, store, "a", secret.New(""))
		store.Down(true)
		for _, text := range []string{"one", "two"} {
			n.say(1, text)
			n.clock.Advance(flushLater)
			synctest.Wait()
		}
		if n.Flush(t.Context(), "j", "") == nil {
			t.Error("a flush succeeds without a store")
		}
		store.Down(false)
		n.clock.Advance(flushLater)
		synctest.Wait()
		if got := messages(read(t, store, Query{Tail: -1})); got != "one two" {
			t.Errorf("got %q", got)
		}
	})
}

// A log keeps its size, counts what was deleted, and keeps the last lines of a quiet node.
func TestTrim(t *testing.T) {
	store := objstore.NewMem(nil)
	quiet := startNode(t, store, "quiet", secret.New(""))
	quiet.say(1, "crashed")
	quiet.stop()
	w := newWriter(store, folder, "loud")
	const lines = 2 * (maxSegments + 10)
	for i := range lines {
		w.append(fmt.Sprintf("time=2026-01-01T00:00:00.000000Z level=INFO node=loud attempt=1 msg=%d %s\n", i, strings.Repeat("x", segmentBytes/2-100)))
	}
	if err := w.sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	if all, err := list(t.Context(), store, root); err != nil || len(all) != maxSegments {
		t.Errorf("%d segments are left: %v", len(all), err)
	}
	page := read(t, store, Query{Tail: -1})
	if got := counted(t, page); got != lines+1 || !strings.Contains(page.Lines[0], "crashed") || !strings.Contains(page.Lines[1], "node=loud attempt=1 ") {
		t.Errorf("the log accounts for %d lines, want %d, and begins with %.200q", got, lines+1, page.Lines[:2])
	}
	if got, want := messages(read(t, store, Query{Tail: 3})), fmt.Sprint(lines-3, lines-2, lines-1); got != want {
		t.Errorf("the tail is %s, want %s", got, want)
	}
}

// Only a log that is neither listed nor recently written expires.
func TestExpire(t *testing.T) {
	now := time.Unix(1e9, 0)
	store := objstore.NewMem(func() time.Time { return now })
	write := func(folders ...string) {
		for _, f := range folders {
			w := newWriter(store, root+f, "a")
			w.append("line\n")
			if err := w.sync(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	write("forgotten", "listed", "written")
	now = now.Add(time.Hour)
	write("written")
	if err := Expire(t.Context(), store, map[string]bool{root + "listed": true}, now); err != nil {
		t.Fatal(err)
	}
	all, err := list(t.Context(), store, root)
	var left []string
	for _, s := range all {
		left = append(left, strings.Split(s.Key, "/")[1])
	}
	if want := []string{"listed", "written", "written"}; err != nil || !slices.Equal(left, want) {
		t.Errorf("%v are left, want %v: %v", left, want, err)
	}
}

// The lines of an hour of checkpoints are stored together. Other lines are stored one by one.
func TestCheckpointLinesAreBatched(t *testing.T) {
	for message, want := range map[string]int{dataflow.CheckpointComplete: 12, "other": 60} {
		synctest.Test(t, func(t *testing.T) {
			store := objstore.NewMem(nil)
			n, flushes, stored := startNode(t, store, "jm", secret.New("")), 0, 0
			for range 60 {
				n.log.Info(message)
				n.clock.Advance(time.Minute)
				synctest.Wait()
				if lines := len(read(t, store, Query{Tail: -1}).Lines); lines > stored {
					flushes, stored = flushes+1, lines
				}
			}
			if flushes != want || stored != 60 {
				t.Errorf("%s: %d lines in %d flushes, want 60 in %d", message, stored, flushes, want)
			}
		})
	}
}

// A purged line keeps its place, and the next attempt does not write it again.
func TestPurge(t *testing.T) {
	store := objstore.NewMem(nil)
	n := startNode(t, store, "ann", secret.New(""))
	n.say(1, "ann")
	n.say(2, "ben")
	n.flush()
	count, err := Purge(t.Context(), store, nil, func(text []byte) bool { return bytes.Contains(text, []byte("ann")) })
	if count != 1 || err != nil {
		t.Fatalf("purged %d lines, want 1: %v", count, err)
	}
	n.Describe("j", Job{Attempt: 4})
	n.say(3, "cat")
	n.flush()
	if got := messages(read(t, store, Query{Tail: 10})); got != "[erased] ben cat" {
		t.Errorf("the log has %q", got)
	}
}
