package actors_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An attempt that traces names the record that the job's code fails of, on either side of an
// exchange, until an epoch with rows is complete. Others carry no places.
func TestTrace(t *testing.T) {
	const splits = 4
	for _, tt := range []struct {
		op           dataflow.OperatorID
		trace, epoch bool
		late         bool // the first row comes after two epochs
	}{
		{"even", true, false, false}, {"count", true, false, false}, {"count", false, false, false},
		{"count", true, true, false}, {"count", true, false, true},
	} {
		t.Run(fmt.Sprintf("%s/%v/%v/%v", tt.op, tt.trace, tt.epoch, tt.late), func(t *testing.T) {
			rt := actors.New(actors.RuntimeOptions{})
			defer rt.Close()
			j := job(2)
			bad := make(chan int64, 1) // the time of the row to fail of
			started := make(chan struct{}, 2)
			j.Runners[tt.op] = func() spi.Runner {
				at, fresh := int64(-1), true
				return &fake.Each{F: func(r fake.Row, tm int64, emit func(fake.Row, int64)) {
					if fresh {
						fresh = false
						started <- struct{}{}
					}
					if at < 0 {
						select {
						case at = <-bad:
						default:
						}
					}
					if at >= 0 && tm >= at {
						panic(fmt.Sprintf("time %d;", tm))
					}
					emit(r, tm)
				}}
			}
			s := &setup{job: j, gen: &fake.Gen{Splits: splits, Rows: -1, Keys: 10}, table: &fake.Table{}, world: &fake.World{}, plan: plan(t, j, 2),
				tune: func(o *actors.Options) { o.Trace = tt.trace }}
			var limit atomic.Int32
			wakes := make(chan func(), 2)
			if tt.late {
				s.gen.Limit = func(int) int { return int(limit.Load()) }
				s.gen.Opened = func(env spi.Env) { wakes <- env.Wake }
			}
			b := s.start(t, rt, 1, 0, nil)
			if tt.epoch {
				<-started
				<-started
			}
			if tt.epoch || tt.late {
				for e := dataflow.Epoch(1); e <= 2; e++ {
					b.a.Trigger(e)
					b.wait("an epoch", func() bool { return b.finished == e })
				}
			}
			bad <- 1000
			if tt.late {
				limit.Store(512)
				for range 2 {
					(<-wakes)()
				}
			}
			b.mu.Lock()
			for len(b.failed) == 0 {
				b.cond.Wait()
			}
			err := b.failed[0]
			b.mu.Unlock()
			first, _, _ := strings.Cut(err.Error(), "\n")
			var tm int64
			if _, after, ok := strings.Cut(first, "panic: "); !ok {
				t.Fatal(first)
			} else if _, e := fmt.Sscanf(after, "time %d;", &tm); e != nil {
				t.Fatal(first, e)
			}
			place := fmt.Sprintf("with a row of split-%d row %d at ", tm%splits, tm/splits)
			if got := strings.Contains(first, place); got != (tt.trace && !tt.epoch) || strings.Contains(first, "row of") && !got {
				t.Errorf("the failure says %s, want %s: %v", first, place, tt.trace && !tt.epoch)
			}
			if !actors.IsUserCodeError(err) {
				t.Error("it is not said to be of the job's code")
			}
			if err := b.a.Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
		})
	}
}
