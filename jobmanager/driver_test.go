package jobmanager

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/jobmanager/fsm"
)

// A start begins when its attempt is deployed and names what was restored. The next leader does not tell of it.
func TestStarts(t *testing.T) {
	bubble(t, func(b *bench) {
		id := b.submit(b.submission())
		b.after(time.Minute)
		asked := time.Now()
		ref, err := b.Rescale(b.t.Context(), id, 3)
		if err != nil {
			b.t.Fatal(err)
		}
		b.after(time.Minute)
		i := b.phase(id, 0, fsm.Running)
		if s := i.Starts; len(s) != 2 || s[0].Restored != 0 || s[1].Restored != ref.Epoch || s[1].Began.Before(asked) || !s[1].Ran.Equal(i.Changed) {
			b.t.Errorf("got %+v, want a second start from epoch %d between %v and %v", s, ref.Epoch, asked, i.Changed)
		}
		b.lead()
		for _, s := range b.phase(id, time.Minute, fsm.Running).Starts {
			if s.Attempt <= i.Attempt {
				b.t.Errorf("the next leader tells of %+v", s)
			}
		}
	})
}

// A job that users can see can be cancelled, though its submission is not answered yet.
func TestCancelBeforeDriver(t *testing.T) {
	bubble(t, func(b *bench) {
		cancelled := make(chan error, 1)
		b.log.applied = func(c fsm.Command) {
			if c.Submit != nil {
				go func() { cancelled <- b.Cancel(context.Background(), b.Jobs()[0].ID) }()
				synctest.Wait()
			}
		}
		b.submit(b.submission())
		if err := <-cancelled; err != nil {
			t.Error(err)
		}
	})
}
