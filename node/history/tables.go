package history

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/clock"
)

// Tables knows the newest versions of all tables of a lake. A zero one is ready, without a lake.
type Tables struct {
	Lake  string
	Clock clock.Clock // the wall clock

	mu     sync.Mutex
	listed time.Time // when the names were
	tables map[string]*table
}

const (
	listEvery = 30 * time.Second // new tables are found
	deepest   = 50               // versions that are read of a table at first
	keptSpans = 50               // of a table
	atOnce    = 16               // tables that are read
)

// A table is what is known of one: commits of the same writer that follow each other are one span.
type table struct {
	name  string
	store deltalake.Store
	spans []span // the newest last
}

type span struct {
	first, last int64 // versions
	since, at   time.Time
	what, by    string
	rows        int64
}

// Look returns the newest versions of the tables, with those that could not be read.
func (t *Tables) Look(ctx context.Context) (out []api.Event, unread map[string]error, err error) {
	if t.Lake == "" {
		return nil, nil, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := t.Clock.Now(); t.listed.IsZero() || now.Sub(t.listed) >= listEvery {
		if err := t.list(ctx); err != nil {
			return nil, nil, err
		}
		t.listed = now
	}
	unread = map[string]error{}
	var all errgroup.Group
	var mu sync.Mutex
	all.SetLimit(atOnce)
	for _, x := range t.tables {
		all.Go(func() error {
			err := x.read(ctx)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				unread[x.name] = err
			}
			for _, s := range x.spans {
				out = append(out, s.event(x.name))
			}
			return nil
		})
	}
	err = all.Wait()
	return out, unread, err
}

// list finds tables that are new, and forgets those that are gone.
func (t *Tables) list(ctx context.Context) error {
	names, err := catalog.Open(ctx, t.Lake, t.Clock)
	if err != nil {
		return err
	}
	databases, err := names.Databases(ctx)
	if err != nil {
		return err
	}
	found := map[string]*table{}
	for _, d := range databases {
		tables, err := names.Tables(ctx, d)
		if err != nil {
			return err
		}
		for _, n := range tables {
			e, err := names.Table(ctx, d, n)
			if err != nil || e.View != nil {
				continue // it went meanwhile, or has no versions
			}
			name := d + "." + n
			if d == catalog.Default {
				name = n
			}
			if old := t.tables[e.Location]; old != nil && old.name == name {
				found[e.Location] = old
			} else if store, err := urlstore.Open(ctx, catalog.Reach(t.Lake, e.Location)); err == nil {
				found[e.Location] = &table{name: name, store: store}
			}
		}
	}
	t.tables = found
	return nil
}

// read adds the versions that are new.
func (t *table) read(ctx context.Context) error {
	last, limit := int64(-1), deepest
	if len(t.spans) > 0 {
		last, limit = t.spans[len(t.spans)-1].last, 0
		for info, err := range t.store.List(ctx, "_delta_log/", fmt.Sprintf("_delta_log/%020d.json", last)) {
			if err != nil {
				return err
			}
			if strings.HasSuffix(info.Path, ".json") && info.Path < "_delta_log/:" {
				limit++
			}
		}
		if limit == 0 {
			return nil
		}
	}
	all, err := deltalake.ReadHistory(ctx, t.store, min(limit, deepest))
	if err != nil {
		return err
	}
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].Version > last {
			t.add(&all[i])
		}
	}
	return nil
}

func (t *table) add(h *deltalake.HistoryEntry) {
	rows, _ := strconv.ParseInt(h.Info.OperationMetrics["numOutputRows"], 10, 64) // not all writers say
	s := span{h.Version, h.Version, h.Time, h.Time, h.Info.Operation, catalog.Writer(h), rows}
	if n := len(t.spans); n > 0 && t.spans[n-1].what == s.what && t.spans[n-1].by == s.by {
		s.first, s.since, s.rows = t.spans[n-1].first, t.spans[n-1].since, t.spans[n-1].rows+rows
		t.spans = t.spans[:n-1]
	}
	t.spans = append(t.spans, s)
	t.spans = t.spans[max(0, len(t.spans)-keptSpans):]
}

func (s *span) event(name string) api.Event {
	e := api.Event{At: s.at.UTC(), Kind: api.TableEvent, Name: name, ID: strconv.FormatInt(s.last, 10), What: s.what, By: s.by}
	if s.rows > 0 {
		e.Text = fmt.Sprintf("%d rows", s.rows)
	}
	if s.first < s.last {
		e.Text = strings.TrimPrefix(e.Text+fmt.Sprintf(", versions %d to %d since %s", s.first, s.last, s.since.UTC().Format("2006-01-02 15:04:05")), ", ")
	}
	return e
}
