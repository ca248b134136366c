package sql

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
)

// The requests of a query do not depend on the lake's other tables, and it still sees what other sessions do.
func TestRequestsOfQueries(t *testing.T) {
	m, store, w := meter.New(0), objstore.NewMem(nil), &world{t: t}
	server := httptest.NewServer(m.Handler(meter.Server(store)))
	t.Cleanup(server.Close)
	o := Options{Lake: "s3://shop/lake?access_key=a&secret_key=b&region=test&endpoint=" + server.URL, Threads: 1}
	reader, writer := begin(t, o), begin(t, o)
	play(t, writer, "create table gold.sales as select 7 as n\ncreate view gold.doubled as select 2 * n from gold.sales")
	queries := []string{"select sum(n) from gold.sales => 7", "from GOLD.Sales => 7", "from gold.doubled => 14"}
	count := func() (requests [3]int) {
		for i, query := range queries {
			play(t, reader, query)
			m.Take()
			play(t, reader, query)
			log := m.Take()
			// Grants and the history cost requests by time, and not for each query.
			requests[i] = log.Count() - log.Matching(".rights/").Count() - log.Matching("_statements/").Count()
		}
		return requests
	}
	alone := count()
	const first = "/_delta_log/00000000000000000000.json"
	for i := range 100 {
		w.must(store.Copy(t.Context(), fmt.Sprint("lake/gold/other", i, first), "lake/gold/sales"+first))
	}
	if beside := count(); beside != alone || alone[0] != 2 {
		t.Errorf("requests: %v alone and %v beside 100 tables; want the same, and 2 for the first query", alone, beside)
	}
	mentions(t, reader, "show tables", "other0", "other99", "sales", "doubled")

	play(t, writer, "insert into gold.sales values (1)")
	play(t, reader, "select sum(n) from gold.sales => 8")
	play(t, writer, "drop table gold.sales\ncreate table gold.sales as select 3 as n")
	play(t, reader, "select sum(n) from gold.sales => 3")
	play(t, writer, "drop table gold.sales\ncreate table gold.SALES as select 4 as n")
	play(t, reader, "select sum(n) from gold.sales => 4")
	play(t, reader, "insert into gold.SALES values (1)\nalter table gold.SALES rename to gold.sold")
	play(t, reader, "select sum(n) from gold.sold => 5\nfrom gold.SALES !! no table")
	play(t, writer, "create table scratch.t as select 1 as n\ndrop database scratch cascade\nuse scratch !! not found")
}
