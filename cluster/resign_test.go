package cluster

import (
	"sync"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A leader that resigns while much is appended closes: requests of its to others that are
// under way hold nothing up.
func TestBusyLeaderResigns(t *testing.T) {
	all := openThree(t, func(s logStore) logStore { return s })
	first := all[0]
	var writers sync.WaitGroup
	for range 16 {
		writers.Go(func() {
			for {
				if _, err := first.Append([]byte("much")); err != nil {
					return // it leads no more
				}
			}
		})
	}
	testenv.Eventually(t, "much is there", func() bool { return len(all[2].got.read()) > 500 })
	if err := first.Resign(); err != nil {
		t.Error(err)
	}
	writers.Wait()
	for _, v := range all {
		v.close(t)
	}
}
