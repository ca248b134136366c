package view_test

import (
	"testing"

	"github.com/weirstream/weir/connectors/view"
)

// The carry swaps two columns, so that a second one would show. Checkpoints are committed late and repeatedly.
func TestRowsAreCarriedExactlyOnce(t *testing.T) {
	d := byKey
	d.Fingerprint = "old"
	j := newLake(t).run(d)
	j.step(fact{K: 1, P: 5, V: "7"}, fact{K: 2, P: 5, V: "8"}, fact{K: 3, P: 6, V: "9"})
	j.push(fact{K: 2, P: 5, V: "8"}.gone(), fact{K: 4, P: 6, V: "x"})
	j.completeCheckpoint()
	j.redeclare(func(d *view.Declaration) { d.Fingerprint, d.PartitionBy = "new", []string{"p"} })
	refused(t, j.start(), "another query")

	j.redeclare(func(d *view.Declaration) {
		d.Carry = &view.Carry{From: "old", Columns: []view.CarriedColumn{{From: "k"}, {From: "v"}, {From: "p"}}}
	})
	check(t, j.start())
	j.has(fact{K: 1, P: 5, V: "7"}, fact{K: 3, P: 6, V: "9"}, fact{K: 4, P: 6, V: "x"})
	j.push(fact{K: 3, P: 6, V: "9"}.gone(), fact{K: 5, P: 1, V: "2"})
	for range 2 {
		j.completeCheckpoint()
		check(t, j.start())
		check(t, j.start())
		j.has(fact{K: 1, P: 7, V: "5"}, fact{K: 4, V: "6"}, fact{K: 5, P: 1, V: "2"})
	}
}

func TestAPinLastsAWeek(t *testing.T) {
	for _, c := range []struct {
		days         int
		pinned, kept bool
	}{{7, true, true}, {8, true, false}, {1, false, false}} {
		old := newLake(t).run(byKey)
		old.step(a, b)
		if c.pinned {
			check(t, old.pin())
		}
		old.stop()
		j := old.run(view.Declaration{Fingerprint: "new"})
		for range c.days {
			j.step(a)
			j.idle(day)
		}
		j.stop()
		old.complete.handles = nil // they are known to be committed
		if !c.kept {
			refused(t, old.start(), "a rebuild has replaced")
			continue
		}
		check(t, old.start())
		old.step(a.gone())
		old.has(b)
	}
}

func TestStateFromBeforeACarryNeedsItsPin(t *testing.T) {
	for _, pinned := range []bool{false, true} {
		j := newLake(t).run(view.Declaration{Fingerprint: "old"})
		j.step(fact{K: 1, P: 5, V: "7"})
		if pinned {
			check(t, j.pin())
		}
		connector, before := j.connector, j.complete
		j.redeclare(func(d *view.Declaration) {
			d.Fingerprint = "new"
			d.Carry = &view.Carry{From: "old", Columns: []view.CarriedColumn{{From: "k"}, {}, {From: "v"}}}
		})
		check(t, j.start())
		j.step()
		j.has(fact{K: 1, V: "7"})
		j.connector, j.complete = connector, before
		if !pinned {
			refused(t, j.start(), "which the job's state lacks")
			continue
		}
		check(t, j.start())
		j.step()
		j.has(fact{K: 1, P: 5, V: "7"})
	}
}
