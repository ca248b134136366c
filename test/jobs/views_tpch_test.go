package jobs

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A warehouse has the tables of TPC-H twice: in a lake, and in DuckDB, which also brings the rows and the queries.
type warehouse struct {
	*lake
	oracle  *oracle
	queries []string
	orders  int // that a refresh adds or removes: 0.1 %
	changed int // the orders up to this one have been copied or deleted
}

var tpchTables = []string{"customer", "lineitem", "nation", "orders", "part", "partsupp", "region", "supplier"}

func newWarehouse(t testing.TB, scale float64) *warehouse {
	w := &warehouse{lake: newLake(t), oracle: newOracle(t), orders: int(1500 * scale)}
	w.generate(scale)
	enabled := "true"
	for _, name := range tpchTables {
		w.export(name, filepath.Join(w.dir, "lake", name))
		table, err := deltalake.Convert(t.Context(), w.store(name), nil, deltalake.TableOptions{})
		rig.Check(w.t, err)
		_, err = table.SetProperties(t.Context(), map[string]*string{"delta.enableDeletionVectors": &enabled})
		rig.Check(w.t, err)
	}
	rows, err := w.oracle.db.QueryContext(t.Context(), "SELECT query FROM tpch_queries() ORDER BY query_nr")
	rig.Check(w.t, err)
	defer rows.Close()
	for rows.Next() {
		var text string
		rig.Check(w.t, rows.Scan(&text))
		// A column of a view needs a name.
		w.queries = append(w.queries, strings.NewReplacer(";", "", "sum(l_quantity)\nFROM", "sum(l_quantity) AS quantity\nFROM").Replace(text))
	}
	rig.Check(w.t, rows.Err())
	return w
}

// generating is held while dbgen runs. It has global variables, and two calls at once crash the process.
var generating sync.Mutex

func (w *warehouse) generate(scale float64) {
	generating.Lock()
	defer generating.Unlock()
	w.oracle.exec("CALL dbgen(sf = %g)", scale)
}

func (w *warehouse) export(from, folder string) {
	rig.Check(w.t, os.MkdirAll(folder, 0o755))
	w.oracle.exec("COPY %s TO '%s'", from, filepath.Join(folder, "rows.parquet"))
}

func (w *warehouse) insert(table, query string) {
	folder := w.t.TempDir()
	w.export("("+query+")", folder)
	_, err := w.open(table).Append(w.t.Context(), deltalake.ReadParquet(w.t.Context(), deltalake.NewFolderStore(folder), "rows.parquet"), deltalake.WriteOptions{})
	rig.Check(w.t, err)
	w.oracle.exec("INSERT INTO %s %s", table, query)
}

func (w *warehouse) delete(table, where string) {
	condition, err := deltalake.ParseExpr(where)
	rig.Check(w.t, err)
	_, err = w.open(table).Delete(w.t.Context(), condition)
	rig.Check(w.t, err)
	w.oracle.exec("DELETE FROM %s WHERE %s", table, where)
}

func (w *warehouse) update(table, column, value, where string) {
	set, setErr := deltalake.ParseExpr(value)
	condition, err := deltalake.ParseExpr(where)
	rig.Check(w.t, setErr)
	rig.Check(w.t, err)
	_, err = w.open(table).Update(w.t.Context(), map[string]*deltalake.Expr{column: set}, condition)
	rig.Check(w.t, err)
	w.oracle.exec("UPDATE %s SET %s = %s WHERE %s", table, column, value, where)
}

// next returns the range of the keys of the next orders. A quarter of all keys are used.
func (w *warehouse) next() string {
	w.changed += 4 * w.orders
	return fmt.Sprintf(" BETWEEN %d AND %d", w.changed-4*w.orders+1, w.changed)
}

// newSales and oldSales are the refresh functions of TPC-H. New orders are copies that cost a cent more.
func (w *warehouse) newSales() {
	keys := w.next()
	w.insert("orders", "SELECT * REPLACE (o_orderkey + 1000000000 AS o_orderkey, (o_totalprice + 0.01)::DECIMAL(15,2) AS o_totalprice) FROM orders WHERE o_orderkey"+keys)
	w.insert("lineitem", "SELECT * REPLACE (l_orderkey + 1000000000 AS l_orderkey, (l_extendedprice + 0.01)::DECIMAL(15,2) AS l_extendedprice) FROM lineitem WHERE l_orderkey"+keys)
}

