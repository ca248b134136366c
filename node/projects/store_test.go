package projects

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func newMem() objstore.Store { return objstore.NewMem(func() time.Time { return noon }) }

// leader returns the Store of a new leader.
func leader(objects objstore.Store) *Store {
	return NewStore(Options{Objects: objects, Leads: func() error { return nil }, Clock: clock.NewFake(noon), Log: slog.New(slog.DiscardHandler)})
}

func record(name string, revision int64, jobs ...string) api.Project {
	p := api.Project{Name: name, Environment: "prod", Revision: revision, State: api.Applied, User: "ada"}
	for _, job := range jobs {
		p.Resources = append(p.Resources, api.Resource{Kind: api.JobResource, Name: job})
	}
	return p
}

func put(t *testing.T, s *Store, p api.Project, want int64) {
	t.Helper()
	if got, err := s.Put(t.Context(), p); err != nil || got.Revision != want {
		t.Fatalf("got %+v, %v; want revision %d", got, err, want)
	}
}

func refused(t *testing.T, s *Store, p api.Project, code api.Code, text string) {
	t.Helper()
	if _, err := s.Put(t.Context(), p); !errors.Is(err, code) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v; want %s with %q", err, code, text)
	}
}

func TestPutComparesAndSwapsAcrossLeaders(t *testing.T) {
	objects := newMem()
	old, next := leader(objects), leader(objects)
	put(t, old, record("shop", 0, "a"), 1)
	put(t, next, record("shop", 0, "a"), 1) // the response was lost
	put(t, old, record("shop", 1, "b"), 2)  // next has read before this
	put(t, next, record("shop", 1, "b"), 2)
	refused(t, next, record("shop", 1, "c"), api.Conflict, "revision 2, not 1, because ada changed it")
	refused(t, next, record("shop", 0, "c"), api.Conflict, "revision 2, not 0")
	refused(t, next, record("other", 3, "c"), api.Conflict, "revision 0, not 3")
	old.opts.Leads = func() error { return errors.New("deposed") }
	refused(t, old, record("shop", 2, "c"), api.Unavailable, "deposed")
	if p, err := leader(objects).Get(t.Context(), "shop"); err != nil || p.Resources[0].Name != "b" || !p.At.Equal(noon) {
		t.Errorf("got %+v, %v", p, err)
	}
}

func TestLostAnswerOfTheStore(t *testing.T) {
	faulty := objstore.NewFaulty(newMem(), objstore.FaultyOptions{})
	s := leader(faulty)
	s.opts.Leads = func() error { // the write follows
		faulty.Script(faulty.Calls()+1, objstore.LostAfter)
		return nil
	}
	put(t, s, record("shop", 0, "a"), 1)
	calls := faulty.Calls()
	if all, err := s.All(t.Context()); err != nil || len(all) != 1 || faulty.Calls() != calls {
		t.Errorf("got %v, %v, with %d calls of the store", all, err, faulty.Calls()-calls)
	}
}

func TestOwnership(t *testing.T) {
	s := leader(newMem())
	shop := record("shop", 0, "orders")
	shop.Resources[0].Outputs = []api.Output{{Dataset: api.Dataset{Kind: api.TableDataset, Name: "gold.carts"}, Mode: api.WriteView}}
	put(t, s, shop, 1)
	refused(t, s, record("blog", 0, "orders"), api.Refused, "job orders belongs to project shop")
	blog := record("blog", 0)
	blog.Resources = []api.Resource{{Kind: api.DAGResource, Name: "orders"}, {Kind: api.TableResource, Name: "Gold.Carts"}}
	refused(t, s, blog, api.Refused, "table gold.carts belongs to project shop")
	staging := record("shop", 1, "x")
	staging.Environment = "staging"
	refused(t, s, staging, api.Refused, "runs the environment prod of project shop, not staging")

	put(t, s, record("shop", 1), 2)
	if _, err := s.Get(t.Context(), "shop"); !errors.Is(err, api.NotFound) {
		t.Errorf("a project without resources: %v", err)
	}
	put(t, s, blog, 1)
	staging.Revision = 0
	put(t, s, staging, 3)

	refused(t, s, record("../x", 0, "y"), api.InvalidRequest, "cannot name")
	refused(t, s, record("twice", 0, "y", "y"), api.InvalidRequest, "a name of its own")
}

func TestHistoryIsBounded(t *testing.T) {
	s := leader(newMem())
	for i := range int64(keptRevisions + 5) {
		p := record("shop", i, "a")
		p.Dirty = i%2 == 0
		put(t, s, p, i+1)
	}
	all, err := s.History(t.Context(), "shop")
	if err != nil || len(all) != keptRevisions || all[0].Revision != keptRevisions+5 || all[0].User != "ada" || all[0].Resources != 1 {
		t.Errorf("got %d revisions, %v", len(all), err)
	}
}

func TestStoredRecords(t *testing.T) {
	for text, want := range map[string]string{
		`{"version":1,"record":{"project":"shop","environment":"prod","revision":7,"state":"applied","resources":[{"kind":"job","name":"a"}]}}`: "",
		`{"version":2,"record":{"project":"shop","revision":7,"resources":[{"kind":"job","name":"a"}],"erases":true,
			"identities":[{"identity":"customer","dataset":"topic:orders","column":"user"}]}}`: "",
		`{"version":4,"record":[]}`: "use a newer weir",
		`{"version":1,"rec`:         "projects/shop/00000000000000000007.json in the checkpoint store is damaged",
	} {
		objects := newMem()
		if err := objects.Put(t.Context(), "projects/shop/00000000000000000007.json", strings.NewReader(text), -1); err != nil {
			t.Fatal(err)
		}
		if _, err := leader(objects).Get(t.Context(), "shop"); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// An older client leaves the identities as they are, and a project that removes them still has its erasures.
func TestIdentitiesOutlastOlderClients(t *testing.T) {
	s, p := leader(newMem()), record("shop", 0, "a")
	if put(t, s, p, 1); s.MayErase(t.Context()) {
		t.Error("a project without identities erases")
	}
	p.Revision, p.Identities = 1, []api.IdentityColumn{{Identity: "customer", Dataset: "t", Column: "id"}}
	put(t, s, p, 2)
	for i, knows := range []bool{false, true} {
		p = record("shop", int64(2+i), "a")
		p.Erases = knows
		got, err := s.Put(t.Context(), p)
		if err != nil || (got.Identities == nil) != knows || !s.MayErase(t.Context()) {
			t.Errorf("got %+v, %v", got, err)
		}
	}
}
