package rounds

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

// This file is the API of the rounds protocol (docs/rfc/20270101-rounds.md). A diamond is a set of materialized views
// in which one table reaches a view on several paths. To keep that view from mixing versions of the table, the sources
// on those paths are governed: they read only up to a target version, which each checkpoint names. A round is one
// consistent set of such versions.
//
//	SetJobs     which views read which tables
//	SetGate     where a governed source has stopped, and the newest version that it knows
//	SetResult   which input versions a view has committed
//	TakeDue     which jobs should checkpoint, so that their sources can read on
//	Open        the targets for a job's next checkpoint
//
// Invariant: the sources of a unit (views of one job that advance together) get all their targets from one round, and
// their targets never decrease within an attempt. The rounds are only in memory, and losing them only causes a delay.

// A Board has the rounds of a cluster. It ignores calls about a job that SetJobs has not named. The zero value has no
// jobs.
type Board struct {
	jobs    map[dataflow.JobID]*jobState
	members []dataflow.JobID        // the jobs that are in a diamond, upstream first
	groups  map[string]*group       // by signature
	changed []*group                // the groups with new reports since they last advanced
	touched map[dataflow.JobID]bool // the jobs that TakeDue must look at
}

type jobState struct {
	units     []*unit
	uncovered []string                   // the views whose diamonds are left out, because they are cyclic
	final     bool                       // as Job.Final
	results   map[string]progress.Report // by sink; they stay true when the attempt ends

	// The remaining fields describe the current attempt.
	running     bool
	targets     progress.Targets         // of its newest epoch
	gates       map[string]progress.Gate // by source
	notified    bool                     // TakeDue has returned it since that epoch
	maybeBehind bool                     // that epoch does not reach the newest ready round
}

// position returns a version that a source has read or is about to.
func (j *jobState) position(source string) (at progress.Version) {
	if gate, ok := j.gates[source]; ok {
		return gate.Limit
	}
	for _, result := range j.results {
		if in, ok := result.Inputs[source]; ok && in.Includes(at) {
			at = in
		}
	}
	return at
}

// Governed returns the targets with which an attempt of a job is deployed: a zero target for each governed source,
// which makes it wait where it is.
func (b *Board) Governed(id dataflow.JobID) progress.Targets {
	j := b.jobs[id]
	if j != nil {
		return repeatTargets(j.units, nil)
	}
	return nil
}

// Governed is Board.Governed for a graph that no Board has yet.
func Governed(jobs []Job, id dataflow.JobID) progress.Targets {
	units, _ := findUnits(jobs)
	return repeatTargets(slices.DeleteFunc(units, func(u *unit) bool { return u.job != id }), nil)
}

// repeatTargets returns the targets in last for the governed sources of some units, or nil if they have no such source.
func repeatTargets(units []*unit, last progress.Targets) (targets progress.Targets) {
	for _, u := range units {
		for _, s := range u.sources {
			if targets == nil {
				targets = progress.Targets{}
			}
			targets[s.name] = last[s.name]
		}
	}
	return targets
}

// SetJobs replaces the graph. Diamonds that it does not change keep their rounds.
func (b *Board) SetJobs(jobs []Job) {
	before := *b
	*b = Board{jobs: map[dataflow.JobID]*jobState{}, groups: map[string]*group{}, touched: map[dataflow.JobID]bool{}}
	for _, job := range jobs {
		j := before.jobs[job.ID]
		if j == nil {
			j = &jobState{results: map[string]progress.Report{}, gates: map[string]progress.Gate{}}
		}
		maps.DeleteFunc(j.results, func(sink string, _ progress.Report) bool {
			return !slices.ContainsFunc(job.Views, func(v View) bool { return v.Sink == sink })
		})
		j.units, j.uncovered, j.final = nil, nil, job.Final
		b.jobs[job.ID], b.touched[job.ID] = j, true
	}
	units, uncovered := findUnits(jobs)
	for _, n := range uncovered {
		b.jobs[n.job].uncovered = append(b.jobs[n.job].uncovered, n.view.Table)
	}
	for _, g := range groupsOf(units) {
		signature := g.signature()
		same := before.groups[signature]
		if same != nil {
			g = same
		}
		b.groups[signature], b.changed = g, append(b.changed, g)
		for _, u := range g.units {
			u.state = b.jobs[u.job]
			if u.state != nil {
				u.state.units = append(u.state.units, u)
			}
		}
	}
	b.members, _ = postorder(slices.DeleteFunc(slices.Sorted(maps.Keys(b.jobs)), b.Outside), b.inputJobs)
}

func (b *Board) inputJobs(id dataflow.JobID) (inputs []dataflow.JobID) {
	for _, u := range b.jobs[id].units {
		for _, in := range u.inputs {
			if in.state != nil {
				inputs = append(inputs, in.job)
			}
		}
	}
	return inputs
}

// markChanged notes that the groups of a job must advance.
func (b *Board) markChanged(id dataflow.JobID) {
	b.touched[id] = true
	for _, u := range b.jobs[id].units {
		if !slices.Contains(b.changed, u.group) {
			b.changed = append(b.changed, u.group)
		}
	}
}

func (b *Board) advance() {
	for _, g := range b.changed {
		g.advance()
		for _, u := range g.units {
			b.touched[u.job] = true
		}
	}
	b.changed = nil
}

// SetAttempt records that a job's attempt runs or has ended. logged are the targets of its newest epoch in the Raft
// log.
func (b *Board) SetAttempt(id dataflow.JobID, runs bool, logged progress.Targets) {
	j := b.jobs[id]
	if j != nil {
		j.running, j.targets, j.notified = runs, logged, false
		clear(j.gates)
		b.markChanged(id)
	}
}

