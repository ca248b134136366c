package status

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/project/browse"
	"github.com/weirstream/weir/project/lineage"
)

const (
	readsAtOnce = 16
	readWithin  = 20 * time.Second // for all datasets of a project
	// deepestCommit is how far back a table's log is searched for a change of its rows.
	deepestCommit = 1000
)

// Freshness looks at those of some datasets of a project that are topics or tables of the lake.
func (o *Observer) Freshness(ctx context.Context, p *api.Project, datasets []api.Dataset) map[api.Dataset]Freshness {
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	var mu sync.Mutex
	all := map[api.Dataset]Freshness{}
	note := func(d api.Dataset, f Freshness, err error) {
		if err != nil {
			f = Freshness{Unknown: o.opts.Hide(err.Error())}
		}
		mu.Lock()
		defer mu.Unlock()
		all[d] = f
	}
	var tables []api.Dataset
	topics := map[string][]api.Dataset{}
	for _, d := range slices.Compact(slices.SortedFunc(slices.Values(datasets), api.Dataset.Compare)) {
		if d.Kind == api.TopicDataset {
			topics[d.Connection] = append(topics[d.Connection], d)
		} else if lineage.HasFreshness(d) {
			tables = append(tables, d)
		}
	}
	var brokers sync.WaitGroup
	for connection, some := range topics {
		brokers.Go(func() { o.lookAtTopics(ctx, p, cmp.Or(connection, "default"), some, note) })
	}
	lake := sync.OnceValues(func() (*browse.Lake, error) { return browse.OpenLake(ctx, o.opts.Lake, catalog.Person{Admin: true}) })
	var reads errgroup.Group
	reads.SetLimit(readsAtOnce)
	for _, d := range tables {
		reads.Go(func() error {
			f, err := o.lookAtTable(ctx, lake, d)
			note(d, f, err)
			return nil
		})
	}
	_ = reads.Wait() // each has noted its own error
	brokers.Wait()
	return all
}

// A tableMark is what is known of a table up to one version.
type tableMark struct {
	store   deltalake.Store
	version int64
	sum     [sha256.Size]byte // of that commit, which tells a table that was dropped and created again
	Freshness
}

func (o *Observer) lookAtTable(ctx context.Context, open func() (*browse.Lake, error), d api.Dataset) (Freshness, error) {
	var mark tableMark
	var err error
	if known, ok := o.tables.Load(d); ok {
		mark, err = known.(tableMark).advance(ctx)
	}
	if mark.store == nil && err == nil {
		mark, err = findTable(ctx, open, d)
	}
	if errors.Is(err, api.NotFound) || errors.Is(err, deltalake.ErrNotFound) {
		o.tables.Delete(d)
		return Freshness{Missing: true}, nil
	}
	if err == nil {
		o.tables.Store(d, mark)
	}
	return mark.Freshness, err
}

func findTable(ctx context.Context, open func() (*browse.Lake, error), d api.Dataset) (tableMark, error) {
	lake, err := open()
	if err != nil {
		return tableMark{}, err
	}
	database, name, _ := tablename.Split(d.Name)
	store, err := lake.Find(ctx, database, name)
	if err != nil {
		return tableMark{}, err
	}
	return tableMark{store: store, version: -1, Freshness: Freshness{Empty: true}}.search(ctx)
}

func commitPath(version int64) string { return fmt.Sprintf("_delta_log/%020d.json", version) }

// advance returns the mark of the table's newest version, or the zero mark if this one no longer fits the table. For a
// table that has not changed, it asks for two objects.
func (m tableMark) advance(ctx context.Context) (tableMark, error) {
	text, err := m.store.Get(ctx, commitPath(m.version))
	if errors.Is(err, deltalake.ErrNotFound) || err == nil && sha256.Sum256(text) != m.sum {
		return tableMark{}, nil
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
func (m tableMark) search(ctx context.Context) (tableMark, error) {
	history, err := deltalake.ReadHistory(ctx, m.store, 1)
	if err != nil || len(history) == 0 {
		return m, cmp.Or(err, errors.New("its log has no commit"))
	}
	next, at := m, history[0].Time.UTC()
	next.version = history[0].Version
	for version := next.version; version > m.version; version-- {
		text, err := m.store.Get(ctx, commitPath(version))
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

// A topicKey has the project, because the name of a connection may be its own.
type topicKey struct {
	project string
	topic   api.Dataset
}

// A topicMark is how a topic was when it was last looked at.
type topicMark struct {
	end         int64     // the sum of its partitions' end offsets
	first, seen time.Time // of the looks
	since       time.Time // it is known to have grown after this
}

// lookAtTopics takes a topic's freshness from the newest timestamp of its records. Producers may set that to any time,
// so a topic that has grown since an earlier look is at least as fresh as that look.
func (o *Observer) lookAtTopics(ctx context.Context, p *api.Project, connection string, topics []api.Dataset, note func(api.Dataset, Freshness, error)) {
	var names []string
	for _, d := range topics {
		names = append(names, d.Name)
	}
	now := o.opts.Clock.Now().UTC()
	var ends, newest kadm.ListedOffsets
	cl, err := o.opts.Kafka(ctx, p.Settings, connection)
	if err == nil {
		defer cl.Close()
		ends, err = kadm.NewClient(cl).ListEndOffsets(ctx, names...)
	}
	if err == nil {
		newest, _ = kadm.NewClient(cl).ListMaxTimestampOffsets(ctx, names...) // brokers before 3.0 cannot say
	}
	for _, d := range topics {
		mark, failure := topicMark{first: now, seen: now}, err
		for _, end := range ends[d.Name] {
			mark.end, failure = mark.end+end.Offset, cmp.Or(failure, end.Err)
		}
		if errors.Is(failure, kerr.UnknownTopicOrPartition) || failure == nil && len(ends[d.Name]) == 0 {
			note(d, Freshness{Missing: true}, nil)
			continue
		}
		if failure != nil {
			note(d, Freshness{}, failure)
			continue
		}
		key := topicKey{p.Name, d}
		if known, ok := o.topics.Load(key); ok {
			before := known.(topicMark)
			if mark.since, mark.first = before.since, before.first; mark.end > before.end {
				mark.since = before.seen
			}
		}
		o.topics.Store(key, mark)
		note(d, mark.freshness(newest[d.Name]), nil)
	}
}

func (m topicMark) freshness(newest map[int32]kadm.ListedOffset) Freshness {
	f := Freshness{Updated: m.since, Empty: m.end == 0}
	for _, r := range newest {
		if at := time.UnixMilli(r.Timestamp).UTC(); r.Err == nil && r.Offset >= 0 && r.Timestamp > 0 && at.After(f.Updated) && at.Before(m.seen.Add(time.Minute)) {
			f.Updated = at
		}
	}
	if f.Updated.IsZero() && !f.Empty { // its records have expired, or have no time that can be true
		f.Updated, f.Earlier = m.first, true
	}
	return f
}
