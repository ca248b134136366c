package dialect_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/testenv"
)

// shuffled returns n rows whose values are drawn from b, for each column on its own.
func shuffled(b *column.Batch, rng *rand.Rand, n int) *column.Batch {
	out := column.NewBatch(b.Schema)
	for k, c := range out.Columns {
		for range n {
			c.AppendFrom(b.Columns[k], rng.IntN(b.Len))
		}
	}
	out.Len = n
	return out
}

// Functions that have both a kernel and a row form give the same answers with either.
func TestKernelsAgainstRowForms(t *testing.T) {
	rowsOnly := expr.Functions{}
	for name, f := range dialect.FlowKernels() {
		withoutKernel := *f
		rowsOnly[name] = &withoutKernel
	}
	operands := map[byte]string{'N': "y i l f x d e 2 1.5 null", 'I': "y 0 1 -1 3", 'T': "day ts ntz w", 'S': "s n bin null", 'A': "nums", 'M': "attrs", 'K': "'k' 'j' 'x'"}
	edges, nested := edgeBatch(t), nestedBatch(t)
	for seed := range testenv.Seeds(40) {
		rng := rand.New(rand.NewPCG(seed, 1))
		for _, call := range strings.Fields(`abs(N) mod(N,N) floor(N) ceil(N) round(N) round(N,I) nullif(N,N) nullif(S,S) nullif(T,T) greatest(N,N,N)
			least(N,N) greatest(S,S) least(T,T) concat_ws(S,S,N,T) to_date(T) to_timestamp(T) unix_timestamp(T) substring(S,I,I) upper(S)
			size(A) size(M) array_size(A) element_at(A,i) try_element_at(A,i) element_at(M,K) array_contains(A,i) array_position(A,i)
			map_contains_key(M,K) to_json(A)`) {
			b := edges
			if strings.ContainsAny(call, "AM") {
				b = nested
			}
			b = shuffled(b, rng, 12)
			var text string
			for i := range len(call) {
				choices := strings.Fields(operands[call[i]])
				if len(choices) == 0 {
					choices = []string{call[i : i+1]}
				}
				text += choices[rng.IntN(len(choices))]
			}
			var answers []string
			for _, known := range []expr.Functions{dialect.FlowKernels(), rowsOnly} {
				e, err := known.Parse(text)
				if err != nil {
					t.Fatal(err)
				}
				typ, values := outcome(t, e, b, expr.ANSI)
				answers = append(answers, typ+" "+values)
			}
			if answers[0] != answers[1] {
				t.Errorf("seed %d: %s\nkernel %s\nrows   %s", seed, text, answers[0], answers[1])
			}
		}
	}
}

// ordinaryBatch has columns of all types with nulls, in which no row causes an error.
func ordinaryBatch(t testing.TB, rows int) *column.Batch {
	t.Helper()
	rng := rand.New(rand.NewPCG(1, 2))
	b := shuffled(nestedBatch(t), rng, rows)
	for name, c := range map[string]struct{ typ, values string }{
		"b": {"boolean", "true|false"}, "l": {"long", "1|12|-3|400"}, "f": {"float", "1.5|-2"}, "x": {"double", "2.675|-1e3|0.1"},
		"d": {"decimal(10,2)", "10.25|-3|0.07"}, "e": {"decimal(38,18)", "123456.5|-0.000000001"}, "n": {"string", "12|-7|0"},
		"s": {"string", "Hello World| straße 日本語 |a,b,c|" + strings.Repeat("long ", 20)}, "w": {"string", "2024-02-29|2020-06-01T12:00:00.5+02:00"},
		"day": {"date", "2024-01-31|1969-12-31"}, "ts": {"timestamp", "2024-02-29 13:45:10.123456|1969-12-31 23:59:59"},
	} {
		typ, err := column.ParsePrimitive(c.typ)
		if err != nil {
			t.Fatal(err)
		}
		v, values := column.NewVector(typ), strings.Split(c.values, "|")
		for i := range rows {
			if i%20 == len(name) {
				v.AppendNull()
			} else if !v.AppendScalar(column.TextOf(values[rng.IntN(len(values))])) {
				t.Fatalf("%s are no values of %s", values, typ)
			}
		}
		b.Schema.Fields, b.Columns = append(b.Schema.Fields, column.Col(name, typ)), append(b.Columns, v)
	}
	return b
}

