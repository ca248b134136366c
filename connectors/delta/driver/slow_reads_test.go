package driver

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/tablewatch"
	"github.com/weirstream/weir/stream/spi"
)

var backlogCommits = flag.Int("backlog", 270, "the commits that TestCatchingUp reads; a day has 8640")

const storeLatency = 30 * time.Millisecond

// An inputKind is a way to write a table, with the options of the sources that read it and their rows for each commit.
type inputKind struct {
	properties map[string]string
	updates    bool
	sources    map[string]int
}

var inputKinds = map[string]inputKind{
	"appends": {map[string]string{"delta.enableChangeDataFeed": "true"}, false,
		map[string]int{"": 1, "follow appends": 1, "follow changes": 1, "changes skip": 1, "changes feed max_files 99": 1}},
	"rewrites": {nil, true, map[string]int{"follow changes": 2, "changes added": 20}},
	"deletion vectors": {map[string]string{"delta.enableDeletionVectors": "true"}, true,
		map[string]int{"follow changes": 2}},
	"change files": {map[string]string{"delta.enableChangeDataFeed": "true"}, true,
		map[string]int{"follow changes": 2, "changes feed": 2}},
}

// create makes a table of 20 rows. commit changes it for the i-th time.
func (k inputKind) create(s *stage) (table *deltalake.Table, commit func(i int)) {
	ctx := s.t.Context()
	table = must(deltalake.Create(ctx, deltalake.NewMemoryStore(nil), deltalake.CreateOptions{
		Schema: must(deltalake.SchemaOf[item]()), Properties: k.properties,
		Table: deltalake.TableOptions{SkipChecksums: true},
	}))
	must(table.SetProperties(ctx, map[string]*string{"delta.checkpointInterval": new("100")}))
	s.add(table, items(0, 20))
	return table, func(i int) {
		if i%10 == 9 {
			must(table.Optimize(ctx, deltalake.OptimizeOptions{}))
		}
		if !k.updates {
			s.add(table, items(20+i, 21+i))
			return
		}
		set := map[string]*deltalake.Expr{"id": must(deltalake.ParseExpr("id + 20"))}
		must(table.Update(ctx, set, must(deltalake.ParseExpr(fmt.Sprint("id = ", i)))))
	}
}

func sourceEnv(s *stage, options string) spi.Env {
	return env[record.Row](s, 0, 1, strings.Fields(options+" rows json")...)
}

// A day has 8,640 commits, and two minutes have 4,000 round trips. Half of them are left for computing.
func TestCatchingUp(t *testing.T) {
	for name, kind := range inputKinds {
		synctest.Test(t, func(t *testing.T) {
			s, m, n := newStage(t), meter.New(storeLatency), *backlogCommits
			table, commit := kind.create(s)
			s.store = meter.Table(m, table.Store())
			for i := range n {
				commit(i)
			}
			for options, rows := range kind.sources {
				// The position is written as the first releases did.
				at := fmt.Appendf(nil, `{"table":%q,"version":3,"retract":%v,"feed":%v}`, table.Latest().Metadata().ID,
					options == "follow changes", strings.Contains(options, "feed"))
				began := time.Now()
				r := openReader[record.Row](s, sourceEnv(s, options), []dataflow.SplitState{{Split: commits, Position: at}})
				for range n {
					take[record.Row](s, r, rows)
					r.Snapshot()
					r.Lag()
				}
				must(0, r.Close())
				requests, trips := m.Take().Count(), int(time.Since(began)/storeLatency)
				t.Logf("%s, %q: %d requests in %d round trips", name, options, requests, trips)
				if requests > 4*n || trips > n*2000/8640 {
					t.Errorf("%s, %q: that is too much for %d commits", name, options, n)
				}
			}
		})
	}
}

// An announced commit takes three round trips, and on average 3.5 reads, with compactions and the probes of lag.
func TestCostOfFollowingACommit(t *testing.T) {
	for name, kind := range inputKinds {
		for options, rows := range kind.sources {
			synctest.Test(t, func(t *testing.T) {
				const n = 20
				s, m, notices := newStage(t), meter.New(storeLatency), tablewatch.New(clock.Wall()).NewClient()
				table, commit := kind.create(s)
				open := func(context.Context, string) (deltalake.Store, error) { return meter.Table(m, table.Store()), nil }
				ctx, e := tablewatch.NewContext(t.Context(), notices), sourceEnv(s, options+" path mem://t")
				r := must(Source{Store: open}.Open(ctx, e, nil, maker[record.Row]{})).(*reader)
				defer r.Close()
				read := func(rows int) (trips time.Duration) {
					began := time.Now()
					notices.Notice(control.Notice{Interval: 10 * time.Second, Tables: map[string]control.Announcement{
						TableKey(r.cfg.location, table): {Version: table.Latest().Version(), Written: true},
					}})
					take[record.Row](s, r, rows)
					trips = time.Since(began) / storeLatency
					for range 10 {
						<-time.After(time.Second)
						r.Lag()
					}
					return trips
				}
				read(20)
				m.Take()
				for i := range n {
					commit(i)
					if trips := read(rows); trips > 3 {
						t.Errorf("%s, %q: commit %d took %d round trips", name, options, i, trips)
					}
				}
				log := m.Take()
				t.Logf("%s, %q: %d requests for %d commits", name, options, log.Count(), n)
				if log.Count(meter.Get, meter.Head) > 3.5*n || log.Count(meter.Put, meter.List) > 0 {
					t.Errorf("%s, %q: the requests are\n%v", name, options, log)
				}
				before := fmt.Sprint(r.Snapshot())
				<-time.After(5 * time.Minute)
				if r.NeedsCheckpoint() || fmt.Sprint(r.Snapshot()) != before {
					t.Errorf("%s, %q: an idle reader calls for a checkpoint", name, options)
				}
			})
		}
	}
}
