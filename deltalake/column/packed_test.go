package column

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// randomType returns a type of at most that depth.
func randomType(rng *rand.Rand, depth int) *Type {
	k := Kind(1 + rng.IntN(int(KindTimestampNTZ)+4*min(depth, 1)))
	switch k {
	case KindDecimal:
		return DecimalOf(38, rng.IntN(39))
	case KindStruct:
		return StructOf(Col("a", randomType(rng, depth-1)), Col("b", randomType(rng, depth-1)))
	case KindList:
		return ListOf(randomType(rng, depth-1))
	case KindMap:
		return MapOf(Of(KindString), randomType(rng, depth-1))
	case KindMap + 1:
		return VariantType()
	}
	return Of(k)
}

func oneOf[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

func appendRandom(rng *rand.Rand, v *Vector) {
	if rng.IntN(6) == 0 {
		v.AppendNull()
		return
	}
	float := oneOf(rng, 0, math.Copysign(0, -1), math.NaN(), -math.NaN(), math.Inf(1), math.Inf(-1), 1.5, -1.5, rng.NormFloat64())
	switch v.Type.Kind {
	case KindBoolean:
		v.AppendBool(rng.IntN(2) == 0)
	case KindByte, KindShort, KindInteger, KindDate:
		v.AppendInt(oneOf(rng, 0, -1, 1, math.MinInt32, math.MaxInt32, rng.Int32()))
	case KindLong, KindTimestamp, KindTimestampNTZ:
		v.AppendLong(oneOf(rng, 0, -1, 1, math.MinInt64, math.MaxInt64, rng.Int64()))
	case KindFloat:
		v.AppendFloat(float32(float))
	case KindDouble:
		v.AppendDouble(float)
	case KindDecimal:
		v.AppendDecimal(oneOf(rng, Decimal{}, Pow10(rng.IntN(38)), Pow10(rng.IntN(38)).Neg(), randomDecimal(rng)))
	case KindString, KindBinary:
		for range rng.IntN(4) {
			v.Data = append(v.Data, oneOf[byte](rng, 0, 1, 'a', 0xff))
		}
		v.AppendString("")
	default:
		n := 1
		if v.Type.Kind != KindStruct {
			n = rng.IntN(3)
		}
		for range n {
			for _, c := range v.Children {
				appendRandom(rng, c)
			}
		}
		v.AppendElements()
	}
}

// compareRows orders row i of a and row j of b by their values, with nulls first.
func compareRows(a *Vector, i int, b *Vector, j int) int {
	switch {
	case a.Null(i) || b.Null(j):
		return cmp.Compare(boolByte(b.Null(j)), boolByte(a.Null(i)))
	case a.Type.Primitive():
		c, _ := ScalarAt(a, i).Compare(ScalarAt(b, j))
		return c
	}
	n, m := 1, 1
	if a.Type.Kind != KindStruct {
		i, n, j, m = int(a.Offsets[i]), int(a.Offsets[i+1]-a.Offsets[i]), int(b.Offsets[j]), int(b.Offsets[j+1]-b.Offsets[j])
	}
	for k := range min(n, m) {
		for c := range a.Children {
			if order := compareRows(a.Children[c], i+k, b.Children[c], j+k); order != 0 {
				return order
			}
		}
	}
	return cmp.Compare(n, m)
}

func randomBatch(rng *rand.Rand, rows int) *Batch {
	schema := new(Schema)
	for i := range 1 + rng.IntN(12) {
		schema.Fields = append(schema.Fields, Col(fmt.Sprint("c", i), randomType(rng, 2)))
	}
	b := NewBatch(schema)
	for ; b.Len < rows; b.Len++ {
		for _, v := range b.Columns {
			appendRandom(rng, v)
		}
	}
	return b
}

func TestPackedRowsComeBack(t *testing.T) {
	for seed := range uint64(100) {
		b := randomBatch(rand.New(rand.NewPCG(seed, 1)), 30).Slice(3, 30)
		layout, back := NewLayout(b.Schema), NewBatch(b.Schema)
		rows := layout.Pack(nil, b)
		if err := errors.Join(layout.Unpack(back.Columns, rows[:9]...), layout.Unpack(back.Columns, rows[9:]...)); err != nil {
			t.Fatal(seed, err)
		}
		back.Len = len(rows)
		for c, v := range back.Columns {
			if err := v.Check("c"); err != nil {
				t.Fatal(seed, err)
			}
			for i := range b.Len {
				if compareRows(v, i, b.Columns[c], i) != 0 {
					t.Fatalf("seed %d: row %d of a %s has changed", seed, i, v.Type)
				}
			}
		}
		if !slices.Equal(layout.Pack(nil, back), rows) {
			t.Fatalf("seed %d: equal rows have different bytes", seed)
		}
		if err := layout.Unpack(NewBatch(b.Schema).Columns, rows[0][:len(rows[0])-1]); !errors.Is(err, ErrDamaged) {
			t.Fatalf("seed %d: a row that is cut short gives %v", seed, err)
		}
	}
}

func TestPackedBytesAreStable(t *testing.T) {
	b := NewBatch(NewSchema(Col("i", Of(KindInteger)), Col("s", Of(KindString)), Col("n", Of(KindBoolean)), Col("l", ListOf(Of(KindString))), Col("d", DecimalOf(4, 2))))
	b.Len = 1
	b.Columns[0].AppendInt(7)
	b.Columns[1].AppendString("a\x00")
	b.Columns[2].AppendNull()
	b.Columns[3].Children[0].AppendString("x")
	b.Columns[3].AppendElements()
	b.Columns[4].AppendDecimal(DecimalFromInt64(100))
	want := "04 07000000 20000000 00 2a000000 64000000000000000000000000000000 6100 01000000 01 01000000 78"
	if got := fmt.Sprintf("%x", NewLayout(b.Schema).Pack(nil, b)[0]); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("row: %s", got)
	}
	var key []byte
	for _, v := range b.Columns {
		key = v.AppendSortKey(key, 0, Order{})
	}
	want = "018000000000000007 016100ff0000 00 01 01 01780000 00 01c10785ee10d5da46d900f436a000000000"
	if got := fmt.Sprintf("%x", key); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("key: %s", got)
	}
}

