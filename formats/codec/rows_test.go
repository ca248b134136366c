package codec

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// Rows arrive in another process as they left, wherever their batches were cut.
func TestRowsTravel(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	schema := column.NewSchema(column.Col("a", column.Of(column.KindLong)), column.Col("b", column.Of(column.KindString)), column.Col("c", column.DecimalOf(20, 3)),
		column.Col("d", column.VariantType()), column.Col("e", column.Of(column.KindBoolean)), column.Col("f", column.ListOf(column.Of(column.KindDouble))), column.Col("g", column.Of(column.KindDate)))
	var all []record.Row
	for range 5 {
		b := column.NewBatch(schema)
		for range 1 + r.IntN(50) {
			for i, c := range b.Columns {
				switch {
				case r.IntN(4) == 0:
					c.AppendNull()
				case i == 3:
					c.AppendVariantText([]byte(strings.Repeat("v", r.IntN(99))))
				case i == 5:
					for range r.IntN(3) {
						c.Children[0].AppendDouble(r.Float64())
					}
					c.AppendElements()
				default:
					c.AppendScalar(column.Scalar{Kind: []column.ScalarKind{column.IntScalar, column.IntScalar, column.IntScalar, 0, column.IntScalar, 0, column.DateScalar}[i], Int: r.Int64N(2000)})
				}
			}
			b.Len++
		}
		for i, row := range record.All(b) {
			if r.IntN(2) > 0 {
				row.From = &record.Origin{Source: "in", Split: "topic/3", Offset: int64(i)}
			}
			if r.IntN(3) > 0 {
				all = append(all, row)
			}
		}
	}
	in, out := newSliceBatch(typeRow), newSliceBatch(typeRow)
	in.Extend(len(all))
	for i, row := range all {
		in.rows.Index(i).Set(reflect.ValueOf(row))
		in.head.Times[i] = r.Int64()
	}
	c, err := ForRows(reflect.TypeFor[record.Row]())
	if err != nil {
		t.Fatal(err)
	}
	for from := 0; from < len(all); from += 30 {
		wire, err := AppendRows(nil, in, from, min(from+30, len(all)), c)
		if err == nil {
			err = DecodeBatch(wire, out, c, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		for cut := range len(wire) { // what is damaged is an error, not a panic
			if err := DecodeBatch(wire[:cut], newSliceBatch(typeRow), c, nil); err == nil {
				t.Fatalf("%d of %d bytes are a batch", cut, len(wire))
			}
		}
	}
	for i, row := range all {
		got := out.rows.Index(i).Interface().(record.Row)
		one, err := c.Append(nil, unsafe.Pointer(&row))
		var back record.Row
		if err == nil {
			err = c.Decode(one, unsafe.Pointer(&back), nil)
		}
		if err != nil || got.String() != row.String() || back.String() != row.String() || out.head.Times[i] != in.head.Times[i] || !reflect.DeepEqual(got.From, row.From) || !reflect.DeepEqual(back.From, row.From) {
			t.Fatalf("row %d: got %v and %v (%v), want %v", i, got, back, err, row)
		}
	}
}
