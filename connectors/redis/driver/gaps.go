package driver

import (
	"fmt"
	"time"
)

// reportEvery is the shortest time between two reports of trimmed entries.
const reportEvery = time.Minute

// A gapFinder notices entries that a stream removed before they were read. It does no I/O.
//
// Entry IDs have gaps anyway, so it counts instead. Redis 7 reports how many entries a stream ever had, which gives the
// exact loss once the reader's own count is known. Without that count, it can only tell that a loss is possible.
type gapFinder struct {
	stream string
	at     entryID // of the last entry that was read
	passed int64   // entries that were read or counted as lost; may be unknown
	broken bool    // it was reported that the stream is gone or ends before at

	// What is not reported yet.
	lost     int64
	possible bool          // further entries may be lost
	since    entryID       // the position before the first of them
	next     time.Duration // of the earliest next report, monotonic
}

// begin sets the position of a new job. What the stream removed before that is no loss.
func (g *gapFinder) begin(info streamInfo, atEnd bool) {
	switch {
	case !info.exists:
		g.passed = 0
	case atEnd || info.length == 0:
		g.at, g.passed = info.last, info.added
	case info.added != unknown && info.deleted.before(info.first):
		g.passed = info.added - info.length
	}
}

// advance moves behind entries that were read. info was taken after them. It returns a note if the stream was deleted
// or replaced.
func (g *gapFinder) advance(entries []entry, info streamInfo) (note string) {
	from, n := g.at, int64(len(entries))
	if n > 0 {
		g.at = entries[n-1].id
	}
	if !info.exists || info.last.before(g.at) {
		return g.replaced(info)
	}
	g.broken = false
	counted := g.passed != unknown && info.added != unknown
	if counted && info.added < g.passed+n {
		g.passed = unknown
		return fmt.Sprintf("the stream %s was replaced or reset: any entries that it had after %s are lost", g.stream, from)
	}
	// The last entry that was read earlier is gone, so the entries after it may be gone too.
	overtaken := from.before(info.last) && (info.length == 0 || from.before(info.first))
	passed := int64(unknown)
	switch {
	case info.added == unknown:
	case g.at == info.last:
		passed = info.added
	case overtaken && (info.length == 0 || info.deleted.before(info.first)):
		passed = info.added - info.length // all removed entries are older than those that are left
		for _, e := range entries {
			if info.length > 0 && !e.id.before(info.first) {
				passed++
			}
		}
	case counted:
		passed = g.passed + n
	}
	if g.lost == 0 && !g.possible {
		g.since = from
	}
	if counted {
		g.lost += max(0, passed-g.passed-n)
	} else if overtaken && (from != entryID{} || info.added > info.length) {
		g.possible = true
	}
	g.passed = passed
	return ""
}

// replaced handles a stream that is gone or ends before the position.
func (g *gapFinder) replaced(info streamInfo) (note string) {
	g.passed = unknown
	if !info.exists {
		g.passed = 0
	}
	if g.broken || g.at == (entryID{}) {
		return ""
	}
	g.broken = true
	if !info.exists {
		return fmt.Sprintf("the stream %s is gone: any entries that it had after %s are lost", g.stream, g.at)
	}
	return fmt.Sprintf("the stream %s ends at %s, and %s was read: the server has lost entries, and new entries up to that ID are not read", g.stream, info.last, g.at)
}

// report returns a note on the losses since the last one, or "" if there is none or it is too early.
func (g *gapFinder) report(now time.Duration) (note string) {
	const cure = "raise MAXLEN, or read faster"
	switch {
	case now < g.next:
		return ""
	case g.lost > 0 && g.possible:
		note = fmt.Sprintf("at least %d entries of the stream %s are lost: they were trimmed or deleted after %s before they were read: %s", g.lost, g.stream, g.since, cure)
	case g.lost > 0:
		note = fmt.Sprintf("%d entries of the stream %s are lost: they were trimmed or deleted after %s before they were read: %s", g.lost, g.stream, g.since, cure)
	case g.possible:
		note = fmt.Sprintf("the stream %s was trimmed past %s, the last entry that was read, so entries may be lost: %s", g.stream, g.since, cure)
	default:
		return ""
	}
	g.lost, g.possible, g.next = 0, false, now+reportEvery
	return note
}
