package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

type testLake struct {
	deltalake.Store
	*clock.Fake
	t       *testing.T
	puts    int
	failure error // of a Put, after it has taken effect
}

func newLake(t *testing.T) *testLake {
	now := clock.NewFake(time.Date(2027, 1, 2, 3, 0, 0, 0, time.UTC))
	return &testLake{Store: deltalake.NewMemoryStore(now.Now), Fake: now, t: t}
}

func (s *testLake) Put(ctx context.Context, path string, data []byte) error {
	s.puts++
	return cmp.Or(s.Store.Put(ctx, path, data), s.failure)
}

func (s *testLake) process() *Log {
	l := New("", s.Fake, slog.New(slog.DiscardHandler))
	l.open = func(context.Context) (deltalake.Store, error) { return s, nil }
	return l
}

// want checks the number of writes, and what another process reads.
func (s *testLake) want(puts int, want ...string) {
	s.t.Helper()
	entries, err := s.process().Newest(s.t.Context(), 100)
	var got []string
	for _, e := range entries {
		got = append(got, fmt.Sprint(e.What, " ", e.With, " ", e.Status))
	}
	if err != nil || s.puts != puts || !slices.Equal(got, want) {
		s.t.Errorf("%d writes of %q, %v; want %d of %q", s.puts, got, err, puts, want)
	}
}

var (
	anna  = Actor{Who: "anna"}
	table = catalog.OnTable("s", "t")
)

func TestReadsAreBatched(t *testing.T) {
	lake := newLake(t)
	l, event := lake.process(), catalog.Event{Action: "read", On: table}
	for _, from := range []string{"127.0.0.1:1", "127.0.0.1:2"} {
		ctx := l.Watch(t.Context(), Actor{Who: "anna", From: from})
		if n := testing.AllocsPerRun(1000, func() { catalog.Observe(ctx, event) }); n > 0 {
			t.Errorf("a repeated read allocates %v times", n)
		}
	}
	lake.want(0)
	lake.Advance(24 * time.Hour)
	const line = "read TABLE s.t map[] 200"
	lake.want(1, line)
	by := Actor{Who: "anna", From: "127.0.0.1"}
	l.Record(by, event)
	event.Denied = true
	l.Record(by, event)
	l.Close()
	lake.want(2, line, line, "read TABLE s.t map[] 403")
}

// A change is written at once. After a write with an unknown outcome, nothing is lost or doubled.
func TestChangesAndFailedWrites(t *testing.T) {
	lake := newLake(t)
	l := lake.process()
	lake.failure = errors.New("no response")
	l.Record(anna, catalog.Event{
		Action: "grant", On: table, Rights: []catalog.Right{catalog.Select}, Grantees: []string{catalog.Group("hr")},
	})
	const grant = "grant TABLE s.t map[grantees:GROUP hr privileges:select] 200"
	lake.want(1, grant)
	l.Record(anna, catalog.Event{Action: "drop", On: table})
	lake.want(2, grant)
	lake.failure = nil
	lake.Advance(flushEvery)
	lake.want(4, grant, "drop TABLE s.t map[] 200")
}

func TestOverflowIsRecorded(t *testing.T) {
	l := newLake(t).process()
	l.batch = make([]Entry, maxBatch)
	l.Add(Entry{What: "one too many"})
	if rest := l.take()[maxBatch:]; len(rest) != 1 || rest[0].What != "lost" || rest[0].With["entries"] != "1" {
		t.Errorf("the batch ends with %v", rest)
	}
}

func TestURLsLoseTheirCredentials(t *testing.T) {
	const url = "s3://me:walnut@bucket/t?secret_key=walnut"
	l := newLake(t).process()
	l.Record(anna, catalog.Event{Action: "read", On: catalog.OnTable("delta", url)})
	l.Add(Entry{With: map[string]string{"to": url}})
	if got := fmt.Sprint(l.take()); strings.Contains(got, "walnut") || strings.Count(got, "bucket/t") != 2 {
		t.Error(got)
	}
}

// The stored format is frozen, and a damaged file is reported without hiding the others.
func TestStoredEntries(t *testing.T) {
	lake := newLake(t)
	for path, text := range map[string]string{
		"_audit/2026-01-31/020030.000-A.jsonl": `{"at":"2026-01-31T02:00:00Z","who":"anna","user_id":"token:1",` +
			`"role":"operator","from":"::1","what":"read TABLE s.t","with":{"view":"s.v"},"status":200}` + "\n",
		"_audit/2027-01-02/020030.000-B.jsonl": "{",
	} {
		if err := lake.Put(t.Context(), path, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	const want = "[{2026-01-31 02:00:00 +0000 UTC {anna token:1 operator ::1} read TABLE s.t map[view:s.v] 200}]"
	if got, err := lake.process().Newest(t.Context(), 1); err == nil || fmt.Sprint(got) != want {
		t.Errorf("got %v, %v", got, err)
	}
}
