package status

import (
	"cmp"
	"context"
	"errors"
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

func (o *Observer) lookAtTable(ctx context.Context, open func() (*browse.Lake, error), d api.Dataset) (Freshness, error) {
	var mark browse.TableMark
	var err error
	if known, ok := o.tables.Load(d); ok {
		mark, err = known.(browse.TableMark).Advance(ctx)
	}
	if mark.IsZero() && err == nil {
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

func findTable(ctx context.Context, open func() (*browse.Lake, error), d api.Dataset) (browse.TableMark, error) {
	lake, err := open()
	if err != nil {
		return browse.TableMark{}, err
	}
	database, name, _ := tablename.Split(d.Name)
	store, err := lake.Find(ctx, database, name)
	if err != nil {
		return browse.TableMark{}, err
	}
	return browse.MarkTable(ctx, store)
}

// A topicKey has the project, because the name of a connection may be its own.
type topicKey struct {
	project string
	topic   api.Dataset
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
		mark, failure := browse.TopicMark{First: now, Seen: now}, err
		for _, end := range ends[d.Name] {
			mark.End, failure = mark.End+end.Offset, cmp.Or(failure, end.Err)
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
			before := known.(browse.TopicMark)
			if mark.Since, mark.First = before.Since, before.First; mark.End > before.End {
				mark.Since = before.Seen
			}
		}
		o.topics.Store(key, mark)
		note(d, mark.Freshness(newest[d.Name]), nil)
	}
}
