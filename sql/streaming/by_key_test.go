package streaming

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// startByKey starts an operator over the table t, whose key is k.
func startByKey(t *testing.T, mode plan.Mode, op plan.Op, ttl time.Duration) *testQuery {
	table := testTable{columns: "k int, v int, at int", mode: mode}
	in := table.node(t, "t")
	plan := &plan.Plan{Nodes: []*plan.Node{in}, TTL: ttl}
	if _, err := plan.Add("by key", op, in); err != nil {
		t.Fatal(err)
	}
	return startPlan(t, plan, map[string]testTable{"t": table})
}

// sinkRows returns the value of each key in a sink that applies the changes of a query.
func sinkRows(q *testQuery) map[string]string {
	rows := map[string]string{}
	for _, c := range streamtest.Rows[stream.Change[string]](q.Harness, "result") {
		values := strings.Split(c.Row, ",")
		if rows[values[0]] = values[1]; c.Gone() {
			delete(rows, values[0])
		}
	}
	return rows
}

// The changes between two checkpoints come in any order, and a retraction has another value in its volatile column.
func TestUpsertsInAnyOrder(t *testing.T) {
	for seed := range testenv.Seeds(20) {
		random, want := rand.New(rand.NewPCG(seed, 1)), map[string]string{}
		q := startByKey(t, plan.Retract, plan.Upserts{Key: []string{"k"}, Volatile: []string{"at"}}, 0)
		for range 4 {
			var changes []string
			for range 12 {
				k := fmt.Sprint(random.IntN(3))
				if old, ok := want[k]; ok {
					changes = append(changes, fmt.Sprintf("-|%s,%s,%d", k, old, random.Int32()))
				}
				if delete(want, k); random.IntN(3) > 0 {
					want[k] = fmt.Sprint(random.IntN(3))
					changes = append(changes, fmt.Sprintf("%s,%s,%d", k, want[k], random.Int32()))
				}
			}
			random.Shuffle(len(changes), func(i, j int) { changes[i], changes[j] = changes[j], changes[i] })
			q.push("t", changes...)
			q.Checkpoint()
			if got := sinkRows(q); !maps.Equal(got, want) {
				t.Fatalf("seed %d: the sink has %v, want %v, after %q", seed, got, want, changes)
			}
			q.Restart()
		}
	}
}

func TestUpsertsDeleteAfterExpiry(t *testing.T) {
	q := startByKey(t, plan.Retract, plan.Upserts{Key: []string{"k"}}, time.Minute)
	q.push("t", "1,1,0", "2,1,0")
	q.Wait(time.Hour)
	q.push("t", "-|1,1,0", "2,2,0", "-|2,1,0")
	q.Drain()
	if got := sinkRows(q); !maps.Equal(got, map[string]string{"2": "2"}) {
		t.Errorf("the sink has %v", got)
	}
}

func TestNormalizeRetractsTheStoredRow(t *testing.T) {
	q := startByKey(t, plan.Upsert, plan.Normalize{Key: []string{"k"}}, 0)
	q.push("t", "1,1,0", "2,1,0", "1,2,0", "3,1,0")
	q.Checkpoint()
	q.Restart()
	q.push("t", "-|2,null,null", "-|4,null,null", "3,1,0", "1,3,0")
	q.Drain()
	if got := fmt.Sprint(q.rows()); got != "[1,3,0 3,1,0]" {
		t.Errorf("the rows are %s", got)
	}
}
