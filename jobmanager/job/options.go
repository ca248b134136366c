package job

import (
	"cmp"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// This file has the configuration of a Driver and its defaults.

// Options configures a Driver. A zero field means its default.
type Options struct {
	Nodes    []Node // the nodes that can run subtasks; required
	Term     dataflow.Term
	KeepJobs int           // how many ended jobs the Raft log remembers; 0: all
	Lease    time.Duration // objects of dropped epochs are kept for twice as long; 8s
	// DropAtOnce is how many expired epochs are dropped together, so that they share a Raft entry and a sweep; 16.
	DropAtOnce int
	Jitter     func() float64 // in [0, 1), to spread the restarts of many jobs; nil: none
	// Claim is how long a new leader waits for the nodes of a running job to report that they still run it. With 0,
	// no attempt outlives its job manager.
	Claim   time.Duration
	StayPut bool // the job manager sends no Move; it is only told to users
	Journal bool // decisions wait for the effect Record; false: the Raft log alone decides
	Times   Times
	// AnySinkLate lets the journal record an epoch as finished late for all sinks that allow it, and not only for
	// views. It is for tests.
	AnySinkLate bool
	// OnNode reports whether a source has its input on the node that runs it. It may be nil.
	OnNode func(dataflow.Connector) bool
	// WritesOnNode is the same for the output of a sink.
	WritesOnNode func(dataflow.Connector) bool
	// ViewClock replaces the time that the time filters of views see. It is for tests, and may be nil.
	ViewClock func() time.Time
}

// Times are the timeouts and intervals of a Driver. Each comment ends with the default.
type Times struct {
	Tick          time.Duration // the longest gap between two ticks while something is in progress; 20ms
	Ready         time.Duration // the timeout for an attempt to restore; a standby attempt gets half; 2m
	Stopped       time.Duration // the timeout for an attempt to stop; 30s
	Repeat        time.Duration // until an unanswered message or a failed journal write is repeated; 2s
	BackoffMin    time.Duration // the delay of the first restart, which doubles with each; 1s
	BackoffMax    time.Duration // the longest delay of a restart; 1m
	BackoffReset  time.Duration // the uptime after which the delay is reset; 10m
	Mend          time.Duration // how long region failovers may delay a checkpoint; 30s
	Follow        time.Duration // a standby attempt that restores more slowly is given another checkpoint; 100ms
	CatchUp       time.Duration // how long key groups that moved may delay the first checkpoint; 10s
	Join          time.Duration // from the arrival of a node until jobs are rebalanced; 2s
	Stall         time.Duration // a checkpoint that waits so long for its parts has stalled; StallAfter
	JoinAfterLoss time.Duration // replaces Join for a job that has recently lost a node; 1m
	Sweep         time.Duration // the shortest gap between two sweeps; 1m
	Tidy          time.Duration // until fewer than DropAtOnce expired epochs are dropped; 1h
}

func (o Options) withDefaults() Options {
	o.DropAtOnce = cmp.Or(o.DropAtOnce, 16)
	o.Lease = cmp.Or(o.Lease, 8*time.Second)
	t := &o.Times
	t.Tick = cmp.Or(t.Tick, 20*time.Millisecond)
	t.Ready = cmp.Or(t.Ready, 2*time.Minute)
	t.Stopped = cmp.Or(t.Stopped, 30*time.Second)
	t.Repeat = cmp.Or(t.Repeat, 2*time.Second)
	t.BackoffMin = cmp.Or(t.BackoffMin, time.Second)
	t.BackoffMax = cmp.Or(t.BackoffMax, time.Minute)
	t.BackoffReset = cmp.Or(t.BackoffReset, 10*time.Minute)
	t.Mend = cmp.Or(t.Mend, 30*time.Second)
	t.Follow = cmp.Or(t.Follow, 100*time.Millisecond)
	t.CatchUp = cmp.Or(t.CatchUp, 10*time.Second)
	t.Join = cmp.Or(t.Join, 2*time.Second)
	t.Stall = cmp.Or(t.Stall, StallAfter)
	t.JoinAfterLoss = cmp.Or(t.JoinAfterLoss, time.Minute)
	t.Sweep = cmp.Or(t.Sweep, time.Minute)
	t.Tidy = cmp.Or(t.Tidy, time.Hour)
	return o
}
