package jsoncodec

import (
	"encoding/json"
	"errors"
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
		case kind == column.KindStruct:
			value = pick(`{}`, `{"a":[1,2]}`, `{"a":[3],"b":0}`, `{"a":[4,"x"]}`)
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
		t := column.Of(kinds[r.IntN(len(kinds))])
		if r.IntN(10) == 0 {
			t = column.StructOf(column.Col("a", column.ListOf(column.Of(column.KindLong))))
		}
		fields = append(fields, column.Col(name, t))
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
		for range 100 {
			text, end := randomObject(r, fields), page-r.IntN(200)
			src := memory[end-len(text) : end]
			copy(src, text)
			copy(memory[end:page], strings.Repeat([]string{`"`, "a", "1", "1,", "e,"}[r.IntN(5)], 200))
			got := []cursor{{limit: matchLimit(src)}}
			for i, f := range fields {
				key, want := jsonField{key: fmt.Sprintf("%c%q:", "{,"[min(i, 1)], f.Name)}, slices.Clone(got)
				key.setWords()
				class, portable := match(&key, [][]byte{src}, got), matchPortable(&key, [][]byte{src}, want)
				if c := got[0]; class != portable || c != want[0] || class != classUnread && !json.Valid(src[c.start:c.end]) {
					t.Fatalf("seed %d: %q: got %+v, want %+v and a valid value", seed, text, got, want)
				}
			}
		}
	}
}

// Blocks give the rows and errors of the general scanner, also if the damage is in a field that is not read, and if
// strings are deferred.
func TestReadManyChangesNoResult(t *testing.T) {
	inBlocks := 0
	for seed := range testenv.Seeds(200) {
		r := rand.New(rand.NewPCG(seed, 3))
		fields := randomFields(r)
		schema := column.NewSchema(append(slices.Clone(fields[r.IntN(len(fields)):]), column.Col("absent", fields[0].Type))...)
		spare := slices.Repeat([]bool{true}, len(schema.Fields))
		schema.Fields[0].Nullable = seed%4 > 0
		x := NewRowReader(schema, spare)
		for range 3 {
			want, n := column.NewBatch(schema), 1+r.IntN(100)
			var records [][]byte
			var errs []error
			for len(records) < n {
				text := randomObject(r, fields)
				for range 1 + r.IntN(8)/7 {
					if err := NewRowReader(schema, spare).Read(text, want); err == nil || r.IntN(3) == 0 {
						records, errs = append(records, text), append(errs, err)
					}
				}
			}
			got, defers := x.NewBatch(len(records)), r.IntN(2) == 0
			if defers {
				x.Defer(make([]bool, len(schema.Fields)), len(records))
			}
			for i := 0; i < len(records); i++ {
				x.template.hit(mostInBlock)
				read, learned := x.ReadMany(records[i:], got), x.template
				if err := errors.Join(errs[i : i+read]...); err != nil {
					t.Fatalf("seed %d: %q were read in spite of: %v", seed, records[i:i+read], err)
				}
				i, inBlocks = i+read, inBlocks+read
				if i == len(records) {
					break
				}
				if err := x.Read(records[i], got); fmt.Sprint(err) != fmt.Sprint(errs[i]) {
					t.Fatalf("seed %d: %q: got %v, want %v", seed, records[i], err, errs[i])
				}
				if x.template.members == nil {
					x.template = learned // so that a block follows a bad record
				}
			}
			var kept []int32
			for i := range want.Len {
				if !defers || r.IntN(2) == 0 {
					kept = append(kept, int32(i))
				}
			}
			if defers {
				x.Complete(got, kept)
			}
			x.Filled(got)
			if slices.ContainsFunc(got.Columns, func(v *column.Vector) bool { return v.Len != want.Len }) {
				t.Fatalf("seed %d: a column does not have %d rows", seed, want.Len)
			}
			for _, i := range kept {
				got, want := record.Row{Batch: got, At: i}, record.Row{Batch: want, At: i}
				if got.String() != want.String() {
					t.Fatalf("seed %d:\n got %s\nwant %s", seed, got, want)
				}
			}
		}
	}
	if inBlocks == 0 {
		t.Error("no record was read in a block")
	}
}
