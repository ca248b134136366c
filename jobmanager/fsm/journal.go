package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// The checkpoint store has a journal for each pipeline, and one for the cluster's backups. Each entry is a full copy of
// the state, from which a cluster can continue after its Raft log was lost or restored from an old backup. Package
// journal reads and writes the entries. This file has the Raft side: what the log remembers about each journal, and the
// commands that copy a journal's content into the log.
//
// The log must be able to tell whether it is behind a journal. So each leader picks a random writer name when it claims
// a journal, and the log counts the changes after that claim as revisions. Every entry has its writer and revision.
//
// Invariants:
//   - The log has everything in an entry if it knows the writer, and its own revision is not lower (Lineage.Includes).
//   - Changes before the current leader's claim do not raise the revision.
//   - No epoch is used twice, even by different clusters (EpochGap, Pipeline.SkipForeign).

// ErrNotOwner reports that a pipeline's history in the checkpoint store is not this cluster's to continue.
var ErrNotOwner = errors.New("this cluster does not own the pipeline")

// EpochGap is how many epochs an owner may open beyond the one in its newest journal entry. The next
// owner skips that many, so no epoch is used twice.
const EpochGap = 100

// A Lineage tells which entries of a journal were made from this log.
type Lineage struct {
	// Writers are the leader that wrote the newest entry known here, and those that claimed the journal since. Copies
	// share the slice, so it is never modified in place.
	Writers  []string      `json:"writers,omitempty"`
	Revision uint64        `json:"revision,omitempty"` // counts the changes that leaders made after their claim
	Seq      uint64        `json:"seq,omitempty"`      // the sequence number of the newest claim's entry
	Term     dataflow.Term `json:"term,omitempty"`     // of the newest claim
}

const keptWriters = 16

// Includes reports whether the log has everything in the journal entry that a writer stored with a revision.
func (l Lineage) Includes(writer string, revision uint64) bool {
	return slices.Contains(l.Writers, writer) && revision <= l.Revision
}

// The commands.
type (
	// Identify sets the key that names the cluster and authenticates its journal entries. It is a compare-and-swap that
	// takes effect only if the current key is Replaces. A key is replaced when another cluster has taken over.
	Identify struct {
		Key      string `json:"key"`
		Replaces string `json:"replaces,omitempty"`
		Name     string `json:"name,omitempty"` // of the cluster under the key that is replaced
	}
	// Claim announces a leader's first entry in a journal whose content the log already has.
	Claim struct {
		Pipeline dataflow.Pipeline `json:"pipeline,omitempty"` // "": the journal of backups
		Seen     string            `json:"seen,omitempty"`     // the writer of the newest entry
		Writer   string            `json:"writer"`
		Seq      uint64            `json:"seq"`
		Highest  dataflow.Epoch    `json:"highest,omitempty"` // the highest epoch in the store, if there is no journal yet
	}
	// Inherit replaces a pipeline and its newest job with what the store has.
	Inherit struct {
		Pipeline Pipeline `json:"pipeline"` // with its new lineage
		Job      *Job     `json:"job,omitempty"`
		Note     string   `json:"note,omitempty"` // for the job's history
	}
	// Backup raises the revision for the next backup of the cluster.
	Backup struct{}
	// Recover adds the ended jobs of a backup. It is the last entry of restoring that backup.
	Recover struct {
		Jobs     []*Job   `json:"jobs,omitempty"`
		Clusters []string `json:"clusters,omitempty"` // whose work this cluster continues
		Lineage  *Lineage `json:"lineage,omitempty"`  // if the backup is this cluster's own
	}
)

// Identity is what the log knows of the cluster as a whole.
type Identity struct {
	Key       string   `json:"key,omitempty"`
	Backups   Lineage  `json:"backups,omitzero"`
	Recovered []string `json:"recovered,omitempty"` // clusters whose work this one continues; copy-on-write
	Former    []string `json:"former,omitempty"`    // its names under earlier keys; copy-on-write
	// Superseded says that another cluster runs this one's DAGs, and that they are yet to be paused here.
	Superseded bool `json:"superseded,omitempty"`
}

// Identity returns what the log knows of the cluster as a whole.
func (m *Machine) Identity() Identity { return m.s.Identity }

// Ends returns how many jobs have ended, including those that are no longer remembered.
func (m *Machine) Ends() int { return m.s.Ends }

// Names returns the names of all pipelines, sorted.
func (m *Machine) Names() []dataflow.Pipeline { return slices.Sorted(maps.Keys(m.s.Pipelines)) }

