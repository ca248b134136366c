package jsoncodec

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
)

// sampleColumns are types with some of their values, as JSON.
var sampleColumns = []struct {
	typ    *column.Type
	values []string
}{
	{column.Of(column.KindLong), []string{"0", "-7", "3000000000"}},
	{column.Of(column.KindInteger), []string{"1", "-2147483648"}},
	{column.Of(column.KindDouble), []string{"1", "0.1", "1e30"}},
	{column.Of(column.KindFloat), []string{"2", "0.1"}},
	{column.DecimalOf(10, 2), []string{"5", "-0.25"}},
	{column.Of(column.KindBoolean), []string{"true", "false"}},
	{column.Of(column.KindString), []string{`""`, `"12"`, `"true"`, `"é\n"`, `"2026-01-02T03:04:05Z"`}},
	{column.Of(column.KindBinary), []string{`"/w=="`}},
	{column.Of(column.KindDate), []string{`"2026-01-02"`}},
	{column.Of(column.KindTimestamp), []string{`"2026-01-02T03:04:05.000006Z"`}},
	{column.VariantType(), []string{"1", `"a"`, `{"a":[1.5]}`}},
	{column.ListOf(column.Of(column.KindLong)), []string{"[]", "[1,null]"}},
}

func jsonLines(t *testing.T, b *column.Batch) (lines []string) {
	for _, row := range record.All(b) {
		text, err := new(rowJSON).Append(nil, unsafe.Pointer(&row))
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, string(text))
	}
	return lines
}

// randomColumns returns a batch, and a schema that wants some of its columns, often with another type or spelling.
func randomColumns(t *testing.T, r *rand.Rand) (in *column.Batch, wanted *column.Schema, spare []bool) {
	from, wanted := new(column.Schema), new(column.Schema)
	var values [][]string
	for _, name := range []string{"a", "user_id", "userId", "b", "c"} {
		own := sampleColumns[r.IntN(len(sampleColumns))]
		if r.IntN(6) > 0 {
			from.Fields, values = append(from.Fields, column.Col(name, own.typ)), append(values, append([]string{"null"}, own.values...))
		}
		if r.IntN(3) == 0 {
			own = sampleColumns[r.IntN(len(sampleColumns))]
		}
		if name == "userId" {
			name = "USER_ID"
		}
		if r.IntN(2) == 0 {
			wanted.Fields, spare = append(wanted.Fields, column.Field{Name: name, Type: own.typ, Nullable: r.IntN(4) > 0}), append(spare, r.IntN(2) == 0)
		}
	}
	if rest := []*column.Type{nil, column.Of(column.KindString), column.VariantType()}[r.IntN(3)]; rest != nil {
		wanted.Fields, spare = append(wanted.Fields, column.Col(record.Rest, rest)), append(spare, false)
	}
	in = column.NewBatch(from)
	for range 8 {
		object := ""
		for i, f := range from.Fields {
			object += fmt.Sprintf(",%q:%s", f.Name, values[i][r.IntN(len(values[i]))])
		}
		if err := NewRowReader(from, nil).Read([]byte("{"+object[min(1, len(object)):]+"}"), in); err != nil {
			t.Fatal(err)
		}
	}
	return in.Slice(1, in.Len), wanted, spare
}

// Converting columns gives the rows and the errors that writing each row as JSON and reading it again does.
func TestColumnsAgainstJSON(t *testing.T) {
	kept, refused := 0, 0
	for seed := range testenv.Seeds(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		for range 100 {
			in, wanted, spare := randomColumns(t, r)
			want, rows := column.NewBatch(wanted), NewRowReader(wanted, spare)
			var wantBad []BadRow
			for i, line := range jsonLines(t, in) {
				if err := rows.Read([]byte(line), want); err != nil {
					wantBad = append(wantBad, BadRow{i, line, err})
				}
			}
			got, bad, err := NewColumnReader(wanted, spare).Read(in)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if !slices.Equal(jsonLines(t, got), jsonLines(t, want)) || fmt.Sprint(bad) != fmt.Sprint(wantBad) {
				t.Fatalf("seed %d: %v as %v\ngot  %v %v\nwant %v %v", seed, in.Schema.Struct(), wanted.Struct(), jsonLines(t, got), bad, jsonLines(t, want), wantBad)
			}
			kept, refused = kept+got.Len, refused+len(bad)
		}
	}
	if kept < refused/4 || refused == 0 {
		t.Errorf("the inputs are one-sided: %d rows were kept and %d refused", kept, refused)
	}
}

// A column of the wanted type is shared, so it may hold what JSON cannot.
func TestColumnsAreShared(t *testing.T) {
	schema := column.NewSchema(column.Col("x", column.Of(column.KindDouble)))
	in := column.NewBatch(schema)
	in.Columns[0].AppendDouble(math.NaN())
	in.Len = 1
	if out, bad, err := NewColumnReader(schema, nil).Read(in); err != nil || bad != nil || out.Columns[0] != in.Columns[0] {
		t.Errorf("got %v, %v, %v", out, bad, err)
	}
	if _, _, err := NewColumnReader(column.NewSchema(column.Col(record.Rest, column.Of(column.KindString))), nil).Read(in); err == nil {
		t.Error("NaN passed as an undeclared field, which is JSON")
	}
}
