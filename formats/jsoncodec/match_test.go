package jsoncodec

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
)

// randomObject returns an object with values for the fields of a schema. A third of them are damaged.
func randomObject(r *rand.Rand, fields []column.Field) []byte {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	digits := func(most int) string {
		return fmt.Sprintf("%d%020d%020d", 1+r.IntN(9), r.Uint64(), r.Uint64())[:1+r.IntN(most)]
	}
	var text []byte
	for i, f := range fields {
		var value string
		switch kind := f.Type.Kind; {
		case r.IntN(20) == 0:
			value = pick("null", "0", "-0", "[1]", `"7"`, "true")
		case kind == column.KindString:
			value = `"` + strings.Repeat("a", r.IntN(140)) + pick("", "", " !#", "é", `\"`) + `"`
		case kind == column.KindLong:
			value = pick("", "", "-") + digits(20)
		case kind == column.KindInteger:
			value = digits(10)
		case kind == column.KindDouble:
			value = pick("", "-") + pick("0", digits(34)) + pick("", "."+digits(34)) + pick("", "", "e2", "E-1")
		case kind == column.KindBoolean:
			value = pick("true", "false")
		default:
			value = fmt.Sprintf(`"%s:%02d%s%s"`, pick("2026-03-01 12:00", "1969-12-31T23:59"), r.IntN(62),
				pick("", "."+digits(9)), pick("", "Z", "+01:00"))
		}
		text = fmt.Appendf(text, "%c%q:%s", "{,"[min(i, 1)], f.Name, value)
	}
	text = append(text, '}')
	switch at := r.IntN(len(text)); r.IntN(12) {
	case 0:
		text[at] = byte(r.Uint32())
	case 1:
		text[at] = pick(`"`, `\`, "0", ".", "-", "e", ":", "/", " ", "\x1f")[0]
	case 2:
		text = slices.Delete(text, at, at+1)
	case 3:
		text = text[:at]
	}
	return text
}

func randomFields(r *rand.Rand) (fields []column.Field) {
	kinds := []column.Kind{
		column.KindString, column.KindLong, column.KindInteger, column.KindDouble, column.KindBoolean, column.KindTimestamp,
	}
	for i := range 1 + r.IntN(5) {
		name := strings.Repeat(string(rune('a'+i)), 1+r.IntN(70)*(r.IntN(4)/3))
		fields = append(fields, column.Col(name, column.Of(kinds[r.IntN(len(kinds))])))
	}
	return fields
}

// match agrees with matchPortable and passes only valid values, whatever follows the text in memory.
func TestMatchAgreesWithPortable(t *testing.T) {
	page := os.Getpagesize()
	memory, err := syscall.Mmap(-1, 0, 2*page, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Munmap(memory) //nolint:errcheck // the test is over
	if err := syscall.Mprotect(memory[page:], syscall.PROT_NONE); err != nil {
		t.Fatal(err)
	}
	for seed := range testenv.Seeds(300) {
		r := rand.New(rand.NewPCG(seed, 2))
		fields := randomFields(r)
		var got []templateMember
		for i, f := range fields {
			got = append(got, newTemplateMember(fmt.Appendf(nil, "%c%q:", "{,"[min(i, 1)], f.Name)))
		}
		for range 100 {
			text, want, end := randomObject(r, fields), slices.Clone(got), page-r.IntN(200)
			src := memory[end-len(text) : end]
			copy(src, text)
			copy(memory[end:page], strings.Repeat([]string{`"`, "a", "1", "1,", "e,"}[r.IntN(5)], 200))
			n, portable := match(got, src, 0), matchPortable(want, src, 0)
			if n != portable || n >= 0 && n < len(got) && got[n].start != want[n].start {
				t.Fatalf("seed %d: %q: passed %d of %+v, want %d of %+v", seed, text, n, got, portable, want)
			}
			for k, m := range got[:max(n, 0)] {
				if m != want[k] || !json.Valid(src[m.start:m.end]) {
					t.Fatalf("seed %d: %q: got %+v, want %+v and a valid value", seed, text, m, want[k])
				}
			}
		}
	}
}

// Matched values give the rows and errors of the general scanner, also if the damage is in a field that is not read.
func TestMatchedValuesChangeNoResult(t *testing.T) {
	for seed := range testenv.Seeds(200) {
		r := rand.New(rand.NewPCG(seed, 3))
		fields := randomFields(r)
		schema := column.NewSchema(fields[r.IntN(len(fields)):]...)
		read := func(x *RowReader, text []byte) string {
			b := column.NewBatch(schema)
			if err := x.Read(text, b); err != nil {
				return err.Error()
			}
			return fmt.Sprint(record.Row{Batch: b})
		}
		x := NewRowReader(schema, nil)
		for range 100 {
			text, learned := randomObject(r, fields), x.template
			if got, want := read(x, text), read(NewRowReader(schema, nil), text); got != want {
				t.Fatalf("seed %d: %q\n got %s\nwant %s", seed, text, got, want)
			}
			if x.template.members == nil {
				x.template = learned // so that no pause follows a bad record
			}
		}
	}
}

// Deferring strings changes no error, and no row that is completed.
func TestDeferredTexts(t *testing.T) {
	for seed := range testenv.Seeds(100) {
		r := rand.New(rand.NewPCG(seed, 4))
		schema := column.NewSchema(randomFields(r)...)
		x, eager := NewRowReader(schema, nil), NewRowReader(schema, nil)
		for range 4 {
			n, needed := 1+r.IntN(30), make([]bool, len(schema.Fields))
			needed[r.IntN(len(needed))] = true
			got, want := x.NewBatch(n), eager.NewBatch(n)
			x.Defer(needed, n)
			var kept []int32
			for range n {
				text := randomObject(r, schema.Fields)
				x.template.penalty = 0
				err, wantErr := x.Read(text, got), eager.Read(text, want)
				if fmt.Sprint(err) != fmt.Sprint(wantErr) {
					t.Fatalf("seed %d: %q: got %v, want %v", seed, text, err, wantErr)
				}
				if err == nil && r.IntN(2) == 0 {
					kept = append(kept, int32(got.Len-1))
				}
			}
			x.Complete(got, kept)
			x.Filled(got)
			for _, i := range kept {
				got, want := record.Row{Batch: got, At: i}, record.Row{Batch: want, At: i}
				if got.String() != want.String() {
					t.Fatalf("seed %d:\n got %s\nwant %s", seed, got, want)
				}
			}
		}
	}
}
