package node

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
)

// A council is a cluster of several job managers that ask each other for keys.
type council struct {
	t     *testing.T
	dir   string
	jobs  map[string]Build
	keys  *cluster.Keys
	all   []*JobManager
	ctx   context.Context // of starts
	lease time.Duration   // 0: the default

	logHangs *sync.Map // of a channel by the folder of a job manager, whose log waits until that is closed

	listen string           // of the next one that starts; "": anywhere
	join   []string         // of those that start from now on; nil: the first
	speaks control.Versions // of those that start from now on; 0: as they do
}

func newCouncil(t *testing.T, n int, jobs map[string]Build) *council {
	t.Helper()
	return newCouncilWithLease(t, n, jobs, 0)
}

func newCouncilWithLease(t *testing.T, n int, jobs map[string]Build, lease time.Duration) *council {
	t.Helper()
	c := &council{t: t, dir: t.TempDir(), jobs: jobs, ctx: t.Context(), lease: lease, logHangs: new(sync.Map)}
	ca := filepath.Join(c.dir, "ca")
	a, err := cluster.OpenAuthority(ca, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Sign("all", nil, time.Now()); err != nil {
		t.Fatal(err)
	}
	if c.keys, err = cluster.LoadKeys(cluster.KeyFiles{CA: filepath.Join(ca, "ca.pem"), Cert: filepath.Join(ca, "all.pem"), Key: filepath.Join(ca, "all-key.pem"), Secret: a.SecretFile()}); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		j, err := c.start(fmt.Sprint(i), "")
		if err != nil {
			t.Fatal(err)
		}
		c.all = append(c.all, j)
	}
	c.awaitVoters()
	return c
}

// awaitVoters waits until each job manager knows that all vote. The leader knows it first, and if it left then, the
// others could not elect the next one.
func (c *council) awaitVoters() {
	c.t.Helper()
	standby := func(v cluster.Voter) bool { return v.Standby }
	for _, j := range c.all {
		testenv.Eventually(c.t, "all to vote", func() bool {
			voters, err := j.log.Voters()
			return err == nil && len(voters) == len(c.all) && !slices.ContainsFunc(voters, standby)
		})
	}
}

// start starts a job manager that joins the first, which may keep checkpoints elsewhere.
func (c *council) start(name, checkpoints string) (*JobManager, error) {
	o := JobManagerOptions{Keys: c.keys, API: func(l *Cluster) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr, " in term ", l.Jobs.Term()) })
	}}
	o.Options = Options{Dir: filepath.Join(c.dir, "jm"+name), Checkpoints: cmp.Or(checkpoints, filepath.Join(c.dir, "checkpoints")), Lake: filepath.Join(c.dir, "lake"),
		Slots: -1, TaskManagers: cmp.Or(c.listen, rig.FreeAddress(c.t)), Jobs: c.jobs, Log: testLog(c.t).With("jm", name), protocols: c.speaks}
	o.Lease, o.Log = c.lease, slog.New(hangingLog{o.Log.Handler(), c.logHangs, o.Dir})
	if o.Join = c.join; c.join == nil && len(c.all) > 0 {
		o.Join = []string{c.all[0].Address()}
	}
	return StartJobManager(c.ctx, o)
}

func (c *council) close() {
	for _, j := range c.all {
		if err := j.Close(); err != nil {
			c.t.Error(err)
		}
	}
}

// leader returns the job manager that leads, and its place.
func (c *council) leader() (int, *Cluster) {
	c.t.Helper()
	at, lead := 0, (*Cluster)(nil)
	testenv.Eventually(c.t, "a job manager leads", func() bool {
		for i, j := range c.all {
			if l := j.Leads(); l != nil {
				at, lead = i, l
			}
		}
		return lead != nil
	})
	return at, lead
}