const columnar = `l + i; l - 1; l * l; l / l; l % l; -l; x + f; x - l; x * d; x / 2; x % 2; -x; d + e; d - l; d * d; e * d; d / d; e / e; d % 3; -d;
	d / l * 100 + e; l < i; x >= l; d = e; s > n; b != true; day < ts; ts > '2000-01-01'; l <=> i; l = null; l + null; s is null; not b;
	b and l > 0; b or 10 / l > 1; l in (1, 2); l in (1, 2, 3, 4, 5, 6, 7, 8, 9); d in (0.07, 1); s in ('a', 'b'); day in ('2024-01-31', '2000-01-01');
	s like '%o%'; s like '_e%'; case when b then s when l > 0 then n else 'x' end; if(b, d, l); if(b, x, null); coalesce(i, l, 0); coalesce(s, n);
	nullif(s, n); cast(l as int); cast(l as double); cast(l as decimal(9,2)); cast(l as boolean); cast(x as long); cast(x as float);
	cast(x as decimal(9,2)); cast(d as long); cast(d as double); cast(e as double); cast(e as decimal(12,1)); cast(b as int); cast(ts as date);
	cast(day as timestamp); cast(ts as long); cast(l as string); cast(x as string); cast(e as string); cast(b as string); cast(day as string);
	cast(ts as string); cast(n as int); cast(n as double); cast(n as decimal(5,1)); cast(w as date); cast(w as timestamp);
	cast(cast(b as string) as boolean); day + l; day - day; ts - ts; ts + interval 1 hour; day - interval 2 days; ts + interval 1 month;
	day + l * interval 1 year; (ts - day) / x; (ts - day) * d > interval 1 minute; cast(ts - day as string); w + interval 1 second;
	upper(s); lower(s); trim(s); ltrim(s); rtrim(s); length(s); s || l; concat(s, n); concat_ws('-', s, d); substring(s, -4, 2); left(s, l);
	right(s, 2); lpad(s, 20, '*'); rpad(n, 3); repeat(n, 2); reverse(s); initcap(s); replace(s, 'l', 'L'); contains(s, n); startswith(s, 'H');
	endswith(s, 'c'); instr(s, 'o'); locate('o', s, 2); split_part(s, ',', -1); abs(l); abs(d); abs(x); mod(l, 2); mod(d, 2); round(x, 2);
	round(d / l, 2); round(l, -1); floor(d); ceil(x); sqrt(x); ln(x); pow(x, 2); sign(l); greatest(l, d); least(s, n); year(ts); month(day); day(w);
	hour(ts); minute(ts); second(ts); quarter(day); weekday(day); dayofweek(day); dayofyear(day); weekofyear(day); last_day(day); date_add(day, l);
	add_months(day, l); datediff(day, ts); make_date(2024, 2, 29 - abs(i)); date_trunc('month', ts); trunc(day, 'week'); to_date(w); to_timestamp(w);
	date_format(ts, 'yyyy-MM-dd HH:mm:ss.SSS EEE'); from_unixtime(l); unix_timestamp(ts); unix_millis(ts); timestamp_seconds(l); who.age; size(items);
	try_element_at(items, 1).sku; attrs['k']; array_contains(nums, l); map_contains_key(attrs, s)`

// An allocation per row would show as thousands. The bound leaves room for a new frame, as pools may drop theirs.
func TestKernelsDoNotAllocatePerRow(t *testing.T) {
	const rows = 5000
	b := ordinaryBatch(t, rows)
	check := func(known expr.Functions, text string) {
		p := compile(t, known, text, b.Schema)
		allocations := testing.AllocsPerRun(1, func() {
			if _, err := p.Column(b, p.Type(), "v"); err != nil {
				t.Fatalf("%s: %v", text, err)
			}
		})
		if allocations > 100 {
			t.Errorf("%s allocates %.0f times for %d rows", text, allocations, rows)
		}
	}
	for text := range strings.SplitSeq(columnar, ";") {
		check(dialect.FlowKernels(), strings.TrimSpace(text))
	}
	for _, text := range []string{"upper(s)", "lower(s)", "to_date(ts)", "date_format(ts, 'yyyy-MM-dd')"} {
		check(expr.Builtin(), text)
	}
}

// The cost of a call, which dominates small batches.
func BenchmarkBatchSizes(b *testing.B) {
	for _, rows := range []int{1, 10, 100, 10_000} {
		b.Run(strconv.Itoa(rows), func(b *testing.B) {
			batch := ordinaryBatch(b, rows)
			p := compile(b, dialect.FlowKernels(), "case when l > 0 and s like '%o%' then d * l else 0 end", batch.Schema)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := p.Column(batch, p.Type(), "v"); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
