package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// ClusterOptions configures Cluster. All fields are required.
type ClusterOptions struct {
	Weir     string        // executable
	Job      []string      // command of a process that runs ClusterJob, as the executable of a static pack does
	State    int64         // bytes, about
	Repeat   int           // how often each process is killed
	Lease    time.Duration // of task managers
	Interval time.Duration // between checkpoints
	Tell     func(string)  // hears what is done
}

// ClusterResult is the worst that Cluster saw of all repetitions.
type ClusterResult struct {
	Bench      string  `json:"bench"`
	LeaderLost float64 `json:"leader_lost_s"` // from the death of the job manager that leads until the next checkpoint is complete
	WorkerLost float64 `json:"worker_lost_s"` // from the death of the job's process on a node, whose task manager lives, until the next row meets its actor
	NodeLost   float64 `json:"node_lost_s"`   // the same for a task manager with that process
	Lease      float64 `json:"lease_s"`       // what is added where a whole machine falls silent
	ClusterPauses
	StateBytes int64   `json:"state_bytes"` // the least that a checkpoint named
	Repeat     int     `json:"repetitions"`
	Interval   float64 `json:"checkpoint_interval_s"`
	Machine    Machine `json:"machine"`
	Commit     string  `json:"commit"`
}

// Cluster runs three job managers, three task managers and a job with keyed state as
// processes on the loopback interface, and kills them in turn.
func Cluster(ctx context.Context, o ClusterOptions) (r ClusterResult, err error) {
	r = ClusterResult{Bench: "cluster", Lease: o.Lease.Seconds(), Repeat: o.Repeat, Interval: o.Interval.Seconds(), Machine: ThisMachine(), Commit: Commit()}
	dir, err := os.MkdirTemp("", "weir-bench-*")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	f := &processCluster{ctx: ctx, weir: o.Weir, dir: dir, size: clusterSize{managers: 3, workers: 3, slots: 2}}
	defer f.close()
	o.Tell("starting three job managers and three task managers")
	if err := f.start(o.Lease); err != nil {
		return r, err
	}
	c := &clusterRun{processCluster: f, seen: filepath.Join(dir, "seen")}
	o.Tell(fmt.Sprintf("loading %d MiB of state", o.State>>20))
	if err := c.load(o); err != nil {
		return r, err
	}
	for i := range o.Repeat {
		for _, kill := range []struct {
			what string
			f    func() (time.Duration, error)
			took *float64
		}{
			{"the job manager that leads", c.loseLeader, &r.LeaderLost},
			{"a worker process", c.loseWorker, &r.WorkerLost},
			{"a task manager", c.loseNode, &r.NodeLost},
		} {
			if err := c.settle(); err != nil {
				return r, err
			}
			took, err := kill.f()
			if err != nil {
				return r, err
			}
			*kill.took = max(*kill.took, took.Seconds())
			o.Tell(fmt.Sprintf("%d of %d: %s was killed, it took %v", i+1, o.Repeat, kill.what, took.Round(time.Millisecond)))
		}
	}
	err = c.settle()
	if err == nil {
		r.ClusterPauses, err = c.handOvers(o)
	}
	r.StateBytes = c.bytes
	return r, err
}

// clusterRun is the job of a Cluster.
type clusterRun struct {
	*processCluster
	seen   string // folder of first rows
	packed string
	bytes  int64
}

// load starts the job and waits until a checkpoint has all its state.
func (c *clusterRun) load(o ClusterOptions) (err error) {
	if err := os.Mkdir(c.seen, 0o755); err != nil {
		return err
	}
	if c.packed, err = c.wrap(clusterJob, o.Job); err != nil {
		return err
	}
	keys := max(o.State/clusterKeyBytes, 1)
	if err := c.runJob(o, "--param", "load=true"); err != nil {
		return err
	}
	for loaded := int64(0); loaded < keys; {
		before := loaded
		if err := c.until("more of its state is loaded", func() bool {
			j, _ := c.job() // without an answer it has no operators
			for _, op := range j.Operators {
				if op.Operator == "load" {
					loaded = op.Out
				}
			}
			return loaded > before
		}); err != nil {
			return err
		}
	}
	// A pipeline keeps its parameters after a stop, so load must be reset.
	if err := errors.Join(c.command("stop", clusterJob), c.runJob(o, "--param", "load=false")); err != nil {
		return err
	}
	return c.settle()
}

