package codec

import (
	"encoding/hex"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/formats/internal/codectest"
	"github.com/weirstream/weir/stream/spi"
)

// travel sends in by columns, behind other bytes, and decodes it behind the rows of out.
func travel(t *testing.T, in, out *sliceBatch) (sent []byte, c *Type) {
	t.Helper()
	c, err := Of(in.Elem())
	if err != nil {
		t.Fatal(err)
	}
	if sent, err = AppendColumns([]byte("x"), in, c); err != nil {
		t.Fatal(err)
	}
	src := slices.Clone(sent[1:])
	if err := DecodeBatch(src, out, c, new(spi.Arena)); err != nil {
		t.Fatalf("%s: %v", in.Elem(), err)
	}
	clear(src) // it is not kept
	return sent[1:], c
}

// A batch of any type arrives by columns as it does by rows, and no part of one is taken for a batch.
func TestColumnsAsRows(t *testing.T) {
	r := rand.New(rand.NewPCG(17, 18))
	for range 500 {
		typ := codectest.RandType(r, 2)
		byColumns, byRows := newSliceBatch(typ), newSliceBatch(typ)
		for range 2 {
			in := randBatch(r, typ, 1+r.IntN(40), r.IntN(4) > 0)
			in.head.Place = []string{"", "line 7"}[r.IntN(2)]
			sent, c := travel(t, in, byColumns)
			rows, _ := AppendBatch(nil, in, c)
			if err := DecodeBatch(rows, byRows, c, nil); err != nil {
				t.Fatal(err)
			}
			for _, bad := range [][]byte{sent[:r.IntN(len(sent))], sent[:len(sent)-1], append(sent, 0)} {
				if out := newSliceBatch(typ); DecodeBatch(bad, out, c, nil) == nil || out.Len() != 0 {
					t.Fatalf("%s: %d of %d bytes became %d rows", typ, len(bad), len(sent), out.Len())
				}
			}
		}
		if !reflect.DeepEqual(byColumns.rows.Interface(), byRows.rows.Interface()) || !reflect.DeepEqual(byColumns.head, byRows.head) {
			t.Fatalf("%s:\ngot  %#v %+v\nwant %#v %+v", typ, byColumns.rows, byColumns.head, byRows.rows, byRows.head)
		}
	}
}

// Strings arrive whole wherever the runs end in which text is copied.
func TestColumnsOfLongText(t *testing.T) {
	r := rand.New(rand.NewPCG(19, 20))
	in, out := newSliceBatch(reflect.TypeFor[string]()), newSliceBatch(reflect.TypeFor[string]())
	in.Extend(300)
	for i := range in.Len() {
		in.rows.Index(i).SetString(strings.Repeat(string(rune('a'+i%26)), r.IntN(2*textRun>>r.IntN(9))))
	}
	if travel(t, in, out); !reflect.DeepEqual(in.rows.Interface(), out.rows.Interface()) {
		t.Error("the strings differ")
	}
}

// Text that comes again is sent once, whether it lies at the same address or not.
func TestColumnsOfRepeatedText(t *testing.T) {
	type row struct{ Often, Never, Far string }
	in, out := newSliceBatch(reflect.TypeFor[row]()), newSliceBatch(reflect.TypeFor[row]())
	in.Extend(1000)
	for i := range in.Len() {
		often := strings.Repeat("often", 20*min(1, i%3))
		in.rows.Index(i).Set(reflect.ValueOf(row{often, strconv.Itoa(i), strconv.Itoa(i % (reach + 1))}))
	}
	sent, _ := travel(t, in, out)
	if !reflect.DeepEqual(in.rows.Interface(), out.rows.Interface()) {
		t.Error("the strings differ")
	}
	if len(sent) > 12*in.Len() {
		t.Errorf("%d bytes for %d rows", len(sent), in.Len())
	}
}

// The bytes are those of docs/internals/format/frame.md, and what cannot have been written is refused.
func TestColumnsBytes(t *testing.T) {
	type row struct {
		N    int64
		Text string
		P    *int8
		Same uint16
		Yes  bool
	}
	in := newSliceBatch(reflect.TypeFor[row]())
	in.Extend(4)
	in.rows.Set(reflect.ValueOf([]row{{-1, "a", nil, 7, true}, {0, "", new(int8(1)), 7, false}, {255, "bc", nil, 7, false}, {1, "", nil, 7, false}}))
	copy(in.head.Times, []int64{5, 5, 5, 5})
	const head, times, n, same, yes, lengths, rest = "04080000000000000000", "010a00000000", "02010000010000010200", "000e", "010001000000", "010001000200", "0002020000616263"
	sent, c := travel(t, in, newSliceBatch(in.Elem()))
	if got, want := hex.EncodeToString(sent), head+times+n+same+yes+lengths+rest; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for name, text := range map[string]string{
		"times without a width":  head + "000a" + n + same + yes + lengths + rest,
		"a width of nine":        head + times + "09" + n[2:] + same + yes + lengths + rest + strings.Repeat("00", 28),
		"a boolean that is two":  head + times + n + same + "010002000000" + lengths + rest,
		"a repeat of no row":     head + times + n + same + yes + "010100020301" + rest,
		"more text than is sent": head + times + n + same + yes + "0100ff000200" + rest,
		"more rows than bytes":   "ffffffff07" + head[2:] + times + n + same + yes + lengths + rest,
		"no rows":                "00" + head[2:] + "0100" + "0000" + "0000" + "0000" + "0000",
	} {
		src, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		if err := DecodeBatch(src, newSliceBatch(in.Elem()), c, nil); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// Strings are one if their text is, at whatever address. Those that begin at one address are not if their lengths differ.
func TestColumnsOfSharedText(t *testing.T) {
	type row struct{ Shared, Cut, Copied, Empty string }
	const text = "a text that is long enough to be worth looking for"
	rng := rand.New(rand.NewPCG(1, 2))
	in, out := newSliceBatch(reflect.TypeFor[row]()), newSliceBatch(reflect.TypeFor[row]())
	in.Extend(1000)
	for i := range in.Len() {
		in.rows.Index(i).Set(reflect.ValueOf(row{text[rng.IntN(4):], text[:40+rng.IntN(4)], strings.Clone(text[rng.IntN(4):]), text[:rng.IntN(2)]}))
	}
	sent, _ := travel(t, in, out)
	if !reflect.DeepEqual(in.rows.Interface(), out.rows.Interface()) {
		t.Error("the strings differ")
	}
	if len(sent) > 70*in.Len() { // of 140
		t.Errorf("%d bytes for %d rows", len(sent), in.Len())
	}
	for _, r := range out.rows.Interface().([]row) {
		if r.Empty == "" && unsafe.StringData(r.Empty) != nil {
			t.Fatal("an empty string holds on to text")
		}
	}
}
