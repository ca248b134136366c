package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// A flow that counts is rescaled, and goes on with a new version that has one more result: what it had
// counted is in the results. One that would count by other columns is refused, and nothing is lost by it.
func TestFlowChanges(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	c := startRig(t, frequentCheckpoints)
	in, out, file := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "shops.yaml")
	version := func(by, results string) {
		text := fmt.Sprintf("flow: shops\nsource: {files: {path: %q, watch: 1s, after: delete, fields: {shop: string, till: long, at: timestamp}, time: at}}\nsteps:\n  - window: {every: 1h, by: %s, select: {%s}}\n    name: hours\nsink: {files: {path: %q}}\n", in, by, results, out)
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	give := func(n int) { // rows of two shops, and waits until a checkpoint has them
		t.Helper()
		var text strings.Builder
		for i := range n {
			fmt.Fprintf(&text, "{\"shop\":\"%c\",\"till\":%d,\"at\":\"2026-03-01T12:%02d:00Z\"}\n", 'a'+i%2, i, i%60)
		}
		name, then := filepath.Join(in, fmt.Sprint(n, ".jsonl")), time.Now().Add(-time.Minute)
		next := c.write("next", text.String()) // outside the folder that the job watches
		c.must(os.Chtimes(next, then, then))
		c.must(os.Rename(next, name))
		c.eventually("the deletion of the input", func() bool {
			_, err := os.Stat(name)
			return os.IsNotExist(err)
		})
	}
	version("shop", "sales: count()")
	c.refuses(`there is no savepoint "23": give --restore the path`, "run", file, "-s", "23")
	c.ok("run", file, "-p", "auto:1-1")
	give(100)
	const off = "autoscaling of shops is now off"
	if _, said, err := c.weir("rescale", "shops", "-p", "3"); err != nil || !strings.Contains(said, off) {
		t.Fatalf("weir rescale said %q: %v", said, err)
	}
	give(40)
	if notes := strings.Join(c.Jobs.Jobs()[0].Notes, "\n"); !strings.Contains(notes, "attempt 2: ") {
		t.Errorf("that rows of the folder waited is not noted: %q", notes)
	}
	version("[shop, till]", "sales: count()")
	c.refuses("operator \"hours\"", "upgrade", "shops", file)
	version("shop", "sales: count(), last: max(till)")
	if _, said, err := c.weir("upgrade", "shops", file); err != nil || strings.Contains(said, off) {
		t.Fatalf("weir upgrade said %q: %v", said, err)
	}
	give(60)
	if notes := strings.Join(c.Jobs.Jobs()[0].Notes, "\n"); strings.Contains(notes, "attempt 2: ") {
		t.Errorf("the upgrade is shown with notes of before: %q", notes)
	}
	version("[shop]", "sales: count(), last: max(till)")
	c.refuses("cancel it before you use --fresh", "run", file, "--fresh")
	if _, said, err := c.weir("run", file, "-p", "2"); err != nil || !strings.Contains(said, "is upgraded to this version and keeps its state") {
		t.Errorf("weir run of a job that runs said %q: %v", said, err)
	}
	if printed, said, err := c.weir("stop", "shops", "--drain"); err != nil || printed != "" || !strings.Contains(said, "has finished") {
		t.Fatalf("stop --drain printed %q and said %q: %v", printed, said, err)
	}
	told, _, err := c.weir("history", "shops")
	if !regexp.MustCompile(`(?s)submitted.*rescaled +from parallelism 1 to 3.*upgraded.*finished`).MatchString(told) || strings.Count(told, "upgraded") != 2 {
		t.Errorf("%v: the history is\n%s", err, told)
	}
	rows := linesIn(t, out)
	const hour = `"start":"2026-03-01T12:00:00Z","end":"2026-03-01T13:00:00Z"`
	if want := []string{`{"shop":"a",` + hour + `,"sales":100,"last":58}`, `{"shop":"b",` + hour + `,"sales":100,"last":59}`}; !slices.Equal(rows, want) {
		t.Errorf("got %v, want %v", rows, want)
	}
}
