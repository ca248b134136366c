package driver

// A record with a wrong time in the future must not move the cursor, or it would hide all records until then. Holding
// the cursor back loses and repeats nothing, because the records above it are recognized by their digests. So a number
// is taken for a Unix time whenever it looks like one.

import (
	"math/big"
	"regexp"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/spec"
)

const (
	// nearFuture is how far past the start of a poll an ordinary update may be.
	nearFuture = 5 * time.Minute
	// maxAhead is how many numbers may be in the future. With more, they are IDs that only looked like times.
	maxAhead = maxSeen / 10
	// fewRecords is how many records may all have a wrong time.
	fewRecords = 10
	// year2000 is the lowest number of seconds that looks like a Unix time.
	year2000 = 946_684_800
)

// timeName matches the paths of cursors that are named like times.
var timeName = regexp.MustCompile(`(?i)time|date|modified|created|changed|(\b|_)(at|ts)\b`)

// highestPast returns the highest cursor of a poll that is not in the future. It is unset if there is none.
func (c *incremental) highestPast(s cursorState) (highest cursorValue) {
	present := c.present(s)
	if len(s.Seen) == 0 || !present.isSet() || !present.less(s.Highest) {
		return s.Highest
	}
	ahead := 0
	for _, r := range s.Seen {
		if present.less(r.Cursor) {
			ahead++
		} else if highest.less(r.Cursor) {
			highest = r.Cursor
		}
	}
	if ahead > maxAhead {
		return s.Highest
	}
	return highest
}

// present returns the cursor above which records are from the future. It is unset if the cursor is not a time.
func (c *incremental) present(s cursorState) cursorValue {
	if s.Highest.number == nil {
		return s.Highest.withTime(s.Began.Add(nearFuture))
	}
	for _, unit := range []int64{1, 1e3, 1e6, 1e9} {
		earliest, began := unixCursor(year2000, unit), unixCursor(s.Began.Unix(), unit)
		latest := unixCursor(s.Began.Add(nearFuture).Unix(), unit)
		plausible := func(r seenRecord) bool { return earliest.less(r.Cursor) && r.Cursor.less(latest) }
		if earliest.less(s.Highest) && (plausible(seenRecord{Cursor: s.From}) || slices.ContainsFunc(s.Seen, plausible)) {
			return began
		}
	}
	began := unixCursor(s.Began.Unix(), 1)
	if len(s.Seen) <= fewRecords && s.From.less(began) && c.namedLikeTime() {
		return began
	}
	return cursorValue{}
}

func (c *incremental) namedLikeTime() bool {
	return c.path != nil && timeName.MatchString(c.path.String())
}

func unixCursor(seconds, perSecond int64) cursorValue {
	n := new(big.Rat).Mul(big.NewRat(seconds, 1), big.NewRat(perSecond, 1))
	return cursorValue{text: n.RatString(), number: n}
}

// warnIfAhead reports a cursor that is in the future already, from incremental.start or from an older checkpoint.
func (t *tracker) warnIfAhead(from cursorValue, now time.Time) {
	present := t.present(cursorState{Highest: from, Seen: []seenRecord{{Cursor: from}}, Began: now.Add(nearFuture)})
	if !t.warned && present.isSet() && present.less(from) {
		t.warned = true
		t.log.Warn("http source: the incremental cursor seems to be in the future, which hides all records until then: "+
			"set incremental.start to the last correct value, and "+spec.StartFresh, "cursor", from.text)
	}
}
