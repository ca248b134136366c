package driver

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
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

// counter returns the parameter that counts pages or records, if any.
func (f *config) counter() parameter {
	return parameter(cmp.Or(f.Text("page_parameter"), f.Text("offset_parameter")))
}

// tokenParameter returns the parameter that gets what next finds, if any.
func (f *config) tokenParameter() parameter { return parameter(f.Text("next_parameter")) }

// numbered reports whether pages are requested by number or by offset.
func (f *config) numbered() bool { return f.counter() != "" }

func (f *config) byOffset() bool { return f.Has("offset_parameter") }

// paged reports whether a poll can have several pages.
func (f *config) paged() bool { return f.numbered() || f.next != nil || f.Switch("next_link") }

// pastLastPage reports whether a status says that the counted pages have ended.
func (f *config) pastLastPage(at position, status int) bool {
	return f.numbered() && at.Later && !at.More && (status == http.StatusNotFound || status == http.StatusRequestedRangeNotSatisfiable)
}

// atFirstPage returns at with the first page of an address.
func (f *config) atFirstPage(at position, address string) position {
	at.Page = address
	if c := f.incremental; c != nil && at.Cursor.Asked.isSet() {
		at.Page = c.parameter.inURL(at.Page, c.argument(at.Cursor.Asked))
	}
	if f.numbered() {
		at.Number = f.firstPage()
		at.Page = f.counter().inURL(at.Page, at.Number)
	}
	return at
}

// findMore notes whether a response announces another page. A response that lacks more or total is an errorPage.
func (f *config) findMore(at position, got *page) (err error) {
	switch {
	case got.fault != nil || got.status == http.StatusNoContent:
	case f.more != nil:
		got.moreKnown = true
		got.more, err = strconv.ParseBool(fmt.Sprint(first(f.more.Select(got.doc))))
		if err != nil {
			return &errorPage{fmt.Sprintf("more, %s, finds neither true nor false: correct more", f.more), got.body}
		}
	case f.total != nil:
		total, err := strconv.ParseInt(fmt.Sprint(first(f.total.Select(got.doc))), 10, 64)
		if err != nil || total < int64(len(got.items)) {
			return &errorPage{fmt.Sprintf("total, %s, does not find the number of all records: correct or remove total", f.total), got.body}
		}
		if f.firstPage() == 1 && len(got.items) > 0 { // the server may count from 1
			total++
		}
		got.more, got.moreKnown = at.Number+int64(len(got.items)) < total, true
	default:
		got.more, got.moreKnown = hasMore(got.doc)
	}
	if got.more && f.byOffset() && len(got.items) == 0 {
		return &errorPage{"the response announces more records but has none, so the server may limit the offset: narrow the query", got.body}
	}
	return nil
}

// turnPage sets the page that follows a response in after, unless the response is the last.
func (p *poller) turnPage(at position, got *page, after *position) (err error) {
	switch {
	case (p.more != nil || p.total != nil) && !got.more:
	case p.tokenParameter().inBody():
		after.Token, err = p.nextToken(at, got)
		if after.Token != nil {
			after.Page = at.Page
		}
	case !p.numbered():
		after.Page, err = p.nextAddress(at, got)
	case got.more || len(got.items) > 0:
		next := p.nextNumber(at, got)
		after.Page, after.Number, after.Previous, after.More = next.Page, next.Number, digest(got.items), got.more
	}
	after.Later = after.Page != ""
	if err == nil && p.more != nil && got.more && !after.Later {
		return fmt.Errorf("%s announces more pages, but names no next page: correct next", at.Page)
	}
	return err
}

// nextToken returns the cursor for the body of the next request, or nil on the last page.
func (p *poller) nextToken(at position, got *page) (json.RawMessage, error) {
	value := first(p.config.next.Select(got.doc))
	if isEmpty(value) {
		return nil, nil
	}
	token, err := json.Marshal(value)
	if !at.Later {
		clear(p.visited)
	}
	p.visited[sha256.Sum256(at.Token)] = true
	if got.endsPages(bytes.Equal(token, at.Token)) {
		return nil, nil
	}
	if p.visited[sha256.Sum256(token)] {
		return nil, fmt.Errorf("%s returns a cursor that this poll has already sent: check that the request uses %s", at.Page, p.tokenParameter())
	}
	return token, err
}

// endsPages reports whether a page is the last although it names a next one, which may be itself.
func (g *page) endsPages(itself bool) bool {
	empty := len(g.items) == 0
	return !g.more && (itself && empty || g.moreKnown && (itself || empty))
}

// nextNumber returns the position of the counted page after at. An offset grows by the records that came, because
// servers cap the page size without saying so.
func (f *config) nextNumber(at position, got *page) position {
	if f.byOffset() {
		at.Number += int64(len(got.items))
	} else {
		at.Number++
	}
	at.Page = f.counter().inURL(at.Page, at.Number)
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
func (p *poller) checkComplete(at position, got *page) error {
	empty := p.items != nil && len(got.items) == 0
	if empty && got.status == p.full.status && p.full.hasNamesOf(got.doc) && isEnvelope(got.doc, p.full.members) {
		return nil // it differs from a full page only in having no items
	}
	if got.status == http.StatusAccepted && (empty || p.items == nil && at.Later) {
		return &errorPage{"it answers 202 Accepted, so the page is not ready: poll an address that returns the finished result", got.body}
	}
	if !empty || !at.More || got.moreKnown || got.fault != nil || got.status == http.StatusNoContent || p.Switch("items_optional") {
		return nil
	}
	switch container, _ := containerOf(p.items, got.doc); container.(type) {
	case nil, missing:
		return &errorPage{"the previous page announced more, but the response has no list of items: set items_optional if the server omits an empty list", got.body}
	}
	return nil
}

// farAhead is the distance of a page that is taken to differ, however many equal records follow each other.
const farAhead = 100

// repeatsLastPage reports whether the server answers every higher page number with its last page. Pages can be equal
// because their records are, so the page after them and one far ahead have to be the same too.
func (p *poller) repeatsLastPage(at position, got *page) (bool, error) {
	if len(got.items) == 0 || at.Previous != digest(got.items) {
		return false, nil
	}
	ahead := p.nextNumber(at, got)
	following, err := p.fetch(ahead)
	if err != nil || digest(following.items) != at.Previous {
		return false, err
	}
	for range farAhead {
		ahead = p.nextNumber(ahead, got)
	}
	far, refusal := p.fetch(ahead)
	if errors.Is(refusal, errClosed) {
		return false, refusal
	}
	if refusal == nil && digest(far.items) != at.Previous {
		return false, nil
	}
	if p.byOffset() {
		return false, fmt.Errorf("%s has the same items as the page before, so the server seems to ignore or limit the offset %q: correct its name, or set more or total", at.Page, p.counter())
	}
	if at.Number == p.firstPage()+1 {
		return false, fmt.Errorf("%s has the same items as the first page, so the server seems to ignore the parameter %q: name the parameter that counts its pages", at.Page, p.Text("page_parameter"))
	}
	if refusal != nil { // a refusal of so high a number proves nothing
		p.env.Log.Warn("http source: three equal pages are taken for the end of the list, because the server refuses a much higher "+
			"page number: set more or total if records can follow", "page", at.Number, "reason", refusal)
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
	itself := to.String() == from.String() || to.String() == base.String()
	switch {
	case got.endsPages(itself):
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
		if junk, after, _ := strings.Cut(rest, ","); link == nil && !strings.Contains(strings.ToLower(junk), "next") {
			rest = after
			continue
		}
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
