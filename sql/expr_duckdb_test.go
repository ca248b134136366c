package sql_test

import (
	"database/sql"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	_ "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
)

// These tests hold the evaluator of deltalake/expr against DuckDB, which only this package links.

var (
	orderStates = []string{"new", "paid", "packed", "shipped", "returned", "cancelled"}
	orderWords  = []string{"Red Shoes", " wool scarf ", "Lamp", "green TEA pot", "Garden Hose 20m", "usb-c cable", "Notebook A5", "Café Crème", "desk", "Blue shoes XL"}
)

func sqlPick(list []string) string {
	return fmt.Sprintf("['%s'][1 + r %% %d]", strings.Join(list, "', '"), len(list))
}

// orderColumns make each value from a pseudo-random number r, in the same way in SQL and in Go.
var orderColumns = []struct {
	name string
	typ  *column.Type
	sql  string
	add  func(v *column.Vector, r int64)
}{
	{"id", column.Of(column.KindLong), "r % 2000000 - 500000", func(v *column.Vector, r int64) { v.AppendLong(r%2_000_000 - 500_000) }},
	{"qty", column.Of(column.KindInteger), "(r % 50 + 1)::INT", func(v *column.Vector, r int64) { v.AppendInt(int32(r%50 + 1)) }},
	{"weight", column.Of(column.KindDouble), "(r % 100000)::DOUBLE / 128", func(v *column.Vector, r int64) { v.AppendDouble(float64(r%100_000) / 128) }},
	{"price", column.DecimalOf(10, 2), "((r % 100000)::INT * 0.01)::DECIMAL(10,2)", func(v *column.Vector, r int64) { v.AppendDecimal(column.DecimalFromInt64(r % 100_000)) }},
	{"discount", column.DecimalOf(4, 2), "((r % 30)::INT * 0.01)::DECIMAL(4,2)", func(v *column.Vector, r int64) { v.AppendDecimal(column.DecimalFromInt64(r % 30)) }},
	{"status", column.Of(column.KindString), sqlPick(orderStates), func(v *column.Vector, r int64) { v.AppendString(orderStates[r%6]) }},
	{"title", column.Of(column.KindString), sqlPick(orderWords) + " || (r // 10 % 1000)", func(v *column.Vector, r int64) {
		v.Data = strconv.AppendInt(append(v.Data, orderWords[r%10]...), r/10%1000, 10)
		v.AppendString("")
	}},
	{"code", column.Of(column.KindString), "(r % 1000000)::VARCHAR", func(v *column.Vector, r int64) {
		v.Data = strconv.AppendInt(v.Data, r%1_000_000, 10)
		v.AppendString("")
	}},
	{"due", column.Of(column.KindDate), "DATE '1970-01-01' + (r % 25000 - 2000)::INT", func(v *column.Vector, r int64) { v.AppendInt(int32(r%25_000 - 2000)) }},
	{"ts", column.Of(column.KindTimestampNTZ), "make_timestamp((r - 100000000) * 1000250)", func(v *column.Vector, r int64) { v.AppendLong((r - 100_000_000) * 1_000_250) }},
}

