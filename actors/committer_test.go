package actors_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// startIdle starts an endless job whose source has no rows, and stops it at the end of the test.
func startIdle(t *testing.T, table *fake.Table) *boss {
	rt, j := actors.New(actors.RuntimeOptions{}), job(2)
	gen := &fake.Gen{Splits: 2, Rows: -1, Keys: 10, Limit: func(int) int { return 0 }}
	b := (&setup{job: j, gen: gen, table: table, world: &fake.World{}, plan: plan(t, j, 2)}).start(t, rt, 1, 0, nil)
	t.Cleanup(func() {
		if err := errors.Join(b.a.Stop(context.Background()), rt.Close()); err != nil {
			t.Error(err)
		}
		checkCommittersClosed(t, table)
	})
	synctest.Wait()
	return b
}

func checkCommittersClosed(t *testing.T, table *fake.Table) {
	t.Helper()
	if n := table.Committers.Load(); n != 0 {
		t.Errorf("%d committers are open after Stop", n)
	}
}

func requestCommit(b *boss, e dataflow.Epoch) {
	b.a.Commit(e, map[dataflow.OperatorID][]dataflow.CommitHandle{"out": {{Sink: "out", Epoch: e}}})
	synctest.Wait()
}

// Epochs are committed one at a time and in order. A repeat is dropped while its epoch waits, and answered afterwards.
func TestCommitterDropsRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started []dataflow.Epoch
		proceed := make(chan struct{})
		b := startIdle(t, &fake.Table{Fail: func(e dataflow.Epoch) error {
			started = append(started, e)
			<-proceed
			return nil
		}})
		for _, e := range []dataflow.Epoch{1, 1, 2, 1, 2} {
			requestCommit(b, e)
		}
		if !slices.Equal(started, []dataflow.Epoch{1}) || len(b.commits) != 0 {
			t.Errorf("while epoch 1 blocks, %v were started and %v answered", started, b.commits)
		}
		close(proceed)
		synctest.Wait()
		requestCommit(b, 1)
		if !slices.Equal(started, []dataflow.Epoch{1, 2}) || b.commits[1] != 2 || b.commits[2] != 1 {
			t.Errorf("%v were started, and the answers by epoch are %v", started, b.commits)
		}
	})
}

// After a failure of any child, no subtask takes part in a checkpoint and no sink commits.
func TestFailureStopsTheRegion(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		fail       func(*boss)
	}{
		{"no failure", "", func(*boss) {}},
		{"a committer", `operator "out": epoch 1 could not be committed`, func(b *boss) { requestCommit(b, 1) }},
		{"a connection", "lost", func(b *boss) { b.a.(*actors.Attempt).Fail(b.plan.Subtasks()[1], errors.New("lost")) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startIdle(t, &fake.Table{Fail: func(e dataflow.Epoch) error {
					if e == 1 {
						return spi.ErrStop
					}
					return nil
				}})
				tt.fail(b)
				synctest.Wait()
				requestCommit(b, 2)
				b.a.Trigger(3)
				synctest.Wait()

				healthy := tt.want == ""
				if (b.commits[2] > 0) != healthy || (len(b.parts[3]) > 0) != healthy {
					t.Errorf("%d commits were answered, and %d parts acknowledged", b.commits[2], len(b.parts[3]))
				}
				if !healthy && (len(b.failed) != 1 || !strings.Contains(b.failed[0].Error(), tt.want)) {
					t.Errorf("the failures are %v, want one with %q", b.failed, tt.want)
				}
			})
		})
	}
}
