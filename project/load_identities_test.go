package project

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/project/config"
)

// The identity of a view is also that of exactly the columns that it copies. Any other is refused.
func TestIdentityOfAView(t *testing.T) {
	const source = "CREATE TABLE t (a BIGINT, b BIGINT, s ROW<x BIGINT, y BIGINT>) " +
		"WITH ('connector' = 'kafka', 'topic' = 'orders');\n"
	const view = "CREATE MATERIALIZED VIEW g.v AS "
	for text, want := range map[string]string{
		view + "SELECT id FROM bronze.orders":                    "[bronze.orders.id topic:orders.id]",
		view + "SELECT a AS id, sum(b) AS n FROM t GROUP BY a":   "[topic:orders.a]",
		view + "SELECT s.y AS id FROM t":                         "[topic:orders.s.y]",
		view + "SELECT a AS id FROM t UNION ALL SELECT b FROM t": "[topic:orders.a topic:orders.b]",

		view + "SELECT b AS id FROM t JOIN bronze.orders o ON o.id = a":                 "[topic:orders.b]",
		"CREATE MATERIALIZED VIEW g.u AS SELECT b AS id FROM t;" + viewOf("g.v", "g.u"): "[topic:orders.b]",

		"CREATE STREAMING TABLE g.v AS SELECT * FROM STREAM read_files('/in', format => 'json', schema => 'id INT')": "[files:/in",

		"CREATE MATERIALIZED VIEW g.v SCHEDULE EVERY 1 HOUR AS SELECT id FROM bronze.orders": "[bronze.orders.id topic:orders.id]",

		"CREATE STREAMING TABLE g.v; APPLY CHANGES INTO g.v FROM STREAM(bronze.orders) KEYS (id) SEQUENCE BY id": "[bronze.orders.id topic:orders.id]",

		view + "SELECT a + b AS id FROM t":                           `declare "topic:orders.a" or "topic:orders.b" instead`,
		view + "SELECT a AS id FROM t UNION ALL SELECT a + 1 FROM t": `declare "topic:orders.a" instead`,
		view + "SELECT max(id) AS id FROM bronze.orders":             `declare "bronze.orders.id" instead`,
		view + "SELECT 1 AS id FROM t":                               "declare a column of its source instead",
	} {
		if strings.Contains(text, "FROM t") {
			text = source + text
		}
		p, err := load(t, "", files{config.FileName: projectFile + "identities: {person: [g.v.id]}\n", "v.sql": text})
		got := fmt.Sprint(err)
		if err == nil {
			var names []string
			for _, c := range p.Identities[1:] {
				names = append(names, c.Dataset+"."+c.Column)
			}
			got = fmt.Sprint(names, p.Warnings)
		}
		if !strings.Contains(got, want) || strings.Contains(got, "with a rebuild") {
			t.Errorf("%s:\n got %s\nwant %s", text, got, want)
		}
	}
}
