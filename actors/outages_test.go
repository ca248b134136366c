package actors

import (
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

func TestOnlyLastingOutagesAreReported(t *testing.T) {
	c := clock.NewFake(time.Unix(0, 0))
	r := outageTracker{clock: c}
	expect := func(want string) {
		t.Helper()
		if got := r.failing(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	r.report("the registry", errors.New("403"))
	expect("")
	c.Advance(outageAfter)
	r.report("the brokers", nil)
	expect("requests to the registry fail: 403")
	r.report("the registry", nil)
	expect("")
}
