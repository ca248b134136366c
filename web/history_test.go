package web

import (
	"errors"
	"fmt"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
)

// The history tells nobody of tables in databases that he has no right to read.
func TestHistoryIsReadable(t *testing.T) {
	lake := t.TempDir()
	c, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	admin := catalog.Person{Name: "root", Admin: true}
	if err := c.Create(t.Context(), catalog.Entry{Database: "silver"}); err != nil {
		t.Fatal(err)
	}
	if err := c.ChangeRights(t.Context(), admin, "silver", func(g *catalog.Grants) { g.Grant([]string{"anna"}, []catalog.Right{catalog.Select}) }); err != nil {
		t.Fatal(err)
	}
	for who, want := range map[*catalog.Person]string{&admin: "[silver.t t] [table silver.u: x table u: y]", {Name: "anna"}: "[silver.t t] [table silver.u: x table u: y]", {Name: "bob"}: "[t] [table u: y]"} {
		all, err := readable(t.Context(), lake, *who, []api.Event{{Name: "silver.t"}, {Name: "t"}}, map[string]error{"silver.u": errors.New("x"), "u": errors.New("y")})
		var names []string
		for _, e := range all.Events {
			names = append(names, e.Name)
		}
		if got := fmt.Sprint(names, all.Problems); got != want || err != nil {
			t.Errorf("%s sees %s, %v", who.Name, got, err)
		}
	}
}
