package expr

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// naive computes a bound expression for one row, by the words of SQL and without any of
// the loops over columns.
func naive(e *Expr, b *column.Batch, row int, mode Mode) (column.Scalar, error) {
	x, err := naiveUntyped(e, b, row, mode)
	typ, known := staticTypes[e]
	if !known {
		typ = (&compiler{mode: mode}).compile(e).typ
		staticTypes[e] = typ
	}
	if err != nil || typ == nil {
		return x, err
	}
	x, ok := x.Cast(typ)
	if !ok {
		return x, errors.New("it does not fit its type")
	}
	return x, nil
}

// staticTypes remembers the type that the compiler gives the values of an expression.
var staticTypes = map[*Expr]*column.Type{}

func naiveUntyped(e *Expr, b *column.Batch, row int, mode Mode) (column.Scalar, error) {
	switch e.Op {
	case "fn:coalesce", "fn:nvl":
		for _, a := range e.Args {
			if v, err := naive(a, b, row, mode); err != nil || v.Kind != column.NullScalar {
				return v, err
			}
		}
		return column.Scalar{}, nil
	case "lit":
		return e.Val, nil
	case "col":
		v := b.Columns[e.Path[0]]
		for _, p := range e.Path[1:] {
			if v.Null(row) {
				return column.Scalar{}, nil
			}
			v = v.Children[p]
		}
		return column.ScalarAt(v, row), nil
	case "and", "or":
		null := false
		for _, a := range e.Args {
			v, err := naive(a, b, row, mode)
			switch {
			case err != nil:
				return v, err
			case v.Kind == column.NullScalar:
				null = true
			case v.Kind != column.BoolScalar:
				return v, errors.New("no condition")
			case v.Int == 1 == (e.Op == "or"):
				return v, nil
			}
		}
		if null {
			return column.Scalar{}, nil
		}
		return column.BoolOf(e.Op == "and"), nil
	case "case":
		for i := 0; i+1 < len(e.Args); i += 2 {
			c, err := naive(e.Args[i], b, row, mode)
			if err != nil {
				return c, err
			}
			if c.Kind == column.BoolScalar && c.Int == 1 {
				return naive(e.Args[i+1], b, row, mode)
			}
		}
		return naive(e.Args[len(e.Args)-1], b, row, mode)
	}
	var args []column.Scalar
	fn := e.function()
	divides := e.Op == "/" || e.Op == "%" || fn == modulo
	if divides { // The divisor comes first.
		if v, err := naive(e.Args[1], b, row, mode); err != nil || v.Kind == column.NullScalar {
			return v, err
		}
	}
	for _, a := range e.Args {
		v, err := naive(a, b, row, mode)
		afterNull := slices.ContainsFunc(args, func(x column.Scalar) bool { return x.Kind == column.NullScalar })
		if afterNull && e.Op != "<=>" && (fn == nil || !fn.Nulls) {
			return column.Scalar{}, nil
		}
		if err != nil {
			return v, err
		}
		args = append(args, v)
	}
	switch {
	case e.Op == "isnull":
		return column.BoolOf(args[0].Kind == column.NullScalar), nil
	case e.Op == "cast":
		return convert(args[0], e.typ, mode)
	case e.Op == "not" && args[0].Kind == column.BoolScalar:
		return column.BoolOf(args[0].Int == 0), nil
	}
	return e.compute(args, mode)
}

func testColumns() *column.Schema {
	of := column.Of
	return column.NewSchema(column.Col("a", of(column.KindLong)), column.Col("i", of(column.KindInteger)), column.Col("x", of(column.KindDouble)), column.Col("f", of(column.KindFloat)),
		column.Col("d", column.DecimalOf(12, 2)), column.Col("s", of(column.KindString)), column.Col("b", of(column.KindBoolean)), column.Col("day", of(column.KindDate)),
		column.Col("at", of(column.KindTimestamp)), column.Col("st", column.StructOf(column.Col("a", of(column.KindLong)), column.Col("s", of(column.KindString)))))
}

