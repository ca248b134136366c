package sqljob

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/change"
)

func afterRetention(change.Reread) (change.Input, error) {
	return change.Input{InputRead: model.InputRead{Records: 3, Missing: "7 are deleted"}}, nil
}

var expiredInputs = change.Observer{Input: afterRetention}

func waysOf(u Upgrade) string {
	var all []string
	for _, c := range u.Changes {
		all = append(all, string(c.Way))
	}
	return strings.Join(all, " ")
}

func TestTheCheapestRightWayIsTaken(t *testing.T) {
	const (
		view  = "CREATE MATERIALIZED VIEW "
		stats = view + "s AS SELECT uid, count(*) AS n, sum(amount) AS total FROM orders GROUP BY uid HAVING count(*) > 5;"
		above = view + "a AS SELECT total AS t, count(*) AS m FROM s GROUP BY total;"
		log   = view + "l AS SELECT uid, amount * 2 AS twice FROM orders WHERE id > 0;"
		onLog = view + "g AS SELECT uid, sum(twice) AS m FROM l GROUP BY uid;"
		ttl   = "SET 'table.exec.state.ttl' = '1 d';"
		sum   = ", sum(amount) AS total"
	)
	expired := change.Facts{Observer: expiredInputs, Force: true}
	for _, c := range []struct {
		name, before, old, now, want string
		facts                        change.Facts
	}{
		{"comment", stats, "FROM", "-- why\n from", "keep", expired},
		{"table alias", stats, "FROM orders", "FROM orders AS o", "keep", expired},
		{"name of a CTE", view + "c AS WITH xx AS (SELECT id FROM orders) SELECT * FROM xx", "xx", "yy", "keep", expired},
		{"option", stats, "= 'orders'", "= 'orders', 'properties.bootstrap.servers' = 'b:1'", "keep", expired},
		{"unused columns", stats, "note STRING", "note INT, more STRING", "keep", expired},
		{"alias", stats, "AS n", "AS m", "derive", expired},
		{"looser HAVING", stats, "> 5", "> 1", "derive", expired},
		{"expression", stats, "sum(amount)", "sum(amount) - count(*)", "derive", expired},
		{"dropped aggregate", stats, sum, "", "derive", expired},
		{"reordered aggregates", stats, ", count(*) AS n" + sum, sum + ", count(*) AS n", "derive", expired},
		{"other aggregate of a join", totals, "sum(", "max(", "derive", expired},
		{"new view on a view", stats, stats, stats + above, "keep derive", expired},
		{"changed view on a view", stats + above, "count(*) AS m", "max(n) AS m", "keep derive", expired},
		{"renamed column below state", stats + above, "total", "paid", "derive keep", expired},
		{"new view on stored rows", log, log, log + onLog, "keep derive", expired},
		{"changed view on stored rows", log + onLog, "sum(twice)", "max(twice)", "keep derive", expired},
		{"new view", stats, stats, stats + log, "keep create", expired},
		{"new insert", stats, stats, stats + copies, "keep create", expired},
		{"new aggregate", stats, "sum(", "max(", "rebuild", change.Facts{}},
		{"new aggregate after retention", stats, "sum(", "max(", "continue", expired},
		{"consent", stats, "sum(", "max(", "lose_history", change.Facts{Observer: expiredInputs, LoseHistory: []string{"s"}}},
		{"pruned column", totals, "sum(amount)", "sum(id)", "rebuild", change.Facts{}},
		{"order of arrival", totals, "sum(amount)", "listagg(CAST(amount AS STRING), ',')", "rebuild", change.Facts{}},
		{"outer join", strings.Replace(totals, "JOIN", "LEFT JOIN", 1), "sum(", "max(", "rebuild", change.Facts{}},
		{"TTL", ttl + stats, "> 5", "> 1", "rebuild", change.Facts{}},
		{"dropped aggregate of a failing job", stats, sum, "", "rebuild", change.Facts{Failing: true}},
		{"dropped aggregate that can fail", strings.Replace(stats, "(amount)", "(9 % id)", 1),
			", sum(9 % id) AS total", "", "rebuild", change.Facts{}},
		{"ended input", stats, "> 5", "> 1", "rebuild", change.Facts{Ends: func(string) bool { return true }}},
	} {
		t.Run(c.name, func(t *testing.T) {
			next := compile(t, strings.ReplaceAll(tables+c.before, c.old, c.now))
			u, err := next.Upgrade(compile(t, tables+c.before), c.facts)
			if got := waysOf(u); got != c.want || err != nil {
				t.Fatalf("got %q, %v; want %q", got, err, c.want)
			}
			if text := fmt.Sprint(u.Changes); hash.MatchString(text) {
				t.Errorf("the record names a node: %s", text)
			}
			graphOf(t, u.Job)
			published, err := u.Job.Published()
			if err != nil {
				t.Fatal(err)
			}
			again, err := compile(t, next.SQL+";-- again").After(published, false)
			if err != nil || strings.Trim(waysOf(again), "kep ") != "" || summary(again.Fates) != "" {
				t.Errorf("the next version takes %q with %q, %v", waysOf(again), summary(again.Fates), err)
			}
		})
	}
}

