package node

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/disk"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
)

// breakFolder puts a file in the place of a node's folder, so that nothing can be created there, even by root.
func breakFolder(t *testing.T, dir string) (repair func()) {
	t.Helper()
	rig.Check(t, os.Rename(dir, dir+".aside"))
	testenv.Eventually(t, "a file replaces the folder", func() bool { // the node may create the folder again
		return errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o644)) == nil
	})
	return func() {
		testenv.Eventually(t, "the folder is back", func() bool {
			return errors.Join(os.RemoveAll(dir), os.Rename(dir+".aside", dir)) == nil
		})
	}
}

// A hangingLog is the log of a node, on a disk that may hang.
type hangingLog struct {
	slog.Handler
	hangs *sync.Map
	dir   string
}

func (h hangingLog) Handle(ctx context.Context, r slog.Record) error {
	until, ok := h.hangs.Load(h.dir)
	if ok {
		<-until.(chan struct{})
	}
	return h.Handler.Handle(ctx, r)
}

// A job leaves a sick task manager, and a sick leader leaves the lead and the task managers to another, although it
// cannot even log. Both return by themselves.
func TestSickNodes(t *testing.T) {
	testenv.QuickPart(t, "faults")
	t.Parallel()
	row := func(i int64) event { return event{User: string(rune('a' + i%8)), Price: i} }
	c := newCouncilWithLease(t, 3, map[string]Build{"count": func(g *stream.Graph) error {
		return counts(stream.Read(g, "events", gen.Sequence(gen.Forever, row, gen.Rate(200))))
	}}, 16*time.Second)
	defer c.close()
	for _, name := range []string{"a", "b"} {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() {
			done <- RunTaskManager(ctx, TaskManagerOptions{JobManager: c.all[0].Address(), Name: name,
				Dir: filepath.Join(c.dir, name), Keys: c.keys, Jobs: c.jobs, Log: testLog(t).With("tm", name)})
		}()
		defer func() { cancel(); <-done }()
	}
	lead := func() *Cluster { _, l := c.leader(); return l }
	testenv.Eventually(t, "two task managers", func() bool { return len(lead().Jobs.Nodes()) == 2 })
	options := fsm.Options{Checkpoint: checkpoint.Options{Interval: 200 * time.Millisecond}}
	id, err := lead().Run(t.Context(), RunRequest{Pack: "count", Parallelism: 1, Options: options})
	rig.Check(t, err)
	info := func() jobmanager.Info { i, _ := lead().Jobs.Job(string(id)); return i }
	// host waits for a further checkpoint, and returns the node that runs the job then.
	host := func() (name string) {
		before := info().Epochs
		testenv.Eventually(t, "a checkpoint", func() bool {
			now := info().Epochs
			for node := range lead().Jobs.Subtasks() {
				name = node[:1]
			}
			return name != "" && len(now) > 0 &&
				(len(before) == 0 || now[len(now)-1].Epoch > before[len(before)-1].Epoch)
		})
		return name
	}
	isSick := func(n job.Node) bool { return n.Drained && n.OnlySick && strings.Contains(n.Sick, "not a directory") }

	first := host()
	repairWorker := breakFolder(t, filepath.Join(c.dir, first))
	testenv.Eventually(t, "the task manager is sick", func() bool {
		return slices.ContainsFunc(lead().Jobs.Nodes(), isSick)
	})
	status, err := lead().ProjectStatus(t.Context(), &api.Project{Name: "shop"})
	if err != nil || len(status.SickNodes) != 1 || status.SickNodes[0][:1] != first {
		t.Errorf("the status of a project names the sick nodes %v: %v", status.SickNodes, err)
	}
	testenv.Eventually(t, "the job is on the other one", func() bool { return host() != first })

	at, _ := c.leader()
	sick := c.all[at]
	logs := make(chan struct{})
	c.logHangs.Store(sick.opts.Dir, logs)
	resumeLog := sync.OnceFunc(func() { close(logs) })
	defer resumeLog()
	repairManager := breakFolder(t, sick.opts.Dir)
	testenv.Eventually(t, "another one leads, and knows why", func() bool {
		now, _ := c.leader()
		all, _ := c.all[now].JobManagers()
		isBlamed := func(v cluster.Voter) bool { return v.Address == sick.Address() && v.Sick != "" }
		return now != at && slices.ContainsFunc(all, isBlamed)
	})
	if state := sick.Readiness(); state != health.Sick {
		t.Errorf("its readiness is %q", state)
	}
	if host() == first {
		t.Error("the new leader has put the job on the sick task manager")
	}

	resumeLog()
	repairWorker()
	repairManager()
	testenv.Eventually(t, "both have recovered", func() bool {
		nodes := lead().Jobs.Nodes()
		return len(nodes) == 2 && !nodes[0].Drained && !nodes[1].Drained && sick.Readiness() == health.Ready
	})
}

// The only job manager keeps leading while its log takes entries. Without a leader, it tells users the cause.
func TestOnlyJobManagerIsSick(t *testing.T) {
	t.Parallel()
	c := newCouncil(t, 1, nil)
	defer c.close()
	c.leader()
	only := c.all[0]
	only.opts.disks.Failed("/data", syscall.EIO)
	testenv.Eventually(t, "gossip has the cause", func() bool {
		return strings.HasSuffix(only.whyNoLeader(), "is sick: cannot write to the disk of /data: input/output error")
	})
	answer := httptest.NewRecorder()
	only.ServeHTTP(answer, httptest.NewRequest("GET", "/overview", nil))
	if only.Readiness() != health.Ready || answer.Code != 200 || only.Disks()[0].Sick == "" {
		t.Errorf("it is %q with the disks %v, and answers %s", only.Readiness(), only.Disks(), answer.Body)
	}
}

func TestHealthyMajority(t *testing.T) {
	members := []cluster.Voter{{Node: "self", Address: "s"}, {Address: "a"}, {Address: "b"},
		{Address: "x", Standby: true}}
	type reports = map[string]disk.Report
	for _, tt := range []struct {
		name  string
		alive reports
		want  bool
	}{
		{"both others are healthy", reports{"a": {}, "b": {}}, true},
		{"one is sick", reports{"s": {}, "a": {}, "b": {Sick: "full"}, "x": {}}, false},
		{"one is dead", reports{"s": {}, "a": {}, "x": {}}, false},
	} {
		if got := healthyMajority(members, "self", tt.alive); got != tt.want {
			t.Errorf("%s: got %v", tt.name, got)
		}
	}
}

// A checkpoint that finds no space makes the node sick even if the probe fits, unless the disk is that of a store.
func TestFailedWriteMakesSick(t *testing.T) {
	dir := t.TempDir()
	up := new(lateLink)
	a := &agent{secrets: secret.New(""), dir: dir, up: up, disks: watchDisks(slog.New(slog.DiscardHandler), dir)}
	defer a.disks.Close()
	for _, tt := range []struct {
		path string
		sick bool
	}{{dir + "-lake/part-0.parquet", false}, {dir + "/state/000004.sst", true}} {
		err := &fs.PathError{Op: "write", Path: tt.path, Err: syscall.ENOSPC}
		upstreamLink{a}.Send(control.Declined{Reason: err.Error()})
		if sick := a.disks.Report().Sick; (sick != "") != tt.sick {
			t.Errorf("after %v, the node is sick of %q", err, sick)
		}
	}
}
