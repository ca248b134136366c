package webclient

import (
	"net/url"
	"regexp"
	"strings"
)

// illegal matches a percent escape, or a character that a query must not contain unescaped.
var illegal = regexp.MustCompile(`%[0-9A-Fa-f]{2}|[^A-Za-z0-9._~&=;+,:/@?-]`)

// WithParameter returns address with one query parameter set. The other parameters keep their order and meaning,
// including those that url.Values drops: the ones with a semicolon or a stray percent sign. An address that cannot be
// parsed is returned unchanged, so that the request reports it.
func WithParameter(address, name, value string) string {
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	var pairs []string
	own := url.QueryEscape(name) + "=" + url.QueryEscape(value)
	placed := false
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		switch key, _ := split(pair); {
		case pair == "":
		case key != name:
			pairs = append(pairs, illegal.ReplaceAllStringFunc(pair, escape))
		case !placed:
			pairs, placed = append(pairs, own), true
		}
	}
	if !placed {
		pairs = append(pairs, own)
	}
	u.RawQuery = strings.Join(pairs, "&")
	return u.String()
}

// Parameter returns the first value of a query parameter of address, or "" if it has none.
func Parameter(address, name string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		if key, value := split(pair); key == name {
			return value
		}
	}
	return ""
}

func split(pair string) (key, value string) {
	key, value, _ = strings.Cut(pair, "=")
	return unescape(key), unescape(value)
}

func unescape(text string) string {
	plain, err := url.QueryUnescape(text)
	if err != nil {
		return text
	}
	return plain
}

func escape(match string) string {
	if match[0] == '%' && len(match) > 1 {
		return match
	}
	return url.QueryEscape(match)
}