func TestOnlyAnEditedQueryIsSaidToHaveChanged(t *testing.T) {
	const views = "CREATE MATERIALIZED VIEW a AS SELECT uid FROM orders WHERE id > 1;\n" +
		"CREATE MATERIALIZED VIEW b AS SELECT count(*) AS n FROM a;"
	u, err := compile(t, tables+strings.Replace(views, "> 1", "< 100", 1)).Upgrade(compile(t, tables+views), change.Facts{})
	for _, want := range []string{"the query of a has changed", "setting of b has changed"} {
		if got := fmt.Sprint(u.Changes); err != nil || !strings.Contains(got, want) {
			t.Errorf("got %s, %v; want %q", got, err, want)
		}
	}
}

func TestStateThatHasExpiredIsNotDerivedFrom(t *testing.T) {
	u, err := compile(t, tables+counts).After(compile(t, tables+counts+"SET 'table.exec.state.ttl' = '1 d'"), true)
	if err == nil {
		u, err = compile(t, tables+strings.Replace(counts, "count(*)", "2 * count(*)", 1)).After(u.Job, false)
	}
	if err != nil || waysOf(u) != "rebuild" {
		t.Errorf("got %q, %v", waysOf(u), err)
	}
}

func TestWaysThatAreRefused(t *testing.T) {
	before, next := compile(t, tables+counts), compile(t, tables+strings.Replace(counts, "count(*)", "max(id)", 1))
	for want, facts := range map[string]change.Facts{
		"no broker": {Force: true, Observer: change.Observer{Input: func(change.Reread) (change.Input, error) { return change.Input{}, errors.New("no broker") }}},
		"new plan":  {Force: true, Observer: expiredInputs, Planned: map[string]model.Way{"counts": model.WayRebuild}},
	} {
		if u, err := next.Upgrade(before, facts); u.Job != nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTheRecordOfAChange(t *testing.T) {
	const view = `CREATE TABLE prices (item BIGINT, price BIGINT) WITH ('connector' = 'delta', 'table' = 'prices');
CREATE MATERIALIZED VIEW sales AS SELECT %s, price, now() AS seen
FROM (SELECT *, PROCTIME() AS p FROM orders) AS o JOIN prices FOR SYSTEM_TIME AS OF o.p ON id = item;`
	next := compile(t, tables+fmt.Sprintf(view, "id AS sale, note, amount + 1 AS amount")+copies)
	facts := change.Facts{Observer: expiredInputs, LoseHistory: []string{"sales"}}
	u, err := next.Upgrade(compile(t, tables+fmt.Sprintf(view, "id, amount")), facts)
	if err != nil {
		t.Fatal(err)
	}
	sales, insert := u.Changes[0], u.Changes[1]
	for want, got := range map[string]any{
		"{sale long id} {note string } {amount long amount}": sales.After.Columns,
		"{orders 3 0 0 7 are deleted}":                       sales.Reads,
		"records that are gone":                              sales.Loses,
		"looked up in prices as it is now":                   sales.Rewrites,
		"time of arrival":                                    sales.Rewrites,
		"starts with the records that there are":             insert.Notes,
		copies:                                               insert.After.SQL,
	} {
		if !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%v lacks %q", got, want)
		}
	}
}

func TestANewStartIsReadIfTheInputReplays(t *testing.T) {
	const start = "= 'orders', 'scan.startup.mode' = 'timestamp', 'scan.startup.timestamp-millis' = '1000'"
	for _, view := range []string{counts, "CREATE MATERIALIZED VIEW ids AS SELECT id AS n FROM orders"} {
		before := compile(t, strings.Replace(tables, "= 'orders'", start, 1)+view)
		next := compile(t, tables+strings.Replace(view, "AS n", "AS m", 1))
		if u, err := next.After(before, false); err != nil || waysOf(u) != "rebuild" {
			t.Errorf("got %q, %v", waysOf(u), err)
		}
		u, err := next.Upgrade(before, change.Facts{Observer: expiredInputs})
		if err != nil || waysOf(u) != "derive" || !strings.Contains(fmt.Sprint(u.Changes), "takes effect only in a rebuild") {
			t.Errorf("after retention: %v, %v", u.Changes, err)
		}
	}
}

func TestOtherSourceTables(t *testing.T) {
	before := compile(t, tables+counts)
	renamed := strings.NewReplacer(" orders ", " sales ", "note STRING", "more INT").Replace(tables + counts)
	next, err := compile(t, renamed).Following(before)
	if err != nil {
		t.Fatal(err)
	}
	if u, err := next.Upgrade(before, change.Facts{Observer: expiredInputs}); err != nil || waysOf(u) != "keep" {
		t.Errorf("another name: %v, %v", u.Changes, err)
	}
}

func TestLeavingATopicThatHasLostRecordsNeedsConsent(t *testing.T) {
	const events, keyed = "'connector' = 'kafka'", "'connector' = 'upsert-kafka', 'key.format' = 'json'"
	version := func(connector, topics string) *Job {
		key := map[string]string{keyed: " PRIMARY KEY"}[connector]
		return compile(t, fmt.Sprintf("CREATE TABLE s (id INT%s) WITH (%s, 'topic' = '%s');", key, connector, topics)+
			"CREATE MATERIALIZED VIEW v AS SELECT id FROM s")
	}
	expired := change.Observer{Lost: func(change.Reread) string { return "7 are deleted" }}
	for _, tt := range []struct{ connector, from, to string }{
		{events, "north", "south"}, {keyed, "north", "south"}, {events, "north;east", "south;east"},
	} {
		before, next := version(tt.connector, tt.from), version(tt.connector, tt.to)
		if u, err := next.Upgrade(before, change.Facts{}); err != nil || waysOf(u) != "rebuild" {
			t.Errorf("%v, with all records: %v, %v", tt, u.Changes, err)
		}
		_, err := next.Upgrade(before, change.Facts{Observer: expired, Force: true})
		if got := fmt.Sprint(err); !strings.Contains(got, "former input s: 7 are deleted") || !strings.Contains(got, "--lose-history v") {
			t.Errorf("%v, without consent: %v", tt, err)
		}
		u, err := next.Upgrade(before, change.Facts{Observer: expired, LoseHistory: []string{"v"}})
		if err != nil || waysOf(u) != "lose_history" || !u.Changes[0].Pinned {
			t.Errorf("%v, with consent: %v, %v", tt, u.Changes, err)
		}
	}
}
