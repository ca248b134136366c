package faults

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A crew is a cluster of several processes.
type crew struct {
	w        *world
	managers []*office
	workers  map[string]*run
	web      network // between them; nil: nothing is
	lease    time.Duration
	labels   map[string]string // of task managers
	added    []string          // task managers besides those of workerNames
	disks    map[string]bool   // the folders that have a file system of their own; nil: nodes get none
	limited  bool              // those that start from now on limit the processes of jobs

	counts    *regexp.Regexp // the lines of the log that are progress; completeLine
	read      int64          // bytes of the log that were looked at,
	completed int            // and the checkpoints in them
}

// An office is a job manager in all its lives.
type office struct {
	*run
	name, dir string
	joins     string // where others join, the same in every life
	listen    string // where it listens for them; "": there
}

var joinsLine = regexp.MustCompile(`task managers join at (\S+)`)

// newCrew starts n job managers and three task managers.
func newCrew(w *world, n int) *crew { return openCrew(w, n, nil, 8*time.Second) }

func openCrew(w *world, n int, between network, lease time.Duration) *crew {
	w.t.Helper()
	c := &crew{w: w, web: between, lease: lease}
	c.open(n)
	return c
}

// open starts n job managers and the task managers.
func (c *crew) open(n int) {
	w := c.w
	w.t.Helper()
	c.workers = map[string]*run{}
	for i := range n {
		o := &office{name: fmt.Sprintf("jm%d", i), dir: w.dir, joins: rig.FreeAddress(w.t)}
		if i > 0 {
			o.dir = fmt.Sprintf("%s-%d", w.dir, i)
		}
		if c.web != nil {
			o.joins, o.listen = c.web.way(o.name)
		}
		c.managers = append(c.managers, o)
		c.startManager(o)
	}
	for _, name := range workerNames {
		c.startWorker(name)
	}
}

var workerNames = []string{"a", "b", "c"}

func (c *crew) startManager(o *office, env ...string) {
	c.w.t.Helper()
	c.mountDisk(filepath.Join(o.dir, "raft"))
	args := []string{"jobmanager", "--dir", o.dir, "--log", filepath.Join(c.w.dir, "weir.log"), "--kafka", c.w.brokers, "--listen", "127.0.0.1:0", "--task-managers", cmp.Or(o.listen, o.joins), "--lease", c.lease.String(),
		"--checkpoints", filepath.Join(c.w.dir, "checkpoints"), "--lake", filepath.Join(c.w.dir, "lake")}
	if o != c.managers[0] {
		args = append(args, "--join", c.managers[0].joins)
	}
	if c.web != nil {
		args = append(args, "--advertise", o.joins)
	}
	o.run = c.start(o.name, args, env...)
	o.until("task managers may join", func() bool {
		m := joinsLine.FindStringSubmatch(o.Output())
		if m != nil {
			o.joins = m[1]
		}
		return m != nil
	})
}

func (c *crew) startWorker(name string) {
	c.w.t.Helper()
	c.mountDisk(c.diskOf(name))
	var joins []string
	for _, o := range c.managers {
		joins = append(joins, o.joins)
	}
	args := []string{"taskmanager", "--job-manager", strings.Join(joins, ","), "--name", name, "--slots", "2",
		"--dir", filepath.Join(filepath.Dir(c.w.dir), name), "--state-budget", "33554432"}
	if c.web != nil {
		address, listen := c.web.way(name)
		args = append(args, "--rows", "tcp:"+listen, "--advertise", address) // no web parts unix sockets
	}
	if c.labels[name] != "" {
		args = append(args, "--label", c.labels[name])
	}
	if c.limited {
		args = append(args, "--job-memory", "1GiB", "--job-cpus", "2")
	}
	c.workers[name] = c.start(name, args)
}

// start launches a process that the web knows.
func (c *crew) start(name string, args []string, env ...string) *run {
	c.w.t.Helper()
	if c.web == nil {
		return c.w.launch(args, env...)
	}
	r := c.w.launchIn(c.web.group(name), args, env...)
	c.web.is(r.Pid(), name)
	return r
}

