package jobs

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// All Nexmark queries run as views of one job, and q10 into a table. Their answers come from the separately written
// queries for DuckDB. The day changes within the events.
func TestNexmarkViews(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	l, o, events := newLake(t), newOracle(t), t.TempDir()
	generator := nexmark.NewGenerator(nexmark.Config{Density: 1000, Start: time.Date(2015, 7, 15, 23, 59, 40, 0, time.UTC)})
	rig.Check(l.t, nexmark.WriteJSON(generator, 40_000, events))
	for _, table := range []string{"person", "auction", "bid"} {
		o.exec("CREATE TABLE %s AS FROM read_json('%s', timestampformat = '%%Y-%%m-%%d %%H:%%M:%%S.%%g')", table, filepath.Join(events, table, "*"))
	}
	statements := nexmark.Definitions(events)
	for _, q := range nexmark.Queries() {
		text, err := q.Text()
		rig.Check(l.t, err)
		switch q.Name {
		case "q10":
			l.create(q.Name, "auction BIGINT, bidder BIGINT, price BIGINT, date_time TIMESTAMP, extra STRING, dt STRING, hm STRING", nil)
			statements = append(statements, "INSERT INTO q10 "+text)
		case "q12": // its windows depend on the run
			statements = append(statements, "CREATE MATERIALIZED VIEW q12_windows AS "+text,
				"CREATE MATERIALIZED VIEW q12 AS SELECT bidder, SUM(bid_count) AS bid_count FROM q12_windows GROUP BY bidder")
		default:
			statements = append(statements, fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS %s", q.Name, text))
		}
	}
	l.build(nexmark.Script(statements...))
	if l.run(run{Parallelism: 2, Bounded: true, KillAfter: 700 * time.Millisecond}) {
		l.run(run{Parallelism: 2, Bounded: true})
	}
	for _, q := range nexmark.Queries() {
		text, err := fs.ReadFile(nexmark.SQL, "sql/"+q.Name+".sql")
		rig.Check(l.t, err)
		got := l.rows(l.open(q.Name).Latest())
		if difference := o.compare(strings.TrimSpace(string(text)), got); difference != "" || len(got) == 0 {
			t.Errorf("%s has %d rows: %s", q.Name, len(got), difference)
		}
	}
}
