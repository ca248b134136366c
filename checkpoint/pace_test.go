package checkpoint

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// pacedEpochs runs a job that never skips a checkpoint, in ticks of a second. It returns the ticks of its epochs.
func pacedEpochs(interval time.Duration, inputs []int, ticks int) (opened []int) {
	c, now := NewCoordinator(Options{Interval: interval}), 0
	var step func(Event)
	step = func(ev Event) {
		for _, e := range c.Step(time.Unix(int64(now), 0), ev) {
			if _, ok := e.(OpenEpoch); ok {
				opened = append(opened, now)
				epoch := dataflow.Epoch(len(opened))
				step(Opened{Attempt: 1, Epoch: epoch})
				step(Acked{Epoch: epoch})
				step(Completed{Epoch: epoch})
				step(FinishRecorded{Epoch: epoch})
			}
		}
	}
	step(Deployed{Attempt: 1, Subtasks: []dataflow.SubtaskID{{}}})
	for ; now < ticks; now++ {
		step(Tick{})
		if _, ok := slices.BinarySearch(inputs, now); ok {
			step(InputRead{Slack: interval / 4})
		}
	}
	return opened
}

// Whatever came before, a job falls into step with an input of its own interval, and keeps to that interval on average.
func TestInputsDriveCheckpoints(t *testing.T) {
	const every, stormy, settled, ticks = 40, 10 * 40, 20 * 40, 40 * 40
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var inputs []int
		storm := int(seed%2) * r.IntN(200)
		for range storm {
			inputs = append(inputs, r.IntN(stormy))
		}
		for at := stormy + r.IntN(every); at < ticks-every; at += every {
			inputs = append(inputs, at+r.IntN(every/5))
		}
		slices.Sort(inputs)
		opened := pacedEpochs(every*time.Second, inputs, ticks)
		for _, at := range inputs {
			if (storm == 0 || at >= settled) && !slices.Contains(opened, at) {
				t.Fatalf("seed %d: the input at %d waited: inputs %v, epochs %v", seed, at, inputs, opened)
			}
		}
		for i, at := range opened {
			if i > 0 && at-opened[i-1] > every+every/4 {
				t.Fatalf("seed %d: no epoch from %d to %d", seed, opened[i-1], at)
			}
			for k, before := range opened[:i] {
				if at-before < (i-k-2)*every {
					t.Fatalf("seed %d: %d epochs from %d to %d", seed, i-k+1, before, at)
				}
			}
		}
		if opened := pacedEpochs(-1, inputs, ticks); opened != nil {
			t.Fatalf("seed %d: a job that checkpoints on demand has the epochs %v", seed, opened)
		}
	}
}

// A round gets its checkpoint although a probe would find no change, also if it comes while an epoch is being opened
// and the job cannot afford an early one.
func TestARoundIsNeverSkipped(t *testing.T) {
	const rounds = 6
	c, now, epoch := NewCoordinator(Options{Interval: time.Minute}), time.Unix(0, 0), dataflow.Epoch(0)
	var step func(Event)
	step = func(ev Event) {
		for _, e := range c.Step(now, ev) {
			switch e := e.(type) {
			case Probe:
				step(Probed{ID: e.ID, Unchanged: []dataflow.SubtaskID{{}}})
			case OpenEpoch:
				epoch++
				opened := epoch
				if opened < rounds {
					step(InputRead{Round: true})
				}
				step(Opened{Attempt: 1, Epoch: opened})
				step(Acked{Epoch: opened, Allows: control.AllowAll})
				step(Completed{Epoch: opened})
			case RecordFinished:
				step(FinishRecorded{Epoch: e.Epoch})
			}
		}
	}
	step(Deployed{Attempt: 1, Subtasks: []dataflow.SubtaskID{{}}})
	step(InputRead{Round: true})
	if epoch != 2 {
		t.Errorf("%d epochs were taken at once, want 2", epoch)
	}
	for range 3 * rounds {
		now = now.Add(time.Minute)
		step(Tick{})
	}
	if epoch != rounds {
		t.Errorf("%d epochs were taken for %d rounds", epoch, rounds)
	}
}

// The timeout of a checkpoint counts from when its sources last advanced.
func TestABacklogDoesNotTimeOut(t *testing.T) {
	c, now := NewCoordinator(Options{Interval: time.Second, Timeout: time.Minute}), time.Unix(0, 0)
	for _, ev := range []Event{Deployed{Subtasks: []dataflow.SubtaskID{{}}}, Request{ID: "r"}, Opened{Epoch: 1}} {
		c.Step(now, ev)
	}
	for range 10 {
		c.Step(now, Advanced{})
		now = now.Add(50 * time.Second)
		c.Step(now, Tick{})
	}
	if c.Pending() != 1 || !c.AdvancedWithin(now, time.Minute) || c.AdvancedWithin(now, time.Second) {
		t.Fatalf("while its sources advance: %+v", c.Stats())
	}
	c.Step(now.Add(10*time.Second), Tick{})
	if !c.Retries() {
		t.Error("it does not time out when they stand still")
	}
}
