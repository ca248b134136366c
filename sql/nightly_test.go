package sql

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
)

// What a retail house asks of its tables: a night's revenue that may be made again, a table as it
// was a hundred versions ago, names for tables elsewhere, and a stock in which an older update
// does not win.
func TestNightly(t *testing.T) {
	t.Parallel()
	lake, outside := t.TempDir(), filepath.Join(t.TempDir(), "events")
	s := begin(t, Options{Lake: lake, Params: map[string]string{"day": "2026-01-30"}})
	expect := func(text, want string) {
		t.Helper()
		if got := strings.Join(ask(t, s, text), " "); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
	ask(t, s, fmt.Sprintf("create table delta.`%s` (product string, region string, price decimal(10,2), day date); create table silver.checkout_events using delta location '%s'", outside, outside))
	ask(t, s, `insert into silver.checkout_events values ('tea', 'north', 2.50, '2026-01-29'), ('tea', 'north', 2.50, '2026-01-30'), ('tea', 'north', 2.40, '2026-01-30'), ('milk', 'south', 1.10, '2026-01-30')`)
	names, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	if e, err := names.Table(t.Context(), "silver", "checkout_events"); err != nil || !strings.HasSuffix(e.Location, outside) {
		t.Errorf("the catalog has %+v, %v", e, err)
	}

	ask(t, s, "create table gold.revenue (product string, region string, revenue decimal(18,2), day date) partitioned by (day); insert into gold.revenue values ('tea', 'north', 2.50, '2026-01-29')")
	const night = "insert overwrite gold.revenue partition (day = :day) select product, region, sum(price) from silver.checkout_events where day = :day group by product, region"
	for range 2 {
		ask(t, s, night)
		expect("select day::text, product, revenue from gold.revenue order by day, product", "2026-01-29|tea|2.5 2026-01-30|milk|1.1 2026-01-30|tea|4.9")
	}

	ask(t, s, "create table silver.counter as select 0 as n")
	version := testenv.Size(10, 100)
	for i := range version + 5 {
		ask(t, s, fmt.Sprintf("update silver.counter set n = %d", i+1))
	}
	expect(fmt.Sprint("select n from silver.counter version as of ", version), fmt.Sprint(version))
	ask(t, s, fmt.Sprint("restore table silver.counter to version as of ", version))
	expect("select n from silver.counter", fmt.Sprint(version))

	ask(t, s, "create table silver.inventory as select * from (values ('tea', 5, 10), ('milk', 7, 10)) t(sku, pieces, changed)")
	ask(t, s, `create temp view updates as select * from (values ('tea', 4, 9), ('milk', 6, 11), ('salt', 1, 1)) t(sku, pieces, changed);
		merge into silver.inventory t using updates s on t.sku = s.sku when matched and s.changed > t.changed then update set * when not matched then insert *`)
	expect("select sku, pieces from silver.inventory order by sku", "milk|6 salt|1 tea|5")
}
