package minicluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	wall "github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager"
)

// Tier 2: the real job manager and task manager with the real protoactor, Raft and
// Pebble, inside a bubble of virtual time. What they touch is in memory: Raft's log and
// transport, Pebble's file system, the object store, the topic and the table. A seed
// decides the shape and the faults; goroutines run as they like, so a seed is not a
// replay, only the same odds again.

const envTier2 = "WEIR_TIER2_SEEDS" // how many seeds TestTier2 runs; 5

// A t2 is one cluster.
type t2 struct {
	seed     uint64
	o        *outside
	mem      *objstore.Mem
	store    *objstore.Faulty
	requests *meter.Meter
	disk     *raftDisk
	replica  *jobmanager.Replica
	raft     *memRaft
	jm       *jobmanager.Manager
	tm       *taskmanager.Manager
	up       *wire // to the job manager
	down     *wire // to the task manager
	nodes    int
	id       dataflow.JobID
	faults   map[string]int
}

func newT2(seed uint64) (*t2, error) {
	r := rand.New(rand.NewPCG(seed, 2))
	c := &t2{seed: seed, o: newOutside(&dice{r: r}), disk: newRaftDisk(), faults: map[string]int{}}
	c.up, c.down = &wire{o: c.o}, &wire{o: c.o}
	c.mem = objstore.NewMem(nil)
	c.requests = meter.New(0)
	c.store = objstore.NewFaulty(c.requests.Store(c.mem), objstore.FaultyOptions{})
	if err := c.startNode(); err != nil {
		return c, err
	}
	return c, c.startManager()
}

func (c *t2) startNode() (err error) {
	c.nodes++
	c.tm, err = taskmanager.New(taskmanager.Options{
		Node: fmt.Sprintf("w%d", c.nodes), Dir: "/state", FS: vfs.NewMem(), Store: c.store, Up: c.up, Loader: c.o,
		Sources: map[string]spi.SourceDriver{"in": t2Source{c.o}}, Sinks: map[string]spi.SinkDriver{checkpoint.ViewKind: t2Sink{c.o}},
		Value: func(dataflow.Operator, reflect.Type) (spi.Codec, error) {
			return nil, errors.New("minicluster: no format")
		},
		StateBudget: 1 << 20,
	})
	if err == nil {
		c.down.end(c.tm)
	}
	return err
}

func (c *t2) startManager() (err error) {
	c.replica = jobmanager.NewReplica()
	if c.raft, err = c.disk.open(c.replica); err != nil {
		return err
	}
	c.jm, err = jobmanager.New(jobmanager.Options{Store: c.store, Slots: 8}, c.replica, c.raft, c.down)
	if err == nil {
		c.up.end(c.jm)
		c.jm.Resume()
	}
	return err
}

// stopManager is the job manager's death, with its Raft node: what is on its way to it
// is lost.
func (c *t2) stopManager() error {
	c.up.end(nil)
	c.jm.Close()
	return c.raft.r.Shutdown().Error()
}

func (c *t2) job() jobmanager.Info {
	i, err := c.jm.Job(string(c.id))
	if err != nil {
		return jobmanager.Info{Reason: err.Error()}
	}
	return i
}

// fault does one thing that may happen to a cluster.
func (c *t2) fault() error {
	ctx := context.Background()
	to := func() control.To { return control.To{Job: c.id, Attempt: c.job().Attempt} }
	switch kind := []string{"node", "manager", "attempt", "store", "rescale", "checkpoint"}[c.o.dice.intn(6)]; kind {
	case "node": // its disk goes with it; the job manager is told, as by a lease
		c.faults[kind]++
		old := c.tm
		c.down.end(nil)
		closed := make(chan error, 1)
		go func() { closed <- old.Close() }()
		if err := <-closed; err != nil {
			return err
		}
		if err := c.startNode(); err != nil {
			return err
		}
		c.jm.Send(control.Failed{To: to(), Reason: "the node was lost"})
	case "manager":
		c.faults[kind]++
		return errors.Join(c.stopManager(), c.startManager())
	case "attempt":
		c.faults[kind]++
		c.jm.Send(control.Failed{To: to(), Reason: "a subtask failed"})
	case "store":
		c.faults[kind]++
		c.store.Down(true)
		c.o.pause(3 * time.Second)
		c.store.Down(false)
	case "rescale":
		wait, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		if _, err := c.jm.Rescale(wait, c.id, 1+c.o.dice.intn(3)); err == nil {
			c.faults[kind]++
		}
	case "checkpoint":
		wait, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		if _, err := c.jm.Checkpoint(wait, c.id, c.o.dice.intn(2) == 0); err == nil {
			c.faults[kind]++
		}
	}
	return nil
}

