package balance

import (
	"slices"
	"time"
)

// This file decides when a planned move happens. Nobody knows how long an imbalance will last, so the time that it has
// lasted is the estimate: a move for load waits until that is well above what the move costs.

const (
	// patience is how long an imbalance must last before a job without state moves.
	patience = 30 * time.Second
	// bytesPerSecond adds a second to that for so much state. It is about a tenth of the speed of a download.
	bytesPerSecond = 5 << 20
)

// A Balancer schedules the moves of successive plans. Its zero value is ready to use.
type Balancer struct {
	since map[string]time.Time // by node: since when each plan has had a move for load to or from it
}

// A Scheduled move happens from At on, unless the plan changes.
type Scheduled struct {
	Move
	At time.Time
}

// Nodes returns the nodes that lose or gain slots.
func (m Move) Nodes() []string { return slices.Concat(m.From, m.To) }

// Schedule plans for the cluster as it is now. The caller repeats it every few seconds, and starts the moves that are due.
func (b *Balancer) Schedule(now time.Time, nodes []Node, jobs []Job) (all []Scheduled) {
	before := b.since
	b.since = map[string]time.Time{}
	for _, m := range Plan(nodes, jobs) {
		if m.Spreads {
			all = append(all, Scheduled{m, now})
			continue
		}
		// Noise changes which of several similar jobs and nodes is chosen, but the node that is out of balance recurs.
		began := now
		for _, name := range m.Nodes() {
			since, ok := before[name]
			if !ok {
				since = now
			}
			b.since[name] = since
			if since.Before(began) {
				began = since
			}
		}
		all = append(all, Scheduled{m, began.Add(patience + time.Duration(m.Bytes/bytesPerSecond)*time.Second)})
	}
	return all
}
