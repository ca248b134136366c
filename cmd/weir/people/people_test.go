package people

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/jobmanager/rest"
)

// log applies entries at once, as a single voter does.
type log struct{ book *token.Book }

func (l log) Append(entry []byte) (any, error) {
	return l.book.Apply(entry[len(cluster.Entry(token.Machine, nil)):]), nil
}

// A job manager says who a token is of. What it said counts while none answers, and no longer.
func TestWho(t *testing.T) {
	k := &token.Keeper{Book: new(token.Book), Secret: "the secret of the cluster"}
	k.Log = log{k.Book}
	anna, err := k.Create("anna", token.Viewer, 0)
	if err != nil {
		t.Fatal(err)
	}
	mux := rest.NewMux(k, nil)
	rest.Serve(mux, nil, nil, nil)
	api := httptest.NewServer(mux)
	electing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		rest.Refuse(w, http.StatusServiceUnavailable, errors.New("no job manager leads"))
	}))
	defer electing.Close()
	c := &Cluster{jobManagers: electing.URL + ", " + api.URL}
	for _, tt := range []struct {
		token string
		want  catalog.Person
		why   string
	}{
		{anna, catalog.Person{Name: "anna", Viewer: true}, ""},
		{k.Secret, catalog.Person{Name: "cluster secret", Admin: true}, ""},
		{"weir_x", catalog.Person{}, "revoked, or is of another cluster"},
		{"", catalog.Person{}, "this cluster asks who you are"},
	} {
		if got, err := c.Who(t.Context(), tt.token); got != tt.want || (err == nil) != (tt.why == "") || err != nil && !strings.Contains(err.Error(), tt.why) {
			t.Errorf("%q: %v, %v", tt.token, got, err)
		}
	}
	for name, want := range map[string]bool{"anna": true, "bob": false} {
		if got, err := c.Known(t.Context(), anna, name); got != want || err != nil {
			t.Errorf("there is a token of %s: %v, %v", name, got, err)
		}
	}
	api.Close()
	c.jobManagers = electing.URL
	c.known[anna] = known{c.known[anna].who, -2 * counts}
	if got, err := c.Who(t.Context(), anna); err != nil || got.Name != "anna" {
		t.Errorf("without a job manager: %v, %v", got, err)
	}
	if _, err := c.Who(t.Context(), "weir_y"); !errors.As(err, new(*silentError)) || !strings.Contains(err.Error(), "no job manager leads") {
		t.Errorf("a stranger without a job manager: %v", err)
	}
}
