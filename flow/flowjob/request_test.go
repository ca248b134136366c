package flowjob_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
)

func TestRequestStep(t *testing.T) {
	var keys sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, again := keys.Swap(r.Header.Get("Idempotency-Key"), true)
		w.Header().Set("Content-Type", "application/json")
		switch status, err := strconv.Atoi(r.URL.Path[1:]); {
		case err == nil:
			w.Header().Set("Location", "/200")
			w.WriteHeader(status)
			fmt.Fprint(w, `{"n":7}`)
		case r.URL.Path == "/token":
			fmt.Fprint(w, `{"access_token":"t"}`)
		case r.URL.Path == "/busy" && !again:
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			fmt.Fprintf(w, "%s %s %s%s|%s", r.Method, r.RequestURI, r.Header.Get("Authorization"), r.Header.Get("X-A"), body)
		}
	}))
	defer server.Close()
	for _, tt := range []struct{ options, errors, test, fails string }{
		{`url: "URL/a/{v}?q={v}", text: t`, "drop", `given: [{v: "x/y&z"}, {v: ".."}, {v: null}], expect: [{v: "x/y&z", t: "GET /a/x%2Fy%26z?q=x%2Fy%26z |"}], refused: [another path, "null"]`, ""},
		{`url: "URL/{v}", add: {n: long}`, "drop", `given: [{v: 200}, {v: 404}, {v: 422}], expect: [{v: 200, n: 7}], refused: [nothing is found, "422"]`, ""},
		{`url: "URL/{v}", add: {n: long}, text: t, status: s, retries: 0`, "drop", `given: [{v: 201}, {v: 500}], expect: [{v: 201, n: 7, t: '{"n":7}', s: 201}, {v: 500, n: null, t: '{"n":7}', s: 500}]`, ""},
		{`url: URL/busy, body: "*", text: t, oauth2: {token_url: URL/token, client_id: a, client_secret: b}`, "drop", `given: [{v: 1}], expect: [{v: 1, t: 'POST /busy Bearer t|{"v":1}'}]`, ""},
		{`url: URL/a, method: PUT, body: v, header_columns: {X-A: v}, text: t`, "drop", `given: [{v: a}, {v: "a\nb"}], expect: [{v: a, t: "PUT /a a|a"}], refused: [control character]`, ""},
		{`url: URL/a, user: u, password: p, headers: {X-A: "!"}, text: t`, "drop", `given: [{v: 1}], expect: [{v: 1, t: "GET /a Basic dTpw!|"}]`, ""},
		{`url: "URL/{v}", method: DELETE`, "{retry: {times: 2, within: 10ms}, then: drop}", `given: [{v: 204}, {v: 503}], expect: [{v: 204}], refused: [tried 3 times]`, ""},
		{`url: URL/a, text: t, max_bytes: 2`, "drop", `given: [{v: 1}], refused: [max_bytes]`, ""},
		{`url: URL/503, retries: 0`, "drop", `given: [{v: 1}], expect: []`, "503"},
		{`url: URL/401`, "drop", `given: [{v: 1}], expect: []`, "check bearer"},
		{`url: URL/302, body: v`, "drop", `given: [{v: 1}], expect: []`, "target of the redirect"},
		{`url: "URL{v}"`, "drop", `given: [], expect: []`, "only in the path"},
		{`url: URL/a, text: t, status: t`, "drop", `given: [], expect: []`, "f.yaml:3:"},
	} {
		text := fmt.Sprintf("flow: f\nsource: {kafka: a}\nsteps: [{name: r, request: {%s}}]\nsink: {kafka: b}\nerrors: %s\ntests: [{%s}]", tt.options, tt.errors, tt.test)
		var results []flowtest.Result
		f, err := flow.Parse("f.yaml", []byte(strings.ReplaceAll(text, "URL", server.URL)))
		if err == nil {
			results, err = flowtest.Run(f)
		}
		says := fmt.Sprint(err)
		if err == nil {
			says = results[0].Says
		}
		if (says == "") != (tt.fails == "") || !strings.Contains(says, tt.fails) {
			t.Errorf("%s: got %q, want %q", tt.options, says, tt.fails)
		}
	}
}

// A record that is read again gets the same keys, and no two requests of one run share a key.
func TestIdempotencyKeySurvivesARestart(t *testing.T) {
	keys := make(chan string, 8)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		keys <- r.Header.Get("Idempotency-Key")
	}))
	defer server.Close()
	text := fmt.Sprintf(`flow: f
source: {kafka: a}
steps: [{each: "$.v[*]"}, {select: [v]}, {name: r, request: {url: %q, body: v}}]
sink: {kafka: b}
tests: [{given: [{v: [{v: 1}, {v: 1}, {v: 2}]}, {v: [{v: 1}]}], expect: [{v: 1}, {v: 1}, {v: 2}, {v: 1}]}]`, server.URL)
	seen := map[string]int{}
	for range 2 {
		f, err := flow.Parse("f.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if results, err := flowtest.Run(f); err != nil || results[0].Says != "" {
			t.Fatal(results, err)
		}
		for len(keys) > 0 {
			seen[<-keys]++
		}
	}
	if len(seen) != 4 {
		t.Errorf("two runs of four requests have sent the keys %v, want four", seen)
	}
}
