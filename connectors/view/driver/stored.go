package driver

import (
	"context"
	"encoding/json"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/stream/spi"
)

// StoredResult returns the newest version of a view, or nil if the table is gone or is not a view of the pipeline. If
// that version has the rows of the checkpoint with some commit handles, it comes with the progress of that checkpoint,
// which may be later than what the version records. Otherwise its Inputs are nil.
func (s Sink) StoredResult(ctx context.Context, env spi.Env, of []dataflow.CommitHandle) (*progress.Report, error) {
	t, err := s.open(ctx, env)
	if err != nil {
		return nil, err
	}
	l, err := t.openLog(ctx, t.store)
	if err != nil || l == nil || t.mayReplace(l) != nil {
		return nil, t.explain(err)
	}
	var result progress.Report
	if len(of) > 0 {
		cp, err := t.readCheckpoint(of[len(of)-1].Epoch, of)
		if err != nil {
			return nil, t.explain(err)
		}
		unchanged := cp.after == l.record.Changed || cp.ended && len(cp.changes) == 0 // as in hasCheckpoint
		if cp.build == l.record.Build && unchanged {
			result = cp.progress
		}
	}
	result.Table, result.Version = l.snap.Metadata().ID, l.snap.Version()
	return &result, nil
}

// Shows reports whether the table of a view has the rows of the build that the state of its first subtask belongs to.
func (s Sink) Shows(ctx context.Context, env spi.Env, state []byte) (bool, error) {
	var w writerState
	if err := json.Unmarshal(state, &w); err != nil {
		return false, err
	}
	t, err := s.open(ctx, env)
	if err != nil {
		return false, err
	}
	l, err := t.openLog(ctx, t.store)
	return err == nil && l != nil && l.record.Build == w.Build, t.explain(err)
}
