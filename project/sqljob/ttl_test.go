package sqljob

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/stream/streamtest"
)

// An update finds the row of its key however often the TTL has come and gone, also without the checkpoint's own plan.
func TestKeyedSourcesKeepTheirStateWhenTheTTLChanges(t *testing.T) {
	text := strings.ReplaceAll(continuedTables, "@t", "INT") + "CREATE MATERIALIZED VIEW v AS SELECT id, z FROM u;"
	versions := []*Job{compile(t, text), compile(t, text+"SET 'table.exec.state.ttl' = '1 d'")}
	for range 2 {
		slices.Reverse(versions)
		job := versions[0]
		h := streamtest.Run(t, testJobOf(t, job), streamtest.KeyGroups(4))
		for z := 1; z <= 3; z++ {
			streamtest.PushAll(h, "u", [][]byte{fmt.Appendf(nil, `{"id":1,"z":%d}`, z)})
			if rows := rowsOfViews(h, job); len(rows) != 1 {
				t.Fatalf("after update %d, the view has %v", z, rows)
			}
			u, err := versions[z%2].Upgrade(job, change.Facts{Observer: expiredInputs})
			if err != nil || waysOf(u) != "keep" {
				t.Fatalf("got %q, %v", waysOf(u), err)
			}
			restored, err := versions[z%2].Restoring(new(describedGraph(t, job)), false)
			if err != nil || restored.TTLToggled != u.Job.TTLToggled {
				t.Fatalf("a restore has another layout than an upgrade (%v)", err)
			}
			job = u.Job
			h.Upgrade(testJobOf(t, job))
		}
	}
}
