package driver

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// A rival is one of two committers that bring back the same transaction.
type rival struct {
	done   chan error    // of Commit
	stands chan struct{} // it has reached its step
	goOn   chan struct{}
}

// steps is how many there are; a rival that is to stop behind them goes through.
const steps = 6

// start lets a rival commit until it stands before a step.
func (a *away) start(step int) *rival {
	r := &rival{make(chan error, 1), make(chan struct{}), make(chan struct{})}
	c := openCommitter(a.t, a.env).(*committer)
	c.before = func(next int) {
		if next == step {
			close(r.stands)
			<-r.goOn
		}
	}
	go func() {
		_, err := c.Commit(context.Background(), 1, a.handles)
		r.done <- err
	}()
	select {
	case <-r.stands:
	case err := <-r.done:
		r.done <- err
	}
	return r
}

// end lets it go on to its end, which may be a refusal: the other one was quicker.
func (r *rival) end() error {
	close(r.goOn)
	return <-r.done
}

// The committer of a former attempt wakes up while the new one brings the same records
// back: wherever each of them stands, all are there once in the end.
func TestAwayRace(t *testing.T) {
	t.Parallel()
	race := func(t *testing.T, brokers []string, first, second int, between func(a *away)) *away {
		a := newAway(t, brokers, false)
		a.env.Connector.Options["transaction.timeout.ms"] = "60000"
		former := a.start(first)
		next := a.start(second)
		between(a)
		var was, is error
		if first == 3 && second == 6 { // it waits for what the other one is about to decide
			is, was = next.end(), former.end()
		} else {
			was, is = former.end(), next.end()
		}
		for tries := 0; was != nil || is != nil; tries++ { // the engine repeats what failed
			if was = a.commit(); was == nil {
				break
			}
			if tries == 3 {
				t.Fatal(was)
			}
		}
		return a
	}
	everyKafka(t, func(t *testing.T, brokers []string, real bool) {
		type script struct{ first, second int }
		var scripts []script
		for first := 1; first <= steps; first++ {
			for second := 1; second <= steps+1; second++ {
				scripts = append(scripts, script{first, second})
			}
		}
		if real || testing.Short() {
			rand.New(rand.NewPCG(1, 2)).Shuffle(len(scripts), func(i, j int) { scripts[i], scripts[j] = scripts[j], scripts[i] })
			scripts = scripts[:12]
		}
		for _, s := range scripts {
			t.Run(fmt.Sprintf("%d then %d", s.first, s.second), func(t *testing.T) {
				race(t, brokers, s.first, s.second, func(*away) {}).once()
			})
		}
		t.Run("without notes", func(t *testing.T) { // what keeps them apart; the judge sees it
			a := race(t, brokers, 2, steps+1, func(a *away) {
				if _, err := kadm.NewClient(a.cl).DeleteGroups(context.Background(), a.parsed().againID()); err != nil {
					t.Fatal(err)
				}
			})
			got, _ := visibleIn(t, brokers, a.topic, true)
			if n := len(ids(got)); n != 600+22 {
				t.Errorf("%d rows are visible where 300 of 322 should be doubled", n)
			}
		})
	})
}
