package faults

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/test/rig"
)

const (
	drillSecret = "the secret of all clusters in a drill"
	drillLease  = 3 * time.Second
	drillRate   = 200 // rows a second
)

// A drill is one job that outlives its clusters. They share the checkpoint store, the lake and the broker. The crew
// of its storm is the cluster that owns the job.
type drill struct {
	*storm
	root     string   // has the folders of all nodes
	size     int      // job managers of a new cluster
	named    int      // how many nodes and copies got a name
	jobFlags []string // of weir run

	metadata
	savepoints map[string]rowRange // by location
	takeovers  []int64             // the newest checkpoint of each running cluster that was taken over
}

// requireSecret gives a secret to all clusters and commands of a test. Without one, tokens are not checked.
func requireSecret(t *testing.T) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(drillSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("WEIR_SECRET_FILE", file)
}

// newDrill starts the input and the first cluster.
func newDrill(t *testing.T, r *rand.Rand, managers int, env ...string) *drill {
	t.Helper()
	root := scratch(t)
	w := openWorld(t, 97, root)
	s := &storm{crew: &crew{w: w}, r: r, stops: filepath.Join(root, "stops"), stopped: filepath.Join(root, "stopped"), hit: map[string]int{}}
	d := &drill{storm: s, root: root, size: managers, savepoints: map[string]rowRange{}}
	d.must(os.Mkdir(s.stops, 0o755))
	t.Cleanup(s.asking.Wait)
	w.env = append(env, failpoint.EnvStops+"="+s.stops, failpoint.EnvLog+"="+s.stopped)
	d.crew = d.startCluster(false)
	w.startFeed(drillRate, 0)
	return d
}

func (d *drill) must(err error) {
	d.w.t.Helper()
	if err != nil {
		d.w.t.Fatal(err)
	}
}

func (d *drill) newName(prefix string) string {
	d.named++
	return fmt.Sprint(prefix, d.named)
}

func (d *drill) newOffice() *office {
	name := d.newName("jm")
	return &office{name: name, dir: filepath.Join(d.root, name), joins: rig.FreeAddress(d.w.t)}
}

// startCluster starts a cluster with empty folders, or weir dev.
func (d *drill) startCluster(dev bool) *crew {
	d.w.t.Helper()
	c := &crew{w: d.w, lease: drillLease, managers: []*office{d.newOffice()}, workers: map[string]*run{}}
	if dev {
		c.startDev()
		return c
	}
	for len(c.managers) < d.size {
		c.managers = append(c.managers, d.newOffice())
	}
	c.bootstrap()
	d.replaceWorkers(c)
	return c
}

// startCopy starts a cluster like the current one, which has one job manager, on a copy of its folder.
func (d *drill) startCopy(folder string) *crew {
	d.w.t.Helper()
	c := &crew{w: d.w, lease: drillLease, managers: []*office{d.newOffice()}, workers: map[string]*run{}}
	c.managers[0].dir = folder
	if d.isDev() {
		c.startDev()
		return c
	}
	c.startManager(c.managers[0])
	// Until the copy leads, its task managers would find the original by gossip, and join that.
	c.until("the copy leads", func() bool { return c.get("/overview", new(any)) })
	d.replaceWorkers(c)
	return c
}

func (c *crew) isDev() bool { return len(c.workers) == 0 }

func (c *crew) startDev() {
	o := c.managers[0]
	o.run = c.w.launch([]string{"dev", "--dir", o.dir, "--log", c.w.log.Name(), "--kafka", c.w.brokers, "--listen", "127.0.0.1:0",
		"--checkpoints", filepath.Join(c.w.dir, "checkpoints"), "--lake", filepath.Join(c.w.dir, "lake"),
		"--secret-file", os.Getenv("WEIR_SECRET_FILE")})
	o.rest()
}

// bootstrap starts job managers with empty folders, and waits until all of them vote.
func (c *crew) bootstrap() {
	c.w.t.Helper()
	for _, o := range c.managers {
		c.startManager(o)
	}
	c.until("all job managers vote", func() bool {
		var all struct{ JobManagers []cluster.Voter }
		return c.get("/jobmanagers", &all) && len(all.JobManagers) == len(c.managers) &&
			!slices.ContainsFunc(all.JobManagers, func(v cluster.Voter) bool { return v.Standby })
	})
}

// replaceWorkers kills the task managers of a cluster, and starts two with empty folders.
func (d *drill) replaceWorkers(c *crew) {
	d.w.t.Helper()
	c.killWorkers()
	for range 2 {
		c.startWorker(d.newName("tm"))
	}
}

func (c *crew) killWorkers() {
	signalAll(processesOf(c.workerPIDs()), syscall.SIGKILL)
	for _, r := range c.workers {
		<-r.Done()
	}
	clear(c.workers)
}