// SetGate takes the report of a source of the running attempt. It is zero while the source reads freely.
func (b *Board) SetGate(id dataflow.JobID, source string, gate progress.Gate) {
	j := b.jobs[id]
	if j == nil || j.gates[source] == gate {
		return
	}
	j.gates[source] = gate
	if gate == (progress.Gate{}) {
		delete(j.gates, source)
	}
	b.markChanged(id)
}

// SetResult takes the result of a view's checkpoint. Its Inputs are nil if they are not known.
func (b *Board) SetResult(id dataflow.JobID, sink string, result progress.Report) {
	j := b.jobs[id]
	if j == nil {
		return
	}
	if have, ok := j.results[sink]; ok && have.Table == result.Table {
		if result.Inputs == nil && result.Version == have.Version {
			// A report without inputs must not erase those that are known for the same version.
			result.Inputs, result.Reflects = have.Inputs, have.Reflects
		}
		result.Version = max(result.Version, have.Version)
		same := result.Epoch == have.Epoch && result.Version == have.Version && maps.Equal(result.Inputs, have.Inputs)
		// Results arrive from reports and from reading the table, so an older one may come late.
		if same || result.Epoch < have.Epoch {
			return
		}
	}
	j.results[sink] = result
	b.markChanged(id)
}

// AddOtherCommits extends the results of the INSERTs in the diamonds of a job to the newest versions that their readers
// have seen. Such a version has the same rows of the INSERT, provided that isNewest holds for the epoch of the result.
// Otherwise a reader would not get the commits of other writers before the INSERT's next one.
func (b *Board) AddOtherCommits(id dataflow.JobID, isNewest func(job dataflow.JobID, epoch uint64) bool) {
	if b.Outside(id) {
		return
	}
	for _, own := range b.jobs[id].units {
		for _, u := range own.group.units {
			for _, v := range u.outputs {
				if !v.Insert {
					continue
				}
				result := u.state.results[v.Sink]
				newest := u.newestSeen(result.Table)
				if newest > result.Version && isNewest(u.job, result.Epoch) {
					result.Version = newest
					b.SetResult(u.job, v.Sink, result)
				}
			}
		}
	}
}

// maxTaken is how many checkpoints of a job can lack a result: one that is pending, and three that await their commit,
// which is the default of checkpoint.Options.MaxUnfinished.
const maxTaken = 4

// Open returns the targets for the next epoch of a running attempt, or nil if rounds govern none of its sources. A
// retry repeats the last targets, so that a backlog which has made a checkpoint time out does not grow.
func (b *Board) Open(id dataflow.JobID, retry bool) progress.Targets {
	j := b.jobs[id]
	if j == nil {
		return nil
	}
	b.advance()
	targets := repeatTargets(j.units, j.targets)
	j.maybeBehind = false
	for _, u := range j.units {
		r := u.nextRound()
		j.maybeBehind = j.maybeBehind || len(u.sources) > 0 && (retry || !u.allGated() || r != u.newestReady(nil))
		if r == nil || retry {
			continue
		}
		if !slices.Contains(u.taken, r) {
			u.taken = append(u.taken[max(0, len(u.taken)+1-maxTaken):], r)
		}
		for _, s := range u.sources {
			targets[s.name] = r.versions[s.table]
		}
	}
	j.targets, j.notified = targets, false
	maps.DeleteFunc(j.gates, func(source string, _ progress.Gate) bool { return !j.governs(source) })
	b.markChanged(id)
	return targets
}

func (j *jobState) governs(name string) bool {
	return slices.ContainsFunc(j.units, func(u *unit) bool {
		return slices.ContainsFunc(u.sources, func(s source) bool { return s.name == name })
	})
}

// needsCheckpoint reports whether a checkpoint would let a source read on.
func (j *jobState) needsCheckpoint() bool {
	// A source that is no longer governed still waits at its gate, until an epoch without a target releases it.
	for source := range j.gates {
		if !j.governs(source) {
			return true
		}
	}
	return slices.ContainsFunc(j.units, func(u *unit) bool {
		r := u.nextRound()
		return r != nil && !u.hasTargetsOf(r)
	})
}

// TakeDue returns the jobs whose sources wait for a checkpoint. It returns a job only once between two of its epochs.
func (b *Board) TakeDue() (due []dataflow.JobID) {
	b.advance()
	for id := range b.touched {
		j := b.jobs[id]
		if j != nil && j.running && !j.notified && j.needsCheckpoint() {
			j.notified, due = true, append(due, id)
		}
	}
	clear(b.touched)
	slices.Sort(due)
	return due
}

// Notified reports whether TakeDue has returned a job since its last epoch was opened.
func (b *Board) Notified(id dataflow.JobID) bool { return b.jobs[id] != nil && b.jobs[id].notified }

// Short reports whether the newest epoch of a job may have left rows unread that it could read without waiting for
// another job.
func (b *Board) Short(id dataflow.JobID) bool { return b.jobs[id] != nil && b.jobs[id].maybeBehind }

// Outside reports whether a job is in no diamond.
func (b *Board) Outside(id dataflow.JobID) bool { return b.jobs[id] == nil || b.jobs[id].units == nil }

// Members returns the jobs that are in a diamond, each after those that it reads. The caller must not change them.
func (b *Board) Members() []dataflow.JobID { return b.members }

// Unreported returns the sinks of a member whose results others need, and which no running attempt has reported.
func (b *Board) Unreported(member dataflow.JobID) (sinks []string) {
	j := b.jobs[member]
	for _, u := range j.units {
		for _, v := range u.outputs {
			_, known := j.results[v.Sink]
			if !known || !j.running {
				sinks = append(sinks, v.Sink)
			}
		}
	}
	return sinks
}
