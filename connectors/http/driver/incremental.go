package driver

// The incremental cursor loses no record because of three rules:
//
//   - It advances only with the last page of a poll, since pages can come in any order.
//   - A time never advances past the start of its poll, since a page that was read can change during the poll.
//   - The next poll includes the cursor's own value. Records that come again are recognized by their digests.

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/theory/jsonpath"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/duration"
)

const (
	maxSeen    = 100_000 // records that are remembered from one poll to the next
	recentSeen = 1000    // records that are remembered during a poll, since new ones push them onto the next page
)

// incremental is what the options say about the cursor.
type incremental struct {
	path, id  *jsonpath.Path // id may be nil
	parameter parameter
	template  string
	start     cursorValue
	ascending bool

	lookbackTime   time.Duration
	lookbackNumber int64
}

// readIncremental returns nil for a source without a cursor.
func readIncremental(f *config) (c *incremental, err error) {
	if !f.Has("cursor") {
		return nil, nil
	}
	c = &incremental{parameter: parameter(f.Text("cursor_parameter")), template: f.Text("cursor_template"), ascending: f.Switch("cursor_ascending")}
	c.path, err = jsonpath.Parse(f.Text("cursor"))
	if err == nil && f.Has("cursor_id") {
		c.id, err = jsonpath.Parse(f.Text("cursor_id"))
	}
	if err != nil {
		return nil, fmt.Errorf("incremental.cursor and incremental.id are paths within a record, such as $.updated_at: %w", err)
	}
	if f.Has("cursor_start") {
		if c.start, err = parseCursor(f.Text("cursor_start")); err != nil {
			return nil, fmt.Errorf("incremental.start: %w", err)
		}
	}
	lookback := f.Text("cursor_lookback")
	if n, notNumber := strconv.ParseInt(lookback, 10, 64); notNumber == nil {
		c.lookbackNumber = n
	} else if lookback != "" {
		c.lookbackTime, err = duration.Parse(lookback)
	}
	switch {
	case err != nil || c.lookbackNumber < 0 || c.lookbackTime < 0:
		return nil, fmt.Errorf("incremental.lookback is %q: want a duration such as 5m, or a whole number", lookback)
	case c.template != "" && (c.parameter == "" || !strings.Contains(c.template, "{cursor}")):
		return nil, errors.New("incremental.template needs incremental.parameter, and must contain {cursor}")
	case c.ascending && (c.parameter == "" || !f.numbered()):
		return nil, errors.New("incremental.ascending needs incremental.parameter, and pages.offset or pages.number")
	case f.Switch("only_changed"):
		return nil, errors.New("incremental already skips unchanged records: remove only_changed")
	case c.parameter != "" && (c.parameter == f.counter() || f.Has("parameter."+string(c.parameter))):
		return nil, fmt.Errorf("another option sets %s too, which would replace the incremental cursor: remove that option", c.parameter)
	}
	return c, c.checkLookback(c.start)
}

func (c *incremental) checkLookback(v cursorValue) error {
	if v.number != nil && c.lookbackTime != 0 || v.layout != "" && c.lookbackNumber != 0 {
		return fmt.Errorf("incremental.lookback does not fit the cursor %s: a time takes a duration such as 5m, and a number takes a number", v.text)
	}
	return nil
}

// argument returns what a request carries for a cursor.
func (c *incremental) argument(v cursorValue) any {
	switch {
	case c.template != "":
		return strings.ReplaceAll(c.template, "{cursor}", v.text)
	case v.number != nil && json.Valid([]byte(v.text)):
		return json.Number(v.text)
	}
	return v.text
}

// identify returns the cursor and the digest of a record. An error makes it a bad record.
func (c *incremental) identify(item []byte) (r seenRecord, err error) {
	doc, err := decodeJSON(item)
	if err != nil {
		return r, err
	}
	value := first(slices.DeleteFunc(c.path.Select(doc), isEmpty))
	if value == nil {
		return r, fmt.Errorf("incremental.cursor, %s, finds no value in the record", c.path)
	}
	if r.Cursor, err = parseCursor(fmt.Sprint(value)); err != nil {
		return r, fmt.Errorf("incremental.cursor: %w", err)
	}
	if c.id != nil {
		id := c.id.Select(doc)
		if first(id) == nil {
			return r, fmt.Errorf("incremental.id, %s, finds no value in the record", c.id)
		}
		item, err = json.Marshal([]any{id, value})
	}
	r.Digest = digest([][]byte{item})
	return r, err
}

// A cursorState is the part of a position that belongs to the incremental cursor.
type cursorState struct {
	From cursorValue  `json:"from,omitzero"`  // all records below it were emitted
	Seen []seenRecord `json:"seen,omitempty"` // emitted records that may come again; positions share it, so it is only appended to

	// During a poll:
	Asked      cursorValue `json:"asked,omitzero"`       // what the request carries
	Highest    cursorValue `json:"highest,omitzero"`     // of the records so far
	Began      time.Time   `json:"began,omitzero"`       // on the server's clock; zero until the first page is read
	Inherited  int         `json:"inherited,omitempty"`  // how many of Seen are from earlier polls
	Unfiltered bool        `json:"unfiltered,omitempty"` // a whole page lay below Asked, so each restart of the count would read it again
	Stride     int64       `json:"stride,omitempty"`     // by which the page's counter has grown, while all records are in order
}

