package subtask

import (
	"cmp"

	"github.com/weirstream/weir/stream/spi"
)

// catchUpMicros is the longest time for which a source with Op.CatchUp delays barriers. It may never catch up, and the
// other outputs of its job wait too.
const catchUpMicros = 60_000_000

// catchingUp reports whether the barrier that is due waits for the backlog with which the attempt has started.
func (s *source) catchingUp() bool {
	if !s.m.ops[0].cfg.CatchUp || s.m.ops[0].cfg.Until != nil {
		return false
	}
	_, versioned := readerAs[spi.VersionedReader](s.reader)
	if versioned {
		return false
	}
	s.noteCaughtUp()
	s.catchUpBy = cmp.Or(s.catchUpBy, s.m.now+catchUpMicros)
	return !s.caughtUp && s.m.now < s.catchUpBy
}