const clusterJob = "entries"

func (c *clusterRun) runJob(o ClusterOptions, more ...string) error {
	// Each failure is followed by the pause that the first one has by default.
	return c.command(slices.Concat([]string{"run", "-d", "-p", "3", "--checkpoint-interval", o.Interval.String(), "--restart-strategy", string(fsm.FixedDelay), "--restart-delay", "1s",
		"--allow-non-restored-state", "--param", fmt.Sprint("keys=", max(o.State/clusterKeyBytes, 1)), "--param", "seen=" + c.seen}, more, []string{c.packed})...)
}

// job returns how the job is.
func (c *clusterRun) job() (j jobmanager.Info, err error) {
	err = c.get("/jobs/"+clusterJob, &j)
	return j, err
}

// settle waits until everybody is there and the job has completed a checkpoint since.
func (c *clusterRun) settle() error {
	if err := c.whole(); err != nil {
		return err
	}
	since := c.now()
	return c.until("the job goes on", func() bool {
		j, err := c.job()
		if n := len(j.Epochs); err != nil || j.Phase != fsm.Running || n == 0 || j.Epochs[n-1].At < since.UnixMicro() {
			return false
		}
		if n := j.Epochs[len(j.Epochs)-1].Bytes; c.bytes == 0 || n < c.bytes {
			c.bytes = n // others name keys twice that changed
		}
		return true
	})
}

func (c *clusterRun) loseLeader() (took time.Duration, err error) {
	leader, err := c.leader()
	if err != nil {
		return 0, err
	}
	j, err := c.job()
	if err != nil {
		return 0, err
	}
	before := j.Epochs[len(j.Epochs)-1].Term
	at := c.now()
	leader.kill()
	if err := c.until("another job manager completes a checkpoint", func() bool {
		j, err := c.job()
		for _, e := range j.Epochs {
			if err == nil && e.Term > before {
				took = time.UnixMicro(e.At).Sub(at)
				return true
			}
		}
		return false
	}); err != nil {
		return 0, err
	}
	return took, c.run(leader)
}

func (c *clusterRun) loseWorker() (time.Duration, error) {
	return c.lose(func(last firstRow) error {
		p, err := os.FindProcess(last.worker)
		if err != nil {
			return err
		}
		return p.Kill()
	})
}

func (c *clusterRun) loseNode() (time.Duration, error) {
	var node *process
	took, err := c.lose(func(last firstRow) error {
		for _, p := range c.workers {
			if p.cmd.Process.Pid == last.node {
				node = p
				p.kill()
				return nil
			}
		}
		return fmt.Errorf("bench: no task manager has the process id %d", last.node)
	})
	if err != nil {
		return 0, err
	}
	return took, c.run(node)
}

// lose returns the time from a kill until the next row meets its actor. kill is told of a
// process that runs the job.
func (c *clusterRun) lose(kill func(last firstRow) error) (took time.Duration, err error) {
	rows, err := firstRows(c.seen)
	if err != nil {
		return 0, err
	}
	at := c.now()
	if err := kill(rows[len(rows)-1]); err != nil {
		return 0, err
	}
	return took, c.until("the job has its next row", func() bool {
		rows, err := firstRows(c.seen)
		for _, row := range rows {
			if err == nil && row.at > at.UnixNano() {
				took = time.Duration(row.at - at.UnixNano())
				return true
			}
		}
		return false
	})
}