// destroy kills a cluster and deletes the folders of its job managers.
func (c *crew) destroy() {
	c.w.t.Helper()
	c.killWorkers()
	c.wipe(c.managers)
}

// wipe kills job managers and deletes their folders.
func (c *crew) wipe(managers []*office) {
	c.w.t.Helper()
	for _, o := range managers {
		signalAll(processesOf(o.pids()), syscall.SIGKILL)
	}
	for _, o := range managers {
		<-o.Done()
		c.until("the folder of "+o.name+" is gone", func() bool { return os.RemoveAll(o.dir) == nil }) // a worker of weir dev may still write
	}
}

// loseDisks replaces the job managers by empty ones. Task managers that survive find those at the same addresses.
func (d *drill) loseDisks(survive bool) {
	d.w.t.Helper()
	if !survive {
		d.destroy()
		d.crew = d.startCluster(false)
		return
	}
	d.wipe(d.managers)
	d.bootstrap()
}

// copyFolders copies the folders of the job managers, as snapshots of their volumes do.
func (d *drill) copyFolders() map[*office]string {
	d.w.t.Helper()
	pids, copies := d.managerPIDs(), map[*office]string{}
	defer suspend(pids...)()
	for _, pid := range pids {
		d.until("a job manager is frozen", func() bool { state, _ := stateOf(pid); return strings.Contains("TZ", state) })
	}
	for _, o := range d.managers {
		copies[o] = filepath.Join(d.root, d.newName("copy"))
		_, err := command("", "cp", "-a", o.dir, copies[o])
		d.must(err)
	}
	return copies
}

// restoreFolders kills job managers, and starts them on the copies of their folders.
func (d *drill) restoreFolders(copies map[*office]string, managers []*office, survive bool) {
	d.w.t.Helper()
	d.wipe(managers)
	for _, o := range managers {
		d.must(os.Rename(copies[o], o.dir))
	}
	if d.isDev() {
		d.startDev()
		return
	}
	if !survive {
		d.replaceWorkers(d.crew)
	}
	for _, o := range managers {
		d.restartManager(o)
	}
}

// pids returns the process and its workers.
func (r *run) pids() []int {
	if r.Exited() {
		return nil
	}
	return append(r.children(), r.Pid())
}

func (c *crew) managerPIDs() (pids []int) {
	for _, o := range c.managers {
		pids = append(pids, o.pids()...)
	}
	return pids
}

func (c *crew) workerPIDs() (pids []int) {
	for _, r := range c.workers {
		pids = append(pids, r.pids()...)
	}
	return pids
}

// processesOf returns handles, which do not pass to a later process with the same id.
func processesOf(pids []int) (all []*os.Process) {
	for _, pid := range pids {
		if p, err := os.FindProcess(pid); err == nil {
			all = append(all, p)
		}
	}
	return all
}

func signalAll(all []*os.Process, sig syscall.Signal) {
	for _, p := range all {
		_ = p.Signal(sig) // it may have ended
	}
}

// suspend freezes processes until the returned function is called.
func suspend(pids ...int) (resume func()) {
	all := processesOf(pids)
	signalAll(all, syscall.SIGSTOP)
	return func() { signalAll(all, syscall.SIGCONT) }
}

// reach returns at a moment of the job. A process that has stopped at a fault point stays there until resume is called.
func (d *drill) reach(at moment) (resume func()) {
	d.w.t.Helper()
	pause := func(most time.Duration) { <-time.After(time.Duration(d.r.Int64N(int64(most)))) }
	switch at {
	case anyTime:
		pause(2 * drillInterval)
	case inSavepoint:
		d.hit["in the middle of a savepoint"]++
		return d.stopInSavepoint([]failpoint.Point{failpoint.ManifestAfterPut, failpoint.RaftAfter, failpoint.DeltaBeforePut}[d.r.IntN(3)])
	case inRescale:
		var job jobInfo
		d.until("the job is shown", func() bool { return d.get("/jobs/"+pipeline, &job) && len(job.Vertices) > 0 })
		other := 1 + (job.Vertices[0].Parallelism+d.r.IntN(2))%3
		answered := d.request("PATCH", fmt.Sprint("/rescaling?parallelism=", other))
		if pause(drillInterval); !answered.Load() {
			d.hit["in the middle of a rescale"]++
		}
	default:
		d.hit["at a fault point"]++
		return suspend(d.stopAt(failpoint.Point(at)))
	}
	return func() {}
}

var stoppedEpoch = regexp.MustCompile(` epoch=(\d+)`)

