package sqljob

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/streaming"
)

func TestRefreshes(t *testing.T) {
	for clause, want := range map[string]string{
		"EVERY 2 HOURS": "every 2h0m0s ",
		"CRON '0 3 * * *' AT TIME ZONE 'Europe/Zurich'": "0 3 * * * Europe/Zurich",
		"EVERY 1 MONTH":      "v.sql:1:34: EVERY takes seconds",
		"CRON '0 0 3 * * ?'": "v.sql:1:34: ",
	} {
		text := "CREATE MATERIALIZED VIEW g.`a b` SCHEDULE " + clause + " AS SELECT 'it\\'s'"
		compiled, err := streaming.Compile("v.sql", text, streaming.Options{Connectors: spec.NewRegistry()})
		if err != nil {
			t.Fatal(err)
		}
		all, err := (&Job{header: header{SQL: text}, Compiled: compiled, path: "v.sql"}).Refreshes("shop")
		if err != nil {
			if !strings.HasPrefix(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", clause, err, want)
			}
			continue
		}
		d := all[0].DAG
		if got := d.Schedule.When + " " + d.Schedule.Zone; got != want || d.Check() != nil {
			t.Errorf("%s: got %s (%v), want %s", clause, got, d.Check(), want)
		}
		statement, err := syntax.Parse(all[0].Statement, syntax.DuckDB)
		if r, ok := statement.(*syntax.RefreshView); !ok || r.Job.Value != "shop" || r.Definition.Value != compiled.Views[0].Definition {
			t.Errorf("%s does not carry the definition: %v", all[0].Statement, err)
		}
	}
}
