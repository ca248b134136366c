package sqljob

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/plan"
)

func TestOnlyRelyMakesAKeyUnique(t *testing.T) {
	const (
		files   = "'connector' = 'filesystem', 'format' = 'json', 'path' = '/people'"
		topic   = "'connector' = 'kafka', 'topic' = 'people'"
		upserts = "'connector' = 'upsert-kafka', 'topic' = 'people', 'key.format' = 'json', 'value.format' = 'json'"
		byKey   = "orders JOIN people ON uid = person"
	)
	for _, c := range []struct {
		key, options, from string
		want               plan.JoinInput
	}{
		{"NOT ENFORCED", files, byKey, plan.NoInput},
		{"NOT ENFORCED NORELY", files, byKey, plan.NoInput},
		{"NOT ENFORCED RELY", files, byKey, plan.RightInput},
		{"RELY", upserts, byKey, plan.NoInput},
		{"RELY", topic, "people LEFT JOIN orders ON uid = person WHERE age > 1", plan.LeftInput},
		{"RELY", topic, "orders JOIN people ON uid = age", plan.NoInput},
		{"RELY", topic, "orders JOIN people ON uid = person % 2", plan.NoInput},
		{"RELY", topic, "orders JOIN (SELECT * FROM people UNION ALL SELECT * FROM people) ON uid = person", plan.NoInput},
	} {
		j := compile(t, tables+"CREATE TABLE people (person BIGINT, age BIGINT, PRIMARY KEY (person) "+c.key+
			") WITH ("+c.options+"); CREATE MATERIALIZED VIEW v AS SELECT amount, age FROM "+c.from)
		i := slices.IndexFunc(j.plan.Nodes, func(n *plan.Node) bool { return plan.StoredName(n.Op) == "Join" })
		n := j.plan.Nodes[i]
		if n.Op.(plan.Join).Unique != c.want || n.RetainsResult() != (c.want == plan.NoInput) {
			t.Errorf("%s, %s: got %s", c.key, c.from, n.Op)
		}
	}
}

func TestJoinOrdersKeepUniqueJoins(t *testing.T) {
	text := strings.NewReplacer("shop_id BIGINT", "shop_id BIGINT PRIMARY KEY RELY",
		"FROM sales JOIN shops", "FROM STREAM sales JOIN STREAM shops").Replace(starView)
	j := mustIn(t)(compile(t, text).OrderJoins(nil, manySales))
	if graph := graphOf(t, j); !strings.Contains(graph, "unique on the right") {
		t.Errorf("no join relies on the key:\n%s", graph)
	}
}
