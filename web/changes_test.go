package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/stream"
)

// countingFeed returns a feed of one task manager, whose state is a number.
func countingFeed(state, looks *atomic.Int64) *changeFeed {
	return newChangeFeed(func() string { return "jm1" }, func(f *changeFeed) {
		looks.Add(1)
		if n := state.Load(); n >= 0 {
			f.see("", "tm", api.Change{Kind: api.TaskManagerChanged, Node: "tm\n<b>", State: fmt.Sprint(n)}, [2]int64{})
		}
	})
}

func TestReconnectingGivesWhatWasMissedOrAReload(t *testing.T) {
	var state, looks atomic.Int64
	f := countingFeed(&state, &looks)
	change := func(n int64) {
		state.Store(n)
		f.look()
	}
	want := func(id, want string) {
		t.Helper()
		events, _ := f.after(id)
		var got []string
		for _, e := range events {
			got = append(got, string(e.Kind)+e.State)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("after %q: got %v, want %s", id, got, want)
		}
	}
	for _, n := range []int64{0, 1, 1, 2, -1} {
		change(n)
	}
	want(f.id(0), "taskmanager1 taskmanager2 taskmanagerremoved")
	want(f.id(3), "")
	for _, id := range []string{"", f.name, f.id(4), f.id(-1), f.name + "-x"} {
		want(id, "reload")
	}
	want("OTHER-3", "leader reload")
	for n := range int64(2 * keptChanges) {
		change(n)
	}
	want(f.id(3), "reload")
	want(f.id(f.newest-1), fmt.Sprint("taskmanager", 2*keptChanges-1))
}

// A stalledWriter is the connection of a client that reads nothing.
type stalledWriter struct {
	http.ResponseWriter
	ctx context.Context
}

func (w stalledWriter) Write([]byte) (int, error) {
	<-w.ctx.Done()
	return 0, w.ctx.Err()
}

func TestStreamsShareOneWatcherThatWaitsForNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state, looks atomic.Int64
		f := countingFeed(&state, &looks)
		ctx, cancel := context.WithCancel(t.Context())
		r := httptest.NewRequest("GET", "/events", nil)
		r.Header.Set("Accept", api.EventStream)
		open := func(w http.ResponseWriter) {
			if err := f.stream(ctx, w, r, func() error { return nil }); !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		}
		go open(stalledWriter{ctx: ctx})
		var clients []*httptest.ResponseRecorder
		for range 20 {
			clients = append(clients, httptest.NewRecorder())
			go open(clients[len(clients)-1])
		}
		synctest.Wait()
		state.Store(1)
		const watched = api.HeartbeatInterval + 5*time.Second
		noError(t, clock.Sleep(ctx, clock.Wall(), watched))
		cancel()
		noError(t, clock.Sleep(t.Context(), clock.Wall(), time.Minute))
		synctest.Wait()
		if n := looks.Load(); n > int64(watched/watchInterval)+1 {
			t.Errorf("the cluster was looked at %d times", n)
		}
		want := strings.ReplaceAll(`id: F-0
event: reload
data: {"id":"F-0","kind":"reload"}

id: F-1
event: taskmanager
data: {"id":"F-1","kind":"taskmanager","node":"tm\n\u003cb\u003e","state":"1"}

id: F-1
event: heartbeat
data: {"id":"F-1","kind":"heartbeat"}

`, "F", f.name)
		for _, c := range clients {
			if c.Body.String() != want {
				t.Fatalf("a client got\n%s", c.Body)
			}
		}
	})
}

// await reads a stream until it has had each of some changes, which are written as their kind and state.
func await(t *testing.T, s *api.ChangeStream, want ...string) (last api.Change) {
	t.Helper()
	for len(want) > 0 {
		var err error
		if last, err = s.Next(); err != nil {
			t.Fatalf("waiting for %v: %v", want, err)
		}
		want = slices.DeleteFunc(want, func(w string) bool { return w == strings.TrimSpace(string(last.Kind)+" "+last.State) })
	}
	return last
}

func TestChangesOfACluster(t *testing.T) {
	testenv.Part(t, "faults")
	out := t.TempDir()
	c := newConsole(t, node.Options{CheckpointInterval: 100 * time.Millisecond, Jobs: map[string]node.Build{"live": func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "in", gen.Sequence(1<<40, func(int64) string { return "row" }, gen.Rate(10))), "out", files.Sink(out, "raw"))
		return nil
	}}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := connectTo(t, c.handler, c.token("vera", token.Viewer))
	s, err := client.Changes(ctx, "")
	noError(t, err)
	await(t, s, "reload")
	noError(t, errorOf(c.Run(ctx, node.RunRequest{Pack: "live"})))
	noError(t, c.Scheduler.SubmitDAG(ctx, schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "t", Process: &schedule.Process{Command: []string{"/bin/sh", "-c", "true"}}}}}, "admin"))
	noError(t, errorOf(c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}})))
	last := await(t, s, "job running", "checkpoint", "task success", "run success")
	s.Close()

	noError(t, errorOf(c.operator.CancelJob(ctx, "live")))
	s, err = client.Changes(ctx, last.ID)
	noError(t, err)
	defer s.Close()
	await(t, s, "job "+string(fsm.Canceled))

	noError(t, c.keeper.Revoke("vera"))
	noError(t, errorOf(c.Run(ctx, node.RunRequest{Pack: "live", Name: "unseen"})))
	for {
		change, err := s.Next()
		if change.Pipeline == "unseen" {
			t.Fatalf("a revoked token got %+v", change)
		}
		if err != nil {
			wantCode(t, "a revoked token", err, api.Unauthenticated)
			return
		}
	}
}

func TestChangesThroughAFollower(t *testing.T) {
	testenv.Part(t, "faults")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	dir := t.TempDir()
	var all []*node.JobManager
	var join []string
	for i := range 3 {
		var self atomic.Pointer[node.JobManager]
		jm, err := node.StartJobManager(ctx, node.JobManagerOptions{Join: join,
			API:     func(c *node.Cluster) http.Handler { return New(c, Options{JobManager: self.Load()}) },
			Options: node.Options{Dir: filepath.Join(dir, fmt.Sprint(i)), Checkpoints: filepath.Join(dir, "checkpoints"), Lake: filepath.Join(dir, "lake"), Slots: -1, TaskManagers: "127.0.0.1:0"}})
		noError(t, err)
		if self.Store(jm); i > 0 {
			t.Cleanup(func() { noError(t, jm.Close()) })
		}
		all = append(all, jm)
		join = []string{all[0].Address()}
	}
	client := connectTo(t, Front(Options{JobManager: all[2]}, func() health.State { return health.Ready }), "")
	testenv.Eventually(t, "three voters", func() bool {
		list, err := client.JobManagers(ctx)
		return err == nil && len(list.JobManagers) == 3 && !slices.ContainsFunc(list.JobManagers, func(j api.JobManager) bool { return j.Standby })
	})
	s, err := client.Changes(ctx, "")
	noError(t, err)
	defer s.Close()
	await(t, s, "reload")
	noError(t, all[0].Leads().Scheduler.SubmitDAG(ctx, schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "t", Process: &schedule.Process{Command: []string{"true"}}}}}, ""))
	noError(t, errorOf(all[0].Leads().Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}})))
	await(t, s, "run running")

	noError(t, all[0].Close())
	if leader := await(t, s, "leader").Node; leader != all[1].Address() && leader != all[2].Address() {
		t.Errorf("the new leader is %q", leader)
	}
	await(t, s, "reload")
}
