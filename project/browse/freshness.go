package browse

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/deltalake"
)

// deepestCommit is how far back a table's log is searched for a change of its rows.
const deepestCommit = 1000

// commitsAtOnce is the most commits that such a search reads concurrently.
const commitsAtOnce = 64

// Freshness says when the rows of a table or a topic last changed.
type Freshness struct {
	Updated time.Time // of a table that is Empty, when it was created
	Earlier bool      // the change was at an unknown time before Updated
	Empty   bool
	Missing bool
	Unknown string    // why it could not be read
	Read    time.Time // when it was read, if it comes from a cache
}

// A TableMark is what is known of a table up to one version.
type TableMark struct {
	store   deltalake.Store
	version int64
	sum     [sha256.Size]byte // of that commit, which tells a table that was dropped and created again
	Freshness
}

// MarkTable returns the mark of a table's newest version.
func MarkTable(ctx context.Context, store deltalake.Store) (TableMark, error) {
	return TableMark{store: store, version: -1, Freshness: Freshness{Empty: true}}.search(ctx)
}

// IsZero reports whether the mark describes no table.
func (m TableMark) IsZero() bool { return m.store == nil }

func commitPath(version int64) string { return fmt.Sprintf("_delta_log/%020d.json", version) }

// Advance returns the mark of the table's newest version, or the zero mark if this one no longer fits the table. For a
// table that has not changed, it asks for two objects.
func (m TableMark) Advance(ctx context.Context) (TableMark, error) {
	text, err := m.store.Get(ctx, commitPath(m.version))
	if errors.Is(err, deltalake.ErrNotFound) || err == nil && sha256.Sum256(text) != m.sum {
		return TableMark{}, nil
	}
	if err == nil {
		_, err = m.store.Stat(ctx, commitPath(m.version+1))
	}
	switch {
	case errors.Is(err, deltalake.ErrNotFound):
		return m, nil
	case err != nil:
		return m, err
	}
	return m.search(ctx)
}

// search reads the commits after the mark, from the newest back to one that changes rows. Compactions, new properties
// and the positions of a view do not.
func (m TableMark) search(ctx context.Context) (TableMark, error) {
	history, err := deltalake.ReadHistory(ctx, m.store, 1)
	if err != nil || len(history) == 0 {
		return m, cmp.Or(err, errors.New("its log has no commit"))
	}
	next, at := m, history[0].Time.UTC()
	next.version = history[0].Version
	var ahead []commitText
	for version := next.version; version > m.version; version-- {
		if len(ahead) == 0 { // the longer the search lasts, the more it reads at once
			ahead = m.readBack(ctx, version, min(1+(next.version-version)/4, version-m.version, commitsAtOnce))
		}
		text, err := ahead[0].text, ahead[0].err
		ahead = ahead[1:]
		if errors.Is(err, deltalake.ErrNotFound) || next.version-version == deepestCommit {
			next.Freshness = Freshness{Updated: at, Earlier: true}
			return next, nil
		}
		if err != nil {
			return m, err
		}
		if version == next.version {
			next.sum = sha256.Sum256(text)
		}
		written, changes, err := describeCommit(text)
		if err != nil {
			return m, fmt.Errorf("version %d: %w", version, err)
		}
		if !written.IsZero() {
			at = written
		}
		if changes {
			next.Freshness = Freshness{Updated: at}
			return next, nil
		}
	}
	if m.version < 0 {
		next.Updated = at
	}
	return next, nil
}

type commitText struct {
	text []byte
	err  error
}

// readBack reads n commits concurrently, from a version backwards.
func (m TableMark) readBack(ctx context.Context, version, n int64) []commitText {
	all := make([]commitText, n)
	var reads sync.WaitGroup
	for i := range n {
		reads.Go(func() { all[i].text, all[i].err = m.store.Get(ctx, commitPath(version-i)) })
	}
	reads.Wait()
	return all
}

// describeCommit returns the time of a commit, if it has one, and whether it changes rows.
func describeCommit(text []byte) (at time.Time, changes bool, err error) {
	for d := json.NewDecoder(bytes.NewReader(text)); d.More() && (at.IsZero() || !changes); {
		var action struct {
			Add, Remove struct{ DataChange bool }
			CommitInfo  *deltalake.CommitInfo
		}
		if err := d.Decode(&action); err != nil {
			return at, false, err
		}
		changes = changes || action.Add.DataChange || action.Remove.DataChange
		if c := action.CommitInfo; c != nil && c.Timestamp != 0 {
			at = time.UnixMilli(c.Timestamp).UTC()
		}
	}
	return at, changes, nil
}

// A TopicMark is how a topic was when it was last looked at.
type TopicMark struct {
	End         int64     // the sum of its partitions' end offsets
	First, Seen time.Time // of the looks
	Since       time.Time // it is known to have grown after this
}

// Freshness combines the mark with the newest timestamp of each partition.
func (m TopicMark) Freshness(newest map[int32]kadm.ListedOffset) Freshness {
	f := Freshness{Updated: m.Since, Empty: m.End == 0}
	for _, r := range newest {
		if at := time.UnixMilli(r.Timestamp).UTC(); r.Err == nil && r.Offset >= 0 && r.Timestamp > 0 && at.After(f.Updated) && at.Before(m.Seen.Add(time.Minute)) {
			f.Updated = at
		}
	}
	if f.Updated.IsZero() && !f.Empty { // its records have expired, or have no time that can be true
		f.Updated, f.Earlier = m.First, true
	}
	return f
}
