package fsm

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

// A Job is one submission.
type Job struct {
	ID        dataflow.JobID    `json:"id"`
	Pipeline  dataflow.Pipeline `json:"pipeline"`
	Pack      string            `json:"pack"` // where the worker finds it
	PackHash  string            `json:"pack_hash"`
	Params    map[string]string `json:"params,omitempty"`
	Graph     dataflow.Graph    `json:"graph"` // as written: what a plan at another parallelism is made of
	Plan      dataflow.Plan     `json:"plan"`
	Options   Options           `json:"options"`
	Phase     Phase             `json:"phase"`
	Reason    string            `json:"reason,omitempty"`   // of the last failure, or why it is over
	Failures  []Failure         `json:"failures,omitempty"` // the last keptFailures, newest last
	Attempt   dataflow.Attempt  `json:"attempt"`
	Restarts  int               `json:"restarts"`
	Planned   bool              `json:"planned,omitempty"` // it is restarting and did not fail: the next attempt is no restart
	Submitted int64             `json:"submitted_us"`
	Changed   int64             `json:"changed_us"`          // last phase change
	Restore   *checkpoint.Ref   `json:"restore,omitempty"`   // where the first attempt starts, when no own epoch is complete
	After     dataflow.Epoch    `json:"after,omitempty"`     // newest epoch opened when it was submitted: later ones are its own
	Adopt     dataflow.Epoch    `json:"adopt,omitempty"`     // as which Restore is to be copied first, if another owns it; 0: it is the pipeline's own
	Copy      *EpochRecord      `json:"copy,omitempty"`      // of Restore, as Adopt; it becomes the pipeline's when the job runs
	FellBack  dataflow.Epoch    `json:"fell_back,omitempty"` // what it restarts from until its next checkpoint, for what came after is damaged; 0: the newest
	Drain     bool              `json:"drain,omitempty"`     // its sources are to end
	Ended     int               `json:"ended,omitempty"`     // the how manieth it was to be over; 0: it is not
	Last      dataflow.Epoch    `json:"last,omitempty"`      // newest epoch opened when it was over: later ones are of other jobs
	SkipState bool              `json:"allow_non_restored_state,omitempty"`
	Fresh     bool              `json:"fresh,omitempty"`   // it begins without state, whatever checkpoints the pipeline has
	Resumed   *Resumed          `json:"resumed,omitempty"` // what it goes on from; nil: it began without state
	// Together: it runs in a process of an older weir, which no rows reach from other nodes.
	Together bool `json:"together,omitempty"`
	// Request is the submitter's own mark: an entry that comes again, because its answer
	// was lost, is answered with the job that it made.
	Request string  `json:"request,omitempty"`
	Apart   []Apart `json:"apart,omitempty" since:"4"`
	// Replay is the newest replay of dead letters. It is replaced, never written.
	Replay *Replay `json:"replay,omitempty" since:"9"`
	// Left are nodes that were lost, and whose subtasks of the attempt others have taken.
	Left []string `json:"left,omitempty" since:"7"`
	// Settings are the connections that the job has beside the cluster's. They are replaced, never written.
	Settings map[string]string `json:"settings,omitempty" since:"11"`

	Scaling ScalingMemory `json:"scaling,omitzero" since:"14"`
	// Targets are those of the attempt's newest epoch, which a new leader must repeat.
	Targets progress.Targets `json:"targets,omitempty" since:"15"`
	// UntilIdle says that a task has started it, and stops it when it has caught up.
	UntilIdle bool `json:"until_idle,omitempty" since:"15"`
	// Abandoned says why the leader has gone back to the plan without the job's staged views.
	Abandoned string `json:"abandoned,omitempty" since:"16"`
	// MergesSources lets the leader merge the job's sources that read the same input.
	MergesSources bool `json:"merges_sources,omitempty" since:"16"`
	// Overrides are the records that users have skipped or corrected, oldest first. They are replaced, never written.
	Overrides []dataflow.Override `json:"overrides,omitempty" since:"16"`
}

// An Apart says that a job keeps away from a node, or that two nodes cannot share it. They are
// called as their processes were first.
type Apart struct {
	A     string `json:"a"`
	B     string `json:"b"` // A: that cannot start the job
	Until int64  `json:"until_us"`
}

