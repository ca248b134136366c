package codec

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/formats/internal/codectest"
	"github.com/weirstream/weir/stream/spi"
)

// ends are those of a channel.
type ends struct {
	t        testing.TB
	from, to *Channel
	bytes    int // that have travelled
}

func newEnds(t testing.TB, typ reflect.Type, room int) *ends {
	t.Helper()
	c, err := Of(typ)
	if err != nil {
		t.Fatal(err)
	}
	return &ends{t: t, from: NewChannel(c, room), to: NewChannel(c, 0)}
}

// carry returns a batch as it arrives, which must be as it left.
func (e *ends) carry(in *sliceBatch) (out *sliceBatch, sent []byte) {
	e.t.Helper()
	sent, err := e.from.Append(nil, in)
	if err != nil {
		e.t.Fatal(err)
	}
	e.bytes += len(sent)
	out, src := newSliceBatch(in.Elem()), slices.Clone(sent)
	if err := e.to.Decode(src, out, new(spi.Arena)); err != nil {
		e.t.Fatalf("%s: %v", in.Elem(), err)
	}
	clear(src) // it is not kept
	want, _ := AppendBatch(nil, in, e.from.row)
	if got, _ := AppendBatch(nil, out, e.from.row); !slices.Equal(got, want) {
		e.t.Fatalf("%s:\ngot  %#v\nwant %#v", in.Elem(), out.rows, in.rows)
	}
	return out, sent
}

func batchOf[T any](rows int, row func() T) *sliceBatch {
	b := newSliceBatch(reflect.TypeFor[T]())
	all := unsafe.Slice((*T)(b.Extend(rows)), rows)
	for i := range all {
		all[i] = row()
	}
	return b
}

// Batches of any type arrive as they left, one after the other, whatever room the dictionaries have.
func TestChannelOfAnyType(t *testing.T) {
	r := rand.New(rand.NewPCG(23, 24))
	for range 300 {
		typ := codectest.RandType(r, 2)
		e, before := newEnds(t, typ, 1<<r.IntN(16)), []*sliceBatch{}
		for range 6 {
			before = append(before, randBatch(r, typ, 1+r.IntN(20), r.IntN(2) == 0))
			e.carry(before[r.IntN(len(before))])
		}
	}
}

// Texts arrive as they left while dictionaries fill, are given up and begin anew: those that share an address and differ in
// length, and copies at addresses that others had before.
func TestChannelOverManyDictionaries(t *testing.T) {
	type row struct{ Cut, Copied, Drifting, Mixed string }
	r := rand.New(rand.NewPCG(25, 26))
	text, n := strings.Repeat("a text to cut from, ", 20), 0
	e, begun := newEnds(t, reflect.TypeFor[row](), 64<<10), 0
	for i := range 400 {
		e.carry(batchOf(1+r.IntN(600), func() row {
			n++
			cut := text[r.IntN(30):][:r.IntN(8)]
			return row{cut, fmt.Sprint(r.IntN(50)), fmt.Sprint(n/20 + r.IntN(9)), []string{cut, fmt.Sprint(n)}[r.IntN(2)]}
		}))
		if e.from.sent[2].texts == nil {
			begun++
		}
		if i%20 == 0 {
			runtime.GC()
		}
	}
	if cut, mixed := &e.from.sent[0], &e.from.sent[3]; begun < 5 || begun > 20 || cut.byAddress == nil || mixed.rested != 2*leastRest {
		t.Errorf("the drifting field began anew %d times; the cut one is found by address: %v; the mixed one last rested for %d rows", begun, cut.byAddress != nil, mixed.rested)
	}
}

// Of thousands of texts each travels once, and all rows at the receiver share one copy.
func TestChannelSendsTextsOnce(t *testing.T) {
	const products, rows, batches = 5000, 1000, 100
	var names []string
	for i := range products {
		names = append(names, fmt.Sprintf("the product with the number %010d", i))
	}
	for kind, of := range map[string]func(string) string{"shared": func(s string) string { return s }, "copied": strings.Clone} {
		r, e, copies := rand.New(rand.NewPCG(27, 28)), newEnds(t, reflect.TypeFor[string](), 1<<20), map[*byte]bool{}
		for range batches {
			out, _ := e.carry(batchOf(rows, func() string { return of(names[r.IntN(products)]) }))
			for _, s := range out.rows.Interface().([]string) {
				copies[unsafe.StringData(s)] = true
			}
		}
		// A row has a byte of time and two of its number.
		if most := products*(1+len(names[0])) + batches*(3*rows+30); e.bytes > most || len(copies) != products {
			t.Errorf("%s: %d bytes, want %d at most; %d copies of %d texts", kind, e.bytes, most, len(copies), products)
		}
	}
}