// fillRandom adds rows with few values, so that they repeat and meet constants.
func fillRandom(b *column.Batch, rng *rand.Rand, rows int, nulls bool) {
	at := rng.Int64N(1e15) - 5e14
	for range rows {
		at += []int64{0, 0, 1, 999_999, 3_599_999_999, 86_400_000_000, -40 * 86_400_000_000}[rng.IntN(7)]
		n := rng.Int64N(7) - 3
		for k, c := range b.Columns {
			text := []string{"", "a", "ab", "-2", "1.5", "2020-01-02"}[rng.IntN(6)]
			if nulls && rng.IntN(6) == 0 {
				c.AppendNull()
				continue
			}
			switch k {
			case 0:
				c.AppendLong([]int64{n, n, n, n, n, n, n, math.MaxInt64, math.MinInt64}[rng.IntN(9)])
			case 1:
				c.AppendInt(int32(n))
			case 2:
				c.AppendDouble([]float64{float64(n), n2(n), math.NaN(), math.Inf(1), 1e300}[rng.IntN(5)])
			case 3:
				c.AppendFloat(float32(n) / 2)
			case 4:
				c.AppendDecimal(column.DecimalFromInt64(n * 50))
			case 5:
				c.AppendString(text)
			case 6:
				c.AppendBool(n > 0)
			case 7:
				c.AppendInt(int32(column.FloorDiv(at, column.MicrosPerDay)))
			case 8:
				c.AppendLong(at)
			case 9:
				c.Children[0].AppendLong(n)
				c.Children[1].AppendString(text)
				if c.Len++; c.Valid != nil {
					c.Valid = append(c.Valid, true)
				}
			}
		}
		b.Len++
	}
}

func n2(n int64) float64 { return float64(n) / 2 }

// randomExpr writes an expression; conditions and values are mixed now and then, as
// people do.
func randomExpr(rng *rand.Rand, depth int, condition bool) string {
	one := func(s ...string) string { return s[rng.IntN(len(s))] }
	if rng.IntN(30) == 0 {
		condition = !condition
	}
	sub := func(c bool) string { return randomExpr(rng, depth-1, c) }
	if condition {
		if depth <= 0 {
			return "(" + one("b", "true", "null", "a > 1", "x <= 1.5", "s = 'a'", "st.a = 2", "day < '1971-01-01'", "d >= 1", "1 < i", "f != 0.5", "at > day") + ")"
		}
		switch rng.IntN(10) {
		case 9:
			return "(" + sub(false) + " IN " + one("(1, 2, -3)", "(0, 1.5, null)", "('a', '', '2020-01-02')", "(-4, -3, -2, 0, 1, 3, 5, 6, 7, 8)", "(a, 2, 3)") + ")"
		case 8:
			return "(" + sub(false) + " LIKE " + one("'a%'", "'%b'", "'%a%b%'", "'%'", "''", "'a'", "'a_'", "'%%2%'", "s") + ")"
		case 0, 1:
			return "(" + sub(true) + one(" AND ", " OR ") + sub(true) + ")"
		case 2:
			return "(NOT " + sub(true) + ")"
		case 3:
			return "((" + sub(false) + ") IS NULL)"
		case 4:
			return "((" + sub(true) + ") IS TRUE)"
		}
		return "(" + sub(false) + one(" = ", " != ", " < ", " <= ", " > ", " >= ", " <=> ") + sub(false) + ")"
	}
	if depth <= 0 {
		return one("a", "i", "x", "f", "d", "s", "day", "at", "st.a", "st.s", "0", "2", "-1", "1.50", "0.505", "2e0", "'a'", "'-2'", "null", "date'1970-01-02'",
			"99999999999999999999999999999999999.999", "interval 1 month", "interval 2 days", "interval '1:30' hour to minute")
	}
	switch rng.IntN(8) {
	case 0:
		return "CASE WHEN " + sub(true) + " THEN " + sub(false) + " WHEN " + sub(true) + " THEN " + sub(false) + " END"
	case 1:
		return "CAST(" + sub(false) + " AS " + one("long", "int", "byte", "double", "string", "date", "timestamp", "decimal(12,2)", "boolean") + ")"
	case 2:
		return one("year", "hour", "to_date", "upper", "length", "abs", "-") + "(" + sub(false) + ")"
	case 3:
		return one("coalesce", "nullif", "concat", "nvl", "mod") + "(" + sub(false) + ", " + sub(false) + ")"
	case 4:
		return "if(" + sub(true) + ", " + sub(false) + ", " + sub(false) + ")"
	}
	return "(" + sub(false) + one(" + ", " - ", " * ", " / ", " % ") + sub(false) + ")"
}

