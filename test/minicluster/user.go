package minicluster

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// zombieMost is how long a worker may live on that was lost. It could commit until then what
// a job leaves behind that starts elsewhere, so the user waits with that.
const zombieMost = 6 * leaseMax

// userEvery is how many steps lie between two wishes of a user, on average.
const userEvery = 60

// wishes tells whether the user wants something now: rather when output waits to be
// committed, or the job to run.
func (u *user) wishes() bool {
	if u.torn(u.s.jm.job.Pipeline) {
		return u.r.IntN(max(1, u.every/12)) == 0
	}
	if u.s.jm.job.Phase == fsm.Restarting || u.s.jm.coord().Unfinished() > 1 {
		return u.r.IntN(max(1, u.every/4)) == 0
	}
	return u.r.IntN(u.every) == 0
}

// torn tells that now is the time to cancel the job, or to go on where the last one was.
func (u *user) torn(p dataflow.Pipeline) bool {
	return u.s.check.torn(string(p)) || u.fickle && u.s.check.jobs[string(u.s.jm.job.ID)].own
}

// user is who submits jobs and stops them, in a third of the runs. Its wishes come from
// odds of their own, so that runs without it stay as they are.
type user struct {
	on        bool
	s         *sim
	r         *rand.Rand
	every     int  // how many steps lie between two wishes, on average
	fickle    bool // it cancels what has a checkpoint
	refused   bool // the last submission was
	nextAt    int64
	pipelines int // names in use
}

var errNotYours = errors.New("a checkpoint of another pipeline, which its retention may delete")

func newUser(s *sim, on bool) user {
	u := user{s: s, r: rand.New(rand.NewPCG(s.seed, 0x05e2)), pipelines: 1}
	u.on = u.r.IntN(3) == 0 || on
	if u.on {
		s.shape.drain = false // it asks itself
		if u.r.IntN(3) == 0 {
			s.shape.restarts = 1 + u.r.IntN(6)
		}
	}
	return u
}

// send asks the job manager, which may die over it.
func (u *user) send(a any) {
	jm := u.s.jm
	jm.inbox = append(jm.inbox, a)
	if u.s.faults && jm.p.fuse < 0 && u.r.IntN(3) == 0 {
		jm.p.fuse = u.r.IntN(16)
	}
}

// question numbers a question, so that its answers can be counted.
func (u *user) question() int {
	u.s.stats.Requests++
	return u.s.stats.Requests
}

// stop numbers a question that ends an attempt.
func (u *user) stop() int {
	id := u.question()
	u.s.jm.stops[id] = true
	return id
}

func (u *user) parallelism() (par [3]int) {
	for i := range par {
		par[i] = 1 + u.r.IntN(3)
	}
	return par
}

func (u *user) name(k int) dataflow.Pipeline {
	if k == 0 {
		return pipelineName
	}
	return dataflow.Pipeline(fmt.Sprintf("%s-%d", pipelineName, k))
}

// act does one thing that a user may do, reasonable or not.
func (u *user) act() {
	if u.s.jm.over() {
		if u.r.IntN(4) == 0 {
			u.dispose()
			return
		}
		u.submit()
		return
	}
	k := u.r.IntN(40)
	if u.torn(u.s.jm.job.Pipeline) && u.r.IntN(2) == 0 {
		k = 10
	}
	switch {
	case k < 10:
		u.send(job.Take{ID: u.question(), Kind: checkpoint.Savepoint})
	case k < 13:
		u.s.stats.Cancels++
		u.send(job.Cancel{ID: u.question()})
	case k < 20:
		u.send(job.Stop{ID: u.stop()})
	case k < 24:
		u.s.stats.Rescales++
		plan := u.s.shape.planOf(u.parallelism())
		if u.r.IntN(2) == 0 {
			u.send(job.Rescale{ID: u.stop(), Plan: plan, FromLast: u.s.impatient()})
			return
		}
		j := *u.s.jm.job
		j.Plan = plan
		u.send(job.Upgrade{ID: u.stop(), Job: j, FromLast: u.s.impatient()})
	case k < 27:
		u.s.stats.Suspends++
		u.send(job.Stop{ID: u.stop(), Suspend: true})
	case k < 28 && u.r.IntN(3) == 0:
		u.send(job.Stop{ID: u.question(), Drain: true})
	case k < 32:
		u.dispose()
	}
}

// record picks a kept checkpoint of any pipeline.
func (u *user) record(only checkpoint.Kind) (p dataflow.Pipeline, rec *fsm.EpochRecord) {
	n := 0
	for k := range u.pipelines {
		pl := u.s.jm.machine.Pipeline(u.name(k))
		if pl == nil {
			continue
		}
		for i := range pl.Epochs {
			if only != "" && pl.Epochs[i].Kind != only {
				continue
			}
			if n++; u.r.IntN(n) == 0 {
				p, rec = pl.Name, &pl.Epochs[i]
			}
		}
	}
	return p, rec
}

func (u *user) dispose() {
	if p, rec := u.record(checkpoint.Savepoint); rec != nil {
		u.send(ask{pipeline: p, dispose: rec.Epoch})
	}
}

// submit asks for a job: one that goes on, or one that starts from a checkpoint of this
// pipeline or another.
func (u *user) submit() {
	a := ask{pipeline: u.s.jm.job.Pipeline, retain: u.r.IntN(2) != 0}
	if u.torn(a.pipeline) && u.r.IntN(2) == 0 {
		u.send(a)
		return
	}
	if u.pipelines < 3 && u.r.IntN(2) == 0 {
		u.pipelines++
	}
	if u.r.IntN(2) == 0 {
		a.pipeline = u.name(u.r.IntN(u.pipelines))
	}
	if u.r.IntN(3) != 0 && u.s.now-u.s.zombieAt > zombieMost {
		only := checkpoint.Savepoint
		if u.r.IntN(3) == 0 {
			only = ""
		}
		if p, rec := u.record(only); rec != nil {
			a.restore = rec.Key
			if u.r.IntN(3) == 0 {
				a.pipeline = p
			}
		}
	}
	u.send(a)
}

// carryOn submits jobs, when the faults are over, until one has come to the end.
func (u *user) carryOn() {
	m := u.s.jm
	if m == nil || u.s.now < u.nextAt || !m.over() || u.content() {
		return
	}
	u.nextAt = u.s.now + longPause
	a := ask{pipeline: m.job.Pipeline}
	if u.refused || m.job.Phase == fsm.Failed {
		a.pipeline = u.name(u.pipelines)
		u.pipelines++
	}
	u.refused = false
	u.send(a)
}

// content tells whether the last job has come to its end.
func (u *user) content() bool {
	m := u.s.jm
	if m.job.Phase != fsm.Finished {
		return false
	}
	last := m.machine.Pipeline(m.job.Pipeline).Latest()
	return last != nil && last.Kind == checkpoint.Final
}

// impatient reports whether the handovers of this run skip a stalled checkpoint.
func (s *sim) impatient() bool { return s.seed%5 == 0 }
