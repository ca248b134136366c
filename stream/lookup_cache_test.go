package stream

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Rows of a key whose call is under way share its answer, or its error, which is not remembered.
func TestLookupSharesCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls, reply := 0, make(chan error)
		c := &answers[int, int]{Cache: Cached(2, time.Second), of: map[int]*answer[int, int]{}, fetch: func(context.Context, int) (int, error) {
			calls++
			return calls, <-reply
		}}
		for round, want := range []error{errors.New("busy"), nil} {
			var wg sync.WaitGroup
			for range 5 {
				wg.Go(func() {
					if v, err := c.ask(t.Context(), 7); v != round+1 || err != want {
						t.Errorf("got %d, %v, want %d, %v", v, err, round+1, want)
					}
				})
			}
			synctest.Wait()
			reply <- want
			wg.Wait()
		}
		if v, ok := c.get(7, 0); v != 2 || !ok {
			t.Errorf("the cache has %d, %v, want 2", v, ok)
		}
		if c.get(8, time.Second.Microseconds()); len(c.of)+c.used.Len() != 0 {
			t.Errorf("%d answers are kept behind their time", len(c.of))
		}
	})
}