// orders returns the same rows as a batch and as the table t of a DuckDB in memory that has one thread. 5 % of the
// values of each column are null.
func orders(t *testing.T, rows int) (*column.Batch, *sql.DB) {
	t.Helper()
	const prime = 2_147_483_647
	b := &column.Batch{Schema: column.NewSchema(), Len: rows}
	var random, values []string
	for k, c := range orderColumns {
		v, step := column.NewVector(c.typ), int64(48_271_003+k*7_654_321)
		v.Reserve(rows)
		for i := range int64(rows) {
			x := (i + 1) * step % prime
			if r := x * x % prime; r/1009%20 == 0 {
				v.AppendNull()
			} else {
				c.add(v, r)
			}
		}
		b.Schema.Fields, b.Columns = append(b.Schema.Fields, column.Col(c.name, c.typ)), append(b.Columns, v)
		x, r := fmt.Sprintf("((i + 1) * %d %% %d)", step, prime), "r"+c.name
		random = append(random, fmt.Sprintf("%s * %s %% %d AS %s", x, x, prime, r))
		value := strings.NewReplacer("r %", r+" %", "r //", r+" //", "r -", r+" -").Replace(c.sql)
		values = append(values, fmt.Sprintf("CASE WHEN %s // 1009 %% 20 != 0 THEN %s END AS %s", r, value, c.name))
	}
	db, err := sql.Open("duckdb", "?threads=1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	_, err = db.Exec(fmt.Sprintf("CREATE TABLE t AS SELECT %s FROM (SELECT %s FROM range(%d) r(i))", strings.Join(values, ", "), strings.Join(random, ", "), rows))
	if err != nil {
		t.Fatal(err)
	}
	return b, db
}

func compileExpr(t *testing.T, text string, b *column.Batch) *expr.Program {
	t.Helper()
	x, err := syntax.ParseExpr(text, syntax.Spark)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	e, err := dialect.Flow.Expr(x, b.Schema)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	p, err := e.Compile(b.Schema, expr.ANSI)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p
}

func exprColumn(t *testing.T, p *expr.Program, b *column.Batch) *column.Vector {
	t.Helper()
	v, err := p.Column(b, p.Type(), "v")
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// sameAsDuckDB compares every nth row of a column with DuckDB's value of an expression.
func sameAsDuckDB(t *testing.T, db *sql.DB, text string, v *column.Vector, nth int) {
	t.Helper()
	rows, err := db.Query(fmt.Sprintf("SELECT CAST(%s AS VARCHAR) FROM t WHERE rowid %% %d = 0", text, nth))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	defer rows.Close()
	i := 0
	for ; rows.Next(); i += nth {
		var theirs sql.NullString
		if err := rows.Scan(&theirs); err != nil {
			t.Fatal(err)
		}
		ours := column.ScalarAt(v, i)
		order, ok := ours.Compare(column.TextOf(theirs.String)) // which reads the text as our type
		if theirs.Valid == v.Null(i) || theirs.Valid && (!ok || order != 0) {
			t.Fatalf("%s: row %d is %q, and %v in DuckDB", text, i, ours.Text(), theirs)
		}
	}
	if rows.Err() != nil || i < v.Len {
		t.Fatalf("%s: DuckDB stopped at row %d of %d: %v", text, i, v.Len, rows.Err())
	}
}

// commonForms are expressions that mean the same in Spark and DuckDB, by their type: integer, float, numeric, string,
// date, timestamp and boolean. $ and the letter of a type stands for an operand. The first line has no operands.
var commonForms = map[byte][2]string{
	'i': {"id;CAST(qty AS BIGINT);CAST(7 AS BIGINT);CAST(-3 AS BIGINT);CAST(code AS BIGINT);CAST(NULL AS BIGINT)",
		"$i + $i;$i - $i;$i % 1000 * qty;$i % qty;- $i;abs($i);length($s);year($d);month($t);day($d);hour($t);minute($t);second($t);quarter($d);" +
			"dayofyear($d);weekofyear($d);instr($s, 'e');CAST(floor($n) AS BIGINT);CAST(ceil($f) AS BIGINT);CAST($b AS BIGINT)"},
	'f': {"weight;0.5e0;-2e0", "$f + $f;$f - $i;$f * 0.75e0;$f / qty;$i / qty;abs($f);sqrt(abs($f));CAST($i AS DOUBLE);CAST(price AS DOUBLE)"},
	'n': {"price;discount;1.25;-0.5", "$n + $n;$n - $i;CAST($n AS DECIMAL(30,4)) * discount;price * qty;$n % 7;- $n;abs($n);round($n, 1);CAST($n AS DECIMAL(20,1))"},
	's': {"title;status;'';'é_'", "$s || $s;upper($s);lower($s);trim($s);ltrim($s);substring($s, 2, 4);substring($s, qty % 5 + 1);left($s, 3);right($s, 2);reverse($s);" +
		"replace($s, 'e', 'EE');lpad($s, 12, 'é-');rpad($s, 5, '.');repeat($s, 2);split_part($s, ' ', 2);concat_ws('/', $s, $s);CAST($i AS STRING);CAST($d AS STRING);" +
		"CAST($t AS STRING);CAST(price AS STRING)"},
	'd': {"due;DATE '2024-01-31'", "$d + qty;$d - 400;CAST($t AS DATE);last_day($d);CAST($d + INTERVAL 1 MONTH AS DATE);CAST($d - qty * INTERVAL 1 YEAR AS DATE);" +
		"CAST(CAST($d AS STRING) AS DATE)"},
	't': {"ts;TIMESTAMP '2000-02-29 23:59:59.5'", "$t + INTERVAL 90 MINUTE;$t - INTERVAL '1 day 2 hours';$t + qty * INTERVAL 1 MONTH;$d + INTERVAL 5 HOUR;$t + (ts - $t);" +
		"date_trunc('hour', $t);date_trunc('week', $t);date_trunc('quarter', $t);date_trunc('month', $t);CAST($d AS TIMESTAMP);CAST(CAST($t AS STRING) AS TIMESTAMP)"},
	'b': {"qty > 20;status = 'paid';true;CAST(NULL AS BOOLEAN)", "$b AND $b;$b OR $b;NOT $b;$i < $i;$n >= $n;$n = $i;$f <= $i;$s > $s;$s != $s;$d < $t;$s IS NULL;" +
		"$i IS DISTINCT FROM $i;$i BETWEEN $i AND $i;$i IN (7, 12, -3);$s NOT IN ('paid', '', NULL);$s LIKE '%e%';$s LIKE '_a%e_';contains($s, 'o');" +
		"$t - ts > INTERVAL 100 DAY"},
}

// commonChoices are forms for every type, for which ? stands.
const commonChoices = "CASE WHEN $b THEN $? WHEN $b THEN $? END;if($b, $?, $?);coalesce($?, $?);nullif($?, $?);greatest($?, $?)"

func commonExpr(rng *rand.Rand, typ byte, depth int) string {
	forms := commonForms[typ][min(depth, 1)]
	if depth > 0 && rng.IntN(5) == 0 {
		forms = strings.ReplaceAll(commonChoices, "?", string(typ))
	}
	all := strings.Split(forms, ";")
	parts := strings.Split(all[rng.IntN(len(all))], "$")
	for k, part := range parts[1:] {
		parts[k+1] = commonExpr(rng, part[0], rng.IntN(depth)) + part[1:]
	}
	return "(" + strings.Join(parts, "") + ")"
}

func TestExpressionsAgainstDuckDB(t *testing.T) {
	t.Parallel()
	b, db := orders(t, 100)
	for seed := range testenv.Seeds(800) {
		rng := rand.New(rand.NewPCG(seed, 48))
		text := commonExpr(rng, "ifnsdtb"[rng.IntN(7)], 4)
		sameAsDuckDB(t, db, text, exprColumn(t, compileExpr(t, text, b), b), 1)
	}
}

var typicalExpressions = []string{
	"id * 3 + qty",
	"weight * 2.2e0 / qty",
	"price * qty",
	"price * (1 - discount) + 4.99",
	"round(price * 1.19, 2)",
	"qty > 10 AND weight < 500",
	"price BETWEEN 100 AND 500 OR status = 'paid'",
	"CASE WHEN qty < 10 THEN 'small' WHEN qty < 30 THEN 'medium' ELSE 'large' END",
	"coalesce(id, qty, 0)",
	"status IN ('paid', 'packed', 'shipped')",
	"title LIKE '%shoes%'",
	"CAST(code AS BIGINT)",
	"CAST(id AS STRING)",
	"lower(title)",
	"substring(title, 3, 6)",
	"status || '-' || code",
	"trim(title)",
	"year(due) * 100 + month(due)",
	"date_trunc('hour', ts)",
	"ts + INTERVAL 90 MINUTE",
}

// cpuPerRow returns the CPU time of the process in nanoseconds per row for each function. They run in turns, and the
// least of three runs counts.
func cpuPerRow(t *testing.T, rows int, runs ...func()) []float64 {
	t.Helper()
	used := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			t.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	least := make([]float64, len(runs))
	for round := range 3 {
		for k, run := range runs {
			start := used()
			run()
			if ns := float64(used()-start) / float64(rows); round == 0 || ns < least[k] {
				least[k] = ns
			}
		}
	}
	return least
}

// WEIR_EXPR_SPEED is the number of rows. Both engines hold them in memory and use one thread.
func TestExpressionSpeedBesideDuckDB(t *testing.T) {
	testenv.Part(t, "tables")
	rows, err := strconv.Atoi(os.Getenv("WEIR_EXPR_SPEED"))
	if err != nil {
		testenv.Missing(t, "WEIR_EXPR_SPEED does not say how many rows to compute (10000000)")
	}
	b, db := orders(t, rows)
	logs := [2]float64{}
	for _, text := range typicalExpressions {
		p := compileExpr(t, text, b)
		sameAsDuckDB(t, db, text, exprColumn(t, p, b), 499)
		var ours, theirs int
		ns := cpuPerRow(t, rows, func() {
			exprColumn(t, p, b)
			runtime.GC() // DuckDB frees its result too
		}, func() {
			if _, err := db.Exec("SELECT " + text + " FROM t"); err != nil {
				t.Fatal(err)
			}
		}, func() {
			ours = 0
			for lo := 0; lo < rows; lo += 8192 {
				v := exprColumn(t, p, b.Slice(lo, min(lo+8192, rows)))
				ours += v.Len - countNulls(v)
			}
			runtime.GC()
		}, func() {
			if err := db.QueryRow("SELECT count(" + text + ") FROM t").Scan(&theirs); err != nil {
				t.Fatal(err)
			}
		})
		if ours != theirs {
			t.Errorf("%s has %d values, and %d in DuckDB", text, ours, theirs)
		}
		t.Logf("| `%s` | %.1f | %.1f | %.2f | %.1f | %.1f | %.2f |", text, ns[0], ns[1], ns[0]/ns[1], ns[2], ns[3], ns[2]/ns[3])
		logs[0] += math.Log(ns[0]/ns[1]) / float64(len(typicalExpressions))
		logs[1] += math.Log(ns[2]/ns[3]) / float64(len(typicalExpressions))
	}
	t.Logf("| Geometric mean | | | %.2f | | | %.2f |", math.Exp(logs[0]), math.Exp(logs[1]))
}

func countNulls(v *column.Vector) (n int) {
	for _, valid := range v.Valid {
		null := 1
		if valid {
			null = 0
		}
		n += null
	}
	return n
}
