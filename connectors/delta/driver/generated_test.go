package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// generated is a column that the table computes.
func generated(t testing.TB, name string, typ *deltalake.Type, text string) deltalake.Field {
	return deltalake.Field{Name: name, Type: typ, Nullable: true, Metadata: fieldText(t, "delta.generationExpression", text)}
}

// generatedDay is a column "day" that the table computes of "at".
func generatedDay(t testing.TB) deltalake.Field {
	return generated(t, "day", deltalake.Of(deltalake.KindDate), "CAST(at AS DATE)")
}

// A sighting is at a time that follows from its id.
type sighting struct {
	ID int64
	At *time.Time
}

// sightingAt is null for some ids, and else on one of many days, before 1970 too.
func sightingAt(id int64) *time.Time {
	if id%11 == 3 {
		return nil
	}
	at := time.Unix(id/50*86400*7919%(86400*60)-86400*30+id*7727%86400, id%1000*1000).UTC()
	return &at
}

func sightings(from, to int) (out []sighting) {
	for i := from; i < to; i++ {
		out = append(out, sighting{int64(i), sightingAt(int64(i))})
	}
	return out
}

// Rows go to the partition of the value that the table generates for them, through
// crashes, aborted epochs and rescales, as the files' folders and the log tell.
func TestGeneratedPartitions(t *testing.T) {
	type row struct {
		ID *int64 `parquet:"id,optional"`
		At *int64 `parquet:"at,optional"`
	}
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s, rnd := newStage(t), rand.New(rand.NewPCG(seed, 7))
			str := deltalake.Of(deltalake.KindString)
			partitioned[sighting](s, []string{"region", "day"}, generatedDay(t),
				deltalake.Field{Name: "region", Type: str, Nullable: true, Metadata: fieldText(t, "CURRENT_DEFAULT", "'eu'")})
			h := history[sighting]{s: s, rnd: rnd, rows: sightings}
			if seed%2 == 0 {
				h.options = append(h.options, "commit_interval", "3s", "partition_by", "region,day")
			}
			if seed/2%2 == 0 {
				h.options = append(h.options, "max_open_files", "2", "write_buffer", "64KiB", "compact_min_files", "2")
			}
			for range 6 {
				h.run(1+rnd.IntN(4), rnd.IntN(2) == 0, false)
			}
			h.run(2, false, true)
			var ids []int
			days := map[string]bool{}
			for _, f := range plainFiles[row](t, filepath.Join(s.folder, "gold/t")) {
				for _, r := range f.rows {
					ids = append(ids, int(*r.ID))
					day, value := "__HIVE_DEFAULT_PARTITION__", "null"
					if at := sightingAt(*r.ID); at != nil {
						day = at.Format(time.DateOnly)
						value = `"` + day + `"`
					}
					days[day] = true
					values, err := json.Marshal(f.PartitionValues)
					if err != nil {
						t.Fatal(err)
					}
					if !strings.HasPrefix(f.Path, "region=eu/day="+day+"/") || string(values) != `{"day":`+value+`,"region":"eu"}` {
						t.Fatalf("row %d is in %s of %s, want day %s", *r.ID, f.Path, values, day)
					}
				}
			}
			slices.Sort(ids)
			if !slices.Equal(ids, upTo(0, h.next)) {
				t.Errorf("%d rows in the table, want each of %d once", len(ids), h.next)
			}
			if h.next > 1000 && len(days) < 15 {
				t.Errorf("%d rows are of %d days only", h.next, len(days))
			}
		})
	}
}

// Rows may bring a partition column that the table generates, but no other value.
func TestBroughtPartition(t *testing.T) {
	s := newStage(t)
	_, err := deltalake.Create(context.Background(), deltalake.NewFolderStore(filepath.Join(s.folder, "gold/t")), deltalake.CreateOptions{
		Schema:           deltalake.NewSchema(deltalake.Col("id", deltalake.Of(deltalake.KindString)), generated(t, "user", deltalake.Of(deltalake.KindString), "concat('u', id)")),
		PartitionColumns: []string{"user"},
	})
	if err != nil {
		t.Fatal(err)
	}
	e := env[other](s, 0, 1)
	w, c := s.writer(e, nil), s.committer(e)
	write(s, w, other{"1", "u1"}, other{"2", "u2"})
	h, _ := s.prepare(w, 0, 1)
	s.commit(c, 1, h)
	if n := s.snapshot().NumFiles(); n != 2 {
		t.Errorf("%d files", n)
	}
	write(s, w, other{"3", "u3"}, other{"4", "u5"})
	want := `delta sink: table "gold/t": deltalake: generated column user (` + "`user`" + ` <=> (concat('u', id))) is violated by a row with id = 4, user = u5`
	if _, err := prepareErr(w, 2, false); err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}

// A writer that runs on goes by the table's new expression at once for the partition of a
// row and for the rules of its file: no row falls between them.
func TestFollowsGenerated(t *testing.T) {
	s := newStage(t)
	tbl := partitioned[sighting](s, []string{"day"}, generatedDay(t))
	before := tbl.Latest().FileSpec().Rules()
	w := s.writer(env[sighting](s, 0, 1), nil)
	m := *tbl.Latest().Metadata()
	m.SchemaString = strings.Replace(m.SchemaString, "CAST(at AS DATE)", "CAST(coalesce(at, '2000-01-01') AS DATE)", 1)
	if _, err := tbl.Commit(context.Background(), deltalake.Commit{Metadata: &m}); err != nil {
		t.Fatal(err)
	}
	after := tbl.Latest().FileSpec().Rules()
	s.now += 2 * lookEvery.Microseconds()
	var n dataflow.Epoch
	testenv.Eventually(t, "the writer to see the new expression", func() bool {
		n++
		write(s, w, sighting{ID: int64(n)})
		h, _ := s.prepare(w, 0, n)
		var f files
		if err := json.Unmarshal(h[0].Data, &f); err != nil {
			t.Fatal(err)
		}
		switch day := f.Adds[0].PartitionValues["day"]; {
		case f.Rules == before && day == nil:
		case f.Rules == after && day != nil && *day == "2000-01-01" && before != after:
			return true
		default:
			t.Fatalf("epoch %d: day %v by the rules %s", n, day, f.Rules)
		}
		return false
	})
}