func (c *t2) submit(parallelism int, options checkpoint.Options) error {
	job, err := stream.Build(nil, c.o.build)
	if err != nil {
		return err
	}
	r := jobmanager.Request{Pack: "t2", Parallelism: parallelism, KeyGroups: 16, Options: fsm.Options{Checkpoint: options}}
	c.id, err = c.jm.Submit(context.Background(), jobmanager.Submission{Pipeline: "t2", Graph: job.Graph(), Request: r})
	return err
}

// run is one life of a job; it returns what was wrong.
func (c *t2) run() (problems []string, err error) {
	ctx := context.Background()
	options := checkpoint.Options{Interval: time.Duration(50+c.o.dice.intn(300)) * time.Millisecond, Timeout: 2 * time.Second, RepeatCommit: 500 * time.Millisecond}
	if err := c.submit(2, options); err != nil {
		return nil, err
	}
	for range 2 + c.o.dice.intn(8) {
		c.o.pause(1500 * time.Millisecond)
		if c.job().Phase.Terminal() {
			break
		}
		if err := c.fault(); err != nil {
			return nil, err
		}
	}
	c.o.calm.Store(true)
	for late := time.Now().Add(30 * time.Minute); !c.job().Phase.Terminal(); wall.Sleep(ctx, wall.Wall(), 100*time.Millisecond) {
		if time.Now().After(late) {
			i := c.job()
			return nil, fmt.Errorf("it does not finish: it is %s, attempt %d (%s), trouble %q", i.Phase, i.Attempt, i.Reason, i.Trouble)
		}
	}
	problems = c.o.verify()
	if i := c.job(); i.Phase != fsm.Finished {
		problems = append(problems, fmt.Sprintf("the job is %s: %s", i.Phase, i.Reason))
	}
	return problems, nil
}

// tier2 runs a seed and returns what was wrong.
func tier2(t *testing.T, seed uint64) (problems []string, summary string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		c, err := newT2(seed)
		if err == nil {
			problems, err = c.run()
		}
		if err == nil {
			i := c.job()
			summary = fmt.Sprintf("%v of virtual time, %d attempts, %d commits of %d records, faults %v, %d messages lost", time.Since(begin).Round(time.Millisecond), i.Attempt, c.o.commits, len(c.o.of), c.faults, c.up.lost.Load()+c.down.lost.Load())
		}
		if err = errors.Join(err, c.stopManager(), c.tm.Close()); err != nil {
			problems = append(problems, err.Error())
		}
	})
	return problems, summary
}

// The cluster's real parts keep exactly once through what may happen to them.
func TestTier2(t *testing.T) {
	for seed := uint64(1); seed <= number(t, envTier2, 5); seed++ {
		problems, summary := tier2(t, seed)
		t.Logf("seed %d: %s", seed, summary)
		if len(problems) > 0 {
			t.Fatalf("seed %d: %s", seed, strings.Join(problems, "\n"))
		}
	}
}

// Each guard, switched off, is missed within some seeds: the checker sees what it must. Not
// here but in tier 1 is Handover: this task manager takes its orders from its job manager
// without a node's ledger between them, as in one process, so no attempt outlives that.
func TestTier2FindsPlantedBugs(t *testing.T) {
	for _, g := range failpoint.Guards() {
		if g == failpoint.Handover || g == failpoint.Halt { // behind Halt stands TxnCheck: test/faults takes both away
			continue
		}
		if g == failpoint.Lease || g == failpoint.Verify || g == failpoint.Journal { // between processes, and so in test/faults
			continue
		}
		if g == failpoint.Rounds || g == failpoint.TableWatermarks { // between jobs: the view graphs of test/jobs
			continue
		}
		if g == failpoint.Publish || g == failpoint.Secrets { // TestEndings and TestCanaries in cmd/weir have their controls
			continue
		}
		if g == failpoint.DatabaseHistory || g == failpoint.KafkaMarkers { // their controls need real servers
			continue
		}
		t.Run(string(g), func(t *testing.T) {
			defer failpoint.SwitchOff(g)()
			for seed := uint64(1); seed <= 150; seed++ {
				if problems, _ := tier2(t, seed); len(problems) > 0 {
					t.Logf("found by seed %d: %s", seed, problems[0])
					return
				}
			}
			t.Error("150 seeds do not find it")
		})
	}
}
