package catalog_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

type auditedLake struct {
	deltalake.Store
	*clock.Fake
	t       *testing.T
	puts    int
	gets    atomic.Int64
	keeps   bool  // Delete fails for the batches of afternoons
	failure error // of a Put, after it has taken effect
}

func newAuditedLake(t *testing.T) *auditedLake {
	now := clock.NewFake(time.Date(2027, 1, 2, 3, 0, 0, 0, time.UTC))
	return &auditedLake{Store: deltalake.NewMemoryStore(now.Now), Fake: now, t: t}
}

func (s *auditedLake) Put(ctx context.Context, path string, data []byte) error {
	s.puts++
	return cmp.Or(s.Store.Put(ctx, path, data), s.failure)
}

func (s *auditedLake) Get(ctx context.Context, path string) ([]byte, error) {
	s.gets.Add(1)
	return s.Store.Get(ctx, path)
}

func (s *auditedLake) Delete(ctx context.Context, path string) error {
	if s.keeps && filepath.Base(path) > "12" {
		return errors.New("access denied")
	}
	return s.Store.Delete(ctx, path)
}

func (s *auditedLake) search(q audit.Query, n int) audit.Page {
	s.t.Helper()
	page, err := s.process().Search(s.t.Context(), q, n)
	if err != nil {
		s.t.Fatal(err)
	}
	return page
}

func (s *auditedLake) process() *audit.Log {
	open := func(context.Context) (deltalake.Store, error) { return s, nil }
	return audit.NewIn(open, s.Fake, slog.New(slog.DiscardHandler))
}

// want checks the number of writes, and what another process reads.
func (s *auditedLake) want(puts int, want ...string) {
	s.t.Helper()
	var got []string
	for _, e := range s.search(audit.Query{}, 100).Entries {
		got = append(got, fmt.Sprint(e.What, " ", e.With, " ", e.Status))
	}
	if s.puts != puts || !slices.Equal(got, want) {
		s.t.Errorf("%d writes of %q; want %d of %q", s.puts, got, puts, want)
	}
}

var (
	anna  = audit.Actor{Who: "anna"}
	table = catalog.OnTable("s", "t")
)

func TestAuditReadsAreBatched(t *testing.T) {
	lake := newAuditedLake(t)
	l, event := lake.process(), catalog.Event{Action: "read", On: table}
	for _, from := range []string{"127.0.0.1:1", "127.0.0.1:2"} {
		ctx := l.Watch(t.Context(), audit.Actor{Who: "anna", From: from})
		if n := testing.AllocsPerRun(1000, func() { catalog.Observe(ctx, event) }); n > 0 {
			t.Errorf("a repeated read allocates %v times", n)
		}
	}
	lake.want(0)
	lake.Advance(time.Hour)
	const line = "read TABLE s.t map[] 200"
	lake.want(1, line)
	by := audit.Actor{Who: "anna", From: "127.0.0.1"}
	l.Record(by, event)
	event.Denied = true
	l.Record(by, event)
	l.Close()
	lake.want(2, line, line, "read TABLE s.t map[] 403")
}

// A change is written at once, unless the store is failing. After a write with an unknown outcome, nothing is lost
// or doubled.
func TestAuditChangesAndFailedWrites(t *testing.T) {
	lake := newAuditedLake(t)
	l := lake.process()
	lake.failure = errors.New("no response")
	l.Record(anna, catalog.Event{
		Action: "grant", On: table, Rights: []catalog.Right{catalog.Select}, Grantees: []string{catalog.Group("hr")},
	})
	const grant = "grant TABLE s.t map[grantees:GROUP hr privileges:select] 200"
	lake.want(1, grant)
	lake.Advance(time.Second)
	l.Record(anna, catalog.Event{Action: "drop", On: table})
	lake.want(1, grant)
	lake.failure = nil
	lake.Advance(30 * time.Second)
	lake.want(3, grant, "drop TABLE s.t map[] 200")
}

func TestAuditOverflowIsRecorded(t *testing.T) {
	lake := newAuditedLake(t)
	l := lake.process()
	for range 100_001 {
		l.Add(audit.Entry{At: lake.Now().Add(-day)})
	}
	l.Close()
	got := lake.search(audit.Query{Since: lake.Now()}, 5).Entries
	if len(got) != 1 || got[0].What != "lost" || got[0].With["entries"] != "1" {
		t.Errorf("the batch ends with %v", got)
	}
}

func TestAuditURLsLoseTheirCredentials(t *testing.T) {
	const url = "s3://me:walnut@bucket/t?secret_key=walnut"
	lake := newAuditedLake(t)
	l := lake.process()
	l.Record(anna, catalog.Event{Action: "read", On: catalog.OnTable("delta", url)})
	l.Add(audit.Entry{At: lake.Now(), With: map[string]string{"to": url}})
	l.Close()
	got := fmt.Sprint(lake.search(audit.Query{}, 5))
	if strings.Contains(got, "walnut") || strings.Count(got, "bucket/t") != 2 {
		t.Error(got)
	}
}

// The stored format is frozen, and a damaged file is reported without hiding the others.
func TestAuditStoredEntries(t *testing.T) {
	const want = "[{2026-01-30 09:00:00 +0000 UTC {ben   } drop TOPIC t map[] 200} " +
		"{2026-01-31 02:00:00 +0000 UTC {anna token:1 operator ::1} read TABLE s.t map[view:s.v] 200}]"
	got, err := audit.New("testdata/audited", clock.Wall(), slog.Default()).Search(t.Context(), audit.Query{}, 5)
	if !strings.Contains(fmt.Sprint(err), "DAMAGED.jsonl") || fmt.Sprint(got.Entries) != want {
		t.Errorf("got %v, %v", got, err)
	}
}
