package erasure

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/model"
)

var noon = time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)

var shop = model.Erasure{Project: "shop", Columns: []model.IdentityColumn{
	{Identity: "customer", Dataset: "topic:orders", Column: "user"},
	{Identity: "customer", Dataset: "files:in", Column: "user"},
	{Identity: "customer", Dataset: "gifts", Column: "giver"},
	{Identity: "customer", Dataset: "gifts", Column: "to.id"},
	{Identity: "card", Dataset: "gifts", Column: "card"},
}}

func newLake() deltalake.Store { return deltalake.NewMemoryStore(func() time.Time { return noon }) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func begin(t *testing.T, lake deltalake.Store, customers ...string) *Record {
	t.Helper()
	r, err := Begin(t.Context(), lake, shop, map[string][]string{"customer": customers})
	check(t, err)
	return r
}

func load(t *testing.T, lake deltalake.Store) *Ledger {
	t.Helper()
	l, err := Load(t.Context(), lake)
	check(t, err)
	return l
}

// The hashes of the fixture come from Python's hmac.
func TestFormat1IsFrozen(t *testing.T) {
	lake := deltalake.NewFolderStore("testdata/format1")
	l := load(t, lake)
	m, _ := l.Filter("topic:orders").At(Position{Split: "p0", Offset: 9})
	if !m.Mentions([]byte("ann")) || m.Mentions([]byte("bob")) {
		t.Fatal("want a match of ann alone")
	}
	want, err := lake.Get(t.Context(), recordPath(8, 9))
	check(t, err)
	got, err := json.Marshal(l.Records[0])
	check(t, err)
	if !bytes.Equal(got, want) {
		t.Errorf("written again as %s, want %s", got, want)
	}
	if at, err := StatementsPurged(t.Context(), lake); err != nil || !at.Equal(noon) {
		t.Errorf("the history was purged at %v: %v", at, err)
	}
	names := fmt.Sprint([]any{
		model.EraseFilter, model.EraseRows, model.EraseRebuild, model.EraseState, model.EraseSink, model.EraseHistory,
		model.EraseCheckpoints, model.EraseTexts, model.ByIdentity, model.ByValues, model.ByRetractions, model.ByLetters,
		model.BySamples, model.Anonymous, model.OnlyPurged, model.SparingOrphans, model.InTrash,
	})
	if names != "[filter delete rebuild state sink history checkpoints texts "+
		"identity values retractions letters samples anonymous purge shared trash]" {
		t.Errorf("the stored names of actions and ways have changed: %s", names)
	}
}

func TestRecordHidesValues(t *testing.T) {
	const value = "ann@example.test"
	lake := newLake()
	if begin(t, lake, value).Keys["customer"].equal(begin(t, newLake(), value).Keys["customer"]) {
		t.Error("two lakes have the same hash")
	}
	text, err := lake.Get(t.Context(), recordPath(1, 1))
	check(t, err)
	if bytes.Contains(text, []byte(value)) {
		t.Errorf("the record has the value: %s", text)
	}
}

func TestBeginRepeatsOnlyUnfinishedErasures(t *testing.T) {
	lake := newLake()
	first := begin(t, lake, "ann", "bob")
	same, other := begin(t, lake, "bob", "ann", "bob"), begin(t, lake, "ann")
	first.Finished = noon
	check(t, first.Save(t.Context(), lake))
	got := [...]int64{first.ID, same.ID, other.ID, begin(t, lake, "ann", "bob").ID}
	if want := [...]int64{1, 1, 2, 3}; got != want {
		t.Errorf("ids %v, want %v", got, want)
	}
}

func TestBeginRefusesValues(t *testing.T) {
	for _, values := range []map[string][]string{
		nil, {"customer": {"ann", " "}}, {"customer": {"ann"}, "card": nil}, {"client": {"ann"}},
		{"customer": strings.Fields(strings.Repeat("a ", maxValues+1))},
	} {
		lake := newLake()
		if _, err := Begin(t.Context(), lake, shop, values); err == nil || len(load(t, lake).Records) > 0 {
			t.Errorf("an erasure with %d customers has begun", len(values["customer"]))
		}
	}
}

// A former leader loses, also after the revision that it would write has been deleted.
func TestSaveFencesStaleWriters(t *testing.T) {
	lake := newLake()
	r := begin(t, lake, "ann")
	stale := *r
	for range 4 {
		check(t, r.Save(t.Context(), lake))
		if err := stale.Save(t.Context(), lake); !errors.Is(err, ErrConflict) {
			t.Fatalf("at revision %d: got %v, want a conflict", r.Revision, err)
		}
	}
	if got := load(t, lake).Records[0].Revision; got != 5 {
		t.Errorf("revision %d, want 5", got)
	}
}

// Begin loads the ledger, and must not paper over a lost secret with a new one.
func TestDamageIsRefused(t *testing.T) {
	for _, tt := range []struct{ path, content, want string }{
		{secretPath, "", "missing or damaged"},
		{secretPath, strings.Repeat("x", secretBytes), "not the secret"},
		{recordPath(1, 1), `{"format": 3}`, "newer weir"},
		{recordPath(1, 1), `{"format": 1`, "is damaged"},
		{recordPath(1, 1), `{"id": 1, "revision": 1, "keys": {"a": {"hashes": "AAAA", "lengths": [1]}}}`, "is damaged"},
	} {
		lake := newLake()
		begin(t, lake, "ann")
		check(t, lake.Delete(t.Context(), tt.path))
		if tt.content != "" {
			check(t, lake.Put(t.Context(), tt.path, []byte(tt.content)))
		}
		_, err := Begin(t.Context(), lake, shop, map[string][]string{"customer": {"bob"}})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s as %q: got %v, want %q", tt.path, tt.content, err, tt.want)
		}
	}
}