func TestPackAllocatesByBlock(t *testing.T) {
	b := NewBatch(NewSchema(Col("id", Of(KindLong)), Col("name", Of(KindString))))
	for ; b.Len < 1000; b.Len++ {
		b.Columns[0].AppendLong(1)
		b.Columns[1].AppendString("anna")
	}
	layout, rows := NewLayout(b.Schema), make([]Packed, 0, b.Len)
	if n := testing.AllocsPerRun(5, func() { layout.Pack(rows, b) }); n > 10 {
		t.Errorf("1000 rows took %v allocations", n)
	}
}

func TestKeysOrderAsValuesDo(t *testing.T) {
	for seed := range uint64(30) {
		for _, v := range randomBatch(rand.New(rand.NewPCG(seed, 2)), 20).Columns {
			if v.Type.Ordered() {
				checkKeys(t, v)
			}
		}
	}
}

func checkKeys(t *testing.T, v *Vector) {
	back := NewVector(v.Type)
	for i := range v.Len {
		rest, err := back.AppendFromKey(string(v.AppendSortKey(nil, i, Order{})) + "rest")
		if err != nil || rest != "rest" || compareRows(v, i, back, i) != 0 {
			t.Fatalf("row %d of a %s does not come back from its key: %q, %v", i, v.Type, rest, err)
		}
		for j := range v.Len {
			for _, o := range []Order{{}, {true, false}, {false, true}, {true, true}} {
				want, null := compareRows(v, i, v, j), v.Null(i) || v.Null(j)
				if null && o.NullsLast || !null && o.Descending {
					want = -want
				}
				// What follows a key must not matter unless the values are equal.
				got := bytes.Compare(append(v.AppendSortKey(nil, i, o), 0xff), append(v.AppendSortKey(nil, j, o), 0))
				if got != cmp.Or(want, 1) {
					t.Fatalf("rows %d and %d of a %s compare as %d in %+v, want %d", i, j, v.Type, got, o, want)
				}
			}
		}
	}
}

func TestEqualNumbersHaveOneKey(t *testing.T) {
	key := func(typ *Type, text string) string {
		v := NewVector(typ)
		if !v.AppendScalar(TextOf(text)) {
			t.Fatal(typ, text)
		}
		b, _ := v.AppendKey(nil, 0)
		return string(b)
	}
	for i, pair := range [][2]string{
		{key(DecimalOf(3, 1), "7.5"), key(DecimalOf(30, 20), "7.5")},
		{key(DecimalOf(3, 0), "-100"), key(DecimalOf(9, 3), "-100")},
		{key(Of(KindByte), "-3"), key(Of(KindLong), "-3")},
		{key(Of(KindFloat), "-0.0"), key(Of(KindDouble), "0")},
	} {
		if pair[0] != pair[1] {
			t.Errorf("pair %d: %x and %x", i, pair[0], pair[1])
		}
	}
}
