package jobs

import "strings"

// windowViews have the columns of the table copies, and each of its rows once for each of its windows.
const windowViews = `CREATE VIEW timed AS SELECT k, n, d, CAST(dt AS TIMESTAMP) AS ts FROM copies;
CREATE VIEW hopping AS SELECT k, n, d, CAST(window_start AS DATE) AS dt
  FROM TABLE(HOP(TABLE timed, DESCRIPTOR(ts), INTERVAL '1' DAY, INTERVAL '2' DAY));
CREATE VIEW cumulating AS SELECT k, n, d, CAST(window_end AS DATE) AS dt
  FROM TABLE(CUMULATE(TABLE timed, DESCRIPTOR(ts), INTERVAL '1' DAY, INTERVAL '3' DAY));
`

// withWindows lets two of five queries read windows in place of the table copies.
func withWindows(query string, seed uint64) string {
	name := [...]string{"copies", "hopping", "copies", "cumulating", "copies"}[seed%5]
	return strings.ReplaceAll(query, " copies AS ", " "+name+" AS ")
}

// windowsInDuckDB replaces those views by queries that DuckDB knows.
var windowsInDuckDB = strings.NewReplacer(
	" hopping AS ", " (SELECT k, n, d, dt - i AS dt FROM copies c, (VALUES (0), (1)) v(i) WHERE c.dt IS NOT NULL) AS ",
	" cumulating AS ", ` (SELECT k, n, d, dt + i AS dt FROM copies c, (VALUES (1), (2), (3)) v(i)
		WHERE i <= 3 - (c.dt - DATE '1970-01-01') % 3) AS `,
)
