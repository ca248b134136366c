package sso

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
)

func testConfig(issuer string) Config {
	return Config{Issuer: issuer, ClientID: "weir", ConsoleURL: "http://127.0.0.1:8081/", NameClaim: "email",
		GroupsClaim: "groups", Roles: []string{"operator=cn=ops,dc=x", "viewer=staff"}}
}

// Only a valid ID token for this client and this login identifies a user. The mock returns the code as its ID token.
// The console's tests use a real provider.
func TestIdentify(t *testing.T) {
	key := ed25519.NewKeyFromSeed([]byte(strings.Repeat("a", ed25519.SeedSize)))
	otherKey := ed25519.NewKeyFromSeed([]byte(strings.Repeat("b", ed25519.SeedSize)))
	mock := &oidctest.Server{Algorithms: []string{oidc.EdDSA},
		PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "k", Algorithm: oidc.EdDSA}}}
	var mux http.ServeMux
	mux.Handle("/", mock)
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": "a", "id_token": %q}`, r.FormValue("code"))
	})
	server := httptest.NewServer(&mux)
	defer server.Close()
	mock.SetIssuer(server.URL)
	p, err := New(testConfig(server.URL))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name   string
		key    ed25519.PrivateKey
		change claims
		want   string
	}{
		{"the highest role counts", key, nil, `anna@example.com is "operator"`},
		{"one group as a string", key, claims{"groups": "staff"}, `is "viewer"`},
		{"no group with a role", key, claims{"groups": []string{"Staff"}}, `is ""`},
		{"expired", key, claims{"exp": 1}, "expired"},
		{"another audience", key, claims{"aud": "wiki"}, "expected audience"},
		{"another authorized party", key, claims{"aud": []string{"weir", "wiki"}, "azp": "wiki"}, `client "wiki"`},
		{"another issuer", key, claims{"iss": server.URL + "/other"}, "different provider"},
		{"another key", otherKey, nil, "signature"},
		{"another login", key, claims{"nonce": nonceOf("other")}, "another login"},
		{"no subject", key, claims{"sub": ""}, "no subject"},
		{"no name", key, claims{"email": nil}, "--oidc-name-claim"},
		{"an unverified address", key, claims{"email_verified": false}, "not verified"},
		{"groups of another type", key, claims{"groups": []int{1}}, "--oidc-groups-claim"},
		{"too many groups", key, claims{"groups": nil, "_claim_names": claims{"groups": "s"},
			"_claim_sources": claims{"s": claims{"endpoint": server.URL}}}, "only a reference"},
	} {
		all := claims{"iss": server.URL, "aud": "weir", "sub": "1", "exp": int64(1 << 33), "nonce": nonceOf("verifier"),
			"email": "Anna@example.com", "groups": []string{"staff", "cn=ops,dc=x"}}
		maps.Copy(all, tt.change)
		text, err := json.Marshal(all)
		if err != nil {
			t.Fatal(err)
		}
		who, err := p.Identify(t.Context(), oidctest.SignIDToken(tt.key, "k", oidc.EdDSA, string(text)), "verifier")
		got := fmt.Sprintf("%s is %q", who.Name, who.Role)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// New sends no request, so these addresses are only text.
func TestBadConfig(t *testing.T) {
	for flag, change := range map[string]func(*Config){
		"--oidc-issuer":             func(c *Config) { c.Issuer = "http://login.invalid" },
		"--oidc-console-url":        func(c *Config) { c.ConsoleURL += "#jobs" },
		"--oidc-client-id":          func(c *Config) { c.ClientID = "" },
		"--oidc-client-secret-file": func(c *Config) { c.ClientSecretFile = t.TempDir() },
		"--oidc-role":               func(c *Config) { c.Roles = []string{"staff=viewer"} },
	} {
		c := testConfig("https://login.invalid")
		change(&c)
		if _, err := New(c); err == nil || !strings.HasPrefix(err.Error(), flag) {
			t.Errorf("%s: %v", flag, err)
		}
	}
}
