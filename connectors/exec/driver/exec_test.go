package driver

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/exec"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

func open(d *batchtest.Desk, s Source, restored []dataflow.SplitState, command []string, options ...exec.Option) spi.Reader {
	d.T.Helper()
	r, err := d.Open(s, exec.Source(command, stream.Raw(), options...), restored)
	if err != nil {
		d.T.Fatal(err)
	}
	return r
}

// A command that ends well runs once, whenever its job dies, and again for the next job.
func TestOnce(t *testing.T) {
	runs := filepath.Join(t.TempDir(), "runs")
	command := []string{"sh", "-c", "echo run >>" + runs + "; seq 5; printf end"}
	d, s := &batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}, Source{Logs: new(taken.Logs)}
	for job := 1; job <= 2; job++ {
		r := open(d, s, nil, command)
		d.Take(r, 100) // up to its end; no checkpoint has them
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		r = open(d, s, nil, command)
		first, _ := d.Take(r, 2)
		at := r.Snapshot()
		r.Completed(1, at)
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		r = open(d, s, at, command)
		rest, _ := d.Take(r, 100)
		if got := strings.Join(append(first, rest...), " "); got != "1 2 3 4 5 end" || !r.Ended() {
			t.Errorf("got %s, it has ended: %v", got, r.Ended())
		}
		at = r.Snapshot()
		r.Completed(2, at)
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		if r = open(d, s, at, command); !r.Ended() {
			t.Error("it goes on behind its end")
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		if text, err := os.ReadFile(runs); err != nil || strings.Count(string(text), "run") != job {
			t.Errorf("job %d: it ran %q, %v", job, text, err)
		}
	}
}

// A command runs at its times, and one that fails is started again and says why. It has its variables and its
// folder, and none of the cluster's keys.
func TestAgain(t *testing.T) {
	t.Setenv("WEIR_SECRET_KEY", "sesame")
	c := clock.NewFake(time.Date(2026, 3, 1, 12, 7, 0, 0, time.UTC))
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for c.AwaitPending(ctx, 1) == nil {
			c.Step()
		}
	})
	defer wg.Wait()
	defer cancel()
	d, s := &batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}, Source{Logs: new(taken.Logs), Clock: c}
	r := open(d, s, nil, []string{"sh", "-c", "echo $PWD $A $WEIR_SECRET_KEY"}, exec.Every(15*time.Minute), exec.Env("A", "b"), exec.Folder("/usr"), exec.Match(`^(?P<all>.*)$`))
	if rows, _ := d.Take(r, 3); strings.Join(rows, " ") != strings.Repeat(` {"all":"/usr b"}`, 3)[1:] {
		t.Error(rows)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	d.Settings["node.dir"] = t.TempDir()
	var said strings.Builder
	d.Log = logTo(&said)
	r = open(d, s, nil, []string{"sh", "-c", "echo x; echo no such shop >&2; exit 3"})
	d.Take(r, 2)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(said.String(), "exit status 3: no such shop") {
		t.Error(said.String())
	}
}

// The unfinished line of a command that was killed is a bad record, and so is a group that is not UTF-8.
func TestDamagedLines(t *testing.T) {
	d := &batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}
	command := []string{"sh", "-c", `printf 'paid 1200\nb\344r 7\npaid 12'; kill -9 $$`}
	r := open(d, Source{Logs: new(taken.Logs)}, nil, command, exec.Match(`(?P<what>\S+) (?P<n>\d+)`), exec.BadRecords(spi.BadRoute))
	defer r.Close()
	rows, bad := d.Take(r, 3)
	if len(bad) != 2 || rows[0] != `{"n":"1200","what":"paid"}` || string(bad[0].Value) != "b\xe4r 7" || !strings.Contains(bad[0].Error, "field what: the text is not UTF-8") ||
		string(bad[1].Value) != "paid 12" || !strings.Contains(bad[1].Error, "stopped within it") {
		t.Errorf("got %v and %+v", rows, bad)
	}
}

// What cannot run says so at once.
func TestNoCommand(t *testing.T) {
	d := &batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}
	if _, err := d.Open(Source{Logs: new(taken.Logs)}, exec.Source([]string{"no-such-program"}, stream.Raw()), nil); err == nil || !strings.Contains(err.Error(), "no-such-program") {
		t.Error(err)
	}
	d.Settings["node.task_user"] = "nobody-has-this-name"
	if _, err := d.Open(Source{Logs: new(taken.Logs)}, exec.Source([]string{"true"}, stream.Raw()), nil); err == nil || !strings.Contains(err.Error(), "nobody-has-this-name") {
		t.Error(err)
	}
}

func logTo(w *strings.Builder) *slog.Logger { return slog.New(slog.NewTextHandler(w, nil)) }
