// Package webclient holds the rules that all of Weir's HTTP clients share: where credentials may follow a redirect,
// and how a query parameter is set without changing the others.
//
// Concurrency: all functions may be called at once. Durability: none.
package webclient

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

const maxRedirects = 10

// ErrRedirect reports a redirect that CheckRedirect refuses. Retrying the request does not help.
var ErrRedirect = errors.New("the redirect is not followed")

// publicHeaders are the only headers that follow a redirect to another origin. Any other header may hold a
// credential, and that includes Referer, which repeats the query of the previous URL.
var publicHeaders = []string{"Accept", "Accept-Encoding", "Accept-Language", "If-Modified-Since", "If-None-Match", "User-Agent"}

// CheckRedirect is the redirect policy of every http.Client that follows redirects. Once a redirect has left the origin
// of the first request, the request loses all headers that could hold a credential. A request that would take its
// body there is refused, because a body can hold a credential too and cannot be left out.
func CheckRedirect(to *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("%w: the server redirects more than %d times", ErrRedirect, maxRedirects)
	}
	trusted := Trusts(via[len(via)-1].URL, to.URL)
	for i := 1; i < len(via); i++ {
		trusted = trusted && Trusts(via[i-1].URL, via[i].URL)
	}
	if trusted {
		return nil
	}
	if to.Body != nil && to.Body != http.NoBody {
		return fmt.Errorf("%w: it would send the request body to %s://%s: if you trust that server, configure its URL directly", ErrRedirect, to.URL.Scheme, to.URL.Host)
	}
	for name := range to.Header {
		if !slices.Contains(publicHeaders, name) {
			delete(to.Header, name)
		}
	}
	return nil
}

// Trusts reports whether credentials that are meant for from may be sent to to. That holds for the same scheme, host
// and port, and for an upgrade from http to https on the same host.
func Trusts(from, to *url.URL) bool {
	if !strings.EqualFold(from.Hostname(), to.Hostname()) {
		return false
	}
	if from.Scheme == "http" && to.Scheme == "https" {
		return port(from) == port(to) || port(from) == "80" && port(to) == "443"
	}
	return from.Scheme == to.Scheme && port(from) == port(to)
}

func port(u *url.URL) string {
	if u.Scheme == "https" {
		return cmp.Or(u.Port(), "443")
	}
	return cmp.Or(u.Port(), "80")
}

// New returns a client with the default transport and the redirect policy.
func New() *http.Client { return &http.Client{CheckRedirect: CheckRedirect} }
