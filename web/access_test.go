package web

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
)

// A browser changes nothing for the pages of others, and tells them nothing by another name for this
// machine. Programs and the cluster's own page are served.
func TestStrayRequests(t *testing.T) {
	nothing := text(func(http.ResponseWriter, *http.Request) {})
	mux := newRouter(&token.Keeper{Book: new(token.Book)}, nil, []operation{{route: "GET /x", role: token.Submitter, handler: nothing}, {route: "POST /x", role: token.Submitter, handler: nothing}})
	for _, tt := range []struct {
		method, host, site, origin string
		want                       int
	}{
		{"POST", "127.0.0.1:8081", "", "", 200},
		{"POST", "jm.example.com:8081", "", "", 200}, // a program, behind a proxy
		{"POST", "127.0.0.1:8081", "same-origin", "http://127.0.0.1:8081", 200},
		{"POST", "127.0.0.1:8081", "cross-site", "https://shop.example", 403},
		{"POST", "127.0.0.1:8081", "", "https://shop.example", 403}, // an old browser
		{"GET", "localhost:8081", "none", "", 200},
		{"GET", "[::1]:8081", "same-origin", "", 200},
		{"GET", "shop.example:8081", "same-origin", "", 403},
	} {
		r := httptest.NewRequest(tt.method, "http://"+tt.host+"/x", nil)
		for k, v := range map[string]string{"Sec-Fetch-Site": tt.site, "Origin": tt.origin} {
			if v != "" {
				r.Header.Set(k, v)
			}
		}
		w := httptest.NewRecorder()
		if mux.ServeHTTP(w, r); w.Code != tt.want {
			t.Errorf("%+v: %d %s", tt, w.Code, w.Body)
		}
	}
}

// The log hears of who has no valid token, once a minute and without what he said. The audit log does not.
func TestStrangersAreCounted(t *testing.T) {
	var log, changes bytes.Buffer
	audit := &Audit{log: slog.New(slog.NewTextHandler(&log, nil)), to: &changes}
	never := text(func(http.ResponseWriter, *http.Request) { t.Error("a stranger was served") })
	mux := newRouter(&token.Keeper{Book: new(token.Book), Secret: "of the cluster"}, audit, []operation{{route: "POST /x/{id}", role: token.Submitter, handler: never}})
	r := httptest.NewRequest("POST", "/x/canary", nil)
	r.Header.Set("Authorization", "Bearer canary")
	synctest.Test(t, func(t *testing.T) {
		for range 6 {
			mux.ServeHTTP(httptest.NewRecorder(), r)
		}
		if err := clock.Sleep(t.Context(), clock.Wall(), 3*strangersEvery); err != nil {
			t.Error(err)
		}
	})
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], "count=1 last_from="+r.RemoteAddr) || !strings.Contains(lines[1], "count=5") || strings.Contains(log.String(), "canary") || changes.Len() > 0 {
		t.Errorf("the log has\n%s\nand the audit log %q", &log, &changes)
	}
}

// Without authentication, a DNS name works for programs and not for browsers, whichever headers a page changes.
func TestDNSRebinding(t *testing.T) {
	get := []operation{{route: "GET /x", role: token.Admin, handler: text(func(http.ResponseWriter, *http.Request) {})}}
	for headers, underName := range map[string]int{
		"User-Agent=Mozilla/5.0 Firefox/140.0":                      403,
		"User-Agent=curl/8,Accept-Language=*":                       403,
		"User-Agent=curl/8,Accept-Language=":                        403,
		"Referer=http://weir.example/":                              403,
		"Origin=http://weir.example":                                403,
		"User-Agent=curl/8":                                         200,
		"User-Agent=node,Accept-Language=*,Sec-Fetch-Mode=cors":     200,
		"User-Agent=Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4.1": 200,
	} {
		for _, tt := range []struct {
			host, secret string
			want         int
		}{{"weir.example", "", underName}, {"LocalHost:1", "", 200}, {"weir.example", "of the cluster", 200}} {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://"+tt.host+"/x", nil)
			r.SetBasicAuth("", tt.secret)
			for pair := range strings.SplitSeq(headers, ",") {
				name, value, _ := strings.Cut(pair, "=")
				r.Header.Set(name, value)
			}
			newRouter(&token.Keeper{Book: new(token.Book), Secret: tt.secret}, nil, get).ServeHTTP(w, r)
			if w.Code != tt.want {
				t.Errorf("%s, %+v: %d %s", headers, tt, w.Code, w.Body)
			}
		}
	}
}