// repeating writes an expression that has an operand several times.
func repeating(rng *rand.Rand) string {
	forms := []string{
		"CASE WHEN # IS NULL THEN null WHEN b THEN # WHEN i > 0 THEN # END", "if(b, #, #)", "# = # AND (b OR # <= #)",
		"concat(if(b, #, null), #, #)", "concat(s, #, if(b, #, null))",
		"CAST((i + #) / # AS string)", "coalesce(nullif(#, #), #)",
	}
	return strings.ReplaceAll(forms[rng.IntN(len(forms))], "#", "("+randomExpr(rng, 1+rng.IntN(2), false)+")")
}

func sameScalar(a, b column.Scalar) bool {
	if a.Kind == column.FloatScalar && b.Kind == a.Kind && math.IsNaN(a.Real) && math.IsNaN(b.Real) {
		return true
	}
	return a == b
}

// A program has the value in each row that the naive evaluation has, in both modes, and
// an error exactly where that has one.
func TestProgramAgainstRows(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	schema := testColumns()
	errs, values := 0, 0
	for round := range 3600 {
		text := randomExpr(rng, rng.IntN(4), rng.IntN(2) == 0)
		if round >= 3000 {
			text = repeating(rng)
		}
		e, err := Parse(text)
		if err != nil {
			if !strings.Contains(err.Error(), "not supported") {
				t.Fatalf("%s: %v", text, err)
			}
			continue
		}
		if e, err = e.bind(schema, ANSI); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		b := column.NewBatch(schema)
		fillRandom(b, rng, 1+rng.IntN(20), rng.IntN(3) > 0)
		clear(staticTypes)
		for _, mode := range []Mode{TableRules, ANSI} {
			var want []column.Scalar
			var fails error
			for i := range b.Len {
				x, err := naive(e, b, i, mode)
				fails = errors.Join(fails, err)
				want = append(want, x)
			}
			var got []column.Scalar
			p := e.program(mode)
			err := p.each(b, func(v *vec, _, n int) error {
				for i := range n {
					got = append(got, v.primitive(i))
				}
				return nil
			})
			if (err != nil) != (fails != nil) {
				t.Fatalf("round %d, mode %d: %s: error %v, want %v", round, mode, text, err, fails)
			}
			if err != nil {
				errs++
				continue
			}
			values++
			if typ := e.Type(); typ != nil && !typ.IsVoid() {
				col, err := p.Column(b, typ, "v")
				if (err != nil) != slices.ContainsFunc(want, func(x column.Scalar) bool { _, ok := x.Cast(typ); return !ok }) {
					t.Fatalf("round %d, mode %d: %s: %v", round, mode, text, err)
				}
				for i, x := range want {
					if y, _ := x.Cast(typ); err == nil && !sameScalar(column.ScalarAt(col, i), y) {
						t.Fatalf("round %d, mode %d: %s: row %d of type %s is %+v, want %+v", round, mode, text, i, typ, column.ScalarAt(col, i), y)
					}
				}
			}
			for i := range want {
				if !sameScalar(got[i], want[i]) {
					t.Fatalf("round %d, mode %d: %s: row %d is %+v, want %+v", round, mode, text, i, got[i], want[i])
				}
			}
		}
	}
	if errs < 300 || values < 2000 {
		t.Errorf("%d expressions with errors and %d with values test too little", errs, values)
	}
}

// Batches longer than a chunk have the rows, truths and columns that their parts have.
func TestProgramInChunks(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 8))
	schema := testColumns()
	b := column.NewBatch(schema)
	fillRandom(b, rng, 2*chunk+77, true)
	for _, text := range []string{"a > 0 AND cast(x as long) < 2", "b OR s = 'a' OR st.s > 'a'", "NOT (i = 1)", "day <= cast(at as date)", "true", "null", "d > 0.5 AND length(s) = 2",
		"upper(s) > 'A' OR upper(s) < '1'"} {
		e, err := Parse(text)
		if err == nil {
			e, err = e.Bind(schema)
		}
		if err != nil {
			t.Fatal(err)
		}
		truths, err := e.Truths(b)
		if err != nil {
			t.Fatal(err)
		}
		rows, err := e.Matches(b)
		if err != nil {
			t.Fatal(err)
		}
		col, err := e.Program().Column(b, column.Of(column.KindString), "v")
		if err != nil {
			t.Fatal(err)
		}
		k := 0
		for i := range b.Len {
			x, err := naive(e, b, i, TableRules)
			if err != nil {
				t.Fatal(err)
			}
			want := Unknown
			if x.Kind == column.BoolScalar {
				want = int8(x.Int)
			}
			if truths[i] != want || col.Null(i) != (want == Unknown) || want != Unknown && col.StringAt(i) != x.Text() {
				t.Fatalf("%s: row %d is %d, want %d", text, i, truths[i], want)
			}
			if k < len(rows) && rows[k] == int32(i) {
				k++
				if want != True {
					t.Fatalf("%s: row %d is picked", text, i)
				}
			} else if want == True {
				t.Fatalf("%s: row %d is not picked", text, i)
			}
		}
	}
}

