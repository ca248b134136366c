package secret

import "strings"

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