func (w *warehouse) oldSales() {
	keys := w.next()
	w.delete("orders", "o_orderkey"+keys)
	w.delete("lineitem", "l_orderkey"+keys)
}

// difference compares view qN with DuckDB's answer, which has doubles where Spark's dialect has decimals of scale 6.
func (w *warehouse) difference(n int) string {
	want, err := w.oracle.answer(w.queries[n-1])
	rig.Check(w.t, err)
	got := w.rows(w.open(fmt.Sprint("q", n)).Latest())
	if slices.EqualFunc(got, want, func(a, b string) bool {
		return slices.EqualFunc(strings.Split(a, ","), strings.Split(b, ","), func(a, b string) bool {
			x, errA := strconv.ParseFloat(a, 64)
			y, errB := strconv.ParseFloat(b, 64)
			return a == b || errA == nil && errB == nil && math.Abs(x-y) <= 5.1e-7
		})
	}) {
		return ""
	}
	return fmt.Sprintf("q%d has %d rows, want %d\n got %.400s\nwant %.400s", n, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
}

func (w *warehouse) view(n int) string {
	return fmt.Sprintf("CREATE MATERIALIZED VIEW q%d AS %s;\n", n, w.queries[n-1])
}

// The job manager orders the joins, an edit is derived from their state, and the order survives the edit.
func TestAReorderedViewIsDerived(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	w := newWarehouse(t, 0.01)
	c := cluster.Start(t, node.Options{Lake: filepath.Join(w.dir, "lake"), CheckpointInterval: 200 * time.Millisecond})
	var orders [][]string
	for _, function := range []string{"sum", "max"} {
		w.queries[0] = "SELECT o_orderpriority, " + function + "(l_linenumber) AS n FROM lineitem " +
			"JOIN orders ON l_orderkey = o_orderkey JOIN part ON l_partkey = p_partkey WHERE p_name LIKE '%green%' GROUP BY 1"
		w.build(w.view(1))
		c.Submit(node.RunRequest{Pack: packIn(w.dir)})
		w.oldSales()
		c.Eventually("the rows of the query", func() bool {
			live := c.Jobs.Live("views")
			return live != nil && sqljob.Rebuilding(&live.Graph) == nil && c.Table("q1") != nil && w.difference(1) == ""
		})
		var names []string
		for _, op := range c.Jobs.Live("views").Graph.Operators {
			if strings.HasPrefix(string(op.Name), "ordered_join_") {
				names = append(names, string(op.Name))
			}
		}
		slices.Sort(names)
		orders = append(orders, names)
	}
	if orders[0] == nil || !slices.Equal(orders[0], orders[1]) {
		t.Errorf("the reordered joins before and after the edit are %q", orders)
	}
}

func TestTPCHViews(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	w, text := newWarehouse(t, 0.01), ""
	w.orders *= 50
	for i := range w.queries {
		text += w.view(i + 1)
	}
	w.build(text)
	changes := []func(){func() {}, func() {
		w.newSales()
		w.oldSales()
		w.update("part", "p_brand", "'Brand#23'", "p_container = 'MED BOX'")
		w.update("supplier", "s_comment", "'Customer Complaints'", "s_suppkey % 9 = 0")
		w.update("customer", "c_acctbal", "c_acctbal + 100", "c_custkey % 7 = 0")
		w.update("nation", "n_regionkey", "3", "n_name = 'CHINA'")
		w.delete("partsupp", "ps_availqty < 1000")
	}}
	filled := map[int]bool{}
	for round, change := range changes {
		if change(); round > 0 && w.difference(1) == "" {
			t.Fatal("the comparison does not notice that a view is out of date")
		}
		w.run(run{Parallelism: 1 + round})
		for n := 1; n <= 22; n++ {
			if difference := w.difference(n); difference != "" {
				t.Errorf("round %d: %s", round, difference)
			}
			if rows := w.rows(w.open(fmt.Sprint("q", n)).Latest()); len(rows) > 0 && rows[0] != "null" {
				filled[n] = true
			}
		}
	}
	if len(filled) != 22 {
		t.Errorf("only these views had rows: %v", filled)
	}
}
