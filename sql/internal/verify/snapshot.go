package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/replay"
	"github.com/weirstream/weir/sql/streaming"
)

// This file compares a view of change data capture with its query over a snapshot of the database. A snapshot cannot be
// taken at the view's position, so it is always a little ahead. Equal rows need no more proof. A difference counts only
// if the view then passes the snapshot's position in the log without changing a row, and differs from the next snapshot
// in as many rows. The second snapshot rules out a change that was undone within one checkpoint.

const (
	snapshotTries = 4
	pollEvery     = 250 * time.Millisecond
)

// checkSnapshot returns the verifier of the last comparison.
func (v *verifier) checkSnapshot(ctx context.Context, check *Check, out result.Output) (*verifier, error) {
	if v.behavior.Timed {
		return nil, errors.New("its rows depend on when changes arrived, which a snapshot does not tell")
	}
	var settled *verifier // has differed, and the view has passed its snapshots
	for range snapshotTries {
		w := v.checker.newVerifier(v.Name, -1)
		w.snapshots = []func(*storedVersion) bool{}
		if err := w.open(ctx); err != nil {
			return nil, err
		}
		if w.info.Continued || w.stored.coverage().Exceptions != nil {
			w.behavior.Doubt = "its coverage has an exception"
		}
		if err := w.load(ctx); err != nil {
			return nil, err
		}
		c, err := w.judged(ctx)
		if err != nil {
			return nil, err
		}
		confirmed := settled != nil && settled.stored.hasRowsOf(w.stored) && settled.Differences == w.Differences
		if w.Differences == 0 || confirmed {
			check.Checked = fmt.Sprintf("version %d, against its query over a snapshot of the database", w.Version)
			if err = c.conclude(ctx, out); err == nil {
				w.recordProof(ctx)
			}
			return w, err
		}
		if settled, err = w.awaitSnapshots(ctx); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("it has changed during each of %d snapshots: try again when it is quiet", snapshotTries)
}

// hasRowsOf reports whether no checkpoint has changed a row between two versions of a view.
func (s *storedVersion) hasRowsOf(other *storedVersion) bool {
	return other.record != nil && s.record.Build == other.record.Build && s.record.Changed == other.record.Changed
}

// readSnapshot loads the rows that a captured table has now.
func (v *verifier) readSnapshot(ctx context.Context, t *streaming.Table, scan *plan.Node) (*external.Input, error) {
	note := func(passed func([]dataflow.SplitState) bool) {
		v.snapshots = append(v.snapshots, func(s *storedVersion) bool {
			at := s.positionsOf(scan)
			return len(at) == 1 && passed(splitsOf(at[0]))
		})
	}
	return v.checker.loader.Read(ctx, t, replay.Source{Scan: scan, Snapshot: note}, true)
}

// awaitSnapshots returns v when the view has passed the snapshots with the same rows, and nil when its rows change.
func (v *verifier) awaitSnapshots(ctx context.Context) (*verifier, error) {
	for waited := time.Duration(0); ; waited += pollEvery {
		v.checker.lake.Begin() // or the lake would keep the versions that it has seen
		s, err := v.checker.readVersion(ctx, TableVersion{v.Name, -1, v.stored.id})
		switch {
		case err != nil || !v.stored.hasRowsOf(s):
			return nil, err
		case !slices.ContainsFunc(v.snapshots, func(passed func(*storedVersion) bool) bool { return !passed(s) }):
			return v, nil
		case waited >= v.checker.options.Patience:
			return nil, fmt.Errorf("%d rows differ from a snapshot, which may be no fault, because the view has not "+
				"recorded the snapshot's log position within %v", v.Differences, waited)
		}
		if err := clock.Sleep(ctx, clock.Wall(), pollEvery); err != nil {
			return nil, cmp.Or(context.Cause(ctx), err)
		}
	}
}
