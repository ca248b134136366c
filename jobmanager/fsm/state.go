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

// This file defines the replicated state of the job manager, its Raft snapshot, and the methods that read it.
//
// A Job is one submission. A Pipeline is what all jobs of one name share: the kept checkpoints, and the counters for
// epochs (checkpoint ids), attempts and state ids, which never go back.
//
// Invariants:
//   - The JSON form is a stored format (docs/internals/format/raft.md). The same history gives the same bytes.
//   - Readers get shallow copies, which later commands do not affect. So a command may modify in place only the slices
//     that Job.copy and Pipeline.copy clone. All other slices, maps and pointers are copy-on-write.

// A Job is one submission.
type Job struct {
	ID        dataflow.JobID    `json:"id"`
	Pipeline  dataflow.Pipeline `json:"pipeline"`
	Pack      string            `json:"pack"` // the path of the job's packaged code, like a JAR
	PackHash  string            `json:"pack_hash"`
	Params    map[string]string `json:"params,omitempty"`
	Graph     dataflow.Graph    `json:"graph"` // as submitted; plans for other parallelisms derive from it
	Plan      dataflow.Plan     `json:"plan"`
	Options   Options           `json:"options"`
	Phase     Phase             `json:"phase"`
	Reason    string            `json:"reason,omitempty"`   // of the last failure, or why the job has ended
	Failures  []Failure         `json:"failures,omitempty"` // the last keptFailures, newest last
	Attempt   dataflow.Attempt  `json:"attempt"`
	Restarts  int               `json:"restarts"`
	Planned   bool              `json:"planned,omitempty"` // the current restart is not due to a failure
	Submitted int64             `json:"submitted_us"`
	Changed   int64             `json:"changed_us"` // last phase change
	// Restore is the checkpoint that the user has named as the start. It counts until the job has one of its own.
	Restore *checkpoint.Ref `json:"restore,omitempty"`
	// After is the pipeline's last opened epoch at the submission. Later epochs are the job's own.
	After dataflow.Epoch `json:"after,omitempty"`
	// Adopt is the epoch under which Restore must first be copied, or 0 if the pipeline already owns Restore.
	Adopt dataflow.Epoch `json:"adopt,omitempty"`
	// Copy is that copy. It moves to the pipeline's epochs when the job runs.
	Copy *EpochRecord `json:"copy,omitempty"`
	// FellBack is the epoch from which the job restarts because later ones are damaged, or 0. The next checkpoint
	// clears it.
	FellBack dataflow.Epoch `json:"fell_back,omitempty"`
	// Drain says that the job's sources must end.
	Drain bool `json:"drain,omitempty"`
	// Ended is the job's rank among all jobs in the order in which they ended, from 1. It is 0 for a live job.
	Ended int `json:"ended,omitempty"`
	// Last is the pipeline's last opened epoch when the job ended. Later epochs belong to other jobs.
	Last dataflow.Epoch `json:"last,omitempty"`
	// SkipState lets the job drop state that it has no operator for, like Flink's allowNonRestoredState.
	SkipState bool `json:"allow_non_restored_state,omitempty"`
	// Fresh says that the job starts without state, whatever checkpoints the pipeline has.
	Fresh bool `json:"fresh,omitempty"`
	// Resumed describes the checkpoint that the job started from, or is nil.
	Resumed *Resumed `json:"resumed,omitempty"`
	// Request identifies the submission. If the entry is repeated because its answer was lost, the result is the job
	// that it has already created.
	Request string `json:"request,omitempty"`
	// Apart has the constraints on the job's placement that earlier failures have revealed.
	Apart []Apart `json:"apart,omitempty"`
	// Replay is the newest replay of dead letters.
	Replay *Replay `json:"replay,omitempty"`
	// Left are the lost nodes whose subtasks of the current attempt have moved to other nodes.
	Left []string `json:"left,omitempty"`
	// Settings are the job's own connection settings, in addition to the cluster's.
	Settings map[string]string `json:"settings,omitempty"`

	Scaling ScalingMemory `json:"scaling,omitzero"`
	// Targets are the table versions that sources read up to in the attempt's newest epoch (see package rounds). A new
	// leader must repeat them.
	Targets progress.Targets `json:"targets,omitempty"`
	// UntilIdle says that a DAG task has started the job, and stops it when it has caught up.
	UntilIdle bool `json:"until_idle,omitempty"`
	// Abandoned says why the leader has gone back to the plan without the job's staged views.
	Abandoned string `json:"abandoned,omitempty"`
	// MergesSources lets the leader merge the job's sources that read the same input.
	MergesSources bool `json:"merges_sources,omitempty"`
	// Overrides are the records that users have skipped or corrected, oldest first.
	Overrides []dataflow.Override `json:"overrides,omitempty"`
	// Outdated says how the job continues if it has failed because it was recovered from an older copy of the store.
	Outdated Continuation `json:"outdated,omitempty"`
	// Access says with whose privileges the job runs.
	Access Access `json:"access,omitzero" since:"23"`
}

