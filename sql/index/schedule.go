package index

import (
	"cmp"
	"slices"
	"time"
)

const (
	shortestPause = 50 * time.Millisecond
	longestPause  = time.Minute

	busyFor   = time.Minute      // after a lookup, commits are looked for sooner than the bound requires
	idleAfter = 15 * time.Minute // without lookups, the bound is no longer worth billed requests
)

// A schedule decides when a follower polls its table. A job's notice could not replace polls: only the table can show
// that no other writer has committed.
//
// Two polls within the bound keep an index usable. More of them only show commits sooner, and an object store bills
// them. Jobs commit at a steady interval, so those polls are made when the next commit is due.
type schedule struct {
	billed bool

	polled   time.Duration // when the last poll began
	wanted   time.Duration // the smallest bound of recent lookups; 0: there are none
	wantedAt time.Duration

	changed time.Duration    // when the last poll began that found new rows
	gaps    [5]time.Duration // between the latest such polls
}

// noteLookups takes the smallest bound of the lookups since the last call, which is 0 if there were none.
func (s *schedule) noteLookups(now, bound time.Duration) {
	if now-s.wantedAt > busyFor {
		s.wanted = 0
	}
	if bound > 0 && (s.wanted == 0 || bound <= s.wanted) {
		s.wanted, s.wantedAt = bound, now
	}
}

func (s *schedule) notePoll(began time.Duration, newRows bool) {
	s.polled = began
	if newRows {
		copy(s.gaps[1:], s.gaps[:])
		s.gaps[0], s.changed = began-s.changed, began
	}
}

// pause returns the time from the start of the last poll to that of the next.
func (s *schedule) pause(declared time.Duration) time.Duration {
	pause := min(cmp.Or(declared/2, longestPause), longestPause)
	switch {
	case s.wanted > 0 && s.billed:
		pause = min(pause, s.wanted/2, time.Second, s.untilCommit())
	case s.wanted > 0:
		pause = shortestPause
	case s.billed && s.polled-s.wantedAt > idleAfter:
		pause = longestPause
	}
	return max(pause, shortestPause)
}

// untilCommit aims a little early, or polls that are late would stay so. It backs off while a commit is overdue.
func (s *schedule) untilCommit() time.Duration {
	gaps := s.gaps
	slices.Sort(gaps[:])
	left := s.changed + gaps[len(gaps)/2] - shortestPause/2 - s.polled
	return max(left, -left/2)
}
