package driver

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// unreadable is how often an answer that is no JSON is asked for: one of a proxy, or one
// that was cut, is another the next time.
const unreadable = 3

// run reads one page after the other, from p on.
func (p *poller) run(at position) error {
	for {
		if at.Page == "" {
			due, ok := p.next(at.Tick)
			if !ok {
				return nil
			}
			if clock.Sleep(p.ctx, p.clock, due.Sub(p.clock.Now())) != nil {
				return errClosed
			}
			previous := at.Tick
			at.Tick = due.UnixMicro()
			at.Page, at.Number = p.first(at.Tick, previous)
		}
		p.ask(true)
		a, err := p.page(at)
		if err != nil {
			return err
		}
		at = a.after
		if !p.put(a) {
			return errClosed
		}
	}
}

// next returns the time to read for after the last one, in microseconds; 0 was never.
func (p *poller) next(last int64) (due time.Time, ok bool) {
	now := p.clock.Now()
	if p.every == 0 {
		return now, last == 0
	}
	newest := time.UnixMicro(now.UnixMicro() / p.every.Microseconds() * p.every.Microseconds())
	if last == 0 {
		return newest, true
	}
	due = time.UnixMicro(last).Add(p.every)
	if due.Before(newest) && p.Text("missed", "") != "all" {
		due = newest
	}
	return due, true
}

// first returns the address and the number of the first page for a time.
func (p *poller) first(tick, previous int64) (string, int64) {
	if previous == 0 {
		previous = time.UnixMicro(tick).Add(-p.every).UnixMicro()
	}
	address := strings.NewReplacer("{tick}", url.QueryEscape(stamp(tick)), "{previous}", url.QueryEscape(stamp(previous))).Replace(p.url)
	if name := p.Text("page_parameter", ""); name != "" {
		n := p.Whole("first_page", 1)
		return with(address, name, strconv.FormatInt(n, 10)), n
	}
	return address, 0
}

// with sets a parameter of an address.
func with(address, name, value string) string {
	u, err := url.Parse(address)
	if err != nil {
		return address // the request tells
	}
	q := u.Query()
	q.Set(name, value)
	u.RawQuery = q.Encode()
	return u.String()
}

// page reads the page that at names.
func (p *poller) page(at position) (*answer, error) {
	var a *answer
	for try := 1; ; try++ {
		got, err := p.fetch(at)
		if over := new(gaveUp); errors.As(err, &over) {
			return &answer{tick: at.Tick, url: at.Page, items: [][]byte{[]byte(at.Page)}, fault: err, none: true, after: position{Tick: at.Tick, Tag: at.Tag, Modified: at.Modified}}, nil
		}
		if err != nil {
			return nil, err
		}
		var again bool
		if a, again, err = p.parse(at, got); err != nil || !again || try == unreadable {
			return a, err
		}
		p.env.Log.Warn("http source: an answer cannot be read and is asked for again", "url", at.Page, "reason", a.fault)
		if clock.Sleep(p.ctx, p.clock, time.Second) != nil {
			return nil, errClosed
		}
	}
}

// parse makes items of a page and finds the next one. again tells that the page is no
// JSON.
func (p *poller) parse(at position, got *page) (a *answer, again bool, err error) {
	a = &answer{tick: at.Tick, url: at.Page, after: position{Tick: at.Tick, Tag: at.Tag, Modified: at.Modified}}
	if !at.Later {
		a.after.Tag, a.after.Modified = got.header.Get("ETag"), got.header.Get("Last-Modified")
	}
	if got.status == http.StatusNotModified {
		a.after.Tag, a.after.Modified = at.Tag, at.Modified
		return a, false, nil
	}
	if got.fault != nil {
		a.items, a.fault = [][]byte{got.body}, got.fault
		return a, false, nil
	}
	if len(bytes.TrimSpace(got.body)) == 0 {
		return a, false, nil
	}
	var doc any
	if p.env.Connector.Format == "json" || p.config.next != nil || p.config.items != nil {
		d := json.NewDecoder(bytes.NewReader(got.body))
		d.UseNumber()
		err := d.Decode(&doc)
		if err == nil && d.More() {
			err = fmt.Errorf("more follows behind byte %d", d.InputOffset())
		}
		if err != nil {
			a.items, a.fault = [][]byte{got.body}, fmt.Errorf("the answer is no JSON: %w", err)
			return a, true, nil
		}
	}
	if a.items = [][]byte{got.body}; p.items != nil {
		a.items = nil
		for _, item := range p.items.Select(doc) {
			text, err := json.Marshal(item)
			if err != nil {
				return nil, false, err
			}
			a.items = append(a.items, text)
		}
	}
	a.after.Page, a.after.Number, err = p.follow(at, got, doc, len(a.items))
	a.after.Later = a.after.Page != ""
	return a, false, err
}

// follow finds the page behind one; "" is none.
func (p *poller) follow(at position, got *page, doc any, items int) (next string, number int64, err error) {
	switch {
	case p.Text("page_parameter", "") != "":
		if items == 0 {
			return "", 0, nil
		}
		number = at.Number + 1
		return with(at.Page, p.Text("page_parameter", ""), strconv.FormatInt(number, 10)), number, nil
	case p.Switch("next_link", false):
		next = linked(got.header.Values("Link"))
	case p.config.next != nil:
		next = found(p.config.next.Select(doc))
		if name := p.Text("next_parameter", ""); name != "" && next != "" {
			next = with(at.Page, name, next)
		}
	}
	if next == "" {
		return "", 0, nil
	}
	from, err := url.Parse(at.Page)
	if err != nil {
		return "", 0, err
	}
	to, err := from.Parse(next)
	if err != nil {
		return "", 0, fmt.Errorf("%s names %q as its next page, which is no address: %w", at.Page, next, err)
	}
	if to.String() == from.String() {
		return "", 0, fmt.Errorf("%s names itself as its next page: correct next, or set next_parameter if it is a cursor", at.Page)
	}
	if (to.Host != from.Host || to.Scheme != from.Scheme) && !p.Switch("other_hosts", false) {
		return "", 0, fmt.Errorf("%s names a next page at %s://%s, which would get the same headers: a flow stays on the host of its url; in Go http.OtherHosts() allows it", at.Page, to.Scheme, to.Host)
	}
	return to.String(), 0, nil
}

// found returns the address or cursor that a path found.
func found(nodes []any) string {
	if len(nodes) == 0 || nodes[0] == nil || nodes[0] == false {
		return ""
	}
	return fmt.Sprint(nodes[0])
}

// linked returns the target of rel="next" (RFC 8288).
func linked(headers []string) string {
	for _, h := range headers {
		for h != "" {
			open := strings.IndexByte(h, '<')
			end := strings.IndexByte(h, '>')
			if open < 0 || end < open {
				break
			}
			target := h[open+1 : end]
			params, rest := h[end+1:], ""
			if i := strings.Index(params, ","); i >= 0 && strings.Contains(params[i:], "<") {
				params, rest = params[:i], params[i+1:]
			}
			for _, param := range strings.Split(params, ";") {
				name, value, _ := strings.Cut(strings.TrimSpace(param), "=")
				if strings.EqualFold(name, "rel") && strings.Contains(" "+strings.ToLower(strings.Trim(value, `"`))+" ", " next ") {
					return target
				}
			}
			h = rest
		}
	}
	return ""
}
