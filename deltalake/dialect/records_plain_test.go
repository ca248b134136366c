package dialect

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// The one-pass reader gives what fromJSON gives, also for damaged texts.
func TestPlainJSON(t *testing.T) {
	fields := []column.Field{
		column.Col("s", text), column.Col("t", timestamp), column.Col("l", bigint), column.Col("v", column.VariantType()),
		column.Col("i", column.Of(column.KindInteger)), column.Col("d", column.Of(column.KindDouble)),
	}
	record := column.StructOf(append(slices.Clone(fields), column.Col("o", column.StructOf(fields...)))...)
	members := strings.Split(`"s":"é b"|"s":"a\"\n"|"s":[1, 2.50]|"s":-1.50|"s":true|"t":"2026-03-29T02:30:59"|`+
		`"t": "2024-02-29 23:00:00.1234567Z"|"t":"1500-12-31T19:00:00+01:00"|"t":12|"l":0|"l" : -12|"l":null|`+
		`"l":922337203685477580|"i":2147483647|"d":-0|"d":10.25|"d":1e99|"d":"NaN"|"v":{"a":1}|"v":null|"o":{}|`+
		`"o":{"l":1,"s":""}|"o":{"t":"2026-01-31T12:00:00","i":"x"}|"x":{"l":[1]}|"x":false|"\u006c":5`, "|")
	const damage = "{}[]\":,.-+eE \t\\'TZ01239\x00\xff"
	rng := rand.New(rand.NewPCG(1, 2))
	for _, o := range []recordOptions{
		{}, {"timezone": "Europe/Oslo", "variants": "exact"}, {"mode": "FAILFAST"}, {"timestampformat": "yyyy"},
		{"columnnameofcorruptrecord": "s"}, {"allownumericleadingzeros": "true"},
	} {
		in, got, want := column.NewVector(text), column.NewVector(record), column.NewVector(record)
		read := jsonRows(got, 1, o)
		for i := range 5000 {
			rng.Shuffle(len(members), func(a, b int) { members[a], members[b] = members[b], members[a] })
			s := "{" + strings.Join(members[:1+rng.IntN(3)], ",") + "}"
			for range rng.IntN(3) {
				at, with := rng.IntN(len(s)), rng.IntN(len(damage))
				s = s[:at] + damage[with:with+rng.IntN(2)] + s[at+rng.IntN(2):]
			}
			if i%20 == 0 {
				s = s[:rng.IntN(len(s))]
			}
			in.AppendString(s)
			gotErr, wantErr := read(got, cell{in, i}, o), fromJSON(want, cell{in, i}, o)
			a, b := string(appendDisplay(nil, cell{got, i})), string(appendDisplay(nil, cell{want, i}))
			if a != b || (gotErr == nil) != (wantErr == nil) {
				t.Fatalf("%q with %v: got %s, %v, want %s, %v", s, o, a, gotErr, b, wantErr)
			}
		}
	}
}
