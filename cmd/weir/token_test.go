package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/web"
)

// apiOf returns the API of a cluster in this process.
func apiOf(c *node.Cluster, keys *cluster.Keys, uploads string, audit *web.Audit) http.Handler {
	return web.New(c, web.Options{Keys: keys, Uploads: uploads, Audit: audit, Version: process.Version()})
}

// guarded starts a cluster of one process that asks for a token, and returns its
// keeper, its API and the file with its secret.
func guarded(t *testing.T, audit *web.Audit) (keeper *token.Keeper, api http.Handler, secretFile string) {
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
	return c.Tokens(keys.Secret()), apiOf(c, keys, filepath.Join(dir, "packs"), audit), secret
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
