package sso

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"

	"github.com/weirstream/weir/cluster/token"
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
		{"an address of which nothing is said", key, claims{"email_verified": nil}, "--oidc-trust-email"},
		{"groups of another type", key, claims{"groups": []int{1}}, "--oidc-groups-claim"},
		{"too many groups", key, claims{"groups": nil, "_claim_names": claims{"groups": "s"},
			"_claim_sources": claims{"s": claims{"endpoint": server.URL}}}, "only a reference"},
	} {
		all := claims{"iss": server.URL, "aud": "weir", "sub": "1", "exp": int64(1 << 33), "nonce": nonceOf("verifier"),
			"email": "Anna@example.com", "email_verified": true, "groups": []string{"staff", "cn=ops,dc=x"}}
		maps.Copy(all, tt.change)
		text, err := json.Marshal(all)
		if err != nil {
			t.Fatal(err)
		}
		who, err := p.Identify(t.Context(), oidctest.SignIDToken(tt.key, "k", oidc.EdDSA, string(text)), "verifier", nil)
		got := fmt.Sprintf("%s is %q", who.Name, who.Role)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// An address must be verified. A provider that does not say so logs new people in only if it is declared trusted.
func TestVerificationInUserInfo(t *testing.T) {
	key := ed25519.NewKeyFromSeed([]byte(strings.Repeat("a", ed25519.SeedSize)))
	var mux http.ServeMux
	server := httptest.NewServer(&mux)
	defer server.Close()
	mux.Handle("/", &oidctest.Server{PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "k", Algorithm: oidc.EdDSA}}})
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"issuer": "%[1]s", "authorization_endpoint": "%[1]s/auth", "token_endpoint": "%[1]s/token",
			"jwks_uri": "%[1]s/keys", "userinfo_endpoint": "%[1]s/me", "id_token_signing_alg_values_supported": ["EdDSA"]}`,
			server.URL)
	})
	// The code has the ID token, and as the access token the status and the claims that UserInfo returns.
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		id, info, _ := strings.Cut(r.FormValue("code"), " ")
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": %q, "id_token": %q}`, info, id)
	})
	mux.HandleFunc("/me", func(w http.ResponseWriter, r *http.Request) {
		info := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		status, _ := strconv.Atoi(info[:3])
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"sub": "1"%s}`, info[3:])
	})
	p, err := New(testConfig(server.URL))
	if err != nil {
		t.Fatal(err)
	}
	const inToken, denied = `,"email":"anna@example.com"`, `200,"email_verified":false`
	holder := map[string]string{"anna@example.com": token.UserID(server.URL, "1")}
	for _, tt := range []struct {
		name, claims, info string
		known              map[string]string
		want               string // in the error
	}{
		{"nobody says", inToken, "200", nil, "--oidc-trust-email"},
		{"trusted: nobody says", inToken, "200", nil, ""},
		{"trusted: unverified", inToken, denied, nil, "not verified"},
		{"verified", inToken, `200,"email_verified":true`, nil, ""},
		{"unverified", inToken, denied, nil, "not verified"},
		{"unverified as a string", inToken, `200,"email_verified":"false"`, nil, "not verified"},
		{"the address comes from UserInfo", `,"email_verified":true`, denied + inToken, nil, "not verified"},
		{"the user has the name already", inToken, denied, holder, ""},
		{"another user has the name", inToken, denied, map[string]string{"anna@example.com": "user:2"}, "not verified"},
		{"UserInfo is not for this client", inToken, "401", nil, "--oidc-trust-email"},
		{"trusted: UserInfo is not for this client", inToken, "401", nil, ""},
		{"UserInfo is down", inToken, "503", nil, "does not say"},
	} {
		p.config.TrustEmail = strings.HasPrefix(tt.name, "trusted")
		id := fmt.Sprintf(`{"iss":%q,"aud":"weir","sub":"1","exp":8589934592,"nonce":%q,"groups":"staff"%s}`,
			server.URL, nonceOf("v"), tt.claims)
		who, err := p.Identify(t.Context(), oidctest.SignIDToken(key, "k", oidc.EdDSA, id)+" "+tt.info, "v", tt.known)
		if tt.want == "" && who.Name != "anna@example.com" || tt.want != "" && !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s: got %+v, %v, want %q", tt.name, who, err, tt.want)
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
