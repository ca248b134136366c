package minicluster

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/job"
)

// Jobs skip checkpoints in all runs, whenever their input pauses. A run with Options.Idle also has a long pause:
//
//  1. The input stops among faults.
//  2. The faults stop. The job must commit everything, clean up, and then write nothing any more.
//  3. A year passes, and the broker forgets its transactional ids.
//  4. The faults return, and some time later the input does.

const (
	year      = 365 * 24 * 3600 * 1_000_000 // µs
	quietRun  = 3                           // skipped checkpoints without a write, after which the year passes
	lateInput = 40                          // records that are kept for after the pause
)

// A lull is that pause.
type lull struct {
	from, until int // the steps between which the input stops; until is 0 before the year has passed
	writes      int // to the store and the log, at the last skipped checkpoint
	quiet       int // skipped checkpoints since then
	unsettled   string
	manifests   map[dataflow.Epoch]string // of complete epochs
}

// idleView is what the checks know of one job manager's probes.
type idleView struct {
	probe   control.ProbeID           // the newest
	read    []uint64                  // the last row that was read of each split when it was sent
	answers map[string]control.Probed // the last of each node that had not changed
	asOf    time.Time
	resting bool // it has skipped a checkpoint, and has not proved its ownership since
}

// paused reports whether the input does not grow now.
func (s *sim) paused() bool {
	l := s.lull
	return l != nil && (s.step < l.until || l.until == 0 && (s.step >= l.from || s.input.left <= lateInput))
}

// running returns the subtasks that a job manager has placed.
func (m *manager) running() (nodes []*node) {
	for _, a := range m.s.attempts() {
		placed := slices.ContainsFunc(m.drv.Placed(), func(p job.Placement) bool { return p.Node == a.deploy.Node })
		if placed && a.w.to == m && a.deploy.Attempt == m.drv.Attempt() {
			nodes = append(nodes, a.nodes...)
		}
	}
	return nodes
}

// loses reports whether a message is lost because no later checkpoint would repeat it, even when the faults are over.
func (s *sim) loses(msg any) bool {
	switch msg.(type) {
	case control.Complete, control.Finished:
		return s.paused() && s.r.IntN(2) == 0
	}
	return false
}

// probing sees a probe being sent. Sometimes a copy of the node's answer to an earlier one arrives just then.
func (m *manager) probing(p control.Probe) {
	if old, ok := m.idle.answers[p.Node]; ok && m.s.chance(3) {
		m.hear(old)
	}
	m.idle.probe, m.idle.read = p.ID, nil
	nodes := m.running()
	for _, r := range m.s.input.readers {
		for i, split := range r.own {
			if r.at[i] > 0 && slices.Contains(nodes, r.n) {
				m.idle.read = append(m.idle.read, rowID(split, r.at[i]-1))
			}
		}
	}
}

// watchIdle is called after each step of a driver. A job that is said to be up to date must be so.
func (m *manager) watchIdle() {
	s, asOf := m.s, m.coord().IdleAsOf()
	if !asOf.After(m.idle.asOf) {
		return
	}
	m.idle.asOf, m.idle.resting = asOf, true
	s.stats.Skipped++
	if m != s.jm || s.user.on { // a user's jobs have several lines of output
		return
	}
	for _, id := range m.idle.read {
		if !s.visibleInAll(id) {
			s.violate("a checkpoint is skipped, but row %s was read before and is not visible", rowName(id))
		}
	}
	if s.lull != nil && s.lull.until == 0 && !s.faults {
		s.awaitQuiet()
	}
}

func (s *sim) visibleInAll(id uint64) bool {
	return !slices.ContainsFunc(sinkNames, func(sink string) bool {
		if o := s.check.observer; o != nil {
			_, visible := o.rows[sink][id]
			return !visible
		}
		return !s.check.jobs[string(s.jm.job.ID)].line.sinks[sink].visible[id]
	})
}

// awaitQuiet lets the year pass when the job has settled. If it never does, the run fails because it does not end.
func (s *sim) awaitQuiet() {
	l, writes := s.lull, s.puts+len(s.log.entries)
	l.quiet++
	if writes != l.writes {
		l.writes, l.quiet, l.unsettled = writes, 0, "it still writes"
	}
	if l.quiet < quietRun {
		return
	}
	l.unsettled = s.unsettled()
	if l.unsettled != "" {
		return
	}
	s.tracef("a year passes")
	s.stats.Years++
	s.now += year
	s.broker.expire()
	l.until = s.step + 1 + s.r.IntN(400)
	s.faults, s.calm = true, l.until+600
	maps.Copy(s.odds, s.shape.odds())
	if s.check.observer != nil && s.r.IntN(2) == 0 {
		s.after(0, func() { s.disaster() })
	}
}

// unsettled returns what an idle job has yet to do, or "".
func (s *sim) unsettled() string {
	if len(s.rivals)+len(s.former)+len(s.alarms) > 0 || s.jm.p.fuse >= 0 {
		return "a fault is not over"
	}
	for split, keys := range s.input.splits {
		if len(keys) > 0 && !s.visibleInAll(rowID(split, len(keys)-1)) {
			return fmt.Sprintf("the last row of split %d is not visible", split)
		}
	}
	p := s.jm.machine.Pipeline(pipelineName)
	if slices.ContainsFunc(s.jm.running(), func(n *node) bool { return n.topic != nil && n.topic.told < p.Completed }) {
		return "a writer was not told that the last epoch is finished"
	}
	if len(p.Expired(0))+len(p.Orphans) > 0 {
		return "expired epochs are not swept"
	}
	for e, key := range s.lull.manifests {
		if p.Record(e) == nil && p.Recorded(e) && s.check.object(key) != nil && s.shape.storeFaults == 0 {
			return "the manifest of an expired epoch is left" // with faults, a delayed put may bring it back
		}
	}
	return ""
}

// barWriters is called when a pipeline is taken from m. If its job is idle, it must never begin another transaction.
func (m *manager) barWriters() {
	if !m.idle.resting {
		return
	}
	m.s.stats.TakenIdle++
	for _, n := range m.running() {
		if n.topic != nil {
			n.topic.barred = true
		}
	}
}

// expire forgets the producers of all ids that have no open transaction.
func (b *broker) expire() {
	for _, t := range b.ids {
		if t.state != txnOngoing {
			b.pids++
			t.pid, t.state = b.pids, txnEmpty
		}
	}
}

// inJournal reports whether the newest entry of a pipeline's journal lists a manifest among its epochs.
func (c *checker) inJournal(m *seenManifest) bool {
	j := c.journals[m.p.name]
	return j != nil && bytes.Contains(c.object(j.key), []byte(m.key))
}
