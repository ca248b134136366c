package erasures

import (
	"errors"
	"testing"
	"testing/synctest"
)

// A step is repeated after an error that may pass, but not after one that needs a user.
func TestRetryStep(t *testing.T) {
	passing, blocked := errors.New("declined"), blockedBy("start the job")
	for _, tt := range []struct {
		results []error
		calls   int
	}{
		{[]error{passing, nil, passing}, 2},
		{[]error{passing, blocked, nil}, 2},
		{[]error{passing, passing, passing, nil}, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			err := retryStep(t.Context(), 3, func() error {
				calls++
				return tt.results[calls-1]
			})
			if calls != tt.calls || !errors.Is(err, tt.results[tt.calls-1]) {
				t.Errorf("%v: got %v after %d calls, want %d calls", tt.results, err, calls, tt.calls)
			}
		})
	}
}
