package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
)

func (r *reader) folder() string { return notesFolder(r.env) }

// Completed notes how far the job has come for good.
func (r *reader) Completed(_ dataflow.Epoch, at []dataflow.SplitState) {
	r.shared.completed(at)
	r.notes.advance(at)
	if agreed := r.agreed; agreed != "" {
		r.agreed = ""
		r.wg.Go(func() { _ = r.table.Store().Delete(r.ctx, agreed) }) // it does no harm
	}
}

// agree returns the start that the first of an attempt's subtasks proposed: those that
// open the table later may see newer versions.
func (r *reader) agree(ctx context.Context, mine place) (place, error) {
	path := fmt.Sprintf("%sstart-%d", r.folder(), r.env.Attempt)
	b, _ := json.Marshal(mine) // numbers and a string cannot fail
	err := r.table.Store().PutIfAbsent(ctx, path, b)
	switch {
	case err == nil:
		r.agreed = path
		return mine, nil
	case !errors.Is(err, deltalake.ErrExists):
		return mine, fmt.Errorf("its folder cannot be written, where the subtasks agree on the version to start with: read it with a parallelism of 1: %w", err)
	}
	if b, err = r.table.Store().Get(ctx, path); err != nil {
		return mine, err
	}
	var theirs place
	return theirs, json.Unmarshal(b, &theirs)
}
