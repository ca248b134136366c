// Package streaming compiles SQL into the plans of streaming jobs. docs/reference/streaming-sql is the manual.
//
// Compile reads a file: its settings, its tables with their connectors, its views and its INSERT statements.
//
// Package resolve gives each query its meaning. The files lower*.go turn its typed tree into logical nodes of package
// plan, and package optimize then chooses the streaming operators. Columns of nodes are named after what they hold,
// never after aliases, so that renaming does not change a plan. Errors are of type *syntax.Error.
//
// The package does no I/O and needs no cgo. Calls share nothing.
//
// # Event times that an operation keeps
//
//   - Filter, projection, UNNEST, UNION ALL, lookup join: All, also plus or minus a constant day-time interval, but not
//     after a CAST that converts or truncates them.
//   - Window aggregate, top-n or join, and SESSION: window_end and window_time.
//   - Interval join: The columns of both bounds, unless the join can make them null.
//   - Temporal join, deduplication of the first row: The column in AS OF or ORDER BY.
//   - Any other aggregate, join or top-n: None.
//
// # Further differences from Flink
//
//   - A fixed window closes. Flink: When the watermark is a millisecond before its end. Weir: At its end.
//   - A row at the watermark. Flink: Is late for deduplication and ORDER BY. Weir: Is not late.
//   - Watermarks advance. Flink: Every 200 ms by default. Weir: After each batch of records.
//   - Keys that close a window. Flink: Both bounds. Weir: window_end.
//   - Type of window_start and window_end. Flink: TIMESTAMP(3) in the session's time zone. Weir: That of the time
//     column.
//   - Windows of processing time at the end of the input. Flink: Are dropped. Weir: Are emitted.
//   - In a deduplicated view, a version that arrives after a newer one. Flink: Is dropped. Weir: Holds until the newer
//     one, in a temporal join.
//
// # Conditions that cannot follow the clock
//
// These conditions cannot follow the clock:
//
//   - Those on a value that rises and falls, such as month(now()). Write date_trunc('month', now()).
//   - Those with months or local days that differ by row, with now() in a form such as min(datediff(now(), ts)), or
//     with both sides of an outer join in one comparison.
//   - Those before FOR SYSTEM_TIME AS OF or MATCH_RECOGNIZE, or in a view that is read as appends.
//
// They are refused, and the message says what to write instead.
package streaming
