package jobs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// connectors/view tests what these properties achieve.
func TestTimeTravelOfAProject(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f, _ := starter(t)
	f.Edit("sql/silver.sql", "silver.orders AS",
		"silver.orders TBLPROPERTIES ('delta.deletedFileRetentionDuration' = 'interval 5 hours') AS")
	f.Weir("apply", "--env", "prod")
	order := `{"id": 1, "shop": "North", "price": 2, "at": "2026-03-01T12:00:00Z"}`
	if _, err := f.Try(order, "topic", "write", "orders", "--env", "prod"); err != nil {
		t.Fatal(err)
	}
	f.answers("north,1,2.00", revenue, "--env", "prod")
	keeps := func(view, want string) {
		t.Helper()
		testenv.Within(t, testenv.Patience, "the properties of "+view, func() error {
			var got []string
			for line := range strings.Lines(f.Weir("sql", "SHOW TBLPROPERTIES "+view, "-o", "csv", "--env", "prod")) {
				if strings.HasPrefix(line, "delta.") && strings.Contains(line, "RetentionDuration,") {
					got = append(got, strings.TrimSpace(line[strings.Index(line, "interval")+len("interval"):]))
				}
			}
			if strings.Join(got, ", ") != want {
				return fmt.Errorf("got %q, want %s", got, want)
			}
			return nil
		})
	}
	keeps("gold.revenue", "48 hours")
	keeps("silver.orders", "5 hours")

	f.Edit("weir.yaml", "time_travel: 2d", "time_travel: 40d")
	f.applies("change silver, change gold, change shop")
	keeps("gold.revenue", "960 hours, 960 hours")
	keeps("silver.orders", "5 hours, 960 hours")

	f.Edit("weir.yaml", "time_travel: 40d", "")
	f.applies("change silver, change gold, change shop")
	keeps("gold.revenue", "1 hour")
	history := f.Weir("sql", "DESCRIBE HISTORY gold.revenue", "-o", "csv", "--env", "prod")
	if n := strings.Count(history, "REFRESH MATERIALIZED VIEW"); n != 1 {
		t.Errorf("the view was built %d times:\n%s", n, history)
	}
}
