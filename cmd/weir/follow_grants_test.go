package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/query"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

func TestFollowNeedsGrants(t *testing.T) {
	ctx, lake := t.Context(), t.TempDir()
	for _, database := range []string{"hr", "shop"} {
		store := deltalake.NewFolderStore(filepath.Join(lake, database, "t"))
		schema := deltalake.NewSchema(deltalake.Col("id", deltalake.Of(deltalake.KindLong)))
		if _, err := deltalake.Create(ctx, store, deltalake.CreateOptions{Schema: schema}); err != nil {
			t.Fatal(err)
		}
	}
	names, err := catalog.Open(ctx, lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	grant := catalog.Change{On: catalog.OnTable("hr", "t"), Rights: []catalog.Right{catalog.Select}, Grantees: []string{"anna"}}
	if err := names.Grant(ctx, catalog.Person{Admin: true}, grant); err != nil {
		t.Fatal(err)
	}
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"name": %q, "role": "viewer"}`, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	}))
	defer cluster.Close()
	for _, tt := range []struct {
		user, table string
		denied      bool
	}{{"anna", "hr.t", false}, {"bob", "hr.t", true}, {"bob", "shop.t", false}} {
		cmd := query.FollowCommand()
		// The malformed setting ends a query that has passed the grants, which would otherwise run for ever.
		cmd.SetArgs([]string{"--lake", lake, "--job-manager", cluster.Listener.Addr().String(), "--token", tt.user,
			"--set", "malformed", "SELECT id FROM " + tt.table})
		err := cmd.ExecuteContext(ctx)
		if errors.As(err, new(*catalog.DeniedError)) != tt.denied || strings.Contains(fmt.Sprint(err), "--set") == tt.denied {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
	log := people.AuditLog(query.FollowCommand(), lake)
	defer log.Close()
	page, err := log.Search(ctx, audit.Query{}, 10)
	var got []string
	for _, e := range page.Entries {
		got = append(got, fmt.Sprintf("%s %s %d", e.Who, e.What, e.Status))
	}
	slices.Sort(got)
	if want := []string{"anna read TABLE hr.t 200", "bob read TABLE hr.t 403"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("audit log: got %q, %v, want %q", got, err, want)
	}
}
