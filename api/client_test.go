package api

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func serve(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

func clientOf(t *testing.T, addresses ...string) *Client {
	c, err := NewClient(Options{Addresses: addresses})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Proxies send no code. A code of a newer server is passed on.
func TestCodeOfAResponse(t *testing.T) {
	const old = `{"errors":["no"]}`
	for _, tt := range []struct {
		status int
		body   string
		want   Code
	}{
		{400, old, Refused},
		{401, old, Unauthenticated},
		{404, old, NotFound},
		{404, `{"errors":["no"],"code":"not_found"}`, NotFound},
		{500, old, Internal},
		{503, old, Unavailable},
		{429, `{"errors":["no"],"code":"new"}`, "new"},
		{503, "<html>", Unavailable},
		{404, "<html>", NotJobManager},
		{200, "<html>", NotJobManager},
	} {
		c := clientOf(t, serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tt.status)
			fmt.Fprint(w, tt.body)
		}))
		_, err := c.Job(t.Context(), "a")
		if e, ok := errors.AsType[*Error](err); !ok || e.Code != tt.want || e.Status != tt.status {
			t.Errorf("%d %s: %#v, want %s", tt.status, tt.body, err, tt.want)
		}
	}
}

// A request goes to the next job manager only if it cannot be carried out twice.
func TestFailover(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	for name, tt := range map[string]struct {
		first string
		post  Code // "": it reaches the second
	}{
		"is down":       {closed.URL, ""},
		"has no leader": {serve(t, func(w http.ResponseWriter, _ *http.Request) { Errorf(Unavailable, "no leader").Write(w) }), Unavailable},
		"hangs up":      {serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }), NoResponse},
	} {
		var posts atomic.Int32
		second := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "mine") {
				posts.Add(1)
			}
			fmt.Fprint(w, "{}")
		})
		c := clientOf(t, tt.first, second)
		if _, err := c.Jobs(t.Context()); err != nil || "http://"+c.Address() != second {
			t.Errorf("the first %s: a read ends at %s with %v", name, c.Address(), err)
		}
		_, err := clientOf(t, tt.first, second).RunJob(t.Context(), JobRequest{Pack: "mine"})
		if passed := tt.post == ""; passed != (err == nil) || passed != (posts.Load() == 1) || !passed && !errors.Is(err, tt.post) {
			t.Errorf("the first %s: the second gets %d submissions, and the caller %v", name, posts.Load(), err)
		}
	}
}
