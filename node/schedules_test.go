package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/stream"
)

// awaitRun waits until a run of a DAG is over and returns it as text.
func awaitRun(t *testing.T, c *Cluster, key string) (out string) {
	t.Helper()
	testenv.Eventually(t, "the DAG", func() bool {
		c.Book().Look(func(s *book.State) {
			r := s.Runs[key]
			if r == nil || !r.Phase.Over() {
				return
			}
			all := []string{string(r.Phase)}
			for _, d := range s.Definitions[r.Definition].Tasks {
				all = append(all, d.Name+"="+string(r.Tasks[d.Name].Phase)+" "+r.Tasks[d.Name].Reason)
			}
			out = strings.Join(all, ", ")
		})
		return out != ""
	})
	return out
}

// A DAG's processes and jobs run in the cluster, once, also when that is stopped in between.
func TestSchedules(t *testing.T) {
	t.Parallel()
	dir, lake := t.TempDir(), t.TempDir()
	count, gate := filepath.Join(dir, "count"), filepath.Join(dir, "gate")
	opts := Options{Dir: filepath.Join(dir, "data"), Lake: lake, CheckpointInterval: 100 * time.Millisecond, Log: testLog(t), Jobs: map[string]Build{"numbers": func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "in", gen.Sequence(100, func(i int64) number { return number{i} })), "out", delta.Table("numbers"))
		return nil
	}}}
	c, err := Start(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	d := schedule.DAG{Name: "d", Tasks: []schedule.Task{
		{Name: "clean", Job: &schedule.Job{Pack: "numbers"}},
		{Name: "count", After: []string{"clean"}, Process: &schedule.Process{Command: []string{"/bin/sh", "-c", "echo x >>" + count}}},
		{Name: "gate", After: []string{"count"}, Wait: &schedule.Wait{File: gate}},
		{Name: "last", After: []string{"gate"}, Process: &schedule.Process{Command: []string{"/bin/sh", "-c", `test "$(cat f)" = text`}}},
	}, Files: map[string]string{"f": "text"}}
	if err := c.Scheduler.SubmitDAG(t.Context(), d, "me"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}}); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the DAG", func() bool { b, err := os.ReadFile(count); return err == nil && len(b) > 0 }) // the shell makes the file before it writes
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err = Start(t.Context(), opts); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	got := awaitRun(t, c, "d/r")
	b, err := os.ReadFile(count)
	if err := c.cleanup.CollectDAGFiles(t.Context(), clock.Wall().Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	kept := 0
	for _, err := range objstore.All(t.Context(), c.store, "schedules/", "") {
		if kept++; err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Schedules().Do(book.Command{Remove: &book.Remove{DAG: "d"}}); err != nil {
		t.Fatal(err)
	}
	if err := c.cleanup.CollectDAGFiles(t.Context(), clock.Wall().Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	for info, err := range objstore.All(t.Context(), c.store, "schedules/", "") {
		t.Errorf("%s stays, %v", info.Key, err)
	}
	if kept == 0 {
		t.Error("files of a DAG that is there were deleted")
	}
	// Its process may have been killed before its end was written down: then it failed, and ran once all the same.
	if err != nil || string(b) != "x\n" || !strings.Contains(got, "clean=success") {
		t.Errorf("%s; the task ran %q, %v", got, b, err)
	}
}

// The job of a task reads what is new since its last run, and ends.
func TestScheduledJobGoesOn(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	folder, lake := t.TempDir(), t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f, err := flow.Parse("f.yaml", []byte(`
flow: f
source: {files: {path: "`+folder+`", watch: 100ms, fields: {n: long}}}
steps: [{select: {n: n}}]
sink: {delta: {table: silver/numbers}}
`))
	if err != nil {
		t.Fatal(err)
	}
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Lake: filepath.Join(lake, "lake"), CheckpointInterval: 100 * time.Millisecond, Log: testLog(t), Jobs: map[string]Build{"f": f.Graph}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Scheduler.SubmitDAG(t.Context(), schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "load", Job: &schedule.Job{Pack: "f"}}}}, ""); err != nil {
		t.Fatal(err)
	}
	for i, want := range []int64{2, 3, 3} {
		switch i {
		case 0:
			write("a.jsonl", "{\"n\": 1}\n{\"n\": 2}\n")
		case 1:
			write("b.jsonl", "{\"n\": 3}\n")
		}
		id := fmt.Sprint(i)
		if _, err := c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: id, Kind: book.Manual}}); err != nil {
			t.Fatal(err)
		}
		if got := awaitRun(t, c, "d/"+id); got != "success, load=success " {
			t.Fatalf("run %d: %s", i, got)
		}
		if got := rowsIn(t, lake, "silver/numbers"); got != want {
			t.Errorf("after run %d the table has %d rows, want %d", i, got, want)
		}
	}
}