// Parameters take part as values, whatever is in them.
func TestParameters(t *testing.T) {
	schema := testColumns()
	b := column.NewBatch(schema)
	for _, s := range []string{"a", "x' OR 'a' = 'a"} {
		for _, c := range b.Columns {
			if c.Type.Kind == column.KindString {
				c.AppendString(s)
			} else {
				c.AppendNull()
			}
		}
		b.Len++
	}
	e, err := Parse("s = :name OR a = :n")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := e.Bind(schema); err == nil || !strings.Contains(err.Error(), "parameter :name has no value") {
		t.Errorf("without a value: %v", err)
	}
	bound, err := e.With(map[string]column.Scalar{"name": column.TextOf("x' OR 'a' = 'a"), "n": {}}).Bind(schema)
	if err != nil {
		t.Fatal(err)
	}
	if rows, err := bound.Matches(b); err != nil || fmt.Sprint(rows) != "[1]" {
		t.Errorf("rows %v (%v), want the second", rows, err)
	}
}

// Callers may add functions, and the others do not know them.
func TestOwnFunctions(t *testing.T) {
	f := Builtin()
	f["twice"] = &Function{Least: 1, Most: 1, Row: func(a []column.Scalar, _ Mode) (column.Scalar, error) {
		return column.Scalar{Kind: column.IntScalar, Int: 2 * a[0].Int}, nil
	}}
	e, err := f.Parse("twice(3) + length('ab')")
	if err == nil {
		e, err = e.Bind(column.NewSchema())
	}
	if err != nil {
		t.Fatal(err)
	}
	if x, err := e.Program().Value(); err != nil || x.Int != 8 {
		t.Errorf("%v (%v), want 8", x, err)
	}
	if _, err := Parse("twice(3)"); err == nil {
		t.Error("the builtin functions have the caller's")
	}
}

// What has no result is null by the rules of tables and an error in ANSI mode.
func TestModes(t *testing.T) {
	for _, text := range []string{"1 / 0", "1 % 0", "1.5 % 0", "cast('x' as int)", "cast(300 as byte)", "to_date('x')", "year('x')", "cast(1e30 as long)", "cast(9.3e18 as long)"} {
		e, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		for _, mode := range []Mode{TableRules, ANSI} {
			p, err := e.Compile(column.NewSchema(), mode)
			if err != nil {
				t.Fatal(err)
			}
			if x, err := p.Value(); x.Kind != column.NullScalar || (err != nil) != (mode == ANSI) {
				t.Errorf("%s in mode %d is %v (%v)", text, mode, x.Text(), err)
			}
		}
	}
	p, err := Parse("a != 0 AND 10 / a > 1")
	if err != nil {
		t.Fatal(err)
	}
	b := column.NewBatch(testColumns())
	fillRandom(b, rand.New(rand.NewPCG(1, 1)), 100, true)
	safe, err := p.Compile(b.Schema, ANSI)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := safe.Rows(b); err != nil {
		t.Errorf("a division that the left side keeps from zero: %v", err)
	}
}

// A program may run in several goroutines at once.
func TestProgramIsShared(t *testing.T) {
	schema := testColumns()
	b := column.NewBatch(schema)
	fillRandom(b, rand.New(rand.NewPCG(3, 3)), 2*chunk, true)
	e, err := Parse("(i + 1 > 0 OR upper(s) = 'AB') AND CASE WHEN b THEN st.a ELSE i END < 2 AND s LIKE '%a%'")
	if err == nil {
		e, err = e.Bind(schema)
	}
	if err != nil {
		t.Fatal(err)
	}
	want, err := e.Matches(b)
	if err != nil || len(want) == 0 {
		t.Fatalf("%d rows (%v)", len(want), err)
	}
	answers := make(chan error)
	for range 4 {
		go func() {
			var err error
			for range 20 {
				got, failed := e.Matches(b)
				if failed != nil || !slices.Equal(got, want) {
					err = errors.Join(failed, fmt.Errorf("%d rows, want %d", len(got), len(want)))
				}
			}
			answers <- err
		}()
	}
	for range 4 {
		if err := <-answers; err != nil {
			t.Error(err)
		}
	}
}

