package sqljob

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/project/change"
)

// When its input view leaves or joins the job, an output gets its old records again. They do not silently count twice
// or replace its totals.
func TestAnOutputCannotContinueOnAMovedInput(t *testing.T) {
	const (
		view    = "CREATE MATERIALIZED VIEW v AS "
		inside  = "CREATE MATERIALIZED VIEW e AS SELECT id, uid FROM orders;"
		outside = "CREATE TABLE e (id BIGINT, uid BIGINT) WITH ('connector' = 'delta', 'table' = 'e');"
		topic   = "CREATE TABLE e (id BIGINT, uid BIGINT) WITH ('connector' = 'kafka', 'topic' = 'e');"
		insert  = "CREATE TABLE v (uid BIGINT, n BIGINT, PRIMARY KEY (uid) NOT ENFORCED) WITH ('connector' = " +
			"'upsert-kafka', 'topic' = 'v', 'key.format' = 'json', 'value.format' = 'json'); INSERT INTO v "
		rows, counts = "SELECT uid, id AS n FROM e", "SELECT uid, count(*) AS n FROM e GROUP BY uid"
		union        = " UNION ALL SELECT user_id, user_id FROM users"
	)
	facts := change.Facts{Force: true}
	facts.Observer.Input = func(scan change.Reread) (change.Input, error) {
		if scan.Table == "e" {
			return change.Input{}, nil
		}
		return afterRetention(scan)
	}
	for _, c := range []struct{ name, from, to, output, way, says string }{
		{"aggregate", inside, outside, view + counts, "lose_history", "--lose-history v"},
		{"rows", inside, outside, view + rows, "lose_history", "--lose-history v"},
		{"into the job", outside, inside, view + rows, "lose_history", "--lose-history v"},
		{"totals in a sink", inside, outside, insert + counts, "lose_history", "--lose-history v"},
		{"rows in a sink", inside, outside, insert + rows, "continue", "keeps the row"},
		{"one of two inputs", inside, outside, view + rows + union, "continue", "count twice"},
		{"another topic", inside, topic, view + rows, "continue", "<nil>"},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := tables + c.from + c.output
			first := compile(t, strings.Replace(text, "FROM orders", "FROM orders WHERE id > 0", 1))
			u, err := compile(t, text).Upgrade(first, facts)
			if err != nil {
				t.Fatal(err)
			}
			old, err := u.Job.Carried()
			if err == nil {
				old, err = old.Published()
			}
			if err != nil {
				t.Fatal(err)
			}
			next := compile(t, tables+c.to+c.output)
			u, err = next.Upgrade(old, facts)
			got := u.Changes[strings.Count(c.to, "VIEW")]
			if string(got.Way) != c.way || !strings.Contains(fmt.Sprint(err, got.Loses), c.says) {
				t.Errorf("got %s, %v, %q; want %s, %q", got.Way, err, got.Loses, c.way, c.says)
			}
			named := facts
			named.LoseHistory = []string{"v"}
			if _, err := next.Upgrade(old, named); err != nil {
				t.Errorf("with consent: %v", err)
			}
		})
	}
}
