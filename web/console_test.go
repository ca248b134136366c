package web

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/node"
)

// The page needs no token, has a new nonce each time, and names only files that the program has.
func TestConsoleFiles(t *testing.T) {
	t.Parallel()
	_, _, h := guarded(t, node.Options{})
	page := ask(h, "GET", "/", "")
	policy := page.Header().Get("Content-Security-Policy")
	nonce := regexp.MustCompile(`'nonce-(\w{26})'`).FindStringSubmatch(policy)
	if nonce == nil || !strings.Contains(page.Body.String(), nonce[1]) || strings.Contains(policy, "unsafe") || policy == ask(h, "GET", "/", "").Header().Get("Content-Security-Policy") {
		t.Errorf("the policy %q does not fit the page %s", policy, page.Body)
	}
	files := regexp.MustCompile(`(?:src|href)="\.?([^"]*)"`).FindAllStringSubmatch(page.Body.String(), -1)
	if len(files) < 3 {
		t.Fatalf("the page names %d files, want at least a script, a style sheet and an icon", len(files))
	}
	for _, file := range files {
		if got := ask(h, "GET", file[1], ""); got.Code != http.StatusOK || got.Header().Get("Content-Type") == "" {
			t.Errorf("%s: %d %v", file[1], got.Code, got.Header())
		}
	}
	for _, path := range []string{"/assets/none.js", "/assets/..%2Findex.html"} {
		if got := ask(h, "GET", path, ""); got.Code != http.StatusNotFound {
			t.Errorf("%s: %d, want 404", path, got.Code)
		}
	}
}

func TestSessionCookie(t *testing.T) {
	t.Parallel()
	_, keeper, h := guarded(t, node.Options{})
	send := func(method, url string, headers ...string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, url, nil)
		for i := 0; i < len(headers); i += 2 {
			r.Header.Set(headers[i], headers[i+1])
		}
		h.ServeHTTP(w, r)
		return w
	}
	login := send("POST", "http://weir:8081/session", "Authorization", "Bearer "+keeper.Secret, "Origin", "https://weir:8081")
	c, err := http.ParseSetCookie(login.Header().Get("Set-Cookie"))
	noError(t, err)
	if !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteStrictMode {
		t.Errorf("the cookie is %v", c)
	}
	for _, tt := range []struct {
		name, method, url, site string
		want                    int
	}{
		{"the console reads", "GET", "http://weir:8081/tokens", "same-origin", http.StatusOK},
		{"a page at another port changes something", "DELETE", "http://weir:8081/session", "same-site", http.StatusForbidden},
		{"a cluster at another port has its own cookie", "GET", "http://weir:8082/tokens", "same-origin", http.StatusUnauthorized},
		{"the console changes something", "DELETE", "http://weir:8081/session", "same-origin", http.StatusOK},
		{"a copy of the cookie after the logout", "GET", "http://weir:8081/tokens", "same-origin", http.StatusUnauthorized},
	} {
		if got := send(tt.method, tt.url, "Cookie", c.Name+"="+c.Value, "Sec-Fetch-Site", tt.site); got.Code != tt.want {
			t.Errorf("%s: %d %s, want %d", tt.name, got.Code, got.Body, tt.want)
		}
	}
}