// stopInSavepoint requests a savepoint, and lets epochs pass a point one by one until the savepoint is there. The
// point must come after the manifest is written.
func (d *drill) stopInSavepoint(point failpoint.Point) (resume func()) {
	d.w.t.Helper()
	resume = func() {}
	var answered *atomic.Bool
	d.until("a savepoint is at "+string(point), func() bool {
		d.arm(point)
		resume()
		if answered == nil || answered.Load() {
			answered = d.request("POST", "/savepoints")
		}
		resume = suspend(d.awaitStop(point))
		epoch, err := strconv.ParseInt(stoppedEpoch.FindStringSubmatch(lastLine(d.stopped))[1], 10, 64)
		d.must(err)
		text, err := os.ReadFile(filepath.Join(d.w.dir, "checkpoints", checkpoint.EpochDir(pipeline, dataflow.Epoch(epoch)), "manifest.json"))
		var manifest struct{ Kind checkpoint.Kind }
		return err == nil && json.Unmarshal(text, &manifest) == nil && manifest.Kind == checkpoint.Savepoint
	})
	return resume
}

// request sends a request for the job, whose outcome is left open. The result is set when it has one.
func (d *drill) request(method, path string) *atomic.Bool {
	answered, address := new(atomic.Bool), d.managers[0].rest()
	d.asking.Go(func() {
		defer answered.Store(true)
		_ = (&users{secret: drillSecret}).call(method, address, "/jobs/"+pipeline+path, nil, new(any))
	})
	return answered
}

// get asks the REST API, and reports whether it answered.
func (c *crew) get(path string, answer any) bool {
	return (&users{secret: drillSecret}).call("GET", c.managers[0].rest(), path, nil, answer) == nil
}

// retry runs a command until it succeeds, because a busy machine can change the leader or restart the job at any time.
func (c *crew) retry(args ...string) (out string) {
	c.w.t.Helper()
	var last string
	c.until("weir "+strings.Join(args, " ")+" succeeds", func() bool {
		var err error
		if out, err = c.weir(args...); err != nil && err.Error() != last {
			last = err.Error()
			c.w.t.Log("retrying:", last)
		}
		return err == nil
	})
	return strings.TrimSpace(out)
}

const drillInterval = 300 * time.Millisecond

// runFlags are the flags of weir run for a job that writes to the table, the topic and the folder of a name.
func (d *drill) runFlags(output string) []string {
	return append([]string{"--checkpoint-interval", drillInterval.String(), "--param", "output=" + output, "--param", "folder=" + d.folderOf(output)}, d.jobFlags...)
}

func (d *drill) startJob(flags ...string) {
	d.w.t.Helper()
	d.until("the task managers have joined", func() bool { // submit would start a process for each look
		var all struct{ TaskManagers []struct{} }
		return d.get("/taskmanagers", &all) && len(all.TaskManagers) >= len(d.workers)
	})
	d.submit(slices.Concat(d.runFlags(mainOutput), []string{"-p", "2"}, flags)...)
	d.awaitRows("the start of the job")
}

// awaitRows waits until the topic has all rows so far, and some that are sent only after the call.
func (d *drill) awaitRows(after string) {
	d.w.t.Helper()
	n := d.sentSoon() + 1
	d.until("the topic has all rows after "+after, func() bool { return d.w.seen() >= n })
}

// sentSoon returns a number of input rows that the broker did not exceed before the call.
func (d *drill) sentSoon() int64 {
	before := d.w.sent()
	d.until("the input goes on", func() bool { return d.w.sent() > before })
	return d.w.sent()
}

// A jobInfo is what the drill needs of GET /jobs/{id}.
type jobInfo struct {
	Phase, Reason string
	Vertices      []struct{ Parallelism int }
	Handovers     []struct {
		What string
		At   int64 `json:"at_us"`
	}
}

// awaitRecovered waits until the job's history has an event "recovered" that is later than since.
func (d *drill) awaitRecovered(since time.Time) {
	d.w.t.Helper()
	d.until("the job is recovered", func() bool {
		var job jobInfo
		if !d.get("/jobs/"+pipeline, &job) {
			return false
		}
		if job.Phase == "failed" {
			d.w.fatalf(d.managers[0].run, "the job has failed: %s", job.Reason)
		}
		for _, h := range job.Handovers {
			if h.What == "recovered" && h.At >= since.UnixMicro() {
				return true
			}
		}
		return false
	})
}

func (d *drill) recoverCluster() (done api.Recovery) {
	d.w.t.Helper()
	d.must(json.Unmarshal([]byte(d.retry("recover", "--store", "current", "-o", "json")), &done))
	return done
}

// recoverJob runs weir recover, and returns the checkpoint from which the job resumes. That is 0 if the command was
// retried after it had taken the pipeline.
func (d *drill) recoverJob() (epoch int64) {
	d.w.t.Helper()
	before := time.Now()
	if from := d.recoverCluster().Cluster; from != nil && len(from.Pipelines) > 0 {
		epoch = int64(from.Pipelines[0].Checkpoint)
	}
	d.awaitRecovered(before)
	return epoch
}
