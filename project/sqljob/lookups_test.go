package sqljob

import (
	"strings"
	"testing"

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
