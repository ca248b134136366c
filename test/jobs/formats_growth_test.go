package jobs

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// randomJSON mostly has the type that shape says, so that both fitting and conflicting values are common.
func randomJSON(r *rand.Rand, shape, names, depth int) any {
	if r.IntN(12) == 0 {
		shape = r.IntN(7)
	}
	switch shape % 7 {
	case 0:
		return float64(r.IntN(100))
	case 1:
		return r.NormFloat64()
	case 2:
		return fmt.Sprint("é\"", r.IntN(9))
	case 3:
		return r.IntN(2) == 0
	case 4:
		list := []any{}
		for range r.IntN(depth + 1) {
			list = append(list, randomJSON(r, 5, names, depth-1))
		}
		return list
	}
	object := map[string]any{}
	for range r.IntN(depth + 1) {
		k := r.IntN(names)
		object[fmt.Sprint("m", k)] = randomJSON(r, k, names, depth-1)
	}
	return object
}

func withoutNulls(value any) {
	switch value := value.(type) {
	case []any:
		for _, e := range value {
			withoutNulls(e)
		}
	case map[string]any:
		maps.DeleteFunc(value, func(_ string, e any) bool {
			withoutNulls(e)
			return e == nil
		})
	}
}

// lost counts the records that the rows of a table do not give back, with or without what was rescued.
func lost(w *world, sent map[any]map[string]any, rescue bool) int {
	missing := maps.Clone(sent)
	for _, text := range w.Rows("t", "") {
		var row map[string]any
		rig.Check(w.t, json.Unmarshal([]byte(text), &row))
		if rescued, ok := row["_rescued"].(string); ok && rescue {
			rig.Check(w.t, json.Unmarshal([]byte(rescued), &row))
		}
		delete(row, "_rescued")
		withoutNulls(row)
		if reflect.DeepEqual(row, sent[row["id"]]) {
			delete(missing, row["id"])
		}
	}
	return len(missing)
}

// Two subtasks add columns at once, and the job is restarted between a new column and its checkpoint. Every record is in
// the table once and can be put together again, and the table stays within its limit.
func TestGrowthKeepsEveryValue(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]string{
		"append": "", "partitions": ", partition_by: part, commit_interval: 50ms", "upsert": ", key: id, newest_by: part",
		"mapping": ", properties: {delta.columnMapping.mode: name}",
	} {
		for seed := range testenv.Seeds(testenv.Size(1, 3)) {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				t.Parallel()
				checkGrowth(t, rand.New(rand.NewPCG(seed, uint64(len(name)))), options)
			})
		}
	}
}

func checkGrowth(t *testing.T, r *rand.Rand, options string) {
	const limit = 120
	text := fmt.Sprintf("flow: f\nsource: {kafka: {topic: in, fields: {id: long, part: long}}}\nsink: {delta: {table: t, new_fields: columns, max_columns: %d%s}}", limit, options)
	w, sent := newWorld(t, "in"), map[any]map[string]any{}
	columns := func() int {
		if snap := w.cluster.Table("t"); snap != nil {
			return infer.Count(snap.Schema().Struct())
		}
		return 0
	}
	w.StartText("f.yaml", text)
	var ids []string
	for round := range 6 {
		var records []*kgo.Record
		for range 100 {
			object := map[string]any{"id": float64(len(sent)), "part": float64(r.IntN(3))}
			for range 3 {
				k := r.IntN(6 + 3*round*round)
				object[fmt.Sprint("f", k)] = randomJSON(r, k, 2+2*round, 2)
			}
			value, err := json.Marshal(object)
			rig.Check(t, err)
			ids, records = append(ids, fmt.Sprintf(`{"id":%d}`, len(sent))), append(records, &kgo.Record{Topic: "in", Partition: r.Int32N(2), Value: value})
			sent[object["id"]] = object
		}
		before := columns()
		w.Produce(records...)
		w.cluster.Eventually("a new column", func() bool {
			return !w.finished() && (columns() > before || before >= limit-2) // the last two may be too few for a struct
		})
		switch round % 3 {
		case 1:
			w.Restart()
		case 2:
			w.Expect("t", "id", ids...)
		}
	}
	if n := lost(w, sent, true); n > 0 || columns() != limit {
		t.Errorf("%d records differ, and the table has %d columns, want %d", n, columns(), limit)
	}
	if n := lost(w, sent, false); n == 0 || n > len(sent)*5/6 {
		t.Errorf("negative control: %d of %d records differ without _rescued", n, len(sent))
	}
}

func TestRescueAddsNoColumns(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "in")
	w.Send("in", `{"id":1,"a":[1]}`, "{\"id\":2,\"a\":\"\xff\"}", `{"id":3}`, `{"id":4,"b":{"c":1}}`)
	w.StartText("f.yaml", `flow: f
source: {kafka: {topic: in, until_end: true, fields: {id: long}}}
sink: {delta: {table: t, new_fields: rescue, properties: {delta.constraints.small: id < 4}}}
errors: {delta: {table: errors}}`)
	w.Expect("t", "", `{"id":1,"_rescued":"{\"a\":[1]}"}`, `{"id":3,"_rescued":null}`)
	w.Finish()
	if got := w.Rows("errors", "record"); len(got) != 2 || !contains(got, `\"b\":{\"c\":1}}`) {
		t.Errorf("the dead letters are %s", got)
	}
}
