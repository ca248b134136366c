package jobmanager

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// A largeCluster stands for the task managers and the Raft log of a job manager. Both answer at once.
type largeCluster struct {
	manager           *Manager
	replica           *Replica
	attempts          sync.Map // control.To: *node
	entries, messages atomic.Int64
}

func (c *largeCluster) Term() uint64 { return 1 }

func (c *largeCluster) Append(entry []byte) (any, error) {
	c.entries.Add(1)
	return c.replica.Apply(entry), nil
}

func (c *largeCluster) Send(m control.Message) {
	c.messages.Add(1)
	if d, ok := m.(control.Deploy); ok {
		c.attempts.Store(d.To, &node{up: c.manager, deployed: d})
	}
	if n, ok := c.attempts.Load(m.Target()); ok {
		n.(*node).answer(m)
	}
}

// run sends the reports of busy jobs for some seconds.
func (c *largeCluster) run(seconds int) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for range seconds {
		for _, n := range c.attempts.Range {
			d := &n.(*node).deployed
			r := control.Report{To: d.To, At: time.Now()}
			for _, s := range d.Subtasks {
				for _, op := range d.Plan.Chain(s.Chain).Operators {
					rows := r.At.UnixMilli()
					r.Operators = append(r.Operators, control.OperatorReport{Operator: op, Subtask: s, In: rows, Out: rows})
				}
			}
			c.manager.Send(r)
		}
		<-tick.C
	}
}

// BenchmarkLargeCluster runs the real job manager with 1,000 busy jobs, each on 4 of 100 simulated task managers.
// An iteration is one checkpoint interval. Messages are not encoded, and nothing is written to a disk.
func BenchmarkLargeCluster(b *testing.B) {
	const jobs, nodes, seconds = 1000, 100, 10
	c := &largeCluster{replica: NewReplica()}
	m, err := New(Options{Store: objstore.NewMem(nil)}, c.replica, c, c)
	if err != nil {
		b.Fatal(err)
	}
	defer m.Close()
	c.manager = m
	var members []job.Node
	for i := range nodes {
		members = append(members, job.Node{Name: fmt.Sprint("node-", i), Slots: 6})
	}
	m.SetNodes(members)
	m.Resume()
	start := cpuSeconds(b, func() {
		for i := range jobs {
			s := Submission{Pipeline: dataflow.Pipeline(fmt.Sprint("p", i)), Graph: testGraph()}
			s.Parallelism, s.Options.Checkpoint.Interval = 4, seconds*time.Second
			if _, err := m.Submit(b.Context(), s); err != nil {
				b.Fatal(err)
			}
		}
		testenv.Eventually(b, "all jobs run", func() bool {
			return !slices.ContainsFunc(m.Statuses(), func(s Status) bool { return s.Phase != fsm.Running })
		})
	})
	c.entries.Store(0)
	c.messages.Store(0)
	steady := 0.0
	for b.Loop() {
		steady += cpuSeconds(b, func() { c.run(seconds) })
	}
	elapsed := b.Elapsed().Seconds()
	b.ReportMetric(start, "start-cpu-s")
	b.ReportMetric(steady/elapsed, "cores")
	b.ReportMetric(float64(c.entries.Load())/elapsed, "raft-entries/s")
	b.ReportMetric(float64(c.messages.Load())/elapsed, "sent/s")
}

// cpuSeconds returns what the whole process uses while f runs.
func cpuSeconds(b *testing.B, f func()) float64 {
	used := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := used()
	f()
	return (used() - before).Seconds()
}