type seenRecord struct {
	Cursor cursorValue `json:"at"`
	Digest string      `json:"digest"`
}

// nextFrom returns where the next poll starts if this one is complete.
func (c *incremental) nextFrom(s cursorState) cursorValue {
	next := c.highestPast(s)
	switch {
	case !next.isSet() || s.Began.IsZero():
		return s.From
	case next.number != nil:
		next = next.minus(c.lookbackNumber)
	case next.time.After(s.Began):
		next = next.withTime(s.Began.Add(-c.lookbackTime))
	default:
		next = next.withTime(next.time.Add(-c.lookbackTime))
	}
	if next.less(s.From) {
		return s.From
	}
	return next
}

// A tracker follows the cursor through the pages of one poller.
type tracker struct {
	*incremental
	log     *slog.Logger
	digests map[string]bool // of the newest state's Seen
	pruneAt int             // the length of Seen at which it is pruned next
	warned  bool            // that the cursor is in the future
}

func (t *tracker) index(s cursorState) {
	t.digests, t.pruneAt = make(map[string]bool, len(s.Seen)), 2*len(s.Seen)+1024
	for _, r := range s.Seen {
		t.digests[r.Digest] = true
	}
}

// begin returns the state at the start of a poll. The poll before may have been given up half way.
func (t *tracker) begin(s cursorState) cursorState {
	if !s.From.isSet() {
		s.From = t.start
	}
	s = cursorState{From: s.From, Asked: s.From, Seen: s.Seen}
	t.prune(&s, s.From, 0)
	s.Inherited = len(s.Seen)
	return s
}

// prune forgets the records of this poll that lie below a cursor, except for the most recent ones.
func (t *tracker) prune(s *cursorState, below cursorValue, recent int) {
	end := max(s.Inherited, len(s.Seen)-recent)
	kept := slices.DeleteFunc(slices.Clone(s.Seen[s.Inherited:end]), func(r seenRecord) bool { return r.Cursor.less(below) })
	if len(kept) > maxSeen {
		t.log.Warn("http source: too many records lie at the incremental cursor or within its lookback, so some will be emitted again", "records", len(kept), "limit", maxSeen)
		kept = kept[len(kept)-maxSeen:]
	}
	s.Seen = slices.Concat(s.Seen[:s.Inherited], kept, s.Seen[end:])
	t.index(*s)
}

// filter returns the items that were not emitted before. With ascending, complete is the second highest cursor of the
// page, all of whose records have been read.
func (t *tracker) filter(s *cursorState, items [][]byte) (fresh [][]byte, complete cursorValue, err error) {
	var previous cursorValue
	for _, item := range items {
		r, err := t.identify(item)
		if err != nil { // the reader rejects it
			fresh = append(fresh, item)
			continue
		}
		switch v := r.Cursor; {
		case !v.comparableTo(s.From) || !v.comparableTo(s.Highest):
			return nil, complete, fmt.Errorf("the cursor %s and the earlier ones are a mix of times and numbers: "+
				"correct incremental.start, or %s", v.text, spec.StartFresh)
		case t.ascending && v.less(previous):
			return nil, complete, fmt.Errorf("the cursor %s follows %s: make the server sort by it, or remove incremental.ascending", v.text, previous.text)
		case previous.less(v):
			complete, previous = previous, v
		}
		if s.Highest.less(r.Cursor) {
			s.Highest = r.Cursor
		}
		if !r.Cursor.less(s.Asked) && !t.digests[r.Digest] {
			t.digests[r.Digest] = true
			s.Seen, fresh = append(s.Seen, r), append(fresh, item)
		}
	}
	if t.ascending && !s.Unfiltered && previous.isSet() && previous.less(s.Asked) {
		t.log.Warn("http source: the server returns a page below the incremental cursor: check incremental.parameter", "cursor", s.Asked.text)
		s.Unfiltered = true
	}
	return fresh, complete, t.checkLookback(s.Highest)
}

// advanceCursor removes the known records from the page that was read at a position, and completes a.after.
func (p *poller) advanceCursor(at position, got *page, a *answer) (err error) {
	t, s := p.tracker, &a.after.Cursor
	if t == nil {
		return nil
	}
	if !at.Later && s.Began.IsZero() {
		now, err := http.ParseTime(got.header.Get("Date"))
		if err != nil {
			now = p.clock.Now()
		}
		s.Began = now.Add(-p.Span("timeout")) // the server cannot have begun this page earlier
		t.warnIfAhead(s.From, now)
	}
	var complete cursorValue
	if a.items, complete, err = t.filter(s, a.items); err != nil {
		return fmt.Errorf("%s: %w", at.Page, err)
	}
	next := t.nextFrom(*s)
	if a.after.Page == "" {
		*s = cursorState{From: next, Seen: s.Seen}
		t.prune(s, next, 0)
		return nil
	}
	// An update moves a record to the end and shifts all offsets behind it, so counting starts again at each new cursor.
	if t.ascending && !s.Unfiltered && s.Asked.less(complete) {
		s.Asked = complete
		a.after = p.atFirstPage(position{Tick: at.Tick, Cursor: *s}, at.Page)
	}
	if t.ascending && !s.Unfiltered && s.Asked.less(next) {
		next = s.Asked
	}
	if len(s.Seen) >= t.pruneAt {
		t.prune(s, next, recentSeen)
	}
	return nil
}