// A topic ends behind its records; one that is not there is named.
func TestTopicEnds(t *testing.T) {
	t.Parallel()
	look := sensors{settings: &projects.Settings{
		Cluster: map[string]string{"connections.kafka.default.bootstrap.servers": broker(t, 5)}, Secrets: secret.New(""),
		Store: projects.NewStore(projects.Options{Objects: objstore.NewMem(nil), Clock: clock.Wall(), Log: testLog(t)}),
	}}
	if end, err := look.Topic(t.Context(), "d", "events"); err != nil || end != 5 {
		t.Errorf("it ends at %d, %v", end, err)
	}
	if _, err := look.Topic(t.Context(), "d", "evnts"); err == nil || !strings.Contains(err.Error(), "evnts") {
		t.Errorf("another topic: %v", err)
	}
}

// A job has read all there is when nothing new came since it was asked before. Its windows may wait
// a while for a partition without records.
func TestIdleness(t *testing.T) {
	info := func(out, watermark int64, window string) *jobmanager.Info {
		i := &jobmanager.Info{ID: "j", Phase: fsm.Running, Operators: []jobmanager.OperatorInfo{{Operator: "in", LagKnown: true, Out: out, Watermark: watermark}}}
		i.Plan.Graph.Operators = []dataflow.Operator{{Name: "in", Kind: dataflow.KindSource}, {Name: "sums", Window: window}}
		return i
	}
	for name, tt := range map[string]struct {
		window    string
		watermark int64
		want      time.Duration
	}{
		"no windows":            {"", dataflow.MinTime, 4 * time.Second},
		"windows":               {"tumbling 10s", 5, 4 * time.Second},
		"windows that are held": {"tumbling 10s", dataflow.MinTime, 2*time.Second + watermarkWait},
	} {
		i := newIdleDetector()
		at := time.Duration(0)
		for rows := int64(7); !i.isIdle(info(rows, tt.watermark, tt.window), at); at += 2 * time.Second {
			rows = 8
		}
		if at != tt.want {
			t.Errorf("%s: idle after %v, want %v", name, at, tt.want)
		}
	}
}

func TestFileWaitMatchesWildcardFolders(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "[in]")
	if err := os.MkdirAll(filepath.Join(dir, "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "x", "a.csv"), []byte("1"), 0o600); err != nil {
		t.Fatal(err)
	}
	look := sensors{lake: dir}
	for _, base := range []string{"", dir + "/", "file://" + dir + "/"} {
		for pattern, want := range map[string]bool{"x/a.csv": true, "*/a.csv": true, "x*/*.csv": true, "*/b.csv": false, "*.csv": false} {
			if at, err := look.File(t.Context(), base+pattern); err != nil || at.Modified.IsZero() == want {
				t.Errorf("%s: got %v, %v; want a match: %v", base+pattern, at, err, want)
			}
		}
	}
	if got, rest := splitPattern("s3://ada:a*b@shop/in/*/a.csv"); got != "s3://ada:a*b@shop/in/" || rest != "*/a.csv" {
		t.Errorf("got %q and %q", got, rest)
	}
}

// A file that is moved into a folder may be older than those that are there. It is still news for a schedule.
func TestMovedFileArrivesNow(t *testing.T) {
	dir, longAgo := t.TempDir(), time.Unix(1e9, 0)
	old := filepath.Join(dir, "a.tmp")
	err := errors.Join(os.WriteFile(old, nil, 0o600), os.Chtimes(old, longAgo, longAgo), os.Rename(old, filepath.Join(dir, "a.csv")))
	if err != nil {
		t.Fatal(err)
	}
	if at, err := (sensors{lake: dir}).File(t.Context(), "*.csv"); err != nil || !at.Arrived.After(longAgo) || !at.Modified.Equal(longAgo) {
		t.Errorf("it arrived at %v, %v", at, err)
	}
}