// A job goes on while task managers are drained, it is rescaled and the job manager that
// leads leaves; every job manager answers users, and every row counts once.
func TestJobManagers(t *testing.T) {
	t.Parallel()
	var made sync.Map // the numbers of the rows
	row := func(i int64) event {
		made.Store(i, nil)
		return event{User: string(rune('a' + i%8)), Price: i}
	}
	const lease = 32 * time.Second // a leader that stalls for an eighth of it is deposed
	c := newCouncilWithLease(t, 3, map[string]Build{"count": func(g *stream.Graph) error {
		return counts(stream.Read(g, "events", gen.Sequence(gen.Forever, row, gen.Rate(6000), gen.Splits(4))))
	}}, lease)
	defer func() { c.close() }()
	at, lead := c.leader()
	for _, name := range []string{"a", "b", "c"} {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() {
			done <- RunTaskManager(ctx, TaskManagerOptions{JobManager: c.all[(at+1)%3].Address(), Name: name, Dir: t.TempDir(), Slots: 3, Keys: c.keys, Jobs: c.jobs, Log: testLog(t).With("tm", name)})
		}()
		defer func() {
			cancel()
			if err := <-done; err != nil {
				t.Errorf("task manager %s: %v", name, err)
			}
		}()
	}
	testenv.Eventually(t, "three task managers", func() bool { return len(lead.Jobs.Nodes()) == 3 })
	id, err := lead.Run(t.Context(), RunRequest{Pack: "count", Parallelism: 2, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 100 * time.Millisecond}}})
	if err != nil {
		t.Fatal(err)
	}
	info := func() jobmanager.Info { i, _ := lead.Jobs.Job(string(id)); return i }
	testenv.Eventually(t, "a checkpoint", func() bool { return len(info().Epochs) > 1 })

	if err := lead.Jobs.DrainNode("a", false); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "nothing runs on a", func() bool {
		on := ""
		for node, n := range lead.Jobs.Subtasks() {
			on += strings.Repeat(node[:1], n)
		}
		return on != "" && !strings.Contains(on, "a")
	})
	if err := lead.Jobs.DrainNode("b", false); err != nil { // c has room for two
		t.Fatal(err)
	}
	if err := lead.Jobs.DrainNode("c", false); err == nil || !strings.Contains(err.Error(), "without c there is no room for count") {
		t.Errorf("the last task manager is drained: %v", err)
	}
	if err := lead.Jobs.DrainNode("b", true); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "it runs", func() bool { return info().Phase == fsm.Running })
	testenv.Eventually(t, "it is rescaled", func() bool { // not while it leaves a task manager
		_, err := lead.Jobs.Rescale(t.Context(), id, 4)
		return err == nil
	})
	testenv.Eventually(t, "it runs at four", func() bool { return info().Phase == fsm.Running && info().Plan.Chains[0].Parallelism == 4 })

	before := info()
	left := c.all[at]
	if err := left.Close(); err != nil {
		t.Error(err)
	}
	c.all = append(c.all[:at:at], c.all[at+1:]...)
	at, lead = c.leader()
	testenv.Eventually(t, "a checkpoint of the next job manager", func() bool {
		i := info()
		return len(i.Epochs) > 0 && i.Epochs[len(i.Epochs)-1].Term == lead.Jobs.Term()
	})
	if now := info(); now.Attempt != before.Attempt || now.Restarts != 0 {
		t.Errorf("attempt %d became %d, %d restarts: %s", before.Attempt, now.Attempt, now.Restarts, now.Reason)
	}
	for _, j := range c.all {
		w := httptest.NewRecorder()
		r := httptest.NewRequest("GET", "/cluster", nil) // what job managers ask each other is not for users
		j.ServeHTTP(w, r)
		if want := fmt.Sprint(r.RemoteAddr, " in term ", lead.Jobs.Term()); w.Body.String() != want {
			t.Errorf("a job manager answers %d %q, want %q", w.Code, w.Body, want)
		}
	}
	if _, err := lead.Jobs.Stop(t.Context(), id, true); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the end", func() bool { return info().Phase.Terminal() })
	if i := info(); i.Phase != fsm.Finished {
		t.Fatalf("the job is %s: %s", i.Phase, i.Reason)
	}
	n := int64(0)
	for range made.Range {
		n++
	}
	if rows := tableRows(t, c.dir); rows != n {
		t.Errorf("the table has %d rows, want %d", rows, n)
	}
}

// Who would lead the cluster in another way is not let in.
func TestJobManagerIsRefused(t *testing.T) {
	t.Parallel()
	c := newCouncil(t, 1, nil)
	defer c.close()
	if j, err := c.start("other", t.TempDir()); err == nil || !strings.Contains(err.Error(), "give all of them the same --checkpoints") {
		t.Errorf("it joins %v: %v", j, err)
	}
	c.keys = nil
	c.refuses("stranger", "--tls-ca")
}

// What the leader answers without reading a long body reaches who asked another job manager.
func TestEarlyAnswerIsPassedOn(t *testing.T) {
	t.Parallel()
	c := newCouncil(t, 3, nil)
	defer c.close()
	for range testenv.Size(3, 20) {
		leader, _ := c.leader()
		w, body := httptest.NewRecorder(), &upload{Reader: strings.NewReader(strings.Repeat("x", 16<<20))}
		c.all[(leader+1)%3].ServeHTTP(w, httptest.NewRequest("POST", "/packs", body))
		if c.all[leader].Leads() != nil && strings.Contains(w.Body.String(), "write tcp") {
			t.Fatalf("got %d %s", w.Code, w.Body)
		}
		if w.Code == http.StatusOK && body.read.Load() < 16<<20 {
			t.Fatalf("only %d bytes were taken: the connection of the user would be reset", body.read.Load())
		}
	}
}

// An upload counts what is read of it.
type upload struct {
	io.Reader
	read atomic.Int64
}

func (u *upload) Read(p []byte) (int, error) {
	n, err := u.Reader.Read(p)
	u.read.Add(int64(n))
	return n, err
}
