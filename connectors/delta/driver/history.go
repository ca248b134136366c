package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/stream/spi"
)

// CheckHistory returns why a new reader would miss rows that an earlier one has read, or nil.
func (Source) CheckHistory(_ context.Context, env spi.Env, _ []dataflow.SplitState) error {
	if env.Connector.Options["start"] == "now" {
		return spec.HistoryGap{
			Cause: "its start is now, so a new reader skips the rows that were read",
			Cure:  "start at the beginning, at a version or at a time",
		}
	}
	return nil
}

// CheckRead returns a spec.HistoryGap unless a new reader gets the rows that an earlier one has appended: the table must
// be the same one, and a start at a version or a time needs the commits and the files from there on.
func (s Source) CheckRead(ctx context.Context, env spi.Env, earlier spec.EarlierRead) error {
	cfg, err := readReading(env.Connector, env.Settings)
	if err != nil {
		return err
	}
	var at place
	for _, st := range earlier.Positions {
		if st.Split == commits && json.Unmarshal(st.Position, &at) != nil {
			return fmt.Errorf("%s: restored state of split %q is damaged: %q", readWho, st.Split, st.Position)
		}
	}
	was, err := readReading(earlier.Connector, env.Settings)
	// Neither another input nor the current rows of a table depend on what was read.
	if err != nil || was.location != cfg.location || at.Table == "" || at.Retract || at.Static || at.Shared != "" {
		return nil
	}
	store, err := s.openStore(ctx, cfg, env.Settings)
	if err != nil {
		return err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{Engine: "weir", ForgetRemoved: true})
	if err != nil {
		return err
	}
	if t.Latest().Metadata().ID != at.Table {
		return spec.HistoryGap{Cause: fmt.Sprintf("the table %q was dropped and created again after it was read", cfg.path)}
	}
	start, err := cfg.from(ctx, t)
	if err == nil && !start.Initial {
		err = checkCommits(ctx, cfg, t, start.Version, min(at.Version, t.Latest().Version()))
	}
	if gone, ok := errors.AsType[*deltalake.VersionError](err); ok {
		return spec.HistoryGap{Cause: fmt.Sprintf("the table %q has lost commits that were read: %v", cfg.path, gone)}
	}
	return err
}

