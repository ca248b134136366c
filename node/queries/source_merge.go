package queries

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/offsets"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/optimize"
)

// This file merges duplicate sources after a rebuild. A view that is rebuilt beside the old one gets sources of its
// own, which start at the beginning. Once they have caught up, the job would read each input twice for ever.
//
// Invariant: sources are merged only at exactly equal positions, so no consumer misses or repeats a record. That takes
// two upgrades of the job:
//
//   - align sets dataflow.Operator.AlignWith. Each source of a group then reads up to the latest of the group's
//     restored positions, and pauses. That limit is the same after every restart, because no source passes it. So once
//     a checkpoint has the sources at equal positions, all later ones do.
//   - merge connects the consumers of all these sources to one of them, and removes the others.
//
// Paused sources delay the job's output, so an alignment starts only when the sources are close, and it times out. Any
// other upgrade also releases them.

const (
	// Aligning sources are released after alignTimeout, or when they have not advanced for alignStallTimeout.
	alignTimeout, alignStallTimeout = 30 * time.Second, 5 * time.Second
	// The backoff between two alignments doubles within these bounds.
	minAlignBackoff, maxAlignBackoff = 10 * time.Second, time.Hour
	// alignCheckpoints is how many checkpoints the publication of staged outputs waits for an alignment to start.
	alignCheckpoints = 3
)

// An alignment is the state of a rebuilder's tries to merge sources. Its times are of the monotonic clock.
type alignment struct {
	began, moved     time.Duration // when the current try had its first checkpoint (0 before), and last advanced
	mergeTried       bool          // the current try has already submitted a merge
	retryAt, backoff time.Duration

	recent     *checkpoint.Manifest // an older checkpoint for readyToAlign, renewed after alignTimeout, or nil
	recentAt   time.Duration
	firstEpoch dataflow.Epoch // the newest checkpoint at the first call of readyToAlign
}

// readsTwice reports whether a graph has several sources of one table, of a kind whose positions can be compared.
func readsTwice(g *dataflow.Graph) bool {
	seen := map[string]bool{}
	for _, op := range g.Operators {
		if op.Kind == dataflow.KindSource && offsets.Comparable(op.Connector.Kind) {
			table := optimize.BaseName(string(op.Name))
			if seen[table] {
				return true
			}
			seen[table] = true
		}
	}
	return false
}

// offsetsAt returns the positions of a source at a checkpoint, or nil if m is nil.
func offsetsAt(m *checkpoint.Manifest, source dataflow.OperatorID) offsets.Offsets {
	if m == nil {
		return nil
	}
	return offsets.In(m.Parts, m.Plan.Graph.Operator(source))
}

// sourcePairs returns pairs {new, old} of sources with the same input. new feeds a sink that include selects, and old
// does not.
func (s *rebuilder) sourcePairs(include func(sink *dataflow.Operator) bool) (pairs [][]dataflow.OperatorID) {
	var sinks, sources []dataflow.OperatorID
	for _, op := range s.job.Graph.Operators {
		if op.Kind == dataflow.KindSource {
			sources = append(sources, op.Name)
		} else if include(&op) {
			sinks = append(sinks, op.Name)
		}
	}
	upstream := s.job.Graph.Upstream(sinks...)
	for _, source := range sources {
		for _, old := range sources {
			if upstream[source] && !upstream[old] && s.sameInput(source, old) {
				pairs = append(pairs, []dataflow.OperatorID{source, old})
			}
		}
	}
	return pairs
}

// isClosingGap reports whether a source of a staged output is far behind an older source of its table, and is catching
// up. Publication waits meanwhile and the old view is still updated, so that readers see only a brief standstill.
func (s *rebuilder) isClosingGap() bool {
	return slices.ContainsFunc(s.sourcePairs(sqljob.IsStaged), func(pair []dataflow.OperatorID) bool {
		now, oldBefore := offsetsAt(s.latest, pair[0]), offsetsAt(s.previous, pair[1])
		gap, gapBefore := now.Behind(offsetsAt(s.latest, pair[1])), offsetsAt(s.previous, pair[0]).Behind(oldBefore)
		return gap > 0 && (s.previous == nil || !now.Reached(oldBefore) && gap < gapBefore)
	})
}

func (s *rebuilder) sameInput(a, b dataflow.OperatorID) bool {
	g, connectors := &s.job.Graph, s.q.Datasets.Connectors()
	return optimize.BaseName(string(a)) == optimize.BaseName(string(b)) &&
		slices.Equal(connectors.Datasets(*g.Operator(a)), connectors.Datasets(*g.Operator(b)))
}