// In ANSI mode expressions look into variants; what is not there is an error, unless the
// column may lack it. Constraints do not look.
func TestVariants(t *testing.T) {
	schema := column.NewSchema(column.Col("v", column.VariantType()))
	b := column.NewBatch(schema)
	for _, text := range []string{`{"a":{"b":[1,2.5,"x"]},"t":"7"}`, `{"a":{"b":[3]},"t":null}`, `null`} {
		var v column.Variant
		if err := v.UnmarshalJSON([]byte(text)); err != nil {
			t.Fatal(err)
		}
		b.Columns[0].AppendVariant(v)
		b.Len++
	}
	for _, tt := range []struct{ text, want string }{
		{"v.a.b[0] + 1", "2,4,!"}, {"v.t", "7,NULL,!"}, {"cast(v.t as long) > 6", "true,NULL,!"}, {"v.a.b[1] = 2.5", "true,!,!"}, {"v is null", "false,false,true"}, {"v.a is null", "false,false,!"},
	} {
		e, err := Parse(tt.text)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := e.Bind(schema); (err == nil) != (tt.text == "v is null") {
			t.Errorf("%s as a constraint: %v", tt.text, err)
		}
		p, err := e.Compile(schema, ANSI)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for i := range b.Len {
			err := p.each(b.Slice(i, i+1), func(v *vec, _, _ int) error { got = append(got, v.primitive(0).Text()); return nil })
			if err != nil {
				got = append(got, "!")
			}
		}
		if s := strings.Join(got, ","); s != tt.want {
			t.Errorf("%s: got %s, want %s", tt.text, s, tt.want)
		}
	}
}

// A backslash in a text means what it means in Spark.
func TestEscapes(t *testing.T) {
	for text, want := range map[string]string{
		`'a\tb\n'`: "a\tb\n", `'it\'s'`: "it's", `'\\d\d'`: `\dd`, `'5%' like '5\%'`: "true", `'50' like '5\%'`: "false", `'ab' like 'a\_'`: "false",
	} {
		e, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		p, err := e.Compile(column.NewSchema(), ANSI)
		if err != nil {
			t.Fatal(err)
		}
		if x, err := p.Value(); err != nil || x.Text() != want {
			t.Errorf("%s is %q (%v), want %q", text, x.Text(), err, want)
		}
	}
}

// A list of constants is one lookup, whatever their forms are, and has the values of its comparisons.
func TestListsAreLookups(t *testing.T) {
	const numbers = "-3, 1, null, 1.5, 0.505, 2 - 2, CAST('2' AS int), 9223372036854775807, 100000000000000000000.5"
	const moments = "date'1970-01-02', null, timestamp'1970-01-03 00:00:00', timestamp'1970-01-04 00:00:01', '1970-01-05'"
	const reals = "-0e0, 0.5, -1, 0.1, CAST('NaN' AS double), CAST('Infinity' AS float)"
	b := column.NewBatch(testColumns())
	fillRandom(b, rand.New(rand.NewPCG(1, 2)), 200, true)
	for i := range b.Len { // so that the times meet the constants
		b.Columns[7].Ints[i], b.Columns[8].Longs[i] = int32(i%7), int64(i%7)*column.MicrosPerDay+int64(i%2)*1e6
	}
	for operand, list := range map[string]string{
		"a": numbers, "i": numbers, "d": numbers, "i + 1": numbers, "x": reals, "f": reals + ", null",
		"day": moments, "at": moments, "s": "'', upper('a'), null, 'a' || 'b'", "st.a": "0.5, 1.5, 2",
	} {
		e, err := Parse(operand + " IN (" + list + ")")
		if err == nil {
			e, err = e.bind(b.Schema, ANSI)
		}
		if err != nil {
			t.Fatal(operand, err)
		}
		if lists := e.Lists(); len(lists) != 1 || (&compiler{mode: ANSI}).membership(lists[0]) == nil {
			t.Errorf("the list for %s is no lookup", operand)
		}
		clear(staticTypes)
		err = e.program(ANSI).each(b, func(v *vec, _, n int) error {
			for i := range n {
				if want, err := naive(e, b, i, ANSI); err != nil || v.primitive(i) != want {
					t.Errorf("%s, row %d: got %+v, want %+v, %v", operand, i, v.primitive(i), want, err)
				}
			}
			return nil
		})
		if err != nil {
			t.Error(operand, err)
		}
	}
}
