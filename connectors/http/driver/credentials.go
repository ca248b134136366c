package driver

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/webclient"
)

// authorize adds the user's headers and login to a request, with the current values of their secrets.
func authorize(req *http.Request, o option.Set) {
	for name, value := range o.Secrets("header.") {
		req.Header.Set(name, value.Reveal())
	}
	if token := o.Secret("bearer").Reveal(); token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if o.Has("user") {
		req.SetBasicAuth(o.Secret("user").Reveal(), o.Secret("password").Reveal())
	}
}

// conceal returns the address of a page as positions, rows and dead letters have it: without credentials. A server may
// repeat the parameters of a request in its link to the next page. Each request sets them again.
func (f *config) conceal(address string) string {
	for name, value := range f.Secrets("parameter.") {
		isCredential := value.Refers() || webclient.Parameter(secret.WithoutCredentials(address), name) == ""
		if isCredential && webclient.Parameter(address, name) != "" {
			address = webclient.WithParameter(address, name, "redacted")
		}
	}
	return f.Secret("url").Conceal(secret.WithoutPasswords(address))
}

// restore returns the address to request for one that conceal has returned.
func (f *config) restore(address string) string {
	return withPasswordOf(f.url, f.Secret("url").Expand(address))
}

// withPasswordOf gives an address the password of the configured URL, if both have the same user and server.
func withPasswordOf(configured, address string) string {
	from, err := url.Parse(configured)
	if err != nil || from.User == nil {
		return address
	}
	to, err := url.Parse(address)
	if err != nil || to.User == nil || to.Scheme != from.Scheme || to.Host != from.Host {
		return address
	}
	_, rest, _ := strings.Cut(address, "@"+to.Host)
	return from.Scheme + "://" + from.User.String() + "@" + to.Host + rest
}