// A field whose texts never come again soon travels as without dictionaries, and neither end keeps any of them.
func TestChannelGivesUpOnUniqueTexts(t *testing.T) {
	e, n := newEnds(t, reflect.TypeFor[string](), 1<<20), 0
	for i := range 4 {
		in := batchOf(500, func() string { n++; return fmt.Sprint("order ", n) })
		_, sent := e.carry(in)
		plain, _ := AppendColumns(nil, in, e.from.row)
		if over := n > trialTexts; slices.Equal(sent, plain) != over || (e.from.sent[0].texts == nil) != over || (e.to.read[0].texts == nil) != over {
			t.Errorf("batch %d: %d bytes beside %d; the sender has %d texts, the receiver %d", i, len(sent), len(plain), len(e.from.sent[0].texts), len(e.to.read[0].texts))
		}
	}
}

// A sender keeps nothing alive that the texts of passing rows were cut from.
func TestChannelCopiesPassingTexts(t *testing.T) {
	e, line := newEnds(t, reflect.TypeFor[string](), 1<<20), strings.Repeat("a long line ", 1000)
	e.carry(batchOf(10, func() string { return line[:6] }))
	if kept := e.from.sent[0].texts; len(kept) != 2 || unsafe.StringData(kept[1]) == unsafe.StringData(line) {
		t.Errorf("it keeps %q, the line's own memory: %v", kept, len(kept) == 2)
	}
}

// Nor does it keep a table alive for ever, whose strings it found by their addresses.
func TestChannelLetsGoOfTables(t *testing.T) {
	e, table := newEnds(t, reflect.TypeFor[string](), 1<<20), strings.Repeat("a table ", 1000)
	holds := func() bool {
		return slices.ContainsFunc(e.from.sent[0].texts, func(s string) bool { return unsafe.StringData(s) == unsafe.StringData(table) })
	}
	for range 2 {
		e.carry(batchOf(10, func() string { return table[:7] }))
	}
	if !holds() {
		t.Fatal("the string is not found by its address")
	}
	for range 3 {
		e.carry(batchOf(mostRows/2, func() string { return "" }))
	}
	if e.carry(batchOf(10, func() string { return "another" })); holds() || len(e.to.read[0].texts) != 2 {
		t.Errorf("the table is kept: %v; the receiver has %q", holds(), e.to.read[0].texts)
	}
}

// The bytes are those of docs/internals/format/frame.md, and what cannot have been written is refused.
func TestChannelBytes(t *testing.T) {
	type row struct{ Known, Long string }
	long := strings.Repeat("z", 100)
	in := batchOf(4, func() row { return row{} })
	in.rows.Set(reflect.ValueOf([]row{{"ab", long}, {"", ""}, {"c", ""}, {"ab", ""}}))
	const head, numbers, plain = "04180000000000000000" + "010000000000", "010001000201", "00" + "010064000000"
	rest := plain + hex.EncodeToString([]byte(long))
	first, second := head+"01"+"02026162"+"0163"+numbers+rest, head+"03"+"00"+numbers+rest
	e := newEnds(t, in.Elem(), 200)
	for _, want := range []string{first, second} {
		if _, sent := e.carry(in); hex.EncodeToString(sent) != want {
			t.Errorf("got  %x\nwant %s", sent, want)
		}
	}
	many := hex.EncodeToString(binary.AppendUvarint(nil, mostTexts+1)) + strings.Repeat("00", mostTexts+1)
	large := hex.EncodeToString(binary.AppendUvarint([]byte{1}, mostTextBytes)) + strings.Repeat("00", mostTextBytes)
	for name, text := range map[string]string{
		"texts that never came":     second,
		"a number beyond the texts": head + "01" + "01026162" + numbers + rest,
		"a number below zero":       head + "01" + "00" + "0001" + rest,
		"a text beyond the end":     head + "01" + "01ff7f" + numbers + rest,
		"too many texts":            head + "01" + many + numbers + rest,
		"too much text":             head + "01" + large + "0000" + rest,
		"dictionaries by rows":      "0410" + first[4:],
	} {
		src, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		if out := newSliceBatch(in.Elem()); NewChannel(e.to.row, 0).Decode(src, out, nil) == nil || out.Len() != 0 {
			t.Errorf("%s: no error, or %d rows", name, out.Len())
		}
	}
	if src, _ := hex.DecodeString(first); DecodeBatch(src, newSliceBatch(in.Elem()), e.to.row, nil) == nil {
		t.Error("a reader without dictionaries took the batch")
	}
}

// FuzzChannel feeds two batches in a row: no panic, and a batch is whole or not there.
func FuzzChannel(f *testing.F) {
	typ, r := reflect.TypeFor[flatRow](), rand.New(rand.NewPCG(29, 30))
	for i := range 8 {
		e, in := newEnds(f, typ, 200*i), randBatch(r, typ, 4+i, i%2 == 0)
		_, first := e.carry(in)
		_, second := e.carry(in)
		f.Add(first, second)
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		here, next := newEnds(t, typ, 0), newEnds(t, typ, 1<<10)
		for _, src := range [][]byte{first, second} {
			b := newSliceBatch(typ)
			if err := here.to.Decode(src, b, new(spi.Arena)); err != nil {
				if b.Len() != 0 {
					t.Fatalf("%v, but %d rows", err, b.Len())
				}
				return
			}
			next.carry(b)
		}
	})
}