// groupsToAlign returns the groups of sources that can be merged once the old outputs are gone. It adds the sources of
// each staged INSERT and of its old query, because unlike a view's sink, its sink cannot wait for the old positions.
func (s *rebuilder) groupsToAlign() (groups [][]dataflow.OperatorID) {
	if !s.job.MergesSources {
		return nil
	}
	cannotAlign := func(source dataflow.OperatorID) bool {
		op := s.job.Graph.Operator(source)
		return op == nil || op.Connector == nil || !offsets.Comparable(op.Connector.Kind) ||
			spec.Ends(s.q.Datasets.Source(op.Connector.Kind), *op.Connector)
	}
	isInsert := func(op *dataflow.Operator) bool { return sqljob.IsStaged(op) && op.Connector.Kind != view.Kind }
	for _, group := range slices.Concat(s.next.Mergeable(), s.sourcePairs(isInsert)) {
		if slices.ContainsFunc(group, cannotAlign) {
			continue
		}
		i := slices.IndexFunc(groups, func(g []dataflow.OperatorID) bool { return s.sameInput(g[0], group[0]) })
		if i >= 0 {
			groups[i] = slices.Compact(slices.Sorted(slices.Values(append(groups[i], group...))))
		} else {
			groups = append(groups, group)
		}
	}
	return groups
}

// allReached reports whether, at the latest checkpoint, each source of a group has read all that any of them had read
// at the checkpoint m.
func (s *rebuilder) allReached(group []dataflow.OperatorID, m *checkpoint.Manifest) bool {
	for _, source := range group {
		now := offsetsAt(s.latest, source)
		if slices.ContainsFunc(group, func(other dataflow.OperatorID) bool { return !now.Reached(offsetsAt(m, other)) }) {
			return false
		}
	}
	return true
}

// readyToAlign returns the groups that would pause only briefly, because each source has read all that the others had
// read recently. The latest checkpoint alone is not enough, because one reader may always be slightly behind another.
func (s *rebuilder) readyToAlign(groups [][]dataflow.OperatorID) (ready [][]dataflow.OperatorID) {
	a, now := &s.alignment, clock.Wall().Monotonic()
	a.firstEpoch = cmp.Or(a.firstEpoch, s.examined)
	for _, group := range groups {
		if now >= a.retryAt &&
			(s.allReached(group, s.latest) || s.allReached(group, s.previous) || s.allReached(group, a.recent)) {
			ready = append(ready, group)
		}
	}
	if a.recent == nil || now-a.recentAt > alignTimeout {
		a.recent, a.recentAt = s.latest, now
	}
	return ready
}

// align upgrades the job so that the groups of sources align. Each other source that follows a Delta table is aligned
// with itself, which pauses it at its restored position. Otherwise it would leave the round of the paused sources: the
// table versions that all paths to a view must read together (package jobmanager/rounds).
func (s *rebuilder) align(ctx context.Context, groups [][]dataflow.OperatorID) error {
	a := &s.alignment
	a.backoff = min(max(minAlignBackoff, 2*a.backoff), maxAlignBackoff)
	a.began, a.mergeTried, a.retryAt = 0, false, clock.Wall().Monotonic()+a.backoff
	return s.upgrade(ctx, func(sub *jobmanager.Submission) error {
		for i, op := range sub.Graph.Operators {
			if op.Kind == dataflow.KindSource && op.Connector.Options[spec.FollowOption] != "" {
				sub.Graph.Operators[i].AlignWith = []dataflow.OperatorID{op.Name}
			}
		}
		for _, group := range groups {
			for _, source := range group {
				sub.Graph.Operator(source).AlignWith = group
			}
		}
		return nil
	})
}

// merge ends an alignment when all groups have equal positions, or when it times out. It merges the groups that are
// equal, and publishes the staged views in the same upgrade.
func (s *rebuilder) merge(ctx context.Context, views []string) (stepResult, error) {
	if s.latest == nil {
		return needsCheckpoint, nil
	}
	a, unequal := &s.alignment, false
	if a.began == 0 {
		a.began, a.moved = s.examinedAt, s.examinedAt
	}
	aligned := map[dataflow.OperatorID]bool{}
	for _, op := range s.job.Graph.Operators {
		switch {
		case len(op.AlignWith) < 2:
		case s.allReached(op.AlignWith, s.latest):
			aligned[op.Name] = true
		default:
			unequal = true
			if !maps.Equal(offsetsAt(s.latest, op.Name), offsetsAt(s.previous, op.Name)) {
				a.moved = s.examinedAt
			}
		}
	}
	if unequal && s.examinedAt-a.began < alignTimeout && s.examinedAt-a.moved < alignStallTimeout {
		return needsCheckpoint, nil
	}
	if unequal {
		s.q.Log.Warn("sources of the same input did not reach one position, and are released", "job", s.job.ID)
	}
	equal := slices.DeleteFunc(s.next.Mergeable(), func(group []dataflow.OperatorID) bool {
		return slices.ContainsFunc(group, func(name dataflow.OperatorID) bool { return !aligned[name] }) ||
			!s.allReached(group, s.latest)
	})
	// There is nothing to merge, or the merge has failed before. The sources must not stay paused, so they are
	// released.
	if len(equal) == 0 || a.mergeTried {
		return needsCheckpoint, s.publish(ctx, s.next, views)
	}
	a.mergeTried = true
	next, err := s.next.Merged(equal)
	if err != nil {
		return keepsWaiting, err
	}
	s.q.Log.Info("sources of the same input are merged", "job", s.job.ID, "sources", equal)
	return needsCheckpoint, s.publish(ctx, next, views)
}
