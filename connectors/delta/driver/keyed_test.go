package driver

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

type versioned struct {
	ID, Version, Amount int64
	Day                 string
}

var versionedSchema = column.NewSchema(column.Col("id", column.Of(column.KindLong)), column.Col("version", column.Of(column.KindLong)),
	column.Col("amount", column.Of(column.KindLong)), column.Col("day", column.Of(column.KindString)))

func keyedEnv(s *stage, index int, options ...string) spi.Env {
	return env[record.Row](s, index, 2, append(options, "columns", string(must(versionedSchema.MarshalJSON())), "upsert_key", "id", "auto_compact", "false")...)
}

// The table is what a map would be that gets the same changes one by one, over two subtasks and with repeated commits.
func TestChangesOfFlows(t *testing.T) {
	t.Parallel()
	for _, options := range [][]string{
		{"in_order", "true"},
		{"in_order", "true", "partition_by", "day"},
		{"upsert_version", "version", "partition_by", "day"},
		{"upsert_version", "version", "commit_interval", "1h"},
	} {
		for seed := range testenv.Seeds(2) {
			s, r, want := newStage(t), rand.New(rand.NewPCG(seed, 48)), map[int64]versioned{}
			c, writers := s.committer(keyedEnv(s, 0, options...)), []spi.Writer{s.writer(keyedEnv(s, 0, options...), nil), s.writer(keyedEnv(s, 1, options...), nil)}
			const epochs = 4
			for epoch := dataflow.Epoch(1); epoch <= epochs; epoch++ {
				var all []dataflow.CommitHandle
				for i, w := range writers {
					var objects []string
					for range 1 + r.IntN(12) {
						objects = append(objects, randomChange(r, want, int64(2*r.IntN(4)+i), options[0] == "in_order"))
					}
					write(s, w, batchtest.Changes(t, versionedSchema, objects...)...)
					all = append(all, handles(i, epoch, must(prepareErr(w, epoch, epoch == epochs)))...)
				}
				s.commit(c, epoch, all)
				s.commit(c, epoch, all)
			}
			var rows []versioned
			got := map[int64]versioned{}
			for row, err := range deltalake.Read[versioned](t.Context(), s.snapshot(), deltalake.ScanOptions{}) {
				got[row.ID], rows = must(row, err), append(rows, row)
			}
			if len(rows) != len(want) || !maps.Equal(got, want) {
				t.Errorf("%v, seed %d:\ngot  %v\nwant %v", options, seed, rows, want)
			}
		}
	}
}

// randomChange applies a change of a key to a model of the table, and returns it for batchtest.Changes.
func randomChange(r *rand.Rand, table map[int64]versioned, id int64, inOrder bool) string {
	old, there := table[id]
	row, mark := versioned{id, r.Int64N(3), r.Int64N(1000), fmt.Sprint("d", r.IntN(2))}, []string{"", "", "~", "-"}[r.IntN(4)]
	switch {
	case mark == "-":
		delete(table, id)
		return fmt.Sprintf(`-{"id":%d}`, id)
	case mark == "" && there && row.Version == old.Version: // which of two such inserts stays is not promised
		row.Version = -1
	}
	if !there || inOrder || row.Version > old.Version || row.Version == old.Version && mark == "~" {
		table[id] = row
	} else if row.Version == old.Version {
		row = old
	}
	return fmt.Sprintf(`%s{"id":%d,"version":%d,"amount":%d,"day":%q}`, mark, id, row.Version, row.Amount, row.Day)
}

func TestDeleteWithoutKey(t *testing.T) {
	s := newStage(t)
	w := s.writer(keyedEnv(s, 0, "in_order", "true"), nil)
	if _, err := w.Write(batchOf(batchtest.Changes(t, versionedSchema, `-{"amount":1}`)...), 0); err == nil || !strings.Contains(err.Error(), "REPLICA IDENTITY FULL") {
		t.Errorf("got %v", err)
	}
}

// For a sink that applies changes, the preimages of a version come before its postimages, which may have the same keys.
// A version that was begun in the other order is finished in that.
func TestFeedDeletesFirst(t *testing.T) {
	s := newStage(t)
	table := s.lake(map[string]string{"delta.enableChangeDataFeed": "true"})
	s.add(table, items(0, 3))
	events := env[change](s, 0, 1, "changes", "feed", "look_interval", "1ms")
	ordered := events
	ordered.Hooks = []spi.Hook{{Name: spec.ChangesHook}}
	r := openReader[change](s, events, nil)
	take[change](s, r, 3)
	shift := func() {
		must(table.Update(t.Context(), map[string]*deltalake.Expr{"id": must(deltalake.ParseExpr("id + 1"))}, nil))
	}
	shift()
	got := take[change](s, r, 1)
	places := r.Snapshot()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	shift()
	r = openReader[change](s, ordered, places)
	defer r.Close()
	var lines []string
	for _, c := range append(got, take[change](s, r, 11)...) {
		lines = append(lines, fmt.Sprint(strings.TrimPrefix(c.Kind, "update_"), c.ID))
	}
	for _, unordered := range [][]string{lines[:6], lines[6:9], lines[9:]} {
		slices.Sort(unordered)
	}
	want := "postimage1 postimage2 postimage3 preimage0 preimage1 preimage2 preimage1 preimage2 preimage3 postimage2 postimage3 postimage4"
	if got := strings.Join(lines, " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
