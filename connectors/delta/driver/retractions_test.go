package driver

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

func queryEnv(s *stage, follow, columns string, options ...string) spi.Env {
	return env[record.Row](s, 0, 1, append(options, "rows", "json", "follow", follow, "columns", columns, "look_interval", "1ms")...)
}

func changeTexts(rows []record.Row) (texts []string) {
	for _, r := range rows {
		texts = append(texts, fmt.Sprint(r.Change, " ", r))
	}
	slices.Sort(texts)
	return texts
}

// failure polls until the reader fails.
func failure(s *stage, r spi.Reader) error {
	for b := batchOf[record.Row](); ; b.Reset() {
		if _, n, err := r.Poll(b, 100, nil); err != nil {
			return err
		} else if n == 0 {
			<-s.wake
		}
	}
}

func TestAQueryFollowsChanges(t *testing.T) {
	s, ctx := newStage(t), t.Context()
	table := s.lake(nil)
	s.add(table, items(0, 30))
	e := queryEnv(s, "changes", `["id"]`)
	r := openReader[record.Row](s, e, nil).(*reader)
	first := take[record.Row](s, r, 14)
	if !r.Partial() || r.Within() || r.CaughtUp() {
		t.Error("a checkpoint may come within the snapshot, and must say so")
	}
	places := r.Snapshot()
	must(0, r.Close())
	must(table.Update(ctx, map[string]*deltalake.Expr{"day": must(deltalake.ParseExpr("'d0'"))}, must(deltalake.ParseExpr("id = 1")))) // not read
	must(table.Optimize(ctx, deltalake.OptimizeOptions{}))
	must(table.Update(ctx, map[string]*deltalake.Expr{"id": must(deltalake.ParseExpr("id + 100"))}, must(deltalake.ParseExpr("id = 2"))))
	r = openReader[record.Row](s, e, places).(*reader)
	defer r.Close()
	if all := slices.Compact(changeTexts(append(first, take[record.Row](s, r, 16)...))); len(all) != 30 {
		t.Errorf("the snapshot is %v", all)
	}
	changes := take[record.Row](s, r, 1)
	if !r.Within() {
		t.Error("a checkpoint may come within a commit")
	}
	if got := fmt.Sprint(changeTexts(append(changes, take[record.Row](s, r, 1)...))); got != `[delete {"id": 2} insert {"id": 102}]` {
		t.Errorf("the changes of three commits that rewrite files are %s", got)
	}
}

func TestAQueryRefusesWhatItCannotFollow(t *testing.T) {
	s, ctx := newStage(t), t.Context()
	table := s.lake(nil)
	s.add(table, items(0, 9))
	_, err := Source{}.Open(ctx, queryEnv(s, "changes", `["price"]`), nil, maker[record.Row]{})
	expect(t, err, `has no column "price"`)
	_, err = Source{}.Open(ctx, queryEnv(s, "changes", `[]`, "start", "now"), nil, maker[record.Row]{})
	expect(t, err, "remove the options start")

	r := openReader[record.Row](s, queryEnv(s, "appends", `[]`), nil)
	defer r.Close()
	take[record.Row](s, r, 9)
	must(table.Delete(ctx, must(deltalake.ParseExpr("id = 3"))))
	if err = failure(s, r); !errors.Is(err, spi.ErrStop) {
		t.Errorf("%v does not stop the job", err)
	}
	expect(t, err, "version 2 updates or deletes rows")
}

func TestAQueryReadsAColumnThatWasAddedAfterItsPosition(t *testing.T) {
	s, ctx := newStage(t), t.Context()
	table := s.lake(nil)
	s.add(table, items(0, 3))
	old := openReader[record.Row](s, queryEnv(s, "changes", `["id"]`), nil)
	take[record.Row](s, old, 3)
	places := old.Snapshot()
	must(0, old.Close())
	s.add(table, items(3, 4))
	must(table.EvolveSchema(ctx, column.NewSchema(column.Col("n", column.Of(column.KindLong)))))
	set := map[string]*deltalake.Expr{"n": must(deltalake.ParseExpr("7"))}
	must(table.Update(ctx, set, must(deltalake.ParseExpr("id = 1"))))
	r := openReader[record.Row](s, queryEnv(s, "changes", `["id", "n"]`), places)
	defer r.Close()
	const want = `[delete {"id": 1, "n": null} insert {"id": 1, "n": 7} insert {"id": 3, "n": null}]`
	if got := fmt.Sprint(changeTexts(take[record.Row](s, r, 3))); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTheSinkRefusesAView(t *testing.T) {
	s := newStage(t)
	s.store = deltalake.NewMemoryStore(nil)
	must(deltalake.Create(t.Context(), s.store, deltalake.CreateOptions{
		Schema: must(deltalake.SchemaOf[item]()), Properties: map[string]string{"delta.feature." + deltalake.ViewFeature: "supported"},
		Table: deltalake.TableOptions{MaintainsView: true},
	}))
	if _, err := s.sink().OpenWriter(t.Context(), env[item](s, 0, 1), nil); !errors.Is(err, spi.ErrStop) || !errors.As(err, new(*deltalake.ViewError)) {
		t.Errorf("got %v", err)
	}
}

// Whatever the budget is, the emitted rows add up to the difference. With enough, nothing else is emitted.
func TestNetChanges(t *testing.T) {
	rng, schema := rand.New(rand.NewPCG(1, 1)), column.NewSchema(column.Col("n", column.Of(column.KindLong)))
	for round := range 200 {
		want, sides := map[int64]int{}, [2][]*column.Batch{}
		for i, sign := range []int{-1, 1} {
			for range rng.IntN(4) {
				b := column.NewBatch(schema)
				for b.Len = 0; b.Len <= rng.IntN(60); b.Len++ {
					n := rng.Int64N(12)
					b.Columns[0].AppendLong(n)
					want[n] += sign
				}
				sides[i] = append(sides[i], b)
			}
		}
		budget, emitted, least := []int{100, netBytes}[round%2], 0, 0
		for _, n := range want {
			least += max(n, -n)
		}
		must(0, netChanges(deltalake.Batches(sides[0]...), deltalake.Batches(sides[1]...), budget, func(b *column.Batch, gone bool) error {
			for _, n := range b.Columns[0].Longs {
				if emitted++; gone {
					want[n]++
				} else {
					want[n]--
				}
			}
			return nil
		}))
		if maps.DeleteFunc(want, func(_ int64, n int) bool { return n == 0 }); len(want) > 0 || budget == netBytes && emitted != least {
			t.Fatalf("round %d: %d rows were emitted for %d changes, and %v is missing", round, emitted, least, want)
		}
	}
}

func TestCheckpointsCanWaitForTheWholeSnapshot(t *testing.T) {
	for _, follow := range []string{"changes", "appends"} {
		s := newStage(t)
		s.add(s.lake(nil), items(0, 30))
		env := queryEnv(s, follow, `["id"]`)
		env.Hooks = append(env.Hooks, spi.Hook{Name: spi.CatchUpHook})
		r := openReader[record.Row](s, env, nil).(*reader)
		rows := batchOf[record.Row]()
		for r.Within() {
			_, n, err := r.Poll(rows, 7, nil)
			if must(n, err) == 0 && r.Within() {
				<-s.wake
			}
		}
		if rows.Len() != 30 {
			t.Errorf("%s: a checkpoint may come after %d of 30 rows", follow, rows.Len())
		}
		must(0, r.Close())
	}
}