// A Failure is why attempts ended, as often as that came without another in between.
type Failure struct {
	Since  int64  `json:"since_us"`
	Last   int64  `json:"last_us"`
	Times  int    `json:"times"`
	Reason string `json:"reason"`
}

const (
	keptFailures   = 5
	maxReasonBytes = 4 << 10 // bytes
)

// recordFailure remembers why an attempt ended.
func (j *Job) recordFailure(at int64, reason string) {
	reason = strings.ToValidUTF8(reason[:min(len(reason), maxReasonBytes)], "")
	firstLine := func(s string) string { l, _, _ := strings.Cut(s, "\n"); return l }
	n := len(j.Failures)
	if n > 0 && firstLine(j.Failures[n-1].Reason) == firstLine(reason) {
		j.Failures[n-1].Last = at
		j.Failures[n-1].Times++
		return
	}
	j.Failures = append(j.Failures, Failure{Since: at, Last: at, Times: 1, Reason: reason})
	j.Failures = j.Failures[max(0, len(j.Failures)-keptFailures):]
}

// Elsewhere reports that j was told where to start: the pipeline's checkpoints of before do
// not count for it.
func (j *Job) Elsewhere() bool { return j.Fresh || j.Restore != nil }

// Abandons reports that j was told to start afresh, from a checkpoint before e or from another
// pipeline's, so that what of e is not committed yet must never be: j's own epochs make
// that output anew, or never.
func (j *Job) Abandons(e dataflow.Epoch) bool {
	return j.Elsewhere() && e <= j.After && (j.Fresh || j.Adopt != 0 || e > j.Restore.Epoch)
}

// neededForFallback reports that j, which fell back, may need e: a new job manager finds the way
// from the newest epoch again, and what is missing on it may have been committed.
func (j *Job) neededForFallback(e dataflow.Epoch) bool {
	return j.FellBack != 0 && (e == j.FellBack || e > max(j.FellBack, j.After))
}

// Epochs is a range of epochs, both ends in it.
type Epochs struct {
	From dataflow.Epoch `json:"from"`
	To   dataflow.Epoch `json:"to"`
}

// A Pipeline is what outlives its jobs: epochs, attempts, state numbers.
type Pipeline struct {
	Name      dataflow.Pipeline    `json:"name"`
	KeyGroups int                  `json:"key_groups"`
	Epoch     dataflow.Epoch       `json:"epoch"`            // last opened
	Attempt   dataflow.Attempt     `json:"attempt"`          // last started, or reserved
	Completed dataflow.Epoch       `json:"completed"`        // newest completed ever, kept or not
	Epochs    []EpochRecord        `json:"epochs,omitempty"` // completed and kept, in order
	Job       dataflow.JobID       `json:"job,omitempty"`    // the live one; "" when none
	States    []dataflow.StateInfo `json:"states,omitempty"`
	NextState dataflow.StateID     `json:"next_state"`
	Orphans   []dataflow.Epoch     `json:"orphans,omitempty"`   // epochs whose objects a sweep may delete
	Foreign   []Epochs             `json:"foreign,omitempty"`   // epochs of another cluster, whose objects no sweep may touch
	Handovers []Handover           `json:"handovers,omitempty"` // the last keptHandovers of its jobs, newest last; replaced, never written
	Journal   Lineage              `json:"journal,omitzero" since:"9"`
	Skips     []Skip               `json:"skips,omitempty" since:"9"` // oldest first; replaced, never written
}

// Recorded reports whether e was opened here, so that what lies under it is ours.
func (p *Pipeline) Recorded(e dataflow.Epoch) bool {
	return e <= p.Epoch && !slices.ContainsFunc(p.Foreign, func(f Epochs) bool { return f.From <= e && e <= f.To })
}

// Latest returns the newest completed epoch, nil if there is none.
func (p *Pipeline) Latest() *EpochRecord {
	if len(p.Epochs) == 0 {
		return nil
	}
	return &p.Epochs[len(p.Epochs)-1]
}

