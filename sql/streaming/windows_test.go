package streaming

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// second returns a time as a test table has it.
func second(n float64) string {
	return time.UnixMicro(int64(n * 1e6)).UTC().Format("2006-01-02 15:04:05.999999")
}

// timed returns rows whose last value is a time in seconds.
func timed(rows ...string) []string {
	for i, row := range rows {
		var n float64
		at := strings.LastIndex(row, ",") + 1
		if _, err := fmt.Sscan(row[at:], &n); err == nil {
			rows[i] = row[:at] + second(n)
		}
	}
	return rows
}

// inSeconds returns rows in which times are seconds.
func inSeconds(rows []string) string {
	rows = slices.Clone(rows)
	for i, row := range rows {
		values := strings.Split(row, ",")
		for k, value := range values {
			for _, layout := range []string{"2006-01-02 15:04:05", time.RFC3339} {
				if at, err := time.Parse(layout, value); err == nil {
					values[k] = fmt.Sprint(float64(at.UnixMicro()) / 1e6)
				}
			}
		}
		rows[i] = strings.Join(values, ",")
	}
	slices.Sort(rows)
	return strings.Join(rows, " ")
}

var checkouts = map[string]testTable{"checkouts": {columns: "category STRING, price DECIMAL(10,2), ts TIMESTAMP", time: "ts", lag: 30 * time.Second}}

// A window appears when it closes, a late row does not change it, and nothing of it is kept.
func TestRevenuePerMinute(t *testing.T) {
	q := startQuery(t, `SELECT window_start, category, sum(price) AS total
		FROM TABLE(TUMBLE(TABLE checkouts, DESCRIPTOR(ts), INTERVAL '1' MINUTE))
		GROUP BY window_start, window_end, category`, checkouts)
	for _, step := range [][2]string{
		{"a,1.50,10", ""},
		{"a,1.00,80", ""},
		{"a,2.00,59", ""},
		{"b,4.00,91", "0,a,3.50"},
		{"a,8.00,20", "0,a,3.50"},
		{"a,8.00,200", "0,a,3.50 60,a,1.00 60,b,4.00"},
	} {
		if q.push("checkouts", timed(step[0])...); inSeconds(q.rows()) != step[1] {
			t.Fatalf("after %s: got %s, want %s\n%s", step[0], inSeconds(q.rows()), step[1], q.plan.Explain())
		}
	}
}
