package streaming

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// The work of planning and running a query grows in proportion to the length of a list. Allocated bytes stand for it.
func TestLongLists(t *testing.T) {
	for text, want := range map[string][]string{
		"SELECT id FROM orders WHERE amount IN (#)":                                                      {"1", "2"},
		"SELECT id, uid NOT IN (null, #) FROM orders WHERE id > 2":                                       {"3,null", "4,null"},
		"SELECT count(*) FILTER (WHERE CAST(amount AS STRING) IN (#)) FROM orders":                       {"2"},
		"SELECT o.id FROM orders o LEFT JOIN users u ON uid = u.id WHERE amount IN (#) OR u.id IN (#)":   {"1", "2"},
		"SELECT k, count(*) FROM (SELECT (amount, 1) IN ((5, 1)) OR id IN (#) k FROM orders) GROUP BY k": {"false,3", "true,1"},
	} {
		allocated := func(length int) uint64 {
			values := make([]string, length)
			for i := range values {
				values[i] = fmt.Sprint((i - length/2) * 10)
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			got := runQuery(t, strings.ReplaceAll(text, "#", strings.Join(values, ", ")), shop)
			runtime.ReadMemStats(&after)
			if !slices.Equal(got, want) {
				t.Errorf("%s with %d values: got %q, want %q", text, length, got, want)
			}
			return after.TotalAlloc - before.TotalAlloc
		}
		if short, long := allocated(250), allocated(1000); long > 5*short {
			t.Errorf("%s allocates %d bytes, and %d with four times as many values", text, short, long)
		}
	}
}
