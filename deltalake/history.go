package deltalake

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"
)

// HistoryEntry is one commit as its writer described it.
type HistoryEntry struct {
	Version int64      `json:"version"`
	Time    time.Time  `json:"time"`
	Info    CommitInfo `json:"info"`          // zero when the writer left none
	App     string     `json:"app,omitempty"` // who must not commit it twice, as Commit.AppID has it
	// AsOf is the earliest time for which time travel finds this version. Without in-commit timestamps, the store's
	// clock decides that, so it can be later than Time.
	AsOf time.Time `json:"as_of,omitzero"`
}

// ReadHistory is History of the table at the root of store. It needs no version that can
// be read: what the newest asks for may be beyond this package.
func ReadHistory(ctx context.Context, store Store, limit int) ([]HistoryEntry, error) {
	return (&Table{store: store}).History(ctx, limit)
}

// History returns the commits that the log still holds, newest first; limit 0
// means all.
func (t *Table) History(ctx context.Context, limit int) ([]HistoryEntry, error) {
	from := int64(0)
	if limit > 0 { // the newest lie behind the last checkpoint
		hint, err := readHint(ctx, t.store)
		if err != nil {
			return nil, err
		}
		from = max(0, hint-int64(limit))
	}
	files, err := listLog(ctx, t.store, from)
	if err == nil && from > 0 && countCommits(files) < limit { // the checkpoint that is named is none of this log
		files, err = listLog(ctx, t.store, 0)
	}
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, errNoTable
	}
	files = slices.DeleteFunc(files, func(f logFile) bool { return f.kind != logCommit })
	asOf := fileTimes(files)
	slices.Reverse(asOf)
	slices.Reverse(files)
	if limit > 0 {
		files = files[:min(limit, len(files))]
	}
	out, room := make([]HistoryEntry, len(files)), semaphore.NewWeighted(cachedBytes)
	err = t.concurrently(len(files), func(i int) error {
		f, weight := &files[i], min(files[i].info.Size, cachedBytes)
		if err := room.Acquire(ctx, weight); err != nil {
			return err
		}
		defer room.Release(weight)
		actions, err := t.readCommit(ctx, f, true)
		h := HistoryEntry{Version: f.version, Time: f.info.Modified, AsOf: time.UnixMilli(asOf[i])}
		for j := range actions {
			if txn := actions[j].Txn; txn != nil {
				h.App = txn.AppID
			}
			if c := actions[j].CommitInfo; c != nil {
				h.Info = *c
				switch {
				case c.InCommitTimestamp != nil:
					h.Time = time.UnixMilli(*c.InCommitTimestamp)
					h.AsOf = h.Time
				case c.Timestamp != 0:
					h.Time = time.UnixMilli(c.Timestamp)
				}
			}
		}
		out[i] = h
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func countCommits(files []logFile) (n int) {
	for i := range files {
		if files[i].kind == logCommit {
			n++
		}
	}
	return n
}