// State is the machine's whole state, and its snapshot.
type State struct {
	Version   int                             `json:"version"`
	Jobs      map[dataflow.JobID]*Job         `json:"jobs"`
	Pipelines map[dataflow.Pipeline]*Pipeline `json:"pipelines"`
	NextJob   int                             `json:"next_job"`
	Ends      int                             `json:"ends,omitempty"`    // jobs that are over, remembered or not
	Term      dataflow.Term                   `json:"term,omitempty"`    // newest of an applied entry
	Drained   []string                        `json:"drained,omitempty"` // nodes that are to run nothing more
	Identity  Identity                        `json:"identity,omitzero"`
}

// A Machine applies commands to a State.
type Machine struct{ s State }

// New returns a Machine with an empty state.
func New() *Machine {
	return &Machine{State{Version: 1, Jobs: map[dataflow.JobID]*Job{}, Pipelines: map[dataflow.Pipeline]*Pipeline{}}}
}

// Snapshot returns the encoded state. The same history gives the same bytes.
func (m *Machine) Snapshot() ([]byte, error) { return json.Marshal(m.s) }

// Restore replaces the state by a snapshot.
func (m *Machine) Restore(b []byte) error {
	fresh := New()
	if err := json.Unmarshal(b, &fresh.s); err != nil {
		return fmt.Errorf("fsm: snapshot is damaged: %w", err)
	}
	if fresh.s.Version != 1 {
		return fmt.Errorf("fsm: snapshot has version %d, this weir reads 1: use a newer weir", fresh.s.Version)
	}
	if fresh.s.Jobs == nil || fresh.s.Pipelines == nil {
		return errors.New("fsm: snapshot is damaged: it has no jobs or no pipelines")
	}
	for _, id := range slices.Sorted(maps.Keys(fresh.s.Jobs)) {
		j := fresh.s.Jobs[id]
		if j == nil || j.ID != id {
			return fmt.Errorf("fsm: snapshot is damaged: job %q has no record of its own", id)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(fresh.s.Pipelines)) {
		p := fresh.s.Pipelines[name]
		if p == nil || p.Name != name {
			return fmt.Errorf("fsm: snapshot is damaged: pipeline %q has no record of its own", name)
		}
	}
	m.s = fresh.s
	return nil
}

// Job returns a job as it is now, or nil. Its graph, plan and parameters are shared: they are
// only read.
func (m *Machine) Job(id dataflow.JobID) *Job { return m.s.Jobs[id].copy() }

// Pipeline returns a pipeline as it is now, or nil.
func (m *Machine) Pipeline(p dataflow.Pipeline) *Pipeline { return m.s.Pipelines[p].copy() }

// Kept returns the checkpoints of all pipelines that are kept, savepoints too.
func (m *Machine) Kept() (out []checkpoint.Ref) {
	for _, name := range slices.Sorted(maps.Keys(m.s.Pipelines)) {
		for _, rec := range m.s.Pipelines[name].Epochs {
			out = append(out, rec.Ref)
		}
	}
	return out
}

// Drained returns the nodes that are to run nothing more.
func (m *Machine) Drained() []string { return slices.Clone(m.s.Drained) }

// Jobs returns all jobs as Job does, oldest first.
func (m *Machine) Jobs() (out []*Job) {
	for _, id := range slices.Sorted(maps.Keys(m.s.Jobs)) {
		out = append(out, m.s.Jobs[id].copy())
	}
	slices.SortStableFunc(out, func(a, b *Job) int { return cmp.Compare(a.Submitted, b.Submitted) })
	return out
}

// copy returns a copy whose reader sees no command being applied: what commands change in
// place is its own, all else is shared and never changed.
func (j *Job) copy() *Job {
	if j == nil {
		return nil
	}
	c := *j
	c.Failures = slices.Clone(j.Failures)
	return &c
}

func (p *Pipeline) copy() *Pipeline {
	if p == nil {
		return nil
	}
	c := *p
	c.Epochs, c.States, c.Orphans, c.Foreign = slices.Clone(p.Epochs), slices.Clone(p.States), slices.Clone(p.Orphans), slices.Clone(p.Foreign)
	return &c
}
