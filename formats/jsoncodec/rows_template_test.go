package jsoncodec

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
)

// A reader that has learned a template gives the rows and the errors of a new one.
func TestTemplatesChangeNoResult(t *testing.T) {
	kinds := map[string]column.Kind{"a": column.KindLong, "unit_price": column.KindInteger, "a_rather_long_name": column.KindString, "at": column.KindTimestamp}
	schema := new(column.Schema)
	for _, name := range []string{"a", "unit_price", "a_rather_long_name", "at"} {
		schema.Fields = append(schema.Fields, column.Field{Name: name, Type: column.Of(kinds[name]), Nullable: name != "a"})
	}
	spare := []bool{false, true, true, true}
	members := [][]string{
		{"a", "1", "-20"}, {"A", "3"}, {"unit_price", "7", "null", `"8"`}, {"UnitPrice", "9"}, {"a_rather_long_name", `"x"`, `"é\n"`, "12"},
		{"at", `"2026-03-01 12:00:00.5"`, `"2026-03-01"`}, {"other", "10", "1.5e3", `"a\"b"`, `{"a":[1]}`}, {"x", "0", "true"},
	}
	odd := []string{"", " 1", "01", "1x", "3000000000", "null", `"`, `"\x"`, "[", `1,"a":2`, "1}"}
	hits := 0
	for seed := range testenv.Seeds(400) {
		r := rand.New(rand.NewPCG(seed, 1))
		form, space := [][]string{members[r.IntN(2)]}, []string{"", " "}[r.IntN(2)]
		for range r.IntN(6) {
			form = append(form, members[r.IntN(len(members))])
		}
		r.Shuffle(len(form), func(i, j int) { form[i], form[j] = form[j], form[i] })
		x, all := NewRowReader(schema, spare), column.NewBatch(schema)
		for range 60 {
			var parts []string
			for _, m := range form {
				value := m[1+r.IntN(len(m)-1)]
				if r.IntN(40) == 0 {
					value = odd[r.IntN(len(odd))]
				}
				parts = append(parts, fmt.Sprintf("%q:%s%s", m[0], space, value))
			}
			text := []byte(space + "{" + strings.Join(parts, ","+space) + "}" + space)
			if r.IntN(40) == 0 {
				text = text[:r.IntN(len(text))]
			}
			if x.template.members != nil {
				hits++
			}
			one := column.NewBatch(schema)
			got, want := fmt.Sprint(x.Read(text, all)), fmt.Sprint(NewRowReader(schema, spare).Read(text, one))
			if got == want && one.Len == 1 {
				got, want = record.Row{Batch: all, At: int32(all.Len - 1)}.String(), record.Row{Batch: one}.String()
			}
			if got != want {
				t.Fatalf("seed %d: %s\n got %s\nwant %s", seed, text, got, want)
			}
		}
		for _, c := range all.Columns {
			if c.Len != all.Len {
				t.Fatalf("seed %d: a column has %d of %d rows", seed, c.Len, all.Len)
			}
		}
	}
	if hits == 0 {
		t.Error("no template was tried")
	}
}
