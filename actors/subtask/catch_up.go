package subtask

import (
	"cmp"

	"github.com/weirstream/weir/stream/spi"
)

// This file lets a source delay checkpoint barriers until it has read the backlog that its input had when the attempt
// started. A job asks for that with spi.CatchUpHook, so that its first checkpoint, and thus its first visible result,
// covers all existing input.
//
// The delay is bounded: at most catchUpMicros after the first barrier was due, barriers pass whether or not the
// source has caught up. Once the source has caught up, it never delays a barrier for this reason again.

// catchUpMicros is the longest delay. The source may never catch up, and the other outputs of its job wait too.
const catchUpMicros = 60_000_000

// catchingUp reports whether the barrier that is due must wait for the initial backlog.
func (s *source) catchingUp() bool {
	if !s.m.ops[0].cfg.CatchUp || s.m.ops[0].cfg.Until != nil {
		return false
	}
	// The reader of a versioned table handles the hook itself, by taking no barrier within its first snapshot.
	_, versioned := readerAs[spi.VersionedReader](s.reader)
	if versioned {
		return false
	}
	s.noteCaughtUp()
	s.catchUpBy = cmp.Or(s.catchUpBy, s.m.now+catchUpMicros) // the first barrier sets the deadline
	return !s.caughtUp && s.m.now < s.catchUpBy
}
