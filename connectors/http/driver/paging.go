package driver

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/internal/webclient"
)

// numbered reports whether pages are counted in a query parameter.
func (f *config) numbered() bool { return f.Text("page_parameter") != "" }

// paged reports whether a poll can have several pages.
func (f *config) paged() bool { return f.numbered() || f.next != nil || f.Switch("next_link") }

// pastLastPage reports whether a status says that the counted pages have ended.
func (f *config) pastLastPage(at position, status int) bool {
	return f.numbered() && at.Later && !at.More && (status == http.StatusNotFound || status == http.StatusRequestedRangeNotSatisfiable)
}

// nextNumber returns the position of the counted page after at.
func (f *config) nextNumber(at position) position {
	at.Number++
	at.Page = webclient.WithParameter(at.Page, f.Text("page_parameter"), strconv.FormatInt(at.Number, 10))
	at.Later, at.More = true, false
	return at
}

// digest identifies the items of a page.
func digest(items [][]byte) string {
	h := sha256.New()
	for _, item := range items {
		h.Write(item)
		h.Write([]byte{'\n'})
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// skipUnchanged empties a page that has the same items as in the previous poll. It takes the place of conditional
// requests, because a 304 says nothing about the following pages and does not link to them.
func (a *answer) skipUnchanged(at position) {
	sum := digest(a.items)
	switch {
	case at.Index >= len(at.Digests):
		a.after.Digests = append(slices.Clip(at.Digests), sum)
	case at.Digests[at.Index] == sum:
		a.items = nil
	default:
		a.after.Digests = slices.Clone(at.Digests)
		a.after.Digests[at.Index] = sum
	}
	if a.after.Later {
		a.after.Index = at.Index + 1
	} else {
		a.after.forgetPagesFrom(at.Index + 1)
	}
}

// forgetPagesFrom drops the digests of pages that the server no longer has.
func (p *position) forgetPagesFrom(index int) { p.Digests = p.Digests[:min(index, len(p.Digests))] }

// checkComplete returns an errorPage if a successful response stands in for a page that has yet to come.
func (f *config) checkComplete(at position, got *page) error {
	empty := f.items != nil && len(got.items) == 0
	if got.status == http.StatusAccepted && (empty || f.items == nil && at.Later) {
		return &errorPage{"it answers 202 Accepted, so the page is not ready: poll an address that returns the finished result", got.body}
	}
	if _, known := hasMore(got.doc); !empty || !at.More || known || got.fault != nil || got.status == http.StatusNoContent || f.Switch("items_optional") {
		return nil
	}
	switch container, _ := containerOf(f.items, got.doc); container.(type) {
	case nil, missing:
		return &errorPage{"the previous page announced more, but the response has no list of items: set items_optional if the server omits an empty list", got.body}
	}
	return nil
}

// repeatsLastPage reports whether the server answers every higher page number with its last page. Two pages can be
// equal by chance, so the page after them has to be the same too.
func (p *poller) repeatsLastPage(at position, got *page) (bool, error) {
	if len(got.items) == 0 || at.Previous != digest(got.items) {
		return false, nil
	}
	following, err := p.fetch(p.nextNumber(at))
	if err != nil || digest(following.items) != at.Previous {
		return false, err
	}
	if at.Number == p.firstPage()+1 {
		return false, fmt.Errorf("%s has the same items as the first page, so the server seems to ignore the parameter %q: name the parameter that counts its pages", at.Page, p.Text("page_parameter"))
	}
	return true, nil
}

// nextAddress returns the page that a response links to, or "" on the last page.
func (p *poller) nextAddress(at position, got *page) (string, error) {
	from, err := url.Parse(at.Page)
	if err != nil {
		return "", err
	}
	next, err := p.reference(at, got)
	if err != nil || next == "" {
		return "", err
	}
	base := from
	if got.redirected != nil {
		base = got.redirected
	}
	to, err := base.Parse(next)
	if err != nil {
		return "", fmt.Errorf("%s names %q as its next page, which is no address: %w", at.Page, next, err)
	}
	if !at.Later {
		clear(p.visited)
	}
	p.visited[sha256.Sum256([]byte(at.Page))] = true
	more, known := hasMore(got.doc)
	itself := to.String() == from.String() || to.String() == base.String()
	empty, last := len(got.items) == 0, known && !more
	switch {
	case itself && empty && !more, last && (itself || empty):
		return "", nil
	case itself:
		return "", fmt.Errorf("%s names itself as its next page: %s", at.Page,
			option.Advice(p.env.Elem, "correct pages.next, or set pages.parameter if it is a cursor", "correct the path of http.NextPath, or use http.Cursor if it is a cursor"))
	case p.visited[sha256.Sum256([]byte(to.String()))]:
		return "", fmt.Errorf("%s names a next page that this poll has already read, so the pages would never end: correct next", at.Page)
	case !webclient.Trusts(from, to) && !p.Switch("other_hosts"):
		return "", fmt.Errorf("%s names a next page at %s://%s, which would get the same headers: %s", at.Page, to.Scheme, to.Host,
			option.Advice(p.env.Elem, "other_hosts: true allows it", "http.OtherHosts() allows it"))
	}
	return to.String(), nil
}

// reference returns the URL of the next page as the response gives it, which may be relative.
func (p *poller) reference(at position, got *page) (string, error) {
	if p.Switch("next_link") {
		next, err := linked(got.header.Values("Link"))
		if err != nil {
			return "", fmt.Errorf("%s: %w", at.Page, err)
		}
		return next, nil
	}
	if p.config.next == nil {
		return "", nil
	}
	value := first(p.config.next.Select(got.doc))
	if isEmpty(value) {
		return "", nil
	}
	switch value.(type) {
	case string, json.Number:
	default:
		return "", fmt.Errorf("%s: next, %s, finds %.100s: want the path of a string or a number", at.Page, p.config.next, fmt.Sprint(value))
	}
	if name := p.Text("next_parameter"); name != "" {
		return webclient.WithParameter(at.Page, name, fmt.Sprint(value)), nil
	}
	return fmt.Sprint(value), nil
}

var (
	linkValue     = regexp.MustCompile(`^[\s,]*<([^>]*)>((?:"(?:[^"\\]|\\.)*"|[^",<])*)`)
	linkParameter = regexp.MustCompile(`;\s*([^\s=;]+)\s*=\s*("(?:[^"\\]|\\.)*"|[^;]*)`)
)

// linked returns the target of rel="next" (RFC 8288), or "" if there is none.
func linked(headers []string) (string, error) {
	rest := strings.Join(headers, ",")
	for strings.Trim(rest, " \t,") != "" {
		link := linkValue.FindStringSubmatch(rest)
		if link == nil {
			return "", fmt.Errorf("the Link header cannot be read at %.100q: want <URL>; rel=\"next\"", rest)
		}
		for _, param := range linkParameter.FindAllStringSubmatch(link[2], -1) {
			if strings.EqualFold(param[1], "rel") && slices.Contains(strings.Fields(strings.ToLower(strings.Trim(param[2], `"' `))), "next") {
				return link[1], nil
			}
		}
		rest = rest[len(link[0]):]
	}
	return "", nil
}