// A Continuation is the way in which an outdated job continues.
type Continuation string

// The leader starts the first by itself, and a user the others.
const (
	Rebuild       Continuation = "rebuild"        // from scratch, without loss
	ForcedResume  Continuation = "forced_resume"  // from its checkpoint, although sinks have later output
	ForcedRestart Continuation = "forced_restart" // from scratch, although that loses or repeats rows
)

// An Apart is a temporary constraint on a job's placement. Either A and B are an unreachable pair, which must not both
// run the job, or they are the same node, which cannot start it. A and B are the names under which the nodes' processes
// first joined.
type Apart struct {
	A     string `json:"a"`
	B     string `json:"b"`
	Until int64  `json:"until_us"`
}

// A Failure is a series of consecutive attempts that failed for the same reason.
type Failure struct {
	Since  int64  `json:"since_us"`
	Last   int64  `json:"last_us"`
	Times  int    `json:"times"`
	Reason string `json:"reason"`
}

const (
	keptFailures   = 5
	maxReasonBytes = 4 << 10
)

// recordFailure remembers why an attempt failed. Only the first lines of reasons are compared, because a stack trace
// may follow.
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

// Elsewhere reports whether j was given an explicit start (--fresh or --restore), so that it does not resume from the
// pipeline's earlier checkpoints.
func (j *Job) Elsewhere() bool { return j.Fresh || j.Restore != nil }

// Abandons reports whether the uncommitted output of epoch e must never be committed. That is so if e belongs to an
// earlier job, and j starts from scratch, from another pipeline's checkpoint, or from a checkpoint before e.
func (j *Job) Abandons(e dataflow.Epoch) bool {
	return j.Elsewhere() && e <= j.After && (j.Fresh || j.Adopt != 0 || e > j.Restore.Epoch)
}

// neededForFallback reports whether j, which has fallen back to an older epoch, may still need e. A new leader searches
// backwards from the newest epoch again, and must assume that an epoch which is missing on the way was committed.
func (j *Job) neededForFallback(e dataflow.Epoch) bool {
	return j.FellBack != 0 && (e == j.FellBack || e > max(j.FellBack, j.After))
}

// Epochs is an inclusive range of epochs.
type Epochs struct {
	From dataflow.Epoch `json:"from"`
	To   dataflow.Epoch `json:"to"`
}

// A Pipeline has what outlives the jobs of one name: checkpoints, counters and state ids.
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
	Orphans   []dataflow.Epoch     `json:"orphans,omitempty"`   // dropped epochs that await a sweep, sorted
	Foreign   []Epochs             `json:"foreign,omitempty"`   // another cluster's epochs, which are never swept
	Handovers []Handover           `json:"handovers,omitempty"` // the last keptHandovers, newest last
	Journal   Lineage              `json:"journal,omitzero"`
	Skips     []Skip               `json:"skips,omitempty"` // oldest first
}

// Recorded reports whether this pipeline opened e, so that it owns the objects under that epoch.
func (p *Pipeline) Recorded(e dataflow.Epoch) bool {
	return e <= p.Epoch && !slices.ContainsFunc(p.Foreign, func(f Epochs) bool { return f.From <= e && e <= f.To })
}

// Latest returns the newest kept checkpoint, or nil. It is older than Completed if that one was dropped.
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
	Ends      int                             `json:"ends,omitempty"`    // counts ended jobs, also forgotten ones
	Term      dataflow.Term                   `json:"term,omitempty"`    // the highest of an applied command
	Drained   []string                        `json:"drained,omitempty"` // nodes that must not run subtasks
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

// Job returns a copy of a job, or nil. Its graph, plan and parameters are shared, and must not be modified.
func (m *Machine) Job(id dataflow.JobID) *Job { return m.s.Jobs[id].copy() }

// Pipeline returns a copy of a pipeline, or nil.
func (m *Machine) Pipeline(p dataflow.Pipeline) *Pipeline { return m.s.Pipelines[p].copy() }

// Kept returns the kept checkpoints and savepoints of all pipelines.
func (m *Machine) Kept() (out []checkpoint.Ref) {
	for _, name := range slices.Sorted(maps.Keys(m.s.Pipelines)) {
		for _, rec := range m.s.Pipelines[name].Epochs {
			out = append(out, rec.Ref)
		}
	}
	return out
}

// Drained returns the nodes that must not run subtasks.
func (m *Machine) Drained() []string { return slices.Clone(m.s.Drained) }

// Jobs returns all jobs as Job does, oldest first.
func (m *Machine) Jobs() (out []*Job) {
	for _, id := range slices.Sorted(maps.Keys(m.s.Jobs)) {
		out = append(out, m.s.Jobs[id].copy())
	}
	slices.SortStableFunc(out, func(a, b *Job) int { return cmp.Compare(a.Submitted, b.Submitted) })
	return out
}

// copy returns a copy that later commands do not affect. It clones only what commands modify in place.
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
