package view_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// A history makes random changes of a result.
type history struct {
	*rand.Rand
	view.Declaration
	rows []fact
}

// feed gives a view deletion vectors, however small it is.
var feed = map[string]string{"delta.enableChangeDataFeed": "true"}

func newHistory(seed uint64) *history {
	h := &history{Rand: rand.New(rand.NewPCG(seed, 1))}
	if h.Retracts = h.IntN(6) > 0; h.Retracts && h.IntN(2) == 0 {
		h.Key = []string{"k"}
	}
	if h.IntN(3) == 0 {
		h.PartitionBy = []string{"p"}
	}
	if h.IntN(5) == 0 {
		h.Properties = map[string]string{"delta.enableDeletionVectors": "false"}
	} else if seed%3 > 0 {
		h.Properties = feed
	}
	return h
}

// epoch returns the changes between two barriers, in any order.
func (h *history) epoch() (changes []fact) {
	for range h.IntN(2 << h.IntN(6)) {
		f := fact{K: h.Int64N(20), P: h.Int64N(3), V: strings.Repeat("v", h.IntN(3)*h.IntN(2)*30)}
		old := slices.IndexFunc(h.rows, func(r fact) bool { return r.K == f.K })
		if old >= 0 && h.Retracts && (h.Key != nil || h.IntN(3) == 0) {
			changes, h.rows = append(changes, h.rows[old].gone()), slices.Delete(h.rows, old, old+1)
		}
		if !h.Retracts || h.IntN(4) > 0 {
			changes, h.rows = append(changes, f), append(h.rows, f)
		}
	}
	if h.Retracts && h.IntN(12) == 0 {
		for _, f := range h.rows {
			changes = append(changes, f.gone())
		}
		h.rows = nil
	}
	if h.IntN(2) == 0 {
		h.Shuffle(len(changes), func(a, b int) { changes[a], changes[b] = changes[b], changes[a] })
	}
	return changes
}

// play runs a history with aborted checkpoints and kills, and returns the first way in which the view is wrong.
func play(l *lake, h *history, epochs int) error {
	j := l.run(h.Declaration)
	j.lagging = h.Retracts
	for i := range epochs {
		l.wait(time.Duration(h.IntN(30)) * time.Minute)
		j.push(h.epoch()...)
		var err error
		switch h.IntN(8) {
		case 0: // the checkpoint is aborted
			j.barrier()
			j.push(h.epoch()...)
		case 1: // a kill before the checkpoint is complete
			j.deliver()
			j.prepare()
			j.operators.Restart()
			err = j.start()
		}
		if err == nil {
			j.completeCheckpoint()
			if h.IntN(6) > 0 { // else a kill comes first
				err = j.commit()
			}
		}
		if err == nil && h.IntN(3) == 0 {
			j.operators.Restart()
			err = j.start()
		} else if err == nil {
			err = j.commit()
		}
		if err != nil {
			return fmt.Errorf("epoch %d: %w", i, err)
		}
		if got, want := tableLines(l.t, l.newest()), linesOf(h.rows); !slices.Equal(got, want) {
			return fmt.Errorf("epoch %d: the view has\n%v\nwant\n%v", i, got, want)
		}
	}
	return nil
}

func TestRandomHistories(t *testing.T) {
	for seed := range testenv.Seeds(48) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := newHistory(seed)
			if h.IntN(2) == 0 {
				view.LimitSegments(t, 2+h.IntN(8))
			}
			check(t, play(newLake(t), h, 16))
		})
	}
}

// The negative control: a committer that does not look at what the table has commits an epoch twice.
func TestRandomHistoriesNeedTheCheck(t *testing.T) {
	defer failpoint.SwitchOff(failpoint.TxnCheck)()
	for seed := range uint64(4) {
		if play(newLake(t), newHistory(seed), 16) == nil {
			t.Errorf("seed %d passes without the check", seed)
		}
	}
}

var byKey = view.Declaration{Retracts: true, Key: []string{"k"}}

// Here V stands for a column such as now(), which differs between a row and its retraction.
func TestRetractionsThatDifferLeaveNoStaleRow(t *testing.T) {
	l := newLake(t)
	j := l.run(byKey)
	j.step(fact{K: 1, P: 1, V: "a"}, fact{K: 2, P: 1, V: "b"}, fact{P: 1, V: "c"})
	j.step(fact{K: 1, P: 1, V: "d"}.gone(), fact{K: 1, P: 2, V: "e"}, // in order
		fact{K: 2, P: 2, V: "f"}, fact{K: 2, P: 1, V: "g"}.gone(), // the new row first
		fact{P: 1, V: "h"}.gone()) // a delete, of the null key
	l.has(fact{K: 1, P: 2, V: "e"}, fact{K: 2, P: 2, V: "f"})
	var hot []fact
	for i := range int64(3000) {
		hot = append(hot, fact{K: 1, P: 2 + i, V: "old"}.gone(), fact{K: 1, P: 3 + i, V: "new"})
	}
	j.step(hot...)
	l.has(fact{K: 1, P: 3002, V: "new"}, fact{K: 2, P: 2, V: "f"})
	j.step(fact{K: 1}.gone(), fact{K: 2}.gone(), fact{K: 3}.gone())
	if l.has(); j.operators.State("out ids") != 0 {
		t.Errorf("%d rows of state are left of an empty view", j.operators.State("out ids"))
	}
}

func TestChangesThatCancelMakeNoCommit(t *testing.T) {
	for _, d := range []view.Declaration{byKey, {Retracts: true}} {
		l := newLake(t)
		j := l.run(d)
		a, b := fact{K: 1, V: "a"}, fact{K: 1, V: "b"}
		j.step(a)
		version, objects := l.newest().Version(), len(l.objects())
		j.step(a.gone(), b, b.gone(), a)
		j.step(b, a.gone(), a, b.gone())
		if l.has(a); l.newest().Version() != version || len(l.objects()) != objects {
			t.Errorf("key %v: version %d with %d objects became %d with %v", d.Key, version, objects, l.newest().Version(), l.objects())
		}
	}
}
