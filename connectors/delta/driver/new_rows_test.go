package driver

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
)

// Each id is read as often as the table has gained it, through replacements, updates and restarts within a commit.
func TestOnlyNewRowsAreRead(t *testing.T) {
	defer func(was int64) { keysPerPass = was }(keysPerPass)
	keysPerPass = 40
	for seed := range testenv.Seeds(8) {
		random, s := rand.New(rand.NewPCG(seed, 7)), newStage(t)
		vectors := map[string]string{"delta.enableDeletionVectors": []string{"true", "false"}[seed%2]}
		table, rows := s.lake(vectors), items(0, 90)
		s.add(table, rows)
		e := env[item](s, 0, 1, "new_rows_by", "id", "look_interval", "1ms")
		r := openReader[item](s, e, nil)
		take[item](s, r, len(rows))
		for round := 1; round <= 4; round++ {
			must(table.Update(t.Context(), map[string]*deltalake.Expr{"day": must(deltalake.ParseExpr("'x'"))},
				must(deltalake.ParseExpr("id % 7 = 0"))))
			want := append(items(100*round, 100*round+2+random.IntN(70)), rows[0]) // and a repeated key
			rows = append(rows[:len(rows)-5], want...)
			for i := range rows {
				rows[i].Day = []string{"a", "b"}[random.IntN(2)]
			}
			random.Shuffle(len(rows), func(i, k int) { rows[i], rows[k] = rows[k], rows[i] })
			replacement := one(must(deltalake.BatchOf(table.Latest().Schema(), rows)))
			must(table.Overwrite(t.Context(), replacement, deltalake.OverwriteOptions{}))
			marker := item{ID: int64(-round), Day: "a"}
			s.add(table, []item{marker})
			rows, want = append(rows, marker), append(want, marker)

			got := take[item](s, r, 1+random.IntN(len(want)-1))
			places := r.Snapshot()
			must(0, r.Close())
			r = openReader[item](s, e, places)
			got = append(got, take[item](s, r, len(want)-len(got))...)
			byID := func(a, b item) int { return cmp.Compare(a.ID, b.ID) }
			slices.SortFunc(got, byID)
			slices.SortFunc(want, byID)
			if slices.CompareFunc(got, want, byID) != 0 {
				t.Fatalf("seed %d, round %d: got %v, want %v", seed, round, got, want)
			}
		}
		must(0, r.Close())
	}
}

func TestNewRowsNeedTheirKeyInBothVersions(t *testing.T) {
	s := newStage(t)
	table := s.lake(nil)
	s.add(table, items(0, 3))
	r := openReader[record.Row](s, queryEnv(s, "appends", `["day"]`, "new_rows_by", "id"), nil)
	defer r.Close()
	take[record.Row](s, r, 3)
	type retyped struct{ ID, Day string }
	schema := must(deltalake.SchemaOf[retyped]())
	rows := one(must(deltalake.BatchOf(schema, []retyped{{"0", "d0"}})))
	must(table.Overwrite(t.Context(), rows, deltalake.OverwriteOptions{Schema: schema}))
	expect(t, failure(s, r), "the column id changes from long to string")
}
