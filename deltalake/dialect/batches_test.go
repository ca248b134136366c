package dialect

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
)

// Kernels that take several bytes or rows at a time agree with Go's library.
func TestWideKernelsAgainstGo(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	b := column.NewBatch(column.NewSchema(column.Col("s", text), column.Col("n", integer), column.Col("ts", timestamp)))
	want, at := map[string][]any{}, time.Unix(-100, 0).UTC()
	for b.Len = 0; b.Len < 1500; b.Len++ {
		s, n := "x", rng.IntN(8)
		for range rng.IntN(20) {
			s += []string{"/", "/", ".", "a", "long", "0", "¯"}[rng.IntN(7)]
		}
		at = at.Add([]time.Duration{0, time.Second / 2, time.Second / 2, -time.Second / 2}[rng.IntN(4)])
		ts := at.Add(-time.Duration(rng.IntN(2)) * time.Microsecond)
		b.Columns[0].AppendString(s)
		b.Columns[1].AppendInt(int32(n))
		b.Columns[2].AppendLong(ts.UnixMicro())
		var part, some any
		if parts := strings.Split(s, "/"); n < len(parts) {
			part = parts[n]
		}
		if n > 1 {
			some = ts.Format(time.DateTime)
		}
		for source, value := range map[string]any{
			"split_index(s, '/', n)":                                  part,
			"char_length(s)":                                          fmt.Sprint(utf8.RuneCountInString(s)),
			"date_format(ts, 'mm:ss')":                                ts.Format("04:05"),
			"date_format(ts, 'ss.SSS')":                               ts.Format("05.000"),
			"date_format(ts, if(n < 4, 'mm', 'ss'))":                  ts.Format([]string{"04", "05"}[n/4]),
			"date_format(if(n > 1, ts, null), 'yyyy-MM-dd HH:mm:ss')": some,
			"year(proctime()) > 2000":                                 true,
		} {
			want[source] = append(want[source], value)
		}
	}
	for source, values := range want {
		_, got, err := (&table{batch: b}).compute(t, Flink, source)
		must(t, err)
		for i := range values {
			if got[i] != values[i] {
				t.Fatalf("%s in row %d is %v, want %v", source, i, got[i], values[i])
			}
		}
	}
}
