package cluster

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A leader that resigns while much is appended closes: requests of its to others that are
// under way hold nothing up.
func TestBusyLeaderResigns(t *testing.T) {
	all := openThree(t, func(s logStore) logStore { return s })
	asLeader(t, all, "a busy leader to resign", func(leader voter) error {
		var writers sync.WaitGroup
		var stop atomic.Bool
		defer writers.Wait()
		defer stop.Store(true)
		before := len(leader.got.read())
		for range 16 {
			writers.Go(func() {
				for !stop.Load() {
					if _, err := leader.Append([]byte("much")); err != nil {
						stop.Store(true) // it leads no more
					}
				}
			})
		}
		testenv.Eventually(t, "many entries", func() bool { return stop.Load() || len(leader.got.read()) > before+500 })
		if stop.Load() {
			return ErrNotLeader
		}
		return leader.Resign() // which has only electionAfter
	})
	for _, v := range all {
		v.close(t)
	}
}
