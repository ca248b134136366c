package secret

import (
	"net/url"
	"strings"
	"sync"
)

// WithoutLogin returns a URL without its user, password and query, where credentials may be. Other text, such as
// a path, is returned as it is.
func WithoutLogin(text string) string {
	scheme, rest, isURL := strings.Cut(text, "://")
	if !isURL {
		return text
	}
	rest, query, _ := strings.Cut(rest, "?")
	if strings.Contains(query, "@") { // the ? may be a part of the password
		return scheme + "://"
	}
	host, _, _ := strings.Cut(rest, "/")
	if strings.ContainsAny(host, "@:") {
		rest = rest[strings.LastIndexByte(rest, '@')+1:]
	}
	return scheme + "://" + rest
}

// locations has the Value of each URL with a query that this process has resolved, by locationKey. The URL of a table
// is derived from that of its lake as a string, so this is how an object store finds the secrets behind its keys.
var locations sync.Map

func locationKey(u *url.URL) string { return bucketOf(u) + "?" + u.Query().Encode() }

// bucketOf returns what a rotation must not change.
func bucketOf(u *url.URL) string {
	return u.Scheme + "://" + u.User.Username() + "@" + u.Host + " " + u.Query().Get("endpoint")
}

func (s *Store) trackLocation(text, resolved string) {
	if text == resolved || !strings.Contains(resolved, "?") {
		return
	}
	if u, err := url.Parse(resolved); err == nil && u.Host != "" {
		locations.Store(locationKey(u), s.Value(text, resolved))
	}
}

// QueryOf returns the query of an object store's URL. It follows a rotation if this process has resolved a URL with the
// same bucket and the same query from references.
func QueryOf(u *url.URL) Value {
	bucket, given := bucketOf(u), u.RawQuery
	found, ok := locations.Load(locationKey(u))
	if !ok {
		return Plain(given)
	}
	whole := found.(Value)
	query := whole
	query.read = func() string {
		if now, err := url.Parse(whole.Reveal()); err == nil && bucketOf(now) == bucket {
			return now.RawQuery
		}
		return given
	}
	return query
}

// CurrentLocation returns a resolved URL with the current values of its secrets, for another process. Other text is
// returned as it is.
func CurrentLocation(location string) string {
	u, err := url.Parse(location)
	if err != nil || u.RawQuery == "" {
		return location
	}
	return strings.Replace(location, "?"+u.RawQuery, "?"+QueryOf(u).Reveal(), 1)
}