func (c *crew) taskManagers() []string { return slices.Concat(workerNames, c.added) }

// names returns all processes of the crew.
func (c *crew) names() []string {
	names := c.taskManagers()
	for _, o := range c.managers {
		names = append(names, o.name)
	}
	return names
}

// of returns the process of that name.
func (c *crew) of(name string) *run {
	for _, o := range c.managers {
		if o.name == name {
			return o.run
		}
	}
	return c.workers[name]
}

// again starts the process of that name, which has ended.
func (c *crew) again(name string) {
	c.w.t.Helper()
	for _, o := range c.managers {
		if o.name == name {
			c.startManager(o)
			return
		}
	}
	c.startWorker(name)
}

// weir runs a client command against the job managers that live.
func (c *crew) weir(args ...string) (string, error) {
	var live []string
	for _, m := range c.managers {
		if !m.Exited() {
			live = append(live, m.rest())
		}
	}
	return command("", filepath.Join(c.w.bin, "weir"), slices.Insert(args, flagsEnd(args), "--job-manager", strings.Join(live, ","))...)
}

// flagsEnd returns where the parameters of a job begin, or would.
func flagsEnd(args []string) int { return slices.Index(append(slices.Clip(args), "--"), "--") }

// until is testenv.Within with the world's patience. After a failure, the files of the processes have their stacks.
func (c *crew) until(what string, is func() bool) {
	c.w.t.Helper()
	failed := true
	defer func() {
		if failed {
			c.dumpStacks()
		}
	}()
	testenv.Within(c.w.t, c.w.patience(), "the cluster", func() error {
		if !is() {
			return errors.New("want: " + what)
		}
		return nil
	})
	failed = false
}

func (c *crew) dumpStacks() {
	for _, name := range c.names() {
		if r := c.of(name); r != nil {
			r.Signal(syscall.SIGCONT)
			_ = r.Stop(syscall.SIGQUIT)
		}
	}
	c.w.t.Logf("the first job manager said: %s\n%s", c.managers[0].Output(), c.managers[0].logTail())
}

// submit runs the job as soon as there are slots for it. By default it would wait longer for each
// restart, up to a minute.
func (c *crew) submit(flags ...string) {
	c.w.t.Helper()
	c.awaitWorkers() // two of them have slots enough
	c.until("there are slots for the job", func() bool {
		_, err := c.weir(append([]string{"run", "-d", "-p", "4", "--checkpoint-interval", "500ms", "--restart-strategy", "fixed-delay", "--restart-delay", "200ms", filepath.Join(c.w.bin, pipeline+".wj")}, flags...)...)
		if err != nil && !strings.Contains(err.Error(), "the cluster has") && !strings.Contains(err.Error(), "ask again") {
			c.w.t.Fatal(err)
		}
		return err == nil
	})
}

// progress waits for a checkpoint that is not complete yet.
func (c *crew) progress(after string) {
	c.w.t.Helper()
	before := c.complete()
	c.until("a checkpoint after "+after, func() bool { return c.complete() > before })
}

// complete is how many checkpoints all job managers together have completed.
func (c *crew) complete() int {
	f, err := os.Open(filepath.Join(c.w.dir, "weir.log"))
	if err != nil {
		c.w.t.Fatal(err)
	}
	defer f.Close()
	more, err := io.ReadAll(io.NewSectionReader(f, c.read, math.MaxInt64-c.read))
	if err != nil {
		c.w.t.Fatal(err)
	}
	more = more[:bytes.LastIndexByte(more, '\n')+1]
	c.read, c.completed = c.read+int64(len(more)), c.completed+len(cmp.Or(c.counts, completeLine).FindAll(more, -1))
	return c.completed
}

