package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/jobmanager/rest"
	"github.com/weirstream/weir/node"
)

// guarded starts a cluster of one process that asks for a token, and returns its
// keeper, its API and the file with its secret.
func guarded(t *testing.T, audit *rest.Audit) (keeper *token.Keeper, api *rest.Mux, secretFile string) {
	t.Helper()
	dir := t.TempDir()
	c, err := node.Start(t.Context(), node.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	secret := filepath.Join(dir, "secret")
	if err := os.WriteFile(secret, []byte("the secret of this cluster"), 0o600); err != nil {
		t.Fatal(err)
	}
	keys, err := cluster.LoadKeys(cluster.KeyFiles{Secret: secret})
	if err != nil {
		t.Fatal(err)
	}
	return c.Tokens(keys.Secret()), apiOf(c, nil, keys, filepath.Join(dir, "packs"), &kept{audit: audit}, false), secret
}

// Each route answers each role as the OpenAPI file says, and nobody without a token that
// counts. A route that one of the two lacks is told.
func TestRoles(t *testing.T) {
	keeper, api, _ := guarded(t, nil)
	said := map[string]string{"no token": "", "the cluster's secret": keeper.Secret}
	has := map[string]token.Role{"no token": token.Anyone, "the cluster's secret": token.Admin}
	give := func(name string, role token.Role, last time.Duration) {
		secret, err := keeper.Create(name, role, last)
		if err != nil {
			t.Fatal(err)
		}
		said[name], has[name] = secret, role
	}
	all := []token.Role{token.Viewer, token.Operator, token.Submitter, token.Admin}
	for _, role := range all {
		give(string(role), role, 0)
	}
	give("revoked", token.Admin, 0)
	give("expired", token.Admin, 1)
	if err := keeper.Revoke("revoked"); err != nil {
		t.Fatal(err)
	}

	var doc struct {
		Paths map[string]map[string]json.RawMessage
	}
	answer := ask(api, "GET", "/openapi.json", "")
	if err := json.Unmarshal(answer.Body.Bytes(), &doc); err != nil {
		t.Fatal(err)
	}
	routes := map[string]token.Role{"GET /{$}": token.Anyone, "GET /openapi.json": token.Anyone}
	for path, operations := range doc.Paths {
		for method, raw := range operations {
			var o struct {
				Role token.Role `json:"x-role"`
			}
			if method == "parameters" {
				continue
			}
			if err := json.Unmarshal(raw, &o); err != nil || !slices.Contains(all, o.Role) && path != "/healthz" && path != "/readyz" {
				t.Errorf("%s %s: x-role is %q, %v; want one of %v", method, path, o.Role, err, all)
			}
			routes[strings.ToUpper(method)+" "+path] = o.Role
		}
	}
	for _, pattern := range api.Routes() {
		if _, ok := routes[pattern]; !ok {
			t.Errorf("%s is not in openapi.json", pattern)
		}
	}
	for pattern, needs := range routes {
		method, path, _ := strings.Cut(pattern, " ")
		if !slices.Contains(api.Routes(), pattern) || method != "GET" && !needs.Allows(token.Operator) {
			t.Errorf("%s is in openapi.json for %s: nothing answers, or a viewer could change something", pattern, needs)
		}
		path = strings.NewReplacer("{$}", "", "{id}", "none", "{pipeline}", "none", "{epoch}", "1", "{request}", "none", "{name}", "none", "{dag}", "none", "{run}", "none", "{task}", "none", "{pool}", "none").Replace(path)
		for name, secret := range said {
			want := 0
			switch {
			case needs == token.Anyone:
			case name == "no token" || name == "revoked" || name == "expired":
				want = http.StatusUnauthorized
			case !has[name].Allows(needs):
				want = http.StatusForbidden
			}
			got := ask(api, method, path, secret)
			if v1 := ask(api, method, "/v1"+path, secret); v1.Code != got.Code {
				t.Errorf("%s with %s: %d below /v1, want %d", pattern, name, v1.Code, got.Code)
			}
			refused := got.Code == http.StatusUnauthorized || got.Code == http.StatusForbidden
			if refused != (want != 0) || refused && (got.Code != want || !strings.Contains(got.Body.String(), "this needs the role "+string(needs)+":")) {
				t.Errorf("%s with %s: %d %s, want %d", pattern, name, got.Code, got.Body, want)
			}
		}
	}
}

func ask(api http.Handler, method, path, token string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, nil)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	api.ServeHTTP(w, r)
	return w
}

// A token is made, used and revoked by command. The browser is asked for one where a person
// went to an address, and not where the page asks by itself.
func TestTokenCommand(t *testing.T) {
	_, api, secret := guarded(t, nil)
	s := httptest.NewServer(api)
	defer s.Close()
	t.Setenv("WEIR_JOB_MANAGER", s.URL)
	run := func(want string, args ...string) string {
		t.Helper()
		out, _, err := weir(t, args...)
		if err != nil {
			out = err.Error()
		}
		if !strings.Contains(out, want) {
			t.Errorf("weir %v: %s, want %q", args, out, want)
		}
		return strings.TrimSpace(out)
	}
	anna := run("weir_", "token", "create", "--role", "viewer", "--name", "anna", "--for", "90d", "--secret-file", secret)
	run("anna  viewer", "token", "list", "--secret-file", secret)
	run("JOB", "list", "--token", anna)
	t.Setenv("WEIR_TOKEN", anna)
	run("JOB", "list")
	run("anna has the role viewer, and this needs the role operator", "cancel", "x")
	run("asks who you are", "list", "--token", "")
	run("want viewer|operator|submitter|admin", "token", "create", "--role", "boss", "--name", "ben")
	run("revoked", "token", "revoke", "anna", "--secret-file", secret)
	run("was revoked", "list")
	run("this needs the role operator", "cancel", "x")
	run("this needs the role admin", "token", "list")

	for mode, want := range map[string]string{"": "Basic", "navigate": "Basic", "cors": "Bearer"} {
		r := httptest.NewRequest("GET", "/jobs", nil)
		r.Header.Set("Sec-Fetch-Mode", mode)
		w := httptest.NewRecorder()
		api.ServeHTTP(w, r)
		if got := w.Header().Get("WWW-Authenticate"); w.Code != http.StatusUnauthorized || !strings.HasPrefix(got, want) {
			t.Errorf("mode %q: %d, %q, want %s", mode, w.Code, got, want)
		}
	}
}
