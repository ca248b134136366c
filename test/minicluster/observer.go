package minicluster

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// An observer judges runs with disasters, in place of the checker. The log is no witness there, so it looks
// only at the sinks, at the store, and at what job managers tell workers and users.
type observer struct {
	c          *checker
	rows       map[string]map[uint64]row // by sink and id
	savepoints map[string]uint64         // their objects, with their epoch
	epochs     map[uint64]trigger
	attempts   map[uint64]*raftLog // the cluster that deployed each
}

// A trigger is the use of an epoch.
type trigger struct {
	attempt    dataflow.Attempt
	generation int // of its job manager: how many takeovers came before
}

func newObserver(c *checker) *observer {
	return &observer{c: c, rows: map[string]map[uint64]row{"table": {}, "topic": {}}, savepoints: map[string]uint64{}, epochs: map[uint64]trigger{}, attempts: map[uint64]*raftLog{}}
}

func (o *observer) visible(sink string, rows []row) {
	for _, r := range rows {
		if _, twice := o.rows[sink][r.ID]; twice {
			o.c.s.violate("%s: row %s is visible twice", sink, rowName(r.ID))
		}
		o.rows[sink][r.ID] = r
	}
}

// sent sees a message to a worker: no number is used twice, and no rows start to flow in a cluster
// that has lost the pipeline.
func (o *observer) sent(m *manager, msg control.Message) {
	s := o.c.s
	switch msg := msg.(type) {
	case control.Deploy:
		if by := o.attempts[uint64(msg.Attempt)]; by != nil && by != m.log {
			s.violate("two clusters deploy attempt %d", msg.Attempt)
		}
		o.attempts[uint64(msg.Attempt)] = m.log
	case control.Trigger:
		// A copy of the log that lacks only the opening of an epoch is no takeover, and may open it again.
		if before, used := o.epochs[uint64(msg.Epoch)]; used && before.generation != m.generation {
			s.violate("epoch %d is triggered for attempts %d and %d, with a takeover between them", msg.Epoch, before.attempt, msg.Attempt)
		}
		o.epochs[uint64(msg.Epoch)] = trigger{msg.Attempt, m.generation}
	case control.Start:
		if m.log.mayStart != 0 && msg.Attempt >= m.log.mayStart {
			s.violate("%s starts attempt %d after another cluster has taken over", m.p.name, msg.Attempt)
		}
	}
}

// saved sees that a user is told of a savepoint.
func (o *observer) saved(ref seenRef) {
	for _, key := range o.c.objectsOf(ref) {
		o.savepoints[key] = ref.Epoch
	}
}

// deleting sees an object being deleted: no savepoint may name it.
func (o *observer) deleting(key string) {
	if e := o.savepoints[key]; e != 0 {
		o.c.s.violate("object %s of savepoint %d is deleted", key, e)
	}
}

// end demands every record in both sinks, and each count of each key once.
func (o *observer) end() {
	s := o.c.s
	if j := s.jm.job; j.Phase != fsm.Finished {
		s.violate("the job is %s: %s", j.Phase, j.Reason)
	}
	for _, sink := range sinkNames {
		missing, seen := map[[2]uint64]int{}, map[uint64]int64{}
		for k, keys := range s.input.splits {
			for i, key := range keys {
				r, there := o.rows[sink][rowID(k, i)]
				if !there {
					s.violate("%s: row %s is lost", sink, rowName(rowID(k, i)))
					return
				}
				seen[key]++
				missing[[2]uint64{key, uint64(s.shape.nth(seen[key]))}]++
				missing[[2]uint64{r.Key, uint64(r.N)}]--
			}
		}
		for _, n := range missing {
			if n != 0 {
				s.violate("%s: the counts of a key are wrong", sink)
			}
		}
	}
}