// checkCommits returns an error unless the log has some versions, and the files that they added are still there.
func checkCommits(ctx context.Context, cfg *reading, t *deltalake.Table, next, last int64) error {
	live, on := map[string]bool{}, deltalake.SkipChanges
	for _, f := range t.Latest().Files() {
		live[f.Path] = true
	}
	if cfg.changes != "skip" {
		on = deltalake.AppendsOnly
	}
	for follower := t.NewFollower(next); next <= last; {
		c, err := follower.Read(ctx, last)
		if err != nil || c.End <= next {
			return err
		}
		for ; next < c.End; next++ {
			added, _ := c.Added(next, on) // only RefuseChanges fails
			for _, f := range slices.DeleteFunc(slices.Clone(added), func(f *deltalake.AddFile) bool { return live[f.Path] }) {
				store, path, err := t.Locate(f)
				if err == nil {
					_, err = store.Stat(ctx, path)
				}
				if errors.Is(err, deltalake.ErrNotFound) {
					return spec.HistoryGap{Cause: fmt.Sprintf("VACUUM has deleted files of version %d of the table %q", next, cfg.path)}
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// searchedCommits is how many of a table's newest commits LostHistory reads.
const searchedCommits = 1000

// LostHistory describes rows that an earlier reader has read and a new one would not get, or returns "". A source that
// ignores deletes has passed on rows that its table no longer has. So has one of the change feed, which matters unless
// byKey is set.
func (s Source) LostHistory(ctx context.Context, env spi.Env, _ []dataflow.SplitState, byKey bool) (string, error) {
	cfg, err := readReading(env.Connector, env.Settings)
	if err != nil || cfg.stopsAtChanges() || cfg.changes == feed && byKey {
		return "", err
	}
	store, err := s.openStore(ctx, cfg, env.Settings)
	if err != nil {
		return "", err
	}
	history, err := deltalake.ReadHistory(ctx, store, searchedCommits)
	if err != nil || len(history) == 0 {
		return "", err
	}
	oldest := history[len(history)-1].Version
	if cfg.changes == feed {
		return lostChanges(ctx, cfg, store, oldest, nil)
	}
	rebuilds := map[int64]bool{}
	for _, commit := range history {
		if op := commit.Info.Operation; op == "DELETE" || op == "TRUNCATE" {
			return fmt.Sprintf("the rows that version %d deleted from the table %q", commit.Version, cfg.path), nil
		}
		rebuilds[commit.Version] = isRebuild(&commit)
	}
	return lostChanges(ctx, cfg, store, oldest, rebuilds)
}

// clearedTask matches the application id of a task that runs again: DAG/RUN/TASK/0.REDONE/STATEMENT.
var clearedTask = regexp.MustCompile(`^[^/]+/[^/]+/[^/]+/0\.[1-9]\d*/`)

// isRebuild reports whether a job or a task corrected its own result in a commit. The old rows are no loss.
func isRebuild(h *deltalake.HistoryEntry) bool {
	if h.Info.EngineInfo == "weir-sql" && clearedTask.MatchString(h.App) {
		return true
	}
	switch h.Info.Operation {
	case "WRITE", "RESTORE", "REFRESH MATERIALIZED VIEW", "ALTER MATERIALIZED VIEW":
		return h.Info.OperationParameters["queryId"] != ""
	}
	return false
}

// lostChanges describes the first commit from a version on that removes rows, if a new reader starts with a snapshot.
// Erasures, compaction and the exempt versions do not count. Earlier commits are unknown, so they may have.
func lostChanges(
	ctx context.Context, cfg *reading, store deltalake.Store, next int64, exempt map[int64]bool,
) (string, error) {
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{Engine: "weir", ForgetRemoved: true})
	if err != nil {
		return "", err
	}
	if start, err := cfg.from(ctx, t); err != nil || !start.Initial {
		return "", err
	}
	first := next
	for last := t.Latest().Version(); next <= last; {
		c, err := t.NewFollower(next).Read(ctx, last)
		if err != nil || c.End <= next {
			return "", err
		}
		for ; next < c.End; next++ {
			if _, changed := c.Added(next, deltalake.RefuseChanges); changed != nil && !exempt[next] {
				return fmt.Sprintf("the rows that version %d updated or deleted in the table %q, unless it gets a "+
					"start_version", next, cfg.path), nil
			}
		}
	}
	if first > 0 && t.Latest().Metadata().Configuration["delta.appendOnly"] != "true" {
		return fmt.Sprintf("any rows that were deleted from the table %q before version %d, which cannot be checked",
			cfg.path, first), nil
	}
	return "", nil
}

// InputSize returns the size of the table's newest version, if a new reader starts with that.
func (s Source) InputSize(ctx context.Context, env spi.Env) (size spec.InputSize, err error) {
	if env.Connector.Options["start"] == "now" {
		return spec.InputSize{AtEnd: true}, nil
	}
	cfg, err := readReading(env.Connector, env.Settings)
	if err != nil {
		return size, err
	}
	store, err := s.openStore(ctx, cfg, env.Settings)
	if err != nil {
		return size, err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{Engine: "weir", ForgetRemoved: true})
	if err != nil {
		return size, err
	}
	if start, err := cfg.from(ctx, t); err != nil || !start.Initial {
		return size, err
	}
	for _, f := range t.Latest().Files() {
		size.Records, size.Bytes, size.Files = size.Records+liveRows(f), size.Bytes+f.Size, size.Files+1
	}
	return size, nil
}

// IsPast reports whether a reader with some positions has all changes up to a version, or has begun after them.
func IsPast(read []dataflow.SplitState, version int64) bool {
	for _, st := range read {
		var p place
		if json.Unmarshal(st.Position, &p) != nil || p.Version < version || p.Version == version && !p.Initial && !p.Static {
			return false
		}
	}
	return true
}

// VersionRead returns the newest version whose rows a reader with some positions has begun to read, or nil.
func VersionRead(read []dataflow.SplitState) *int64 {
	for _, st := range read {
		var p place
		switch {
		case st.Split != commits || json.Unmarshal(st.Position, &p) != nil:
		case p.Initial || p.begun():
			return &p.Version
		case p.Version > 0:
			return new(p.Version - 1)
		}
	}
	return nil
}
