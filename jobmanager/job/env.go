package job

import (
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// An env is what all state machines of one Driver share: the options, the time, the job's records in the Raft log,
// and the means to emit effects. It decides nothing.
//
// The machines do no I/O. To wait for some, they emit an effect with an ID and leave a callback here, which runs in
// the later step that brings the Done event. Other events may come in between, so a callback must check that its
// answer is still wanted.
//
// Invariants:
//   - effects reach the caller in the order in which they were emitted;
//   - a callback runs at most once;
//   - job and pipe are replaced only by the answer to a proposal, so they are never ahead of the Raft log.
type env struct {
	opts Options
	job  *fsm.Job
	pipe *fsm.Pipeline
	now  time.Time // of the current step

	effects   []Effect           // of the current step
	deferred  []func()           // to run at the end of the current step
	callbacks map[int]func(Done) // by the ID of their effect
	lastID    int
}

// emit adds an effect that has no answer.
func (e *env) emit(effect Effect) { e.effects = append(e.effects, effect) }

func (e *env) newID() int {
	e.lastID++
	return e.lastID
}

// call emits the effect that build returns for a new ID. then is called with the answer.
func (e *env) call(build func(id int) Effect, then func(Done)) {
	id := e.newID()
	e.callbacks[id] = then
	e.emit(build(id))
}

// loadManifest reads a manifest from the checkpoint store.
func (e *env) loadManifest(ref checkpoint.Ref, then func(Done)) {
	e.call(func(id int) Effect { return Load{id, ref} }, then)
}

// propose appends a command to the Raft log. then, which may be nil, sees the records with the command applied.
func (e *env) propose(c fsm.Command, then func(Done)) {
	e.call(func(id int) Effect { return Append{id, c} }, func(a Done) {
		if a.Job != nil { // otherwise the job has ended, and the log has dropped its record already
			e.job = a.Job
		}
		if a.Pipeline != nil {
			e.pipe = a.Pipeline
		}
		if then != nil {
			then(a)
		}
	})
}

// afterEvent runs f in this step, once the event is handled. It keeps f from seeing a half-made transition.
func (e *env) afterEvent(f func()) { e.deferred = append(e.deferred, f) }

// reply answers a user's request. The ID 0 means that no user asked.
func (e *env) reply(id int, ref checkpoint.Ref, err error) {
	if id != 0 {
		e.emit(Reply{id, ref, err})
	}
}

func (e *env) reject(id int, err error) { e.reply(id, checkpoint.Ref{}, err) }

func (e *env) log(l Level, text string, args ...any) { e.emit(Note{l, text, args}) }

// address returns the header of a message to a node of the current attempt.
func (e *env) address(node string) control.To {
	return control.To{Job: e.job.ID, Attempt: e.job.Attempt, Node: node}
}

// nextAttempt returns the number that the Raft log will give to the next attempt.
func (e *env) nextAttempt() dataflow.Attempt { return e.pipe.Attempt + 1 }

// node returns the member with a name. Of a node that has left the cluster, only the name is set.
func (e *env) node(name string) Node {
	i := slices.IndexFunc(e.opts.Nodes, func(n Node) bool { return n.Name == name })
	if i >= 0 {
		return e.opts.Nodes[i]
	}
	return Node{Name: name}
}

// sameBuild reports whether all nodes of a placement run the job manager's build of Weir.
func (e *env) sameBuild(placed []Placement) bool {
	return !slices.ContainsFunc(placed, func(p Placement) bool { return e.node(p.Node).Foreign })
}
