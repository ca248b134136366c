package driver

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
)

// unreadable is how often an answer that is no JSON is asked for: one of a proxy, or one
// that was cut, is another the next time.
const unreadable = 3

// run reads one page after the other, from p on.
func (p *poller) run(at position) error {
	for {
		if at.Page == "" {
			due, ok := p.next(at)
			if !ok {
				return nil
			}
			if clock.Sleep(p.ctx, p.clock, due.Sub(p.clock.Now())) != nil {
				return errClosed
			}
			previous := at.Tick
			at.Tick = due.UnixMicro()
			if p.tracker != nil {
				at.Cursor = p.tracker.begin(at.Cursor)
			}
			at = p.atFirstPage(at, p.address(at.Tick, previous))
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

// next returns the time of the poll that follows a position.
func (p *poller) next(at position) (due time.Time, ok bool) {
	now, last := p.clock.Now(), at.Tick
	// A job can be down at its very first scheduled time, so missed times count from its start until it has polled.
	scheduledAfter := time.UnixMicro(cmp.Or(last, at.Since))
	switch {
	case p.schedule != nil && p.Text("missed") == "all":
		return p.schedule.Next(scheduledAfter), true
	case p.schedule != nil:
		return p.schedule.Due(scheduledAfter, now), true
	case p.every == 0:
		return now, last == 0
	}
	newest := time.UnixMicro(now.UnixMicro() / p.every.Microseconds() * p.every.Microseconds())
	if last == 0 {
		return newest, true
	}
	due = time.UnixMicro(last).Add(p.every)
	if due.Before(newest) && p.Text("missed") != "all" {
		due = newest
	}
	return due, true
}

// address returns the URL for a time.
func (p *poller) address(tick, previous int64) string {
	if previous == 0 && p.schedule != nil {
		previous = p.schedule.Prev(time.UnixMicro(tick)).UnixMicro()
	} else if previous == 0 {
		previous = time.UnixMicro(tick).Add(-p.every).UnixMicro()
	}
	return strings.NewReplacer("{tick}", url.QueryEscape(stamp(tick)), "{previous}", url.QueryEscape(stamp(previous))).Replace(p.Secret("url").Reveal())
}

// page reads the page that at names.
func (p *poller) page(at position) (*answer, error) {
	got, err := p.readable(at)
	repeated := false
	if err == nil && got.fault == nil {
		repeated, err = p.repeatsLastPage(at, got)
	}
	var slipped [][]byte
	ordered := err == nil && got.fault == nil && !repeated && p.mayHaveShifted(at, got)
	if ordered {
		slipped, err = p.slipped(at)
	}
	a := &answer{tick: at.Tick, url: p.conceal(at.Page), after: position{Tick: at.Tick, Tag: at.Tag, Modified: at.Modified, Digests: at.Digests, Cursor: at.Cursor}}
	a.after.NoItemsYet, a.after.Cursor.Stride = p.noItemsYet, 0
	if err == nil && got.fault != nil && p.paged() {
		err = &gaveUp{fmt.Errorf("%s: %w (%.200q); the pages after it are not read", at.Page, got.fault, got.body)}
	}
	switch {
	case errors.As(err, new(*gaveUp)):
		a.items, a.fault, a.none = [][]byte{[]byte(a.url)}, err, true
		return a, nil
	case err != nil:
		return nil, err
	case repeated || got.status >= http.StatusMultipleChoices: // not modified, or past the last page
		a.after.forgetPagesFrom(at.Index)
		return a, p.advanceCursor(at, got, a)
	case got.fault != nil:
		a.items, a.fault = [][]byte{got.body}, got.fault
		return a, nil
	}
	a.items = append(slipped, got.items...)
	if !p.paged() {
		a.after.Tag, a.after.Modified = got.header.Get("ETag"), got.header.Get("Last-Modified")
	}
	if err := p.turnPage(at, got, &a.after); err != nil {
		return nil, err
	}
	if ordered && a.after.Later {
		a.after.Cursor.Stride = a.after.Number - at.Number
	}
	if p.paged() && p.Switch("only_changed") {
		a.skipUnchanged(at)
	}
	return a, p.advanceCursor(at, got, a)
}

// readable fetches a page, and fetches it again while it is not JSON.
func (p *poller) readable(at position) (*page, error) {
	loop := retry.Policy{First: time.Second, Max: time.Second, Tries: unreadable}.Start(p.clock)
	for {
		got, err := p.fetch(at)
		if err != nil || !errors.Is(got.fault, errNotJSON) || loop.Last() {
			return got, err
		}
		p.env.Log.Warn("http source: an answer cannot be read and is asked for again", "url", at.Page, "reason", got.fault)
		if loop.Wait(p.ctx) != nil {
			return nil, errClosed
		}
	}
}

var errNotJSON = errors.New("the answer is no JSON")

// parse finds the items of a successful response. An error means that the response is not a page.
func (p *poller) parse(got *page) (err error) {
	if got.fault != nil || len(bytes.TrimSpace(got.body)) == 0 {
		return nil
	}
	if listFormats[p.format()] != "" {
		return p.parseList(got, p.env)
	}
	if p.env.Connector.Format == "json" || p.more != nil || p.config.next != nil || p.items != nil {
		got.doc, err = decodeJSON(got.body)
		if err != nil {
			got.fault = fmt.Errorf("%w: %w", errNotJSON, err)
			return nil
		}
	}
	if p.items == nil {
		got.items = [][]byte{got.body}
		return p.checkDocument(got)
	}
	for _, item := range p.items.Select(got.doc) {
		text, err := json.Marshal(item)
		if err != nil {
			return err
		}
		got.items = append(got.items, text)
	}
	return p.checkDocument(got)
}
