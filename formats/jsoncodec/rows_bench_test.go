package jsoncodec

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// BenchmarkTemplate reads some fields of 1,000 records of one form. GODEBUG=cpu.avx2=off measures the portable code.
func BenchmarkTemplate(b *testing.B) {
	const form = `{"id":%d,"user":%d,"cents":%d,"kg":%.2f,"paid":%t,"city":%q,"url":%q,` +
		`"at":"2026-03-01 12:00:%06.3f","note":%q}`
	kinds := map[string]column.Kind{
		"id": column.KindLong, "cents": column.KindLong, "kg": column.KindDouble, "paid": column.KindBoolean,
		"at": column.KindTimestamp, "city": column.KindString, "url": column.KindString, "note": column.KindString,
	}
	for _, c := range []struct{ name, fields, letter string }{
		{"few", "id cents at", "a"}, {"texts", "id cents at city url note", "a"},
		{"others", "kg paid", "a"}, {"accents", "id city url note", "é"},
	} {
		r, records, schema := rand.New(rand.NewPCG(1, 1)), make([][]byte, 1000), new(column.Schema)
		text := func(n int) string { return c.letter + strings.Repeat("a", n+r.IntN(n/2)) }
		for i := range records {
			records[i] = fmt.Appendf(nil, form, 1e6+i, r.IntN(1e5), r.IntN(100<<r.IntN(20)), 50*r.Float64(), i%3 == 0,
				text(6), text(50), float64(i)/100, text(54))
		}
		for _, name := range strings.Fields(c.fields) {
			schema.Fields = append(schema.Fields, column.Col(name, column.Of(kinds[name])))
		}
		records = bytes.Split(bytes.Join(records, []byte("\n")), []byte("\n")) // as they lie in a file
		for _, inBlocks := range []bool{false, true} {
			b.Run(fmt.Sprint(c.name, "/blocks=", inBlocks), func(b *testing.B) {
				x, to := NewRowReader(schema, nil), column.NewBatch(schema)
				for b.Loop() {
					for to.Reset(); to.Len < len(records); {
						if inBlocks && x.ReadMany(records[to.Len:], to) > 0 {
							continue
						}
						if err := x.Read(records[to.Len], to); err != nil {
							b.Fatal(err)
						}
					}
				}
			})
		}
	}
}
