package flowjob

import (
	"bytes"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
)

func sqlFlow(query, sink string) []byte {
	return []byte("flow: f\nsource: {kafka: {topic: a, fields: {shop: string}}}\nsteps:\n  - name: q\n    sql: " + query + "\nsink: " + sink + "\n")
}

func TestMistakesOfQueries(t *testing.T) {
	const counts = "SELECT shop, count(*) AS n FROM input GROUP BY shop"
	for _, c := range [][3]string{
		{"SELECT price FROM input", "console", "f.yaml:5:17: "},
		{"SELECT price FROM input", "console", "only the fields that the source declares"},
		{"|\n      SELECT shop\n      FROM other", "console", "f.yaml:7:"},
		{"SELECT 1 AS one", "console", "does not read the rows of its step"},
		{counts, "{files: out}", "files can only add rows"},
		{counts, "{delta: t}", "give it key"},
		{"{key: id, query: SELECT shop FROM input}", "console", `no "id" here`},
	} {
		if _, err := Parse(builtin.Connectors(), "f.yaml", sqlFlow(c[0], c[1])); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s into %s: %v, want %q", c[0], c[1], err, c[2])
		}
	}
	for query, warnings := range map[string]int{counts: 1, `{ttl: 1h, query: "` + counts + `"}`: 0} {
		if f, err := Parse(builtin.Connectors(), "f.yaml", sqlFlow(query, "{delta: {table: t, key: shop}}")); err != nil || len(f.Warnings()) != warnings {
			t.Errorf("%s: %v, want %d warnings", query, err, warnings)
		}
	}
}

// A task manager of a later version must not plan the query again.
func TestQueryKeepsItsPlan(t *testing.T) {
	f, err := Parse(builtin.Connectors(), "f.yaml", sqlFlow("SELECT upper(shop) AS shop FROM input", "console"))
	if err != nil {
		t.Fatal(err)
	}
	text, _, _ := bytes.Cut(f.Text(), []byte(fileMark))
	other := &Flow{text: text, files: map[string][]byte{}}
	for name, plan := range f.files {
		other.attach(name, bytes.ReplaceAll(plan, []byte("fn:upper"), []byte("fn:lower")))
	}
	if f, err = Parse(builtin.Connectors(), "f.yaml", other.text); err != nil {
		t.Fatal(err)
	}
	if plan, err := f.Plan(nil); err != nil || !strings.Contains(plan.Explain(), "lower(shop)") || !bytes.Equal(f.Text(), other.text) {
		t.Errorf("%v\n%s", err, plan.Explain())
	}
}
