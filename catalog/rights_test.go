package catalog

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A database is open to all until something in it is granted, and to those with a right from then
// on, even when the last one loses it.
func TestRights(t *testing.T) {
	c, err := Open(t.Context(), t.TempDir(), clock.NewFake(time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)))
	if err != nil {
		t.Fatal(err)
	}
	admin, anna, bob := Person{Name: "root", Admin: true}, Person{Name: "anna"}, Person{Name: "bob"}
	for _, name := range []string{"silver", "gold"} {
		if err := c.Create(t.Context(), Entry{Database: name}); err != nil {
			t.Fatal(err)
		}
	}
	check := func(step string, who Person, may string) {
		t.Helper()
		r, err := c.Rights(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, right := range AllRights {
			if r.May(who, "silver", right) == nil {
				got = append(got, string(right))
			}
		}
		if strings.Join(got, " ") != may || (r.May(who, "SILVER.deeper", See) == nil) != (may != "") {
			t.Errorf("%s: %q may %v, want %s", step, who.Name, got, may)
		}
		if err := r.May(who, "gold", AllRights...); err != nil {
			t.Errorf("%s: gold has no grants: %v", step, err)
		}
	}
	change := func(by Person, f func(*Grants)) error { return c.ChangeRights(t.Context(), by, "silver", f) }
	check("at first", Person{}, "select modify create")
	if err := change(anna, func(*Grants) {}); err == nil || !strings.Contains(err.Error(), "anna is neither an admin nor the owner") {
		t.Errorf("anna grants: %v", err)
	}
	if err := change(admin, func(g *Grants) { g.Grant([]string{"anna"}, []Right{Select, Modify}) }); err != nil {
		t.Fatal(err)
	}
	check("granted", anna, "select modify")
	check("granted", bob, "")
	check("granted", Person{}, "")
	check("granted", admin, "select modify create")
	if err := change(admin, func(g *Grants) { g.Owner = "bob"; g.Revoke([]string{"anna"}, AllRights) }); err != nil {
		t.Fatal(err)
	}
	check("revoked", anna, "")
	check("revoked", bob, "select modify create")
	if err := change(bob, func(g *Grants) { g.Grant([]string{Public}, []Right{Select}) }); err != nil {
		t.Fatal(err)
	}
	check("public", Person{}, "select")
}

// Of many who grant at a time none is lost, and old versions do not pile up.
func TestRightsAtOnce(t *testing.T) {
	t.Parallel()
	c, err := Open(t.Context(), t.TempDir(), clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	const people, each = 8, keptRights / 8 * 2
	for p := range people {
		all.Go(func() {
			for i := range each {
				grant := func(g *Grants) { g.Grant([]string{fmt.Sprintf("p%d.%d", p, i)}, []Right{Select}) }
				if err := c.ChangeRights(t.Context(), Person{Admin: true}, Default, grant); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	r, err := c.Rights(t.Context())
	if err != nil || len(r.Databases[Default].To) != people*each || r.Version() != people*each {
		t.Errorf("version %d, %v", r.Version(), err)
	}
	kept := 0
	for range c.store.List(t.Context(), rightsDir, "") {
		kept++
	}
	if kept > keptRights+1 {
		t.Errorf("%d versions are kept", kept)
	}
}
