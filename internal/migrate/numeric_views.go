package migrate

import (
	"strings"

	"github.com/weirstream/weir/internal/regex"
)

// digitGuard matches the lambda by which the SQL server of 0.4.0 read a cast to numeric in a view. It failed for a
// value with more than 18 decimal places. The group is the cast that it guarded.
var digitGuard = regex.Lazy(`(?is)lambda v\s*:\s*CASE WHEN \(*CASE WHEN .{0,250}?THEN \(*error\(\(*` +
	`'numeric keeps 18 decimal places here.{0,120}?ELSE (CAST\(v AS DECIMAL\(\d+, ?\d+\)\)) END`)

// ViewSQL returns the stored query of a view in DuckDB's dialect, with casts to numeric that round as they do today.
func ViewSQL(query string) string {
	if !strings.Contains(query, "numeric keeps 18") {
		return query
	}
	return digitGuard().ReplaceAllString(query, "lambda v: $1")
}
