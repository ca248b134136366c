package web

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	testcluster "github.com/weirstream/weir/test/rig/cluster"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// guarded starts a cluster of one process that asks for a token.
func guarded(t *testing.T, o node.Options) (*node.Cluster, *token.Keeper, http.Handler) {
	t.Helper()
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	c := testcluster.Start(t, o).Cluster
	secret := filepath.Join(o.Dir, "secret")
	noError(t, os.WriteFile(secret, []byte("the secret of this cluster"), 0o600))
	keys, err := cluster.LoadKeys(cluster.KeyFiles{Secret: secret})
	noError(t, err)
	return c, c.Tokens(keys.Secret()), New(c, Options{Keys: keys, Uploads: filepath.Join(o.Dir, "packs")})
}

func ask(h http.Handler, method, path, token string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, nil)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// Each operation serves the roles that it declares, and nobody without a valid token.
func TestRoles(t *testing.T) {
	t.Parallel()
	c, keeper, h := guarded(t, node.Options{})
	said := map[string]string{"no token": "", "the cluster's secret": keeper.Secret}
	has := map[string]token.Role{"no token": token.Anyone, "the cluster's secret": token.Admin}
	give := func(name string, role token.Role, last time.Duration) {
		secret, err := keeper.Create(name, role, last)
		noError(t, err)
		said[name], has[name] = secret, role
	}
	for _, role := range []token.Role{token.Viewer, token.Analyst, token.Operator, token.Submitter, token.Admin} {
		give(string(role), role, 0)
	}
	give("revoked", token.Admin, 0)
	give("expired", token.Admin, 1)
	noError(t, keeper.Revoke("revoked"))

	// The paths below name the database 7, which an analyst may see only with a grant.
	lake, err := c.Lake()
	noError(t, err)
	names, err := catalog.Open(t.Context(), lake, clock.Wall())
	noError(t, err)
	public := catalog.Change{On: catalog.OnDatabase("7"), Rights: []catalog.Right{catalog.Select}, Grantees: []string{catalog.Public}}
	noError(t, names.Grant(t.Context(), catalog.Person{Admin: true}, public))

	open := map[string]bool{"/{$}": true, "/assets/{file}": true, "/openapi.json": true, "/healthz": true, "/readyz": true,
		"/sign-on": true, "/sign-on/finish": true}
	forAnalysts := map[string]bool{"RunSQL": true, "TableRows": true, "Lookup": true}
	wildcards := regexp.MustCompile(`\{\w+\}`)
	for _, op := range new(server).operations() {
		method, path := op.methodAndPath()
		if (op.role == token.Anyone) != open[path] || method != "GET" && path != "/session" && !strings.HasPrefix(path, "/sign-on") && !op.role.Allows(token.Analyst) ||
			(op.role == token.Analyst) != forAnalysts[op.name] {
			t.Errorf("%s is open to the role %q", op.route, op.role)
		}
		if (op.viewer != nil) != (op.role == token.Viewer || op.role == token.Analyst) {
			t.Errorf("%s has the role %q, and a view for viewers: %v", op.route, op.role, op.viewer != nil)
		}
		path = strings.TrimSuffix(wildcards.ReplaceAllString(path, "7"), "{$}")
		for name, secret := range said {
			want := 0
			switch {
			case op.role == token.Anyone:
			case name == "no token" || name == "revoked" || name == "expired":
				want = http.StatusUnauthorized
			case !has[name].Allows(op.role):
				want = http.StatusForbidden
			}
			got := ask(h, method, path, secret)
			if v1 := ask(h, method, "/v1"+path, secret); v1.Code != got.Code {
				t.Errorf("%s with %s: %d below /v1, want %d", op.route, name, v1.Code, got.Code)
			}
			refused := got.Code == http.StatusUnauthorized || got.Code == http.StatusForbidden
			if refused != (want != 0) || refused && (got.Code != want || !strings.Contains(got.Body.String(), "this needs the role "+string(op.role)+":")) {
				t.Errorf("%s with %s: %d %s, want %d", op.route, name, got.Code, got.Body, want)
			}
			checkResponse(t, &op, got)
		}
	}
}

// A body beyond its route's limit is refused, whether or not its length is said first.
func TestBodyLimits(t *testing.T) {
	t.Parallel()
	_, keeper, h := guarded(t, node.Options{})
	body := `"` + strings.Repeat("x", 8<<20) + `"`
	for _, tt := range []struct {
		path   string
		length int64 // as said; -1: it is not
		code   int
		want   string
	}{
		{"/jobs", -1, 413, "limit of 8 MiB"},
		{"/tokens", -1, 413, "limit of 8 MiB"},
		{"/jobs/none/checkpoints", 8<<20 + 1, 413, "limit of 8 MiB"},
		{"/dags", -1, 400, "cannot be read"},
		{"/dags", 64<<20 + 1, 413, "limit of 64 MiB"},
		{"/packs", -1, 200, "pack"},
		{"/packs", 1<<30 + 1, 413, "limit of 1024 MiB"},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", tt.path, strings.NewReader(body))
		r.ContentLength = tt.length
		r.SetBasicAuth("", keeper.Secret)
		if h.ServeHTTP(w, r); w.Code != tt.code || !strings.Contains(w.Body.String(), tt.want) {
			t.Errorf("%s with length %d: %d %.200s, want %d %s", tt.path, tt.length, w.Code, w.Body, tt.code, tt.want)
		}
	}
}

// A request that only waits ends with its session, or when its caller's role changes.
func TestOpenRequestsEnd(t *testing.T) {
	t.Parallel()
	_, keeper, _ := guarded(t, node.Options{})
	said, err := keeper.Create("anna", token.Operator, 0)
	noError(t, err)
	for _, tt := range []struct {
		want     string
		withdraw func(session string) error
	}{
		{"logged out", keeper.LogOut},
		{"have changed", func(string) error { return errorOf(keeper.Rotate("anna", token.Viewer, 0, time.Hour)) }},
	} {
		session, err := keeper.Session(said)
		noError(t, err)
		wait := plain(func(r *http.Request) (empty, error) {
			noError(t, tt.withdraw(session))
			testenv.Eventually(t, "the request to end", func() bool { return r.Context().Err() != nil })
			return empty{}, r.Context().Err()
		})
		got := ask(newRouter(keeper, nil, []operation{{route: "GET /x", role: token.Operator, handler: wait}}), "GET", "/x", session)
		if got.Code != http.StatusUnauthorized || !strings.Contains(got.Body.String(), tt.want) {
			t.Errorf("%s: %d %s", tt.want, got.Code, got.Body)
		}
	}
}
