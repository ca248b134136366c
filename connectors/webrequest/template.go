// Package webrequest has what the http connector and the request step share: URLs with values from a row, OAuth 2.0
// tokens, and the rules for retries and character sets.
//
// Concurrency: all functions and methods may be called at once. Durability: none.
package webrequest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	placeholder = regexp.MustCompile(`\{[\pL\pN_][\pL\pN_. -]*\}`)
	urlParts    = regexp.MustCompile(`(?s)^(https?://[^/?#]+)([^?#]*)([^#]*)(.*)$`)
	// unsafeText matches a placeholder, a percent escape, or a character that a URL must not contain unescaped.
	unsafeText = regexp.MustCompile(placeholder.String() + `|%[0-9A-Fa-f]{2}|[^A-Za-z0-9._~!$&'()*+,;=:@/?\[\]-]`)
)

// A Template is a URL in which {column} stands for a value. A value stays within its path segment or query parameter.
type Template struct {
	origin   string
	segments []string
	query    string // with its question mark
}

// Columns returns the columns that a URL names.
func Columns(address string) (names []string) {
	for _, match := range placeholder.FindAllString(address, -1) {
		names = append(names, match[1:len(match)-1])
	}
	return names
}

// ParseTemplate checks that a URL has placeholders only in its path and in the values of its query.
func ParseTemplate(address string) (*Template, error) {
	parts := urlParts.FindStringSubmatch(address)
	if parts == nil {
		return nil, fmt.Errorf("the URL is %q: want one such as https://shop.example.com/items/{sku}", address)
	}
	origin, path, query, fragment := parts[1], parts[2], parts[3], parts[4]
	misplaced := placeholder.MatchString(origin) || placeholder.MatchString(fragment)
	for pair := range strings.SplitSeq(query, "&") {
		name, _, _ := strings.Cut(pair, "=")
		misplaced = misplaced || placeholder.MatchString(name)
	}
	if misplaced {
		return nil, errors.New("a column can stand only in the path of the URL or in the value of a query parameter, as in https://shop.example.com/items/{sku}?shop={shop}")
	}
	if _, err := url.Parse(origin); err != nil {
		return nil, err
	}
	return &Template{origin, strings.Split(normalize(path), "/"), normalize(query)}, nil
}

// normalize escapes the literal text of a template. With one unescaped character in the path, net/url would encode
// the whole path again, and turn the %2F of a value into a slash.
func normalize(text string) string {
	return unsafeText.ReplaceAllStringFunc(text, func(match string) string {
		if len(match) > 1 && (match[0] == '{' || match[0] == '%') {
			return match
		}
		return escape(match)
	})
}

func escape(value string) string { return strings.ReplaceAll(url.QueryEscape(value), "+", "%20") }

// Fill returns the URL for a row. value returns false for a column that is null or missing.
func (t *Template) Fill(value func(column string) (string, bool)) (_ string, err error) {
	fill := func(match string) string {
		text, ok := value(match[1 : len(match)-1])
		if !ok {
			err = fmt.Errorf("the URL needs %s, which is null or missing", match)
		}
		return escape(text)
	}
	segments := slices.Clone(t.segments)
	for i, form := range segments {
		segments[i] = placeholder.ReplaceAllStringFunc(form, fill)
		if err == nil && segments[i] != form && !namesResource(segments[i]) {
			err = fmt.Errorf("the path segment %s would be %q, which leads to another path", form, segments[i])
		}
	}
	query := placeholder.ReplaceAllStringFunc(t.query, fill)
	if err != nil {
		return "", err
	}
	return t.origin + strings.Join(segments, "/") + query, nil
}

// namesResource reports whether a segment stays below its parent, even at a proxy that decodes slashes.
func namesResource(segment string) bool {
	plain, err := url.PathUnescape(segment)
	parts := strings.FieldsFunc(plain, func(r rune) bool { return r == '/' || r == '\\' })
	return err == nil && len(parts) > 0 && !slices.Contains(parts, ".") && !slices.Contains(parts, "..")
}

// A Row is the members of a JSON object.
type Row map[string]json.RawMessage

// Value returns a string as it is and any other value as JSON. As in expressions, the name's case does not matter.
func (r Row) Value(column string) (text string, ok bool) {
	value, ok := r[column]
	if !ok {
		best := ""
		for name := range r {
			if strings.EqualFold(name, column) && name > best {
				best, value, ok = name, r[name], true
			}
		}
	}
	if !ok || string(value) == "null" {
		return "", false
	}
	if json.Unmarshal(value, &text) != nil {
		text = string(value)
	}
	return text, true
}
