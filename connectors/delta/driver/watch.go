package driver

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/tablewatch"
)

// TableKey names a table in notices. Neither part suffices: a copied folder keeps its id, and a location can get a new
// table. It is a hash, because a location may hold secrets.
func TableKey(location string, t *deltalake.Table) string {
	folder, _, _ := strings.Cut(strings.TrimPrefix(location, "file://"), "?")
	sum := sha256.Sum256([]byte(path.Clean(folder) + "\x00" + t.Latest().Metadata().ID))
	return hex.EncodeToString(sum[:12])
}

// Announce tells the jobs that read a table of the newest version that t has seen. A committer calls it, with a context
// of its attempt, when it has opened the table and after each commit. A staging log has no readers.
func Announce(ctx context.Context, sink dataflow.OperatorID, location string, t *deltalake.Table) {
	_, staging := t.Store().(StagingStore)
	if c := tablewatch.FromContext(ctx); c != nil && !staging {
		c.Announce(TableKey(location, t), sink, func() int64 { return t.Latest().Version() })
	}
}

// Watch returns a Follower of an open table, which the caller must close. Its polls may advance t.Latest. If ctx is not
// of an attempt, it gets no notices and polls every second of c. source is as in tablewatch.FollowOptions.
func Watch(
	ctx context.Context, c clock.Clock, source dataflow.OperatorID, location string, t *deltalake.Table,
) *tablewatch.Follower {
	client := tablewatch.FromContext(ctx)
	if client == nil {
		client = tablewatch.New(c).NewClient()
	}
	poll := func(ctx context.Context, after int64, verify bool) (int64, error) {
		if verify {
			_, err := t.Refresh(ctx)
			return t.Latest().Version(), err
		}
		_, err := t.Store().Stat(ctx, fmt.Sprintf("%s%020d.json", deltaLog, after+1))
		if errors.Is(err, deltalake.ErrNotFound) {
			return after, nil
		}
		return after + 1, err
	}
	local := !strings.Contains(strings.TrimPrefix(location, "file://"), "://")
	return client.Follow(tablewatch.FollowOptions{Table: TableKey(location, t), Poll: poll, Local: local, Source: source})
}

// A logWatch connects the reader of a table's log with its Follower. reader.mu guards the flags.
type logWatch struct {
	*tablewatch.Follower      // nil in a subtask that does not read the log
	waiting              bool // for a commit, so there is no backlog to survey
	rows                 bool // were handed out since the last whole version
}

// watchLog gives the reader of the log its Follower. The rows of a static table call for no checkpoint, and a
// bounded source gets one at its end.
func (r *reader) watchLog(ctx context.Context) {
	switch {
	case r.log == nil:
	case r.cfg.static, r.cfg.once:
		r.watch.Follower = Watch(ctx, r.clock, "", r.cfg.location, r.table)
	default:
		r.watch.Follower = Watch(ctx, r.clock, r.env.Operator, r.cfg.location, r.table)
		r.reportProgress()
		r.openGate()
	}
}

// reportProgress tells the Follower if the rows that were handed out are those of a whole version. r.mu is held.
func (r *reader) reportProgress() {
	if r.watch.Follower != nil && !r.cfg.static && len(r.shares) == 0 && !r.log.Initial && !r.log.begun() {
		r.watch.Reached(r.log.Version-1, r.watch.rows)
		r.watch.rows = false
	}
}

// wait returns when it is time to look for a commit after a version, as tablewatch.Follower.Wait does. With
// look_interval, only that and a target decide.
func (r *reader) wait(after int64) (newest int64, err error) {
	if r.cfg.fixedPoll {
		timer := r.clock.NewTimer(r.cfg.every)
		defer timer.Stop()
		select {
		case <-timer.C():
		case <-r.gate.changed:
		case <-r.ctx.Done():
		}
		return after, r.ctx.Err()
	}
	setWaiting := func(waiting bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.watch.waiting, r.backlog.checked = waiting, r.clock.Monotonic()
	}
	setWaiting(true)
	defer setWaiting(false)
	return r.watch.Wait(r.ctx, min(after, r.table.Latest().Version())) // start_version may be in the future
}
