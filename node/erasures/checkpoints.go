package erasures

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/sql/identity"
)

// This file removes erased people from checkpoints. An erasure deletes the data of some people from a project, as the
// GDPR requires. Once it has rewritten a job's state, Purge deletes the job's earlier checkpoints. Savepoints belong to
// users, so they stay and are reported as unreached.
//
// Invariant: restoring an old savepoint does not silently bring people back. prepareRestore finds the erasures that the
// savepoint has missed, and removes those people from a copy of it. If that is not enough, it refuses the restore. For
// state that it cannot examine, it logs a warning.

// Purge deletes the checkpoints of a pipeline that precede the one written by Resume, and the local copies of their
// state. It returns the places that may still hold the people's data.
func (e JobEraser) Purge(
	ctx context.Context, p dataflow.Pipeline, r *erasure.Record,
) ([]model.Unreached, error) {
	lake, err := e.openLakeFolder(ctx, "")
	if err == nil {
		err = unstageValues(ctx, lake, r)
	}
	if err != nil {
		return nil, err
	}
	var done erasedState
	text, err := lake.Get(ctx, erasedStatePath(r, p))
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, blockedBy("the state of the job %s is not erased yet: it must run for that", p)
	}
	if err == nil {
		err = json.Unmarshal(text, &done)
	}
	if err == nil && e.Jobs.Live(p) != nil {
		err = e.dropLocalState(ctx, p)
	}
	if err == nil && e.FormerState != "" {
		err = os.RemoveAll(e.FormerState) // a job that has not started yet restores from the store instead
	}
	if err != nil {
		return nil, err
	}
	savepoints, others, err := e.Jobs.Rewriter(p).DeleteBefore(ctx, done.Epoch)
	if err != nil {
		return nil, err
	}
	unreached := done.Unreached
	add := func(kind, name, reason, cure string) {
		unreached = append(unreached, model.Unreached{Kind: kind, Name: name, Reason: reason, Cure: cure})
	}
	for _, ref := range savepoints {
		unreached = append(unreached, unreachedSavepoint(p, ref))
	}
	for _, folder := range others {
		add("files", folder, "this cluster cannot delete that checkpoint", "delete it if no job needs it")
	}
	for info, err := range lake.List(ctx, outboxFolder(p), "") {
		if err != nil {
			return nil, err
		}
		if hasOutboxRows(info.Path) && info.Modified.Before(newestStateStep(r, p).Done) {
			add("files", info.Path, "it has undelivered rows from before the erasure",
				"erase again when its sink has taken it, or delete it if that was removed")
		}
	}
	return unreached, e.Jobs.TidyImports(ctx, r.Began)
}

// dropLocalState restarts a job with keyed state once more, because a task manager keeps the local files of an attempt
// until the next attempt ends. It first waits for a checkpoint, by which time sinks have deleted their abandoned
// objects.
func (e JobEraser) dropLocalState(ctx context.Context, p dataflow.Pipeline) error {
	j, err := e.awaitRunning(ctx, p)
	if err != nil {
		return err
	}
	_, err = e.Jobs.Checkpoint(ctx, j.ID, false)
	if err != nil || !hasKeyedOperator(j) {
		return err
	}
	err = e.Jobs.Hold(context.WithoutCancel(ctx), j.ID)
	e.Jobs.Continue(j.ID)
	return err
}

func hasKeyedOperator(j *fsm.Job) bool {
	return j != nil && slices.ContainsFunc(j.Graph.Operators, func(op dataflow.Operator) bool { return op.Keyed })
}

// missedErasures returns the erasures that a checkpoint does not reflect. An erasure whose state step for the restored
// job is still to come does not count, because the job's views still have the rows that its state refers to.
func (JobEraser) missedErasures(
	l *erasure.Ledger, m *checkpoint.Manifest, restored dataflow.Pipeline,
) []*erasure.Record {
	pending := func(s model.ErasureStep) bool {
		return s.Action == model.EraseState && s.Job == string(restored) && s.Done.IsZero()
	}
	return slices.DeleteFunc(slices.Clone(l.Records), func(r *erasure.Record) bool {
		erased := newestStateStep(r, m.Pipeline).Done
		if erased.IsZero() {
			erased = r.Finished
		}
		return slices.ContainsFunc(r.Steps, pending) || !erased.IsZero() && time.UnixMicro(m.TimeMicros).After(erased)
	})
}

