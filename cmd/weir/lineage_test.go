package main

import (
	"os"
	"strings"
	"testing"
)

func TestLineageOfAProjectNeedsNoCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"weir.yaml": "project: shop\ntopics:\n  orders: {partitions: 1}\n",
		"views.sql": `CREATE TABLE orders (store STRING, price INT, qty INT) WITH ('connector' = 'kafka', 'topic' = 'orders', 'format' = 'json');
CREATE MATERIALIZED VIEW silver.sales AS SELECT store, price * qty AS total FROM orders;
CREATE MATERIALIZED VIEW gold.revenue AS SELECT store, sum(total) AS revenue FROM silver.sales GROUP BY store;`,
		"nightly.yaml": "dag: nightly\ntasks:\n  copy:\n    sql: CREATE OR REPLACE TABLE gold.best AS SELECT * FROM gold.revenue JOIN silver.sales USING (store)\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	lineage := func(args string) string {
		var out strings.Builder
		cmd := root()
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		cmd.SetArgs(strings.Fields("lineage " + args))
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			return err.Error()
		}
		return out.String()
	}
	for args, want := range map[string]string{
		"gold/revenue": `upstream:
gold.revenue
└─ silver.sales  (job views, views.sql)
   └─ topic:orders  (job views, views.sql)

downstream:
gold.revenue
└─ gold.best  (DAG nightly, task copy, nightly.yaml)
`,
		"best --upstream --columns": `gold.best.store
└─ gold.revenue.store  (DAG nightly, task copy, nightly.yaml)
   └─ silver.sales.store  (job views, views.sql)
      └─ topic:orders.store  (job views, views.sql)
gold.best.revenue
└─ gold.revenue.revenue  (DAG nightly, task copy, nightly.yaml)
   └─ silver.sales.total  (job views, views.sql)
      ├─ topic:orders.price  (job views, views.sql)
      └─ topic:orders.qty  (job views, views.sql)
gold.best.total
└─ silver.sales.total  (DAG nightly, task copy, nightly.yaml)  see above
`,
		"": `topic:orders
└─ silver.sales  (job views, views.sql)
   ├─ gold.revenue  (job views, views.sql)
   │  └─ gold.best  (DAG nightly, task copy, nightly.yaml)
   └─ gold.best  (DAG nightly, task copy, nightly.yaml)
`,
		"gold.revnue": "there is no dataset gold.revnue: did you mean gold.revenue?",
	} {
		if got := lineage(args); got != want {
			t.Errorf("weir lineage %s:\n%s\nwant:\n%s", args, got, want)
		}
	}
	if got := lineage("orders.qty --downstream -o json"); strings.Count(got, `"to_column"`) != 4 || strings.Contains(got, "upstream") {
		t.Errorf("as JSON: %s", got)
	}
	got := lineage("silver.sales --upstream -o openlineage")
	if strings.Count(got, "\n") != 1 || !strings.Contains(got, `"namespace":"weir://shop.dev","name":"views"`) || !strings.Contains(got, `/weir-data/lake/silver/sales"`) {
		t.Errorf("as events: %s", got)
	}
}
