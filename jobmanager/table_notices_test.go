package jobmanager

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/tablewatch"
	"github.com/weirstream/weir/jobmanager/fsm"
)

const (
	chainLength   = 5
	chainInterval = 10 * time.Second
	chainRead     = 100 * time.Millisecond // the only thing that takes time
)

// A jobChain is a job manager with jobs of which each copies the table of the one before. The first writes the time.
// Each job has a tablewatch.Watcher of its own, as a worker process has.
type jobChain struct {
	*bench

	mu     sync.Mutex
	up     control.Link
	hops   map[dataflow.JobID]*hop
	tables [chainLength][]time.Time // the value of each version after 0
	delays []time.Duration          // of the versions of the last table
	loss   float64                  // of the messages about tables
	random *rand.Rand
}

type hop struct {
	node
	index            int
	to               control.To
	tables           *tablewatch.Client
	has, cut, output time.Time
}

func newJobChain(t *testing.T) *jobChain {
	b := &bench{t: t, replica: NewReplica(), store: objstore.NewMem(nil)}
	b.log = &memLog{replica: b.replica}
	c := &jobChain{bench: b, hops: map[dataflow.JobID]*hop{}, random: rand.New(rand.NewPCG(1, 2))}
	c.elect()
	t.Cleanup(func() { c.Close() })
	for i := range chainLength {
		s := c.submission()
		s.Pipeline, s.Parallelism, s.Options.Checkpoint.Interval = dataflow.Pipeline(fmt.Sprint("v", i)), 1, chainInterval
		c.phase(c.submit(s), time.Second, fsm.Running)
		c.after(chainInterval - time.Second) // each timer fires shortly before the input's commit
	}
	return c
}

// elect starts a new leader, which takes the running attempts over.
func (c *jobChain) elect() {
	if c.Manager != nil {
		c.Close()
	}
	c.log.term++
	m, err := New(Options{Store: c.store, Slots: 8, Outlived: true}, c.replica, c.log, c)
	if err != nil {
		c.t.Fatal(err)
	}
	m.Resume()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Manager, c.up = m, m
	for _, h := range c.hops {
		h.up = m
		m.Send(control.Running{To: h.to, Subtasks: h.subtasks(), Started: true})
	}
}

// Send takes a message of the job manager.
func (c *jobChain) Send(m control.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.hops[m.Target().Job]
	switch m := m.(type) {
	case control.Deploy:
		if h != nil {
			c.t.Errorf("%s was restarted", m.Pipeline)
			return
		}
		h = &hop{node: node{up: c.up}, index: len(c.hops), to: m.To, tables: tablewatch.New(clock.Wall()).NewClient()}
		c.hops[m.Job] = h
		go c.report(h)
		if h.index > 0 {
			go c.read(h)
		}
	case control.Notice:
		if c.random.Float64() >= c.loss {
			h.tables.Notice(m)
		}
	case control.Trigger:
		if h.index == 0 {
			h.has = time.Now()
		}
		h.cut = h.has
	case control.Commit:
		if h.cut.After(h.output) {
			c.commit(h)
		}
	}
	h.Send(m)
}

func (c *jobChain) commit(h *hop) {
	h.output, c.tables[h.index] = h.cut, append(c.tables[h.index], h.cut)
	version := int64(len(c.tables[h.index]))
	h.tables.Announce(fmt.Sprint(h.index), "out", func() int64 { return version })
	c.sendChanges(h)
	if h.index == chainLength-1 {
		c.delays = append(c.delays, time.Since(h.cut))
	}
}

func (c *jobChain) sendChanges(h *hop) {
	if changes := h.tables.Changes(); changes != nil && c.random.Float64() >= c.loss {
		c.up.Send(control.TablesChanged{To: h.to, Tables: *changes})
	}
}

func (c *jobChain) report(h *hop) {
	for rows := int64(1); clock.Sleep(c.t.Context(), clock.Wall(), time.Second) == nil; rows++ {
		c.mu.Lock()
		in := []control.OperatorReport{{Operator: "in", In: rows}}
		c.up.Send(control.Report{To: h.to, At: time.Now(), Operators: in, Tables: h.tables.Report()})
		c.mu.Unlock()
	}
}

func (c *jobChain) read(h *hop) {
	poll := func(context.Context, int64, bool) (int64, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return int64(len(c.tables[h.index-1])), nil
	}
	f := h.tables.Follow(tablewatch.FollowOptions{Table: fmt.Sprint(h.index - 1), Poll: poll, Source: "in"})
	for ctx, version := c.t.Context(), int64(0); ; {
		version, _ = f.Wait(ctx, version)
		if clock.Sleep(ctx, clock.Wall(), chainRead) != nil {
			return
		}
		c.mu.Lock()
		h.has = c.tables[h.index-1][version-1]
		f.Reached(version, true)
		c.sendChanges(h)
		c.mu.Unlock()
	}
}

// worstDelay lets the chain settle with some share of messages lost, and returns its longest delay afterwards.
func (c *jobChain) worstDelay(loss float64, settle, measure time.Duration) (worst time.Duration) {
	c.t.Helper()
	for _, d := range []time.Duration{settle, measure} {
		c.mu.Lock()
		c.loss, c.delays = loss, nil
		c.mu.Unlock()
		c.after(d)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.delays); n == 0 || n > int(measure/chainInterval)+2 {
		c.t.Fatalf("the last table got %d commits in %v", n, measure)
	}
	for _, d := range c.delays {
		worst = max(worst, d)
	}
	return worst
}

func TestCommitsDriveAChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const prompt = (chainLength - 1) * chainRead
		c := newJobChain(t)
		if got := c.worstDelay(0, time.Minute, time.Minute); got != prompt {
			t.Errorf("the delay is %v, want %v", got, prompt)
		}
		last := c.until("v4", chainInterval, "it has input", func(i Info) bool { return len(i.PendingSince) > 0 })
		if lag := time.Since(last.PendingSince["in"]); lag < chainInterval-time.Second || lag > chainInterval+time.Second {
			t.Errorf("the input of the last job is %v old, want about the interval of the first", lag)
		}
		c.until("v4", time.Second, "it has committed its input", func(i Info) bool { return len(i.PendingSince) == 0 })

		c.elect()
		if got := c.worstDelay(0, 2*chainInterval, time.Minute); got != prompt {
			t.Errorf("the delay under a new leader is %v, want %v", got, prompt)
		}
		if got := c.worstDelay(1, 0, 5*time.Minute); got <= prompt { // polls and timers carry the rows
			t.Errorf("the delay without any notice is only %v", got)
		}
		c.worstDelay(0.3, 0, time.Minute)
		if got := c.worstDelay(0, 5*time.Minute, time.Minute); got != prompt {
			t.Errorf("the delay after lost notices is %v, want %v", got, prompt)
		}
	})
}
