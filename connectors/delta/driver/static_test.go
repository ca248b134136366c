package driver

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

type staticItem = delta.StaticRow[item]

// tableAt returns the rows that changes make until a time.
func tableAt(changes []staticItem, at time.Time) map[item]int {
	rows := map[item]int{}
	for _, c := range changes {
		if !c.Mark && !c.From.After(at) {
			if rows[c.Row] += map[bool]int{false: 1, true: -1}[c.Gone]; rows[c.Row] == 0 {
				delete(rows, c.Row)
			}
		}
	}
	return rows
}

// At each refresh a static table has the rows of the newest version by then, however it was changed and
// wherever its reader stopped and went on.
func TestStaticIsItsVersions(t *testing.T) {
	t.Parallel()
	ctx, noon := t.Context(), time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for seed := range uint64(6) {
		rnd, s := rand.New(rand.NewPCG(seed, 9)), newStage(t)
		var seconds atomic.Int64
		now := func() time.Time { return noon.Add(time.Duration(seconds.Load()) * time.Second) }
		s.store = deltalake.NewMemoryStore(now)
		table := s.lake(map[string]string{"delta.enableDeletionVectors": fmt.Sprint(seed%2 == 0), "delta.checkpointInterval": "100"})
		s.add(table, items(0, 9))
		rows := map[item]int{}
		for _, row := range items(0, 9) {
			rows[row]++
		}
		history := map[time.Time]map[item]int{noon: maps.Clone(rows)}
		seconds.Store(60) // the first version holds at noon
		for i := 1; i <= 14; i++ {
			seconds.Add(int64(1+rnd.IntN(5)) * 20)
			switch id := int64(rnd.IntN(9)); rnd.IntN(4) {
			case 0:
				must(table.Delete(ctx, must(deltalake.ParseExpr(fmt.Sprint("id = ", id)))))
				maps.DeleteFunc(rows, func(row item, _ int) bool { return row.ID == id })
			case 1:
				must(table.Optimize(ctx, deltalake.OptimizeOptions{}))
			default:
				s.add(table, items(int(id), int(id)+3))
				for _, row := range items(int(id), int(id)+3) {
					rows[row]++
				}
			}
			history[now()] = maps.Clone(rows)
		}
		e := env[staticItem](s, 0, 1, "rows", "static", "refresh", "1m", "start_version", "1", "once", "true")
		var got []staticItem
		var places []dataflow.SplitState
		for ended := false; !ended; {
			r := openReader[staticItem](s, e, places)
			got = append(got, take[staticItem](s, r, 1+rnd.IntN(9))...)
			places, ended = r.Snapshot(), r.Ended()
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.IsSortedFunc(got, func(a, b staticItem) int { return a.From.Compare(b.From) }) {
			t.Errorf("seed %d: changes come behind a later mark or change: %v", seed, got)
		}
		for at := noon; at.Before(now().Add(2 * time.Minute)); at = at.Add(10 * time.Second) {
			var newest time.Time
			for committed := range history {
				if !committed.After(at.Truncate(time.Minute)) && committed.After(newest) {
					newest = committed
				}
			}
			if has := tableAt(got, at); !maps.Equal(has, history[newest]) {
				t.Fatalf("seed %d, at %v:\n got %v\nwant %v", seed, at, has, history[newest])
			}
		}
	}
}

// Time follows the clock up to a refresh, and stands there until commits have settled and their changes
// were given.
func TestStaticFollowsTheClock(t *testing.T) {
	s, noon := newStage(t), time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	fake := clock.NewFake(noon.Add(57 * time.Second))
	s.clock, s.store = fake, deltalake.NewMemoryStore(fake.Now)
	table := s.lake(nil)
	s.add(table, items(1, 2))
	r := openReader[staticItem](s, env[staticItem](s, 0, 1, "rows", "static", "refresh", "1m"), nil)
	defer r.Close()
	var got []string
	for second, n := range []int{2, 1, 1, 1, 1, 3, 1} {
		for _, c := range take[staticItem](s, r, n) {
			got = append(got, c.From.Format("04:05 ")+cmp.Or(c.Row.Day, "mark"))
		}
		if err := fake.AwaitPending(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		if second == 1 || second == 4 { // before the refresh, and behind it
			s.add(table, []item{{2, fmt.Sprint("at", second)}})
		}
		fake.Advance(time.Second)
	}
	want := []string{"00:00 d1", "00:57 mark", "00:58 mark", "00:59 mark", "01:00 mark", "01:00 mark", "01:00 mark", "01:00 at1", "01:02 mark", "01:03 mark"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	_, err := Source{Store: s.sink().Store}.Open(t.Context(), env[item](s, 0, 1), r.Snapshot(), maker[item]{})
	expect(t, err, "by Read or by Static")
}
