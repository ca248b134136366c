package streaming

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

var shop = map[string]testTable{
	"users":  {columns: "id BIGINT, name STRING", key: []string{"id"}, mode: plan.Retract, rows: []string{"1,ann", "2,bob", "3,cy", "4,dee", "-|4,dee"}},
	"orders": {columns: "id BIGINT, uid INT, amount BIGINT, tags ARRAY<STRING>", rows: []string{"1,1,10,a b", "2,1,30,", "3,2,5,c", "4,null,7,null"}},
	"none":   {columns: "x BIGINT"},
}

func TestQueries(t *testing.T) {
	for _, c := range [][2]string{
		{"SELECT 1 + 1, NULL AS n", "2,null"},
		{"SELECT amount * 2 AS twice, twice + 1 FROM orders WHERE id = 1", "20,21"},
		{"SELECT count(*), sum(x), count(1) AS ones FROM none", "0,null,0"},
		{"SELECT uid % 2 AS odd, count(*) FROM orders GROUP BY odd HAVING count(*) < 2", "0,1 null,1"},
		{"SELECT uid, grouping(uid), sum(amount) FROM orders GROUP BY ROLLUP (uid)", "1,0,40 2,0,5 null,0,7 null,1,52"},
		{"SELECT name, amount FROM orders o, users u WHERE o.uid = u.id AND amount > 5", "ann,10 ann,30"},
		{"SELECT name, count(o.id) FROM users u LEFT JOIN orders o ON o.uid = u.id AND amount > 5 GROUP BY 1", "ann,2 bob,0 cy,0"},
		{"SELECT id, name, amount FROM users FULL JOIN orders USING (id) WHERE id > 2", "3,cy,5 4,null,7"},
		{"SELECT name FROM users u WHERE NOT EXISTS (SELECT * FROM orders WHERE uid = u.id AND amount > u.id * 5)", "bob cy"},
		{"SELECT name FROM users WHERE id NOT IN (SELECT uid FROM orders)", ""},
		{"SELECT id, id IN (SELECT uid FROM orders), id > ALL (SELECT x FROM none) FROM users", "1,true,true 2,true,true 3,null,true"},
		{"SELECT name, (SELECT count(*) FROM orders WHERE uid = u.id) AS n FROM users u", "ann,2 bob,1 cy,0"},
		{"SELECT id, (SELECT name FROM users WHERE id = uid) AS name FROM orders", "1,ann 2,ann 3,bob 4,null"},
		{"SELECT id FROM orders WHERE amount > (SELECT avg(amount) FROM orders)", "2"},
		{"SELECT name, amount FROM users u, LATERAL (SELECT amount FROM orders WHERE uid <= u.id ORDER BY amount LIMIT 1)", "ann,10 bob,5 cy,5"},
		{"WITH t AS (SELECT uid FROM orders) SELECT * FROM t UNION ALL SELECT * FROM t EXCEPT ALL SELECT id FROM users", "1 1 1 2 null null"},
		{"SELECT uid FROM orders INTERSECT SELECT * FROM (VALUES (1), (NULL), (9))", "1 null"},
		{"SELECT id FROM (SELECT *, row_number() OVER (PARTITION BY uid ORDER BY amount DESC) AS n FROM orders) WHERE n = 1", "2 3 4"},
		{"SELECT id FROM orders ORDER BY amount DESC LIMIT 2 OFFSET 1", "1 4"},
		{"SELECT id, tag, n FROM orders CROSS JOIN UNNEST(tags) WITH ORDINALITY AS t(tag, n)", "1,a,1 1,b,2 3,c,1"},
		{"SELECT u.id, o.id AS other FROM users u FULL JOIN orders o ON EXISTS (SELECT 1 FROM orders WHERE id = o.id AND uid = u.id)", "1,1 1,2 2,3 3,null null,4"},
		{"SELECT id, (SELECT count(*) FROM users l ANTI JOIN orders r ON l.id + r.id IN (SELECT 4 + u.id)) AS n FROM users u", "1,0 2,1 3,2"},
		{"SELECT id, (uid, amount) IN (SELECT id, 7 FROM users UNION SELECT 1, 10) AS found FROM orders", "1,true 2,false 3,false 4,null"},
		{"SELECT id, explode_outer(tags) AS tag FROM orders WHERE id > 1", "2,null 3,c 4,null"},
	} {
		t.Run("", func(t *testing.T) {
			if got := strings.Join(runQuery(t, c[0], shop), " "); got != c[1] {
				t.Errorf("%s\n got %s\nwant %s", c[0], got, c[1])
			}
		})
	}
}

// The mark ^ is the position of the mistake.
func TestRefusedQueries(t *testing.T) {
	for text, code := range map[string]syntax.Code{
		"SELECT ^nam FROM users":                                                       expr.UnknownColumn,
		"SELECT ^id FROM users, orders":                                                resolve.Ambiguous,
		"SELECT * FROM ^nowhere":                                                       resolve.UnknownTable,
		"SELECT ^name FROM users GROUP BY id":                                          resolve.Invalid,
		"SELECT id FROM users WHERE ^count(*) > 1":                                     resolve.Invalid,
		"SELECT id FROM users UNION ^SELECT tags FROM orders":                          resolve.Invalid,
		"^SELECT id, id FROM users":                                                    syntax.Duplicate,
		"SELECT (SELECT ^max(u.id) FROM orders) FROM users u":                          expr.Unsupported,
		"^WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT n FROM t) SELECT * FROM t": optimize.NotStreamable,
	} {
		_, err := planQuery(t, strings.Replace(text, "^", "", 1), shop)
		if got, ok := errors.AsType[*syntax.Error](err); !ok || got.Code != code || got.Column != strings.Index(text, "^")+1 {
			t.Errorf("%s: %v, want the code %s", text, err, code)
		}
	}
}