// whyUnrestorable returns the effect of an erasure that rules out restoring an earlier checkpoint, even with the
// people's keys removed. It returns "" if there is none.
func (e JobEraser) whyUnrestorable(m *checkpoint.Manifest, reach identity.Reach, r *erasure.Record) string {
	// State that cannot be dropped by key loses the people only when the job reads the deletes of their rows.
	needsDeletes := slices.ContainsFunc(reach.States, func(s identity.State) bool { return !s.Drop })
	for _, s := range r.Steps {
		switch {
		case s.Done.IsZero():
		case s.Action == model.EraseRebuild && s.Job == string(m.Pipeline):
			return "rebuilt " + s.Dataset + " to remove them"
		case s.Action == model.EraseHistory && needsDeletes && !e.hasRead(m, map[string]int64{s.Dataset: s.Version}):
			return "deleted the versions of " + s.Dataset + " that retract them"
		}
	}
	return ""
}

// prepareRestore implements Coordinator.Restorable.
func (e JobEraser) prepareRestore(
	ctx context.Context, s jobmanager.Submission, from *checkpoint.Source,
) (*jobmanager.Import, error) {
	if s.Restore == "" || !e.HasLake {
		return nil, nil
	}
	lake, err := e.openLakeFolder(ctx, "")
	if err != nil {
		return nil, err
	}
	l, err := erasure.Load(ctx, lake)
	if err != nil || len(l.Records) == 0 {
		return nil, err
	}
	if from == nil {
		if from, err = e.Jobs.StartOf(ctx, s); err != nil {
			return nil, err
		}
	}
	missed := e.missedErasures(l, from.Manifest, s.Pipeline)
	var columns []model.IdentityColumn
	var changed []string
	for _, r := range missed {
		columns, changed = append(columns, r.Columns...), append(changed, r.Changed()...)
	}
	j := &fsm.Job{Pipeline: s.Pipeline, PackHash: s.PackHash, Params: s.Params, Graph: from.Manifest.Plan.Graph}
	reach, err := e.traceJob(ctx, j, columns, changed)
	if err != nil {
		return nil, err
	}
	for _, r := range missed {
		why := e.whyUnrestorable(from.Manifest, reach, r)
		if why != "" {
			return nil, api.Errorf(api.InvalidRequest, "the savepoint may have the people of erasure %d, which has %s: "+
				"restore a later one, or start with --fresh", r.ID, why)
		}
	}
	for _, u := range reach.Unreached {
		e.Log.Warn("the savepoint may have erased people", "pipeline", s.Pipeline, "in", u.Name, "reason", u.Reason)
	}
	if !slices.ContainsFunc(reach.States, func(s identity.State) bool { return s.Drop }) {
		return nil, nil
	}
	if len(s.State) > 0 {
		return nil, fmt.Errorf("the savepoint is older than erasure %d: restore it without tables of state first, "+
			"which removes the erased people", missed[0].ID)
	}
	state, err := e.stateEraser(from, reach, l, missed...)
	if err != nil {
		return nil, err
	}
	return &jobmanager.Import{Manifest: from.Manifest, Committed: from.Committed, Copy: state.Copy}, nil
}

func unreachedSavepoint(p dataflow.Pipeline, ref checkpoint.Ref) model.Unreached {
	return model.Unreached{Kind: "savepoint", Name: ref.Key,
		Reason: "it is from before the erasure, and the job may fall back to it if all later checkpoints are damaged",
		Cure:   fmt.Sprintf("run weir savepoint %s --dispose %d, and delete its copies", p, ref.Epoch)}
}
