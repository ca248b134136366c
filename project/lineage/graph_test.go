package lineage

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
)

func batch(name, text string) api.Resource {
	outputs, _, _, _ := OfDAG(dagOf(text))
	return api.Resource{Kind: api.DAGResource, Name: name, Outputs: outputs}
}

func job(name, to string, from ...string) api.Resource {
	o := api.Output{Dataset: Parse(to)}
	for _, d := range from {
		o.Inputs = append(o.Inputs, api.Input{Dataset: Parse(d)})
	}
	return api.Resource{Kind: api.JobResource, Name: name, File: name + ".sql", Outputs: []api.Output{o}}
}

func shop(t *testing.T) *Graph {
	outputs, err := OfJob(compile(t, "a.sql", orders+"CREATE MATERIALIZED VIEW silver.orders AS SELECT store, price * qty AS total FROM orders"), nil)
	if err != nil {
		t.Fatal(err)
	}
	return NewGraph([]api.Resource{
		{Kind: api.TopicResource, Name: "topic:orders"},
		{Kind: api.JobResource, Name: "clean", File: "clean.sql", Outputs: outputs},
		batch("copy", "CREATE TABLE gold.copy AS SELECT * FROM silver.orders"),
		batch("sums", "CREATE TABLE gold.revenue AS SELECT sum(total) AS revenue FROM gold.copy JOIN silver.orders USING (store)"),
		batch("tax", "UPDATE gold.copy SET tax = total / 5"),
		job("archive", "files:all", "topic_pattern:o.*"),
	})
}

func TestTrees(t *testing.T) {
	g := shop(t)
	trees := func(name string, d Direction) string {
		ref, err := g.ResolveColumn(name)
		if err != nil {
			t.Fatal(err)
		}
		return g.Trees([]api.ColumnRef{ref}, d)
	}
	compare(t, trees("revenue", Up), `
gold.revenue
├─ gold.copy  (DAG sums, task t)
│  └─ silver.orders  (DAG copy, task t)
│     └─ topic:o  (job clean, clean.sql)
└─ silver.orders  (DAG sums, task t)  see above`)
	compare(t, trees("gold/copy.TAX", Up), `
gold.copy.tax
├─ silver.orders.tax  (DAG copy, task t)
└─ gold.copy.total  (DAG tax, task t)
   └─ silver.orders.total  (DAG copy, task t)
      ├─ topic:o.price  (job clean, clean.sql)
      └─ topic:o.qty  (job clean, clean.sql)`)
	compare(t, trees("o.qty", Down), `
topic:o.qty
├─ silver.orders.total  (job clean, clean.sql)
│  ├─ gold.copy.total  (DAG copy, task t)
│  │  ├─ gold.revenue.revenue  (DAG sums, task t)
│  │  └─ gold.copy.tax  (DAG tax, task t)
│  │     └─ gold.revenue.revenue  (DAG sums, task t)
│  └─ gold.revenue.revenue  (DAG sums, task t)
└─ files:all.*  (job archive, archive.sql)`)
	compare(t, fmt.Sprint(g.Upstream(Table("gold.revenue")), g.Downstream(Parse("topic:o"))),
		"[gold.copy silver.orders topic:o] [silver.orders files:all gold.copy gold.revenue]")
}

func TestWrongNames(t *testing.T) {
	g := shop(t)
	for name, want := range map[string]string{
		"gold.revenu":         "did you mean gold.revenue?",
		"gold.revenu.revenue": "did you mean gold.revenue?",
		"revnue":              "did you mean gold.revenue?",
		"silver.orders.totl":  "did you mean silver.orders.total?",
		"silver.orders.zzz":   "--columns lists them",
		"orders":              "may be silver.orders or topic:orders",
		"orders.total":        "may be silver.orders or topic:orders",
		"zzzzzz":              "there is no dataset zzzzzz: run weir lineage to list",
		"s3://k:secret@b/x":   "there is no dataset s3://b/x",
	} {
		if _, err := g.ResolveColumn(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
}

// diamonds returns a ladder in which each table reads both of the level before, and the first reads the last.
func diamonds(levels int) (all []api.Resource) {
	for i := range levels {
		before := (i + levels - 1) % levels
		for _, side := range []string{"a", "b"} {
			all = append(all, job(fmt.Sprint(side, i), fmt.Sprint(side, i), fmt.Sprint("a", before), fmt.Sprint("b", before)))
		}
	}
	return all
}

func TestEachEdgeIsShownOnce(t *testing.T) {
	const levels = 2500
	g, root := NewGraph(diamonds(levels)), []api.ColumnRef{{Dataset: Table("a0")}}
	for _, d := range []Direction{Up, Down} {
		text := g.Trees(root, d)
		if n := strings.Count(text, "(job "); n != 4*levels || len(g.Walk(root, d)) != n || len(text) > 200*n {
			t.Errorf("%s: %d edges in %d bytes", d, n, len(text))
		}
	}
}

func BenchmarkTrees(b *testing.B) {
	for _, n := range []int{500, 5000} {
		resources := diamonds(n / 2)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				NewGraph(resources).Trees([]api.ColumnRef{{Dataset: Table("a0")}}, Down)
			}
		})
	}
}
