package webclient

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
)

// A chain is a transport that redirects through its URLs and records the last request. It opens no connection.
type chain struct {
	status int
	next   []string
	last   *http.Request
}

func (c *chain) RoundTrip(r *http.Request) (*http.Response, error) {
	c.last = r
	res := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(""))}
	if len(c.next) > 0 {
		res.StatusCode = c.status
		res.Header.Set("Location", c.next[0])
		c.next = c.next[1:]
	}
	return res, nil
}

// Credentials in headers, queries and bodies reach only the origin that they were meant for.
func TestCheckRedirect(t *testing.T) {
	for urls, trusted := range map[string]bool{
		"https://api.test/a /b":                                      true,
		"https://api.test/a https://api.test:443/b":                  true,
		"http://api.test/a https://api.test/b":                       true,
		"https://api.test/a http://api.test/b":                       false,
		"https://api.test:8443/a http://api.test:8443/b":             false,
		"https://api.test/a https://api.test:8443/b":                 false,
		"https://api.test/a https://files.api.test/b":                false,
		"https://api.test/a https://other.test/b https://api.test/c": false,
		"http://api.test/a https://api.test/b http://api.test/c":     false,
	} {
		for _, body := range []string{"", "client_secret=s"} {
			all := strings.Fields(urls)
			c := &chain{status: http.StatusTemporaryRedirect, next: all[1:]}
			req, err := http.NewRequest(http.MethodPost, all[0]+"?key=k", strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			req.Header = http.Header{"Authorization": {"Bearer t"}, "X-Api-Key": {"k"}, "Accept": {"text/csv"}}
			client := New()
			client.Transport = c
			res, err := client.Do(req)
			if refuse := body != "" && !trusted; errors.Is(err, ErrRedirect) != refuse || err != nil && !refuse {
				t.Fatalf("%s with body %q: error %v", urls, body, err)
			}
			if err != nil {
				continue
			}
			res.Body.Close()
			h := c.last.Header
			if h.Get("Accept") == "" || trusted && (h.Get("Authorization") == "" || h.Get("X-Api-Key") == "") || !trusted && len(h) != 1 {
				t.Errorf("%s: the last server got %v", urls, h)
			}
		}
	}
}

func TestWithParameter(t *testing.T) {
	for query, want := range map[string]string{
		"":                    "page=a%26b",
		"z=1;2&page=0&a":      "z=1;2&page=a%26b&a",
		"page=1&page=2":       "page=a%26b",
		"off=5%&q=K%C3%B6 ln": "off=5%25&q=K%C3%B6+ln&page=a%26b",
		"f[x]=é":              "f%5Bx%5D=%C3%A9&page=a%26b",
	} {
		got := WithParameter("https://api.test/?"+query, "page", "a&b")
		if got != "https://api.test/?"+want || Parameter(got, "page") != "a&b" {
			t.Errorf("%q becomes %q, want the query %q", query, got, want)
		}
	}
}

func TestRedirectLimit(t *testing.T) {
	for n, want := range map[int]error{maxRedirects: nil, maxRedirects + 1: ErrRedirect} {
		client := New()
		client.Transport = &chain{status: http.StatusFound, next: strings.Fields(strings.Repeat("/a ", n))}
		res, err := client.Get("https://api.test/")
		if err == nil {
			res.Body.Close()
		}
		if !errors.Is(err, want) {
			t.Errorf("%d redirects: %v, want %v", n, err, want)
		}
	}
}