// leader returns the job manager that leads.
func (c *crew) leader() (o *office) {
	c.w.t.Helper()
	c.until("a job manager leads", func() bool {
		out, err := c.weir("nodes", "-o", "json")
		var all struct {
			JobManagers []struct {
				Address string
				Leads   bool
			}
		}
		if err != nil || json.Unmarshal([]byte(out), &all) != nil {
			return false
		}
		for _, j := range all.JobManagers {
			for _, m := range c.managers {
				if j.Leads && m.joins == j.Address {
					o = m
				}
			}
		}
		return o != nil
	})
	return o
}

// voting waits until n job managers have a vote.
func (c *crew) voting(n int) {
	c.w.t.Helper()
	c.until(fmt.Sprintf("%d job managers vote", n), func() bool {
		out, err := c.weir("nodes")
		return err == nil && strings.Count(out, "job manager") == n && !strings.Contains(out, "standby")
	})
}

// finish drains the job and holds its output against what it must be.
func (c *crew) finish() (numbers int64) {
	c.w.t.Helper()
	n := c.w.finishFeed(true)
	c.until(fmt.Sprintf("all %d numbers are in the topic", n), func() bool { return c.w.seen() >= n })
	if _, err := c.weir("stop", "--drain", pipeline); err != nil {
		c.w.fatalf(c.managers[0].run, "drain: %v", err)
	}
	c.w.mustBeClean(n)
	return n
}

// Processes of a cluster are killed again and again, the job manager too, and every number
// is in the table and in the topic once, with the state that it must have met.
func TestExactlyOnceOverTaskManagers(t *testing.T) {
	testenv.QuickPart(t, "faults")
	kills, seed := 4, uint64(time.Now().UnixNano())
	if os.Getenv("WEIR_FAULTS") == "full" {
		kills = 60
	}
	testenv.Python(t)
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 3))
	c := newCrew(newWorld(t, 997), 1)
	c.w.startFeed(2000, 0)
	c.submit()
	for kill := range kills {
		c.progress(fmt.Sprintf("%d kills", kill))
		if kill%4 == 3 {
			c.managers[0].Kill()
			c.startManager(c.managers[0])
			continue
		}
		name := workerNames[r.IntN(len(workerNames))]
		c.workers[name].Kill()
		c.startWorker(name)
	}
	c.finish()
}

// leaderDies are the moments at which a job manager that leads dies, besides any other.
var leaderDies = []failpoint.Point{failpoint.RaftAfter, failpoint.ManifestAfterPut, failpoint.RaftBefore, failpoint.ManifestBeforePut}

// The job manager that leads is killed again and again, at last it stands still, and the job goes on under the next
// one in the same attempt: nothing is lost or doubled.
func TestExactlyOnceOverJobManagers(t *testing.T) {
	testenv.QuickPart(t, "faults")
	points, lease := leaderDies[:1], 24*time.Second // the next leader must come within it, beside other tests
	if os.Getenv("WEIR_FAULTS") == "full" {
		points, lease = slices.Repeat(leaderDies, 5), 8*time.Second
	}
	testenv.Python(t)
	c := openCrew(newWorld(t, 997), 3, nil, lease)
	c.voting(3)
	c.w.startFeed(2000, 0)
	c.submit()
	c.progress("the start")
	for _, point := range points {
		armed := c.leader()
		c.replace(armed, fmt.Sprintf("%s=%s:3", failpoint.EnvPoints, point))
		for next := c.leader(); next != armed && !armed.Exited(); next = c.leader() { // it may have led and died since
			c.replace(next)
		}
		armed.untilDead()
		c.replace(armed)
	}
	frozen := c.leader() // its connections stay
	frozen.Signal(syscall.SIGSTOP)
	since := time.Now()
	c.progress("a job manager stands still")
	t.Logf("a checkpoint is complete %v after a job manager stands still", time.Since(since).Round(time.Millisecond))
	frozen.Signal(syscall.SIGCONT)
	c.progress("it goes on")
	out, err := c.weir("info", pipeline)
	if err != nil || !strings.Contains(out, "attempt 1, 0 restarts") {
		t.Errorf("the job restarted: %v\n%s", err, out)
	}
	c.finish()
}

