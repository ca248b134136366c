package runner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// maxDeferred is how many deferred processes one node has at a time. Others wait for their turn.
const maxDeferred = 256

// An instance is a task, an item of a mapped task or a callback, in a run.
type instance struct {
	run  *book.Run
	def  *schedule.Task
	of   book.Of
	task *book.Task
	turn int // slots that its DAG has before it gets one
}

// holds reports whether an instance takes a slot that others may want.
func (x *instance) holds() bool {
	return (x.def.Process != nil || x.def.Pool != "") && !x.task.Deferred()
}

// A usage counts what active instances take of each limit.
type usage struct {
	slots, deferred map[string]int // by node
	pools           map[string]int
	held            map[string]int    // slots, by DAG
	runs            map[*book.Run]int // running instances
	tasks           map[[2]string]int // instances of tasks with a limit, by DAG or key of the run, and task
}

func usageOf(b *book.State, live []*book.Run) *usage {
	u := &usage{map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}, map[*book.Run]int{}, map[[2]string]int{}}
	count := func(x instance) {
		if x.task.Next != nil && !x.task.Phase.Over() {
			u.takeTask(&x)
		}
		if x.task.Phase == book.Running {
			u.take(&x, x.task.Node)
		}
	}
	for _, run := range live {
		each(b, run, func(def *schedule.Task, of book.Of, t *book.Task) {
			count(instance{run: run, def: def, of: of, task: t})
		})
	}
	for _, run := range b.Calling() {
		def, of, t := callbackOf(b, run)
		count(instance{run: run, def: def, of: of, task: t})
	}
	return u
}

// Processes returns how many slots of each node processes use.
func Processes(b *book.State) map[string]int { return usageOf(b, b.Live()).slots }

func (u *usage) take(x *instance, node string) {
	if x.task.Deferred() {
		u.deferred[node]++
		return
	}
	if x.task.Next == nil {
		u.takeTask(x)
	}
	if x.def.Process != nil {
		u.slots[node]++
	}
	if x.holds() {
		u.held[x.run.DAG]++
	}
	u.pools[x.def.Pool] += max(1, x.def.PoolSlots)
	u.runs[x.run]++
}

// takeTask counts an instance for the limits of its task, which include the time for which it is deferred.
func (u *usage) takeTask(x *instance) {
	if x.def.MaxActive > 0 || x.def.MaxActivePerRun > 0 {
		u.tasks[[2]string{x.run.DAG, x.def.Name}]++
		u.tasks[[2]string{x.of.Run, x.def.Name}]++
	}
}

// allows reports whether the limits of its pool, its run and its task let an instance start.
func (u *usage) allows(b *book.State, x *instance) bool {
	below := func(n, limit int) bool { return limit == 0 || n < limit }
	size, pooled := b.Pools[x.def.Pool]
	switch {
	case x.task.Deferred():
		return true
	case pooled && max(1, x.def.PoolSlots) > size-u.pools[x.def.Pool], !below(u.runs[x.run], b.Definitions[x.run.Definition].MaxActiveTasks):
		return false
	}
	return x.task.Next != nil ||
		below(u.tasks[[2]string{x.run.DAG, x.def.Name}], x.def.MaxActive) && below(u.tasks[[2]string{x.of.Run, x.def.Name}], x.def.MaxActivePerRun)
}

// begin starts what there is room for, the most urgent first. Among equals, the DAG that holds the fewest slots goes
// first, so that a long catch-up does not delay other DAGs.
func (s *step) begin(b *book.State, ready []instance, u *usage) {
	urgent := func(x, y instance) int { return cmp.Compare(y.def.Priority, x.def.Priority) }
	slices.SortStableFunc(ready, urgent)
	for i := range ready {
		if x := &ready[i]; x.holds() {
			x.turn = u.held[x.run.DAG]
			u.held[x.run.DAG]++
		}
	}
	slices.SortStableFunc(ready, func(x, y instance) int { return cmp.Or(urgent(x, y), cmp.Compare(x.turn, y.turn)) })
	for i := range ready {
		x := &ready[i]
		if why := s.forbids(b, x); why != "" {
			s.do = append(s.do, book.Command{Start: &book.Start{Of: x.of}}, book.Command{End: &book.End{Of: x.of, Phase: book.Failed, Reason: why}})
			continue
		}
		if !u.allows(b, x) {
			continue
		}
		if node, ok := s.place(b.Definitions[x.run.Definition], x, u); ok {
			u.take(x, node)
			s.do = append(s.do, book.Command{Start: &book.Start{Of: x.of, Node: node}})
		}
	}
}

// forbids returns why an instance fails without being started, or "".
func (s *step) forbids(b *book.State, x *instance) string {
	d := b.DAGs[x.run.DAG]
	if why := s.r.may(d); why != nil {
		return fmt.Sprintf("%s submitted %s, whose tasks run with those rights: %v. Submit it again with a token that may run jobs (weir dag submit)", d.Submitter(), x.run.DAG, why)
	}
	if why := b.Definitions[x.run.Definition].CheckSigner(s.r.opts.Signers); why != nil && x.def.Process != nil {
		return why.Error()
	}
	return ""
}

// place returns the node with the most room among those that can run an instance. One without a process needs none.
func (s *step) place(dag *schedule.DAG, x *instance, u *usage) (node string, ok bool) {
	if x.def.Process == nil {
		return "", true
	}
	most := 0
	for _, n := range s.nodes {
		if n.Places == 0 {
			continue
		}
		room := n.Places - u.slots[n.Name]
		if x.task.Deferred() {
			room = maxDeferred - u.deferred[n.Name]
		}
		if room > most || ok && room == most && n.Name < node {
			node, ok, most = n.Name, true, room
		}
	}
	return node, ok
}