// Newest returns the live job of a pipeline, or else the one that was submitted last, or nil.
func (m *Machine) Newest(name dataflow.Pipeline) *Job {
	p := m.s.Pipelines[name]
	if p != nil {
		j := m.s.Jobs[p.Job]
		if j != nil && !j.Phase.Terminal() {
			return j.copy()
		}
	}
	var ids []dataflow.JobID
	for id, j := range m.s.Jobs {
		if j.Pipeline == name {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	var newest *Job
	for _, id := range ids {
		j := m.s.Jobs[id]
		switch {
		case !j.Phase.Terminal():
			return j.copy()
		case newest == nil || j.Submitted >= newest.Submitted:
			newest = j
		}
	}
	return newest.copy()
}

// changedPipeline returns the pipeline that a command changes, or "".
func (m *Machine) changedPipeline(c Command) dataflow.Pipeline {
	var id dataflow.JobID
	switch {
	case c.Submit != nil:
		return c.Submit.Job.Pipeline
	case c.Finish != nil:
		return c.Finish.Pipeline
	case c.Pin != nil:
		return c.Pin.Pipeline
	case c.Drop != nil:
		return c.Drop.Pipeline
	case c.Forget != nil:
		return c.Forget.Pipeline
	case c.Phase != nil:
		id = c.Phase.Job
	case c.Attempt != nil:
		id = c.Attempt.Job
	case c.Reserve != nil:
		id = c.Reserve.Job
	case c.Open != nil:
		id = c.Open.Job
	case c.Complete != nil:
		id = c.Complete.Job
	case c.Schemas != nil:
		id = c.Schemas.Job
	case c.Rescale != nil:
		id = c.Rescale.Job
	case c.Limit != nil:
		id = c.Limit.Job
	case c.Replace != nil:
		id = c.Replace.Job.ID
	case c.Adopt != nil:
		id = c.Adopt.Job
	case c.FallBack != nil:
		id = c.FallBack.Job
	case c.Access != nil:
		id = c.Access.Job
	case c.Drain != nil:
		id = c.Drain.Job
	case c.Skip != nil:
		id = c.Skip.Job
	case c.Replay != nil:
		id = c.Replay.Job
	}
	j := m.s.Jobs[id]
	if j != nil {
		return j.Pipeline
	}
	return ""
}

// bumpRevision counts a change of a pipeline. Changes before the leader's claim do not count: they could make a log
// that is older than the journal look up to date.
func (m *Machine) bumpRevision(name dataflow.Pipeline) {
	p := m.s.Pipelines[name]
	if p != nil && len(p.Journal.Writers) > 0 && p.Journal.Term == m.s.Term {
		p.Journal.Revision++
	}
}

func (m *Machine) identify(c *Identify) Result {
	id := &m.s.Identity
	if id.Key == c.Replaces {
		id.Key, id.Backups, id.Superseded = c.Key, Lineage{}, c.Replaces != ""
		if c.Name != "" {
			id.Former = slices.Concat(id.Former, []string{c.Name})
		}
	}
	return Result{}
}

func (m *Machine) claim(term dataflow.Term, c *Claim) Result {
	if c.Pipeline == "" {
		m.s.Identity.Backups.claim(term, c)
		m.s.Identity.Superseded = false
		return Result{}
	}
	p := m.s.Pipelines[c.Pipeline]
	if p == nil {
		p = &Pipeline{Name: c.Pipeline, NextState: 1}
		m.s.Pipelines[p.Name] = p
	}
	p.SkipForeign(c.Highest)
	p.Journal.claim(term, c)
	return Result{}
}

// claim adds a writer. It forgets the writers before the one of the newest entry, which no comparison needs any more.
func (l *Lineage) claim(term dataflow.Term, c *Claim) {
	if slices.Contains(l.Writers, c.Writer) {
		return // the entry came twice
	}
	kept := l.Writers[max(0, slices.Index(l.Writers, c.Seen)):]
	// Many claims may fail to write their entry. The first writer must stay, because the newest entry is still its own.
	if len(kept) >= keptWriters {
		kept = slices.Concat(kept[:1], kept[2:])
	}
	l.Writers, l.Seq, l.Term = slices.Concat(kept, []string{c.Writer}), c.Seq, term
}

// SkipForeign makes the next epoch higher than one that somebody else wrote, and protects the epochs up
// to there from being swept.
func (p *Pipeline) SkipForeign(highest dataflow.Epoch) {
	if highest > p.Epoch {
		p.Foreign = append(p.Foreign, Epochs{p.Epoch + 1, highest})
		p.Epoch = highest
	}
}

// Refuses returns the error with which a log that had only p would reject a submission, or nil. It changes nothing.
func (p *Pipeline) Refuses(c *Submit) error {
	m := New()
	m.s.Pipelines[p.Name] = p.copy()
	return m.submit(0, c).Err
}

func (m *Machine) inherit(at int64, term dataflow.Term, c *Inherit) Result {
	p := c.Pipeline.copy()
	if p.Name == "" || c.Job != nil && c.Job.Pipeline != p.Name {
		return Result{Err: errors.New("the inherited pipeline has no name, or the job of another pipeline")}
	}
	old := m.s.Pipelines[p.Name]
	if old != nil && len(p.Journal.Writers) > 0 && slices.Equal(old.Journal.Writers, p.Journal.Writers) {
		return Result{Job: old.Job} // a repeated entry
	}
	p.Job, p.Journal.Term = "", term
	p.Journal.Revision++ // the log now differs from the entry, because the job may get another id here
	m.s.Pipelines[p.Name] = p
	if old != nil {
		j := m.s.Jobs[old.Job]
		if j != nil && (c.Job == nil || !j.sameSubmission(c.Job)) {
			m.s.Ends++
			j.Phase, j.Reason, j.Changed, j.Ended, j.Last = Canceled, "the checkpoint store has a later history of the pipeline", at, m.s.Ends, old.Epoch
		}
	}
	if c.Job == nil {
		return Result{}
	}
	j := m.insertJob(c.Job)
	p.Handovers = slices.Clone(p.Handovers)
	for i := range p.Handovers {
		if p.Handovers[i].Job == c.Job.ID {
			p.Handovers[i].Job = j.ID
		}
	}
	if !j.Phase.Terminal() {
		p.Job = j.ID
		p.addHandover(Handover{Job: j.ID, At: at, What: "recovered", Text: c.Note})
	}
	return Result{Job: j.ID}
}

// sameSubmission reports whether two records describe one submission. Ids cannot tell, because each cluster counts its
// jobs from 1.
func (j *Job) sameSubmission(other *Job) bool {
	return j.Pipeline == other.Pipeline && j.Submitted == other.Submitted && j.Request == other.Request
}

// findSubmission returns the log's record of a submission, or nil.
func (m *Machine) findSubmission(j *Job) *Job {
	for _, id := range slices.Sorted(maps.Keys(m.s.Jobs)) {
		if m.s.Jobs[id].sameSubmission(j) {
			return m.s.Jobs[id]
		}
	}
	return nil
}

// insertJob adds a job from the store, or replaces the log's record of it. The job keeps its id if that is free.
func (m *Machine) insertJob(stored *Job) *Job {
	j := stored.copy()
	var number int
	// Later submissions must not get the id of this job.
	if _, err := fmt.Sscanf(string(j.ID), jobIDFormat, &number); err == nil {
		m.s.NextJob = max(m.s.NextJob, number)
	}
	known := m.findSubmission(j)
	if known != nil {
		j.ID = known.ID
	} else if j.ID == "" || m.s.Jobs[j.ID] != nil {
		j.ID = m.nextID()
	}
	if j.Phase.Terminal() {
		m.s.Ends++
		j.Ended = m.s.Ends
	}
	m.s.Jobs[j.ID] = j
	return j
}

const jobIDFormat = "job-%06d"

func (m *Machine) nextID() dataflow.JobID {
	m.s.NextJob++
	return dataflow.JobID(fmt.Sprintf(jobIDFormat, m.s.NextJob))
}

// recover adds the ended jobs of a backup, in the order in which they ended. It never replaces a live job.
func (m *Machine) recover(term dataflow.Term, c *Recover) Result {
	ended := slices.DeleteFunc(slices.Clone(c.Jobs), func(j *Job) bool { return j == nil || !j.Phase.Terminal() })
	slices.SortStableFunc(ended, func(a, b *Job) int { return cmp.Compare(a.Ended, b.Ended) })
	for _, j := range ended {
		known := m.findSubmission(j)
		if known == nil || known.Phase.Terminal() {
			m.insertJob(j)
		}
	}
	id := &m.s.Identity
	id.Recovered = slices.Compact(slices.Sorted(slices.Values(slices.Concat(id.Recovered, c.Clusters))))
	if c.Lineage != nil {
		id.Backups = *c.Lineage
		id.Backups.Term = term
	}
	return Result{}
}
