package driver

import (
	"fmt"
	"slices"
)

// If a server sorts by the incremental cursor, an update moves a record to the end. All records behind it move up, and
// one of them slips onto the page that was just read:
//
//	page 1: a b c    a is updated    page 1: b c d    page 2: e f a
//
// The cursor would pass d for good. The option ascending avoids that by asking from each new cursor on, which is only
// right if the server does sort that way. Without the option, a poll whose records have been in order so far reads the
// previous page again after each one. That costs requests, but can do no harm if the order was chance.

// inOrder reports whether the cursors of some items never fall, from a cursor on.
func (c *incremental) inOrder(from cursorValue, items [][]byte) bool {
	for _, item := range items {
		r, err := c.identify(item)
		if err != nil {
			continue
		}
		if !r.Cursor.comparableTo(from) || r.Cursor.less(from) {
			return false
		}
		from = r.Cursor
	}
	return true
}

// mayHaveShifted reports whether the poll is in order up to and including a page that it has read at a position.
func (p *poller) mayHaveShifted(at position, got *page) bool {
	t := p.tracker
	return t != nil && !t.ascending && p.numbered() && len(got.items) > 0 &&
		(!at.Later || at.Cursor.Stride > 0) && t.inOrder(at.Cursor.Highest, got.items)
}

// slipped returns the items of the pages before a position that may not have been read. Some of them may be known.
func (p *poller) slipped(at position) (items [][]byte, err error) {
	t, last := p.tracker, at.Cursor.Highest
	for reached := false; !reached && at.Number > p.firstPage(); {
		at.Number = max(at.Number-at.Cursor.Stride, p.firstPage())
		at.Page, at.More = p.counter().inURL(at.Page, at.Number), false
		got, err := p.readable(at)
		if err != nil {
			return nil, err
		}
		if got.fault != nil {
			return nil, &gaveUp{fmt.Errorf("%s: %w (%.200q); the pages after it are not read", at.Page, got.fault, got.body)}
		}
		if digest(got.items) == at.Previous {
			break
		}
		unknown := slices.DeleteFunc(got.items, func(item []byte) bool {
			r, err := t.identify(item)
			old := err != nil || !r.Cursor.comparableTo(last) || r.Cursor.less(last) || t.digests[r.Digest]
			reached = reached || old
			return old
		})
		items = append(unknown, items...)
	}
	return items, nil
}
