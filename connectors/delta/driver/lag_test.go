package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// A stuckStore reads no data file until open is closed, and counts the listings.
type stuckStore struct {
	deltalake.Store
	open  chan struct{}
	lists atomic.Int64
}

func (s *stuckStore) await(ctx context.Context, path string) {
	if !strings.HasPrefix(path, logFolder) {
		select {
		case <-s.open:
		case <-ctx.Done():
		}
	}
}

func (s *stuckStore) Get(ctx context.Context, path string) ([]byte, error) {
	s.await(ctx, path)
	return s.Store.Get(ctx, path)
}

func (s *stuckStore) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	s.await(ctx, path)
	return s.Store.GetRange(ctx, path, off, n)
}

func (s *stuckStore) List(ctx context.Context, prefix, after string) iter.Seq2[deltalake.ObjectInfo, error] {
	s.lists.Add(1)
	return s.Store.List(ctx, prefix, after)
}

func TestLagWhileAReadIsStuck(t *testing.T) {
	const first, later = 30, 20 * 6
	for name, tt := range map[string]struct {
		options []string
		want    int64
	}{
		"appends":             {nil, first + later},
		"from a version":      {[]string{"start_version", "1"}, first + later},
		"once":                {[]string{"once", "true"}, first},
		"a query":             {[]string{"follow", "changes", "columns", `["id"]`}, first + later},
		"the feed":            {[]string{"changes", "feed"}, first + later},
		"feed from a version": {[]string{"changes", "feed", "start_version", "1"}, first + later},
	} {
		t.Run(name, func(t *testing.T) {
			s, fake := newStage(t), clock.NewFake(time.Unix(1e9, 0))
			s.store, s.clock = deltalake.NewMemoryStore(nil), fake
			table := s.lake(map[string]string{"delta.enableChangeDataFeed": "true"})
			s.add(table, items(0, first))
			stuck := &stuckStore{Store: s.store, open: make(chan struct{})}
			s.store = stuck
			r := openReader[record.Row](s, env[record.Row](s, 0, 1, append(tt.options, "rows", "json")...), nil)
			defer r.Close()
			for range 20 {
				s.add(table, items(0, 6))
			}
			must(table.Optimize(t.Context(), deltalake.OptimizeOptions{}))
			awaitLag(t, r, fake, tt.want)
			close(stuck.open)
			take[record.Row](s, r, int(tt.want)-4)
			awaitLag(t, r, fake, 4)
			take[record.Row](s, r, 4)
			awaitLag(t, r, fake, 0)
		})
	}
}

func awaitLag(t *testing.T, r spi.Reader, fake *clock.Fake, want int64) {
	t.Helper()
	testenv.Within(t, testenv.Patience, "the lag", func() error {
		if got := r.Lag(); got != want {
			fake.Advance(time.Second)
			return fmt.Errorf("it is %d, want %d", got, want)
		}
		return nil
	})
}

func TestLagOfAStaticTable(t *testing.T) {
	s, fake := newStage(t), clock.NewFake(time.Unix(1e9, 0))
	s.store = deltalake.NewMemoryStore(nil)
	s.add(s.lake(nil), items(0, 17))
	s.store = &stuckStore{Store: s.store}
	r := openReader[staticItem](s, env[staticItem](s, 0, 1, "rows", static), nil)
	defer r.Close()
	awaitLag(t, r, fake, 17)
}

func TestLagOfACurrentReaderCostsNoRequest(t *testing.T) {
	s, fake := newStage(t), clock.NewFake(time.Unix(1e9, 0))
	store := &stuckStore{Store: deltalake.NewMemoryStore(nil)}
	s.store, s.clock = store, fake
	s.lake(nil)
	r := openReader[record.Row](s, queryEnv(s, "changes", `["id"]`), nil)
	must(0, fake.AwaitPending(t.Context(), 1))
	before := store.lists.Load()
	for range 10 {
		fake.Advance(time.Second)
		must(0, fake.AwaitPending(t.Context(), 1))
		r.Lag()
	}
	must(0, r.Close())
	if n := store.lists.Load() - before; n != 0 {
		t.Errorf("the log was listed %d times", n)
	}
}

func TestIgnoredDeletesAreLostHistory(t *testing.T) {
	s := newStage(t)
	table := s.lake(nil)
	s.add(table, items(0, 9))
	lost := func(changes string) string {
		return must(Source{}.LostHistory(t.Context(), env[item](s, 0, 1, "changes", changes), nil, false))
	}
	before := lost("skip")
	must(table.Delete(t.Context(), must(deltalake.ParseExpr("id < 4"))))
	if before != "" || lost("fail") != "" || !strings.Contains(lost("skip"), "version 2 deleted") {
		t.Errorf("got %q, %q and %q", before, lost("fail"), lost("skip"))
	}
}

