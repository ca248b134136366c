package sqljob

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/project/change"
)

func TestExceptionsOfLookups(t *testing.T) {
	const (
		inputs = `CREATE TABLE sales (id INT, k INT, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'sales');
CREATE TABLE lake (k INT, name STRING) WITH ('connector' = 'delta', 'table' = 'gold.t');
CREATE TABLE service (k INT, name STRING)
  WITH ('connector' = 'http', 'url' = 'http://localhost/x', 'lookup.parameter' = 'k');
CREATE TABLE file (k INT, name STRING) WITH ('connector' = 'filesystem', 'path' = 'in', 'format' = 'json');`
		join = " FROM sales s LEFT JOIN service FOR SYSTEM_TIME AS OF s.at AS t ON s.k = t.k"
	)
	for _, c := range []struct{ name, query, old, now, want string }{
		{"columns of a service", "id, upper(name) AS big" + join, "id,", "id, s.k,", "rebuild lookup_versions:big"},
		{"in a total", "id, max(name) AS m" + join + " GROUP BY id", " m ", " m, min(s.k) AS n ",
			"rebuild lookup_versions:m"},
		{"in a filter", "id" + join + " WHERE name IS NULL", "id FROM", "id, s.k FROM", "rebuild lookup_versions:*"},
		{"inner join", "id, name" + strings.Replace(join, "LEFT", "", 1), "id,", "id, s.k,",
			"rebuild lookup_versions:*"},
		{"keys may repeat", "id, name" + strings.Replace(join, "service", "lake", 1), "id,", "id, s.k,",
			"rebuild lookup_versions:*"},
		{"a stream that ends", "id, name" + strings.Replace(join, "service", "file", 1), "id,", "id, s.k,",
			"rebuild lookup_versions:*"},
		{"kept", "id, name" + join, "FROM", "-- why\nFROM", "keep"},
		{"derived above it", "name, count(*) AS n" + join + " GROUP BY name", "(*)", "(*) + 1", "derive"},
		{"derived from stored rows", "id, name" + join, "name FROM", "name, upper(name) AS big FROM", "derive"},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := compile(t, inputs+createView+c.query)
			next := compile(t, inputs+createView+strings.Replace(c.query, c.old, c.now, 1))
			u, err := next.Upgrade(before, exactBefore(before, change.Observer{}))
			if got := coverageOf(u); got != c.want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

// Each case edits a view several times. A step is the edit, what is wrong with the world, and the outcome.
func TestLogsOfLookups(t *testing.T) {
	const (
		inputs = `CREATE TABLE sales (id INT, k INT, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'sales');
CREATE TABLE lake (k INT, name STRING) WITH ('connector' = 'delta', 'table' = 'gold.t');
CREATE TABLE other (k INT, name STRING) WITH ('connector' = 'delta', 'table' = 'gold.u');
CREATE TABLE rows (id INT, k INT, at AS PROCTIME())
  WITH ('connector' = 'filesystem', 'path' = 'in', 'format' = 'json');`
		join   = " LEFT JOIN lake FOR SYSTEM_TIME AS OF s.at AS t ON s.k = t.k"
		second = " LEFT JOIN other FOR SYSTEM_TIME AS OF s.at AS u ON s.id = u.k"
		looked = "id, t.name FROM sales s" + join + " WHERE id > 1"
		again  = "rebuild lookup_versions:*"
	)
	type step struct{ old, now, world, want string }
	for _, c := range []struct {
		name, query string
		released    bool
		steps       []step
	}{
		{"rebuilt twice", looked, false, []step{{"1", "0", "", "rebuild"}, {"0", "-1", "", "rebuild"}}},
		{"another key", looked, false, []step{{"s.k =", "s.id =", "", "rebuild"}}},
		{"a version is gone", looked, false, []step{{"1", "0", "vacuumed", again}, {"0", "-1", "", again}}},
		{"of an earlier release", looked, true, []step{{"1", "0", "", again}, {"0", "-1", "", again}}},
		{"an erasure", looked, false, []step{{"1", "0", "erases", again}}},
		{"an erasure from an unchanged table", looked, false, []step{{"1", "0", "erases only", "rebuild"}}},
		{"an erasure from other tables", looked, false, []step{{"1", "0", "erases others", "rebuild"}}},
		{"after it has continued", looked, false,
			[]step{{"s.k =", "s.id =", "expired", "continue continued:*"}, {"1", "0", "given up", "lose_history"}}},
		{"an earlier release continues", looked, true, []step{{"s.k =", "s.id =", "expired", "continue continued:*"},
			{"1", "0", "given up", "lose_history lookup_versions:*"}}},
		{"the first lookup", "id FROM sales s WHERE id > 1", false,
			[]step{{" s ", " s" + join + " ", "", "rebuild"}, {"1", "0", "", "rebuild"}}},
		{"a second lookup", looked, false, []step{{join, join + second, "", "rebuild"}, {"1", "0", "", "rebuild"}}},
		{"another table", looked, false, []step{{"lake FOR", "other FOR", "", again}}},
		{"a new input with a lookup", "id FROM rows s", false, []step{{"rows s", "sales s" + join, "", again}}},
		{"over files", strings.Replace(looked, "sales", "rows", 1), false, []step{{"1", "0", "", again}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			query := c.query
			job, err := compile(t, inputs+createView+query), error(nil)
			if !c.released {
				job, err = WithLookupLogs(job)
			}
			var record coverage.Record
			for i, s := range c.steps {
				if err != nil {
					t.Fatal(err)
				}
				facts := exactBefore(job, change.Observer{
					LostVersion: func(change.LoggedLookup) string {
						return map[string]string{"vacuumed": "gone", "erases": "changed"}[s.world]
					},
					Input: func(change.Reread) (change.Input, error) {
						var in change.Input
						in.Missing = map[string]string{"expired": "gone"}[s.world]
						return in, nil
					},
				})
				for name := range facts.Coverage {
					facts.Coverage[name] = record
				}
				if strings.HasPrefix(s.world, "erases") {
					facts.Erases, facts.Personal = true, []string{"any"}
					facts.SameTable = func(a, b string) bool { return a == b || a == "any" && s.world != "erases others" }
				}
				if s.world == "given up" {
					facts.LoseHistory = []string{"v"}
				}
				query = strings.Replace(query, s.old, s.now, 1)
				u, refusal := compile(t, inputs+createView+query).Upgrade(job, facts)
				got := strings.Replace(coverageOf(u), " missing_input:*", "", 1)
				if got != s.want || refusal != nil {
					t.Fatalf("step %d: got %q, %v; want %q", i, got, refusal, s.want)
				}
				record.Exceptions = u.Changes[0].Coverage.Exceptions
				if job, err = u.Job.Published(); s.world == "expired" {
					job, err = u.Job.Carried()
				}
				if err == nil && strings.Contains(string(job.Text()), `"gaps"`) != (s.world == "vacuumed") {
					t.Errorf("step %d: the logs are %v", i, job.LookupLogs)
				}
			}
		})
	}
}

// A lookup of an earlier release keeps its operators when something else in its job changes.
func TestARunningLookupGetsNoLog(t *testing.T) {
	const text = `CREATE TABLE sales (k INT, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'sales');
CREATE TABLE lake (k INT, name STRING) WITH ('connector' = 'delta', 'table' = 'gold.t');` +
		createView + "name FROM sales s JOIN lake FOR SYSTEM_TIME AS OF s.at AS t ON s.k = t.k;"
	next := compile(t, text+"CREATE MATERIALIZED VIEW w AS SELECT k FROM sales")
	u, err := next.Upgrade(compile(t, text), change.Facts{})
	if err != nil || u.Job.LookupLogs != nil {
		t.Errorf("got %v, %v", u.Job, err)
	}
}

// The lookup in the lake has a log, so only the answers of the service are in doubt.
func TestExceptionBesideALoggedLookup(t *testing.T) {
	const text = `CREATE TABLE sales (id INT, k INT, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'sales');
CREATE TABLE lake (k INT, name STRING) WITH ('connector' = 'delta', 'table' = 'gold.t');
CREATE TABLE service (k INT, city STRING)
  WITH ('connector' = 'http', 'url' = 'http://localhost/x', 'lookup.parameter' = 'k');` + createView +
		`name, city FROM sales s JOIN lake FOR SYSTEM_TIME AS OF s.at AS l ON s.k = l.k
LEFT JOIN service FOR SYSTEM_TIME AS OF s.at AS t ON s.k = t.k`
	before := mustIn(t)(WithLookupLogs(compile(t, text)))
	facts := exactBefore(before, change.Observer{})
	u, err := compile(t, strings.Replace(text, "name, city", "id, name, city", 1)).Upgrade(before, facts)
	if got := coverageOf(u); got != "rebuild lookup_versions:city" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
