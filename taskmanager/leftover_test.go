package taskmanager

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
)

// The state of a job that has left a node is removed after a while, but not that of one that came back.
func TestLeftoverState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestManager(t, new(sent))
		left := func(after time.Duration) int {
			<-clock.After(clock.Wall(), after)
			synctest.Wait()
			names, err := m.opts.FS.List("/state")
			if err != nil {
				t.Fatal(err)
			}
			return len(names)
		}
		m.Send(deployOf(1))
		m.Send(control.Cancel{To: deployOf(1).To})
		synctest.Wait()
		m.Send(deployOf(2))
		if err := m.opts.FS.MkdirAll("/state/j/2/count-0", 0o755); err != nil {
			t.Fatal(err)
		}
		if left(leftoverRetention+time.Second) != 1 {
			t.Error("the state of a deployed attempt was removed")
		}
		m.Send(control.Cancel{To: deployOf(2).To})
		if left(leftoverRetention-time.Second) != 1 {
			t.Error("the state was not kept for the next attempt")
		}
		if left(2*time.Second) != 0 {
			t.Error("the state is still there")
		}
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
}

// A heldLink blocks the attempt that sends a certain message, until release is closed.
type heldLink struct {
	held    control.Stopped
	release chan struct{}
}

func (l heldLink) Send(m control.Message) {
	if m == l.held {
		<-l.release
	}
}

// When a job ends while it has a standby attempt, its folder stays until that attempt has closed its stores.
func TestJobEndsWithStandbyAttempt(t *testing.T) {
	for _, canceledFirst := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			next := deployOf(2)
			next.Beside = &control.Beside{Attempt: 1}
			up := heldLink{control.Stopped{To: next.To}, make(chan struct{})} // it is sent before the stores close
			m := newTestManager(t, up)
			m.Send(deployOf(1))
			m.Send(next)
			if err := m.opts.FS.MkdirAll("/state/j/2/count-0", 0o755); err != nil {
				t.Fatal(err)
			}
			if canceledFirst {
				m.Send(control.Cancel{To: next.To})
			}
			synctest.Wait()
			m.Send(control.Cancel{To: deployOf(1).To, Final: true})
			synctest.Wait()
			if _, err := m.opts.FS.Stat("/state/j/2/count-0"); err != nil {
				t.Errorf("the folder of an open store was removed: %v", err)
			}
			close(up.release)
			synctest.Wait()
			if names, err := m.opts.FS.List("/state"); err != nil || len(names) > 0 {
				t.Errorf("the job has left %q: %v", names, err)
			}
			if err := m.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
