package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/clock"
)

// tokenLog applies entries at once, as a single voter does.
type tokenLog struct{ book *token.Book }

func (l tokenLog) Append(entry []byte) (any, error) {
	return l.book.Apply(entry[len(cluster.Entry(token.Machine, nil)):]), nil
}

// A skippingClock is ahead of another clock.
type skippingClock struct {
	clock.Clock
	skipped time.Duration
}

func (c *skippingClock) Monotonic() time.Duration { return c.Clock.Monotonic() + c.skipped }

// serveMe answers GET /me as a job manager does.
func serveMe(k *token.Keeper) *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who, err := k.Who(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		if err != nil {
			api.Errorf(api.Unauthenticated, "%w", err).Write(w)
			return
		}
		known := slices.Contains(k.Book.Names(), r.FormValue("name"))
		_ = json.NewEncoder(w).Encode(api.Me{Name: who.Name, Role: api.Role(who.Role), Known: &known}) // the client notices
	}))
}

// A job manager says who a token is of. What it said counts while none answers, and no longer.
func TestWho(t *testing.T) {
	k := &token.Keeper{Book: new(token.Book), Secret: "the secret of the cluster"}
	k.Log = tokenLog{k.Book}
	anna, err := k.Create("anna", token.Viewer, 0)
	if err != nil {
		t.Fatal(err)
	}
	server := serveMe(k)
	electing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		api.Errorf(api.Unavailable, "no job manager leads").Write(w)
	}))
	defer electing.Close()
	now := &skippingClock{Clock: clock.Wall()}
	c := people.New(&target.Target{Cluster: target.Cluster{Address: electing.URL + ", " + server.URL}}, now)
	for _, tt := range []struct {
		token string
		want  catalog.Person
		why   string
	}{
		{anna, catalog.Person{Name: "anna", Viewer: true, NeedsGrant: true}, ""},
		{k.Secret, catalog.Person{Name: "cluster secret", Admin: true}, ""},
		{"weir_x", catalog.Person{}, "revoked, or is of another cluster"},
		{"", catalog.Person{}, "you are not logged in"},
	} {
		if got, err := c.Who(t.Context(), tt.token); !reflect.DeepEqual(got, tt.want) || (err == nil) != (tt.why == "") || err != nil && !strings.Contains(err.Error(), tt.why) {
			t.Errorf("%q: %v, %v", tt.token, got, err)
		}
	}
	for name, want := range map[string]bool{"anna": true, "bob": false} {
		if _, got, err := c.Known(t.Context(), anna, name); got != want || err != nil {
			t.Errorf("there is a token of %s: %v, %v", name, got, err)
		}
	}
	ben, err := k.Create("ben", token.Viewer, 0)
	if _, refused := c.Who(t.Context(), ben); err != nil || refused != nil || k.Revoke("ben") != nil {
		t.Fatal(err, refused)
	}
	now.skipped = 5 * time.Second
	if got, err := c.Who(t.Context(), ben); err == nil {
		t.Errorf("five seconds after the revocation: %v", got)
	}
	server.Close()
	now.skipped = time.Hour // the answer has expired
	if got, err := c.Who(t.Context(), anna); err != nil || got.Name != "anna" {
		t.Errorf("without a job manager: %v, %v", got, err)
	}
	_, err = c.Who(t.Context(), "weir_y")
	e, ok := errors.AsType[*api.Error](err)
	if !ok || e.Status != 0 && e.Code != api.Unavailable || !strings.Contains(err.Error(), "no job manager leads") {
		t.Errorf("a stranger without a job manager: %v", err)
	}
}