func TestASnapshotIsNoReplayOfTheChangeFeed(t *testing.T) {
	s := newStage(t)
	table := s.lake(nil)
	s.add(table, items(0, 9))
	s.add(table, items(9, 12))
	must(table.Optimize(t.Context(), deltalake.OptimizeOptions{}))
	lost := func(byKey bool, options ...string) string {
		return must(Source{}.LostHistory(t.Context(), env[item](s, 0, 1, append(options, "changes", feed)...), nil, byKey))
	}
	before := lost(false)
	must(table.Delete(t.Context(), must(deltalake.ParseExpr("id < 4"))))
	if got := before + lost(true) + lost(false, "start_version", "0"); got != "" {
		t.Errorf("got %q, want no loss", got)
	}
	if got := lost(false); !strings.Contains(got, "version 4 updated or deleted") {
		t.Errorf("got %q", got)
	}
}

func TestRemovedRowsAreLostHistoryUnlessRebuilt(t *testing.T) {
	job := map[string]string{"queryId": "orders"}
	for name, tt := range map[string]struct {
		commit deltalake.Commit
		lost   bool
	}{
		"overwrite":    {deltalake.Commit{Operation: "WRITE"}, true},
		"merge":        {deltalake.Commit{Operation: "MERGE"}, true},
		"upsert":       {deltalake.Commit{Operation: "STREAMING UPDATE", Parameters: job}, true},
		"task":         {deltalake.Commit{AppID: "dag/run/task/0.0/1", AppVersion: 1}, true},
		"cleared task": {deltalake.Commit{AppID: "dag/run/task/0.1/1", AppVersion: 1}, false},
		"rebuild":      {deltalake.Commit{Operation: "WRITE", Parameters: job}, false},
		"erasure":      {deltalake.Commit{Operation: "ERASE", Parameters: map[string]string{"weirErasure": "1"}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			table := must(deltalake.Open(t.Context(), s.lake(nil).Store(), deltalake.TableOptions{Engine: "weir-sql"}))
			s.add(table, items(0, 9))
			s.add(table, items(9, 12))
			must(table.Optimize(t.Context(), deltalake.OptimizeOptions{}))
			tx := tt.commit
			tx.Base = table.Latest()
			for _, f := range tx.Base.Files() {
				tx.Removes = append(tx.Removes, f.Removal(tx.Base.Timestamp(), true))
			}
			must(table.Commit(t.Context(), tx))
			got := must(Source{}.LostHistory(t.Context(), env[item](s, 0, 1, "changes", "skip"), nil, false))
			if (got != "") != tt.lost {
				t.Errorf("got %q, want a loss: %v", got, tt.lost)
			}
		})
	}
}

func TestOnlyTheTableThatWasReadCanBeReplayed(t *testing.T) {
	s := newStage(t)
	table := s.lake(nil)
	s.add(table, items(0, 9))
	s.add(table, items(9, 12))
	check := func(at place, options ...string) string {
		e := env[item](s, 0, 1, options...)
		read := []dataflow.SplitState{{Split: commits, Position: must(json.Marshal(at))}}
		err := Source{}.CheckRead(t.Context(), e, spec.EarlierRead{Connector: e.Connector, Positions: read})
		gap, isGap := errors.AsType[spec.HistoryGap](err)
		if err != nil && !isGap {
			t.Fatal(err)
		}
		return gap.Cause
	}
	want := func(got, cause string) {
		t.Helper()
		if (got == "") != (cause == "") || !strings.Contains(got, cause) {
			t.Errorf("got %q, want %q", got, cause)
		}
	}
	at := place{Table: table.Latest().Metadata().ID, Version: 3}
	want(check(place{Table: "another", Version: 3}), "created again")
	want(check(place{Table: "another", Version: 3, Retract: true}), "")
	must(table.Optimize(t.Context(), deltalake.OptimizeOptions{}))
	want(check(at, "start_version", "0"), "")
	must(table.Vacuum(t.Context(), deltalake.VacuumOptions{Force: true, None: true}))
	want(check(at, "start_version", "0"), "VACUUM")
	want(check(at), "")
}

func TestCommitsThatCannotBeSearchedMayHaveDeletes(t *testing.T) {
	s := newStage(t)
	table := s.lake(nil)
	s.add(table, items(0, 9))
	must(table.Delete(t.Context(), must(deltalake.ParseExpr("id < 4"))))
	s.add(table, items(9, 12))
	cfg := must(readReading(env[item](s, 0, 1, "changes", "skip").Connector, env[item](s, 0, 1).Settings))
	if got := must(lostChanges(t.Context(), cfg, table.Store(), 3, nil)); !strings.Contains(got, "before version 3") {
		t.Errorf("got %q", got)
	}
}