// replace kills a job manager and starts it again, at once, for another one may be about to
// die. The job goes on meanwhile.
func (c *crew) replace(o *office, env ...string) {
	c.w.t.Helper()
	o.Kill()
	died, before := time.Now(), c.complete()
	c.startManager(o, env...)
	c.until("a checkpoint after the death of a job manager", func() bool { return c.complete() > before })
	c.w.t.Logf("a checkpoint is complete %v after a death", time.Since(died).Round(time.Millisecond))
	o.until("it follows", func() bool {
		_, err := o.weir("nodes")
		return err == nil || env != nil && o.Exited() // it may have been elected and reached its fault point
	})
}

// Without the commits that are repeated when a job manager takes an attempt over, the
// rows of an epoch are missing from the table whose leader died as soon as it was complete.
// That epoch must have rows, and the next leader must come within the lease, however slow the machine is.
func TestWithoutHandoverRowsAreLost(t *testing.T) {
	testenv.QuickPart(t, "faults")
	testenv.Python(t)
	w := newWorld(t, 97)
	w.env = []string{failpoint.EnvGuards + "=" + string(failpoint.Handover)}
	c := openCrew(w, 1, nil, time.Minute)
	w.startFeed(1000, 0)
	c.submit()
	c.until("rows flow", func() bool { return w.sink.has(0) })
	c.managers[0].Kill()
	c.startManager(c.managers[0], failpoint.EnvPoints+"="+string(failpoint.RaftAfter)+":3")
	c.managers[0].untilDead()
	c.startManager(c.managers[0])
	c.progress("the death")
	n := w.finishFeed(true)
	c.until("the last numbers are in the topic", func() bool { return w.sink.has(n-1, n-w.keys) })
	if _, err := c.weir("stop", "--drain", pipeline); err != nil {
		w.fatalf(c.managers[0].run, "drain: %v", err)
	}
	for _, v := range w.judgeTable(n) { // a Kafka writer notices, and writes its rows again
		t.Log(v)
		if v.Lost == 0 {
			w.fatalf(c.managers[0].run, "%s; want lost rows", v)
		}
	}
}

// A network that loses all that two task managers say to one another, and nothing else, fails
// the attempt within half a lease, with the names of both. The job goes on where they are not
// together, and nothing is lost or doubled.
func TestTaskManagersDoNotHearEachOther(t *testing.T) {
	testenv.Part(t, "faults")
	testenv.Python(t)
	c := openCrew(newWorld(t, 997), 1, newNetwork(t), 8*time.Second)
	c.w.startFeed(2000, 0)
	c.submit()
	c.progress("the start")
	c.web.hold(true, []string{"a"}, []string{"b"})
	c.web.hold(true, []string{"b"}, []string{"a"})
	since, silent := time.Now(), regexp.MustCompile(`between (a\S+ \S+ and b|b\S+ \S+ and a)\S+ \S+ is lost: nothing was heard for 4s`)
	c.until("the attempt fails of the silence", func() bool { return silent.MatchString(c.managers[0].logged()) })
	t.Logf("the attempt failed after %v", time.Since(since).Round(time.Millisecond))
	c.progress("the silence began")
	c.finish()
}

// The bench of a cluster kills each kind of process, and has a figure for each.
func TestBenchCluster(t *testing.T) {
	testenv.Part(t, "faults")
	beside(t)
	bin := binFolder(t)
	cmd := exec.Command(filepath.Join(bin, "weir"), "bench", "cluster", "--repeat", "1", "--state", "1MiB", "-o", "json")
	var r map[string]any
	rig.Check(t, json.Unmarshal([]byte(rig.Run(t, cmd)), &r))
	for _, name := range []string{"leader_lost_s", "worker_lost_s", "node_lost_s", "lease_s", "checkpoint_pause_ms", "state_bytes"} {
		if n, ok := r[name].(float64); !ok || n <= 0 {
			t.Errorf("%s is %v", name, r[name])
		}
	}
}
