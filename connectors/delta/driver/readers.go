package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
)

// Beside a table's data stands, in the folder _weir_readers, how far jobs have read it,
// so that nobody deletes what one of them still needs. Delta ignores such folders.
const (
	readersDir = "_weir_readers/"
	noteEvery  = time.Minute
	// away is how long a job that reads the table may be stopped: a table keeps what was
	// deleted for as long, by default.
	away = 7 * 24 * time.Hour
)

// progress is the content of a file in readersDir.
type progress struct {
	Version int64 `json:"version"` // the first that is still to be read
}

func (r *reader) folder() string {
	return fmt.Sprintf("%s%s.%s/", readersDir, r.env.Pipeline, r.env.Operator)
}

// note stores which version is still to be read.
func (r *reader) note(version int64) {
	b, _ := json.Marshal(progress{version}) // a number cannot fail
	if err := r.table.Store().Put(r.ctx, fmt.Sprint(r.folder(), r.env.Index), b); err != nil && r.ctx.Err() == nil {
		r.env.Log.Debug("delta source: progress is not noted beside the table", "table", r.cfg.path.String(), "error", err)
	}
}

// Completed notes how far the job has come for good.
func (r *reader) Completed(_ dataflow.Epoch, at []dataflow.SplitState) {
	now := r.clock.Monotonic()
	if len(at) == 0 || r.noted != 0 && now-r.noted < noteEvery {
		return
	}
	r.noted = now
	least := int64(math.MaxInt64)
	for _, st := range at {
		var p place
		if json.Unmarshal(st.Position, &p) == nil {
			least = min(least, p.Version)
		}
	}
	agreed := r.agreed
	r.agreed = ""
	r.wg.Go(func() {
		r.note(least)
		if agreed != "" {
			_ = r.table.Store().Delete(r.ctx, agreed) // it does no harm
		}
	})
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

// FirstUnread returns the first version that some job has yet to read, next if there is
// none.
func FirstUnread(ctx context.Context, store deltalake.Store, next int64, now time.Time) (int64, error) {
	for info, err := range store.List(ctx, readersDir, "") {
		if err != nil {
			return 0, err
		}
		if now.Sub(info.Modified) > away || strings.Contains(info.Path, "/start-") {
			continue
		}
		b, err := store.Get(ctx, info.Path)
		if errors.Is(err, deltalake.ErrNotFound) {
			continue
		}
		var p progress
		if err == nil {
			err = json.Unmarshal(b, &p)
		}
		if err != nil {
			return 0, fmt.Errorf("%s: %w", info.Path, err)
		}
		next = min(next, p.Version)
	}
	return next, nil
}
