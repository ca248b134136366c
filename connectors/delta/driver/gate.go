package driver

import (
	"maps"

	"github.com/weirstream/weir/internal/progress"
)

// In a diamond, the job manager gives the reader of the log a target with each checkpoint. The reader hands out no row
// of a later version, and the barrier waits until it has handed out all others. It reads ahead as usual.
// See docs/rfc/20270101-rounds.md. The methods in this file need reader.mu, unless they say otherwise.

// A gate is the part of a reader that obeys targets.
type gate struct {
	changed      chan struct{} // receives when there is a target that is not queued yet; it needs no lock
	awaitsShares bool          // of other subtasks, which takes a checkpoint
	reported     progress.Gate
}

// openGate is called once, before the reader's goroutine starts.
func (r *reader) openGate() {
	r.gate = gate{changed: make(chan struct{}, 1), awaitsShares: len(r.shared.subtasks) > 0}
	r.watch.ObeyTargets(r.env.Wake)
	r.reportGate()
}

// target returns nil if the reader is not governed.
func (r *reader) target() *progress.Target {
	if r.watch.Follower == nil {
		return nil
	}
	target := r.watch.Target()
	if target != nil && r.env.Until != nil { // all governed sources of the job stay in the round that they are in
		return new(progress.Target)
	}
	return target
}

// loading reports whether the first snapshot is being read, for which no barrier waits.
func (r *reader) loading() bool { return len(r.shares) > 0 || r.log.Initial || r.gate.awaitsShares }

// limit returns the last version to hand out. A version that was begun is always finished.
func (r *reader) limit(target *progress.Target) int64 {
	limit := r.log.Version - 1
	if r.log.Initial || r.log.begun() {
		limit++
	}
	if target.Table == r.log.Table && !r.ended {
		return max(limit, target.Number)
	}
	return limit
}

// holds reports whether a piece has to wait for a later target.
func (r *reader) holds(p *piece) bool {
	target := r.target()
	if target == nil && r.env.Until != nil && r.log != nil && !r.cfg.static {
		target = &progress.Target{Version: progress.Version{Table: r.log.Table, Number: r.env.Until[commits] - 1}}
	}
	switch {
	case target == nil || p.share >= 0:
		return false
	case p.rows != nil:
		return p.at.Version > r.limit(target)
	}
	return p.next.Version-1 > r.limit(target)
}

// belowTarget reports whether a barrier has to wait for more versions.
func (r *reader) belowTarget() bool {
	target := r.target()
	return target != nil && !r.loading() && r.log.Version <= r.limit(target)
}

// awaitsRound reports whether the reader has handed out all that it may.
func (r *reader) awaitsRound() bool { return r.target() != nil && !r.loading() && !r.belowTarget() }

// inRound returns the target if the rows that were handed out are exactly those of its version, and otherwise nil.
func (r *reader) inRound() *progress.Target {
	t := r.target()
	if t == nil || r.loading() || r.log.begun() || t.Table != r.log.Table || t.Number != r.log.Version-1 {
		return nil
	}
	return t
}

// afterPoll wakes the subtask for a barrier that has waited, and the goroutine for a version that it has yet to find.
func (r *reader) afterPoll(from int64) {
	r.reportGate()
	if r.awaitsRound() && (r.log.Version != from || r.ended) {
		r.env.Wake()
	}
	if r.belowTarget() && len(r.queue) == 0 {
		select {
		case r.gate.changed <- struct{}{}:
		default:
		}
	}
}

func (r *reader) reportGate() {
	var now progress.Gate
	if target := r.target(); target != nil && !r.loading() {
		now.Limit = progress.Version{Table: r.log.Table, Number: r.limit(target)}
		now.Newest = max(r.table.Latest().Version(), r.backlog.end-1)
		now.Subtask = r.env.Index
	}
	if now != r.gate.reported {
		r.gate.reported = now
		r.watch.ReportGate(now)
	}
}

// sharesCheckpointed ends the first snapshot. It takes the lock.
func (r *reader) sharesCheckpointed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gate.awaitsShares = false
	r.reportGate()
}

// logPosition returns the position of the log, which reflects the versions of its round if it is in one.
func (r *reader) logPosition() position {
	p := position{*r.log, r.tracker.taken, r.known}
	if target := r.inRound(); target != nil {
		p.Reflects = progress.Versions{}
		maps.Copy(p.Reflects, r.tracker.taken.Reflects)
		for id, number := range target.Reflects {
			p.Reflects[id] = progress.Range{Min: number, Max: number}
		}
	}
	return p
}
