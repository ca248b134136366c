// Package verify recomputes a materialized view from the inputs that it reflects, and compares the rows.
//
// A view is first compared with its query over its direct inputs. Two checks then look further upstream: consistency.go
// repeats the comparison over one version of each shared table, and lateness.go finds out which rows of another job's
// view can have been late.
//
// Where that is not possible, onward.go checks a continued view from its change on, and snapshot.go compares a view of
// a database with a snapshot.
//
// audit.go compares a range of keys, for the background audit.
//
// forecast.go computes a changed query at the same positions, and diff.go counts what that does to the rows.
//
// Concurrency: a Checker belongs to the goroutine of its session. Durability: it writes only the view.Proof of a
// view of an earlier release.
//
// # Differences that may be no fault
//
// In the following cases equal rows give equal, but a difference gives cannot verify, because it may be no fault:
//
//   - The rows depend on more than five late records of one window, or on late records of a session or a join in time.
//   - The watermark moves on without records, by scan.watermark.idle-timeout or scan.watermark.follow-clock.
//   - The input with the watermark is a Delta table, unless it is a view whose time column comes from a topic or from
//     files. If some records were late there, that column must have their times unchanged.
//   - Closed windows are combined with another input, whose watermark differs from theirs.
//   - Ties decide more than which rows a final top-n has, as when it is aggregated, or for LAG.
//   - The rows have floating-point numbers within arrays, maps or structs.
//
// # What cannot be verified
//
//   - The query calls a function that is not deterministic, such as rand() or first().
//   - It filters, joins, groups or aggregates by now() as the time at which a row arrived or was computed.
//   - It has MATCH_RECOGNIZE or a lookup join, its state has a time to live, or it is refreshed on a schedule.
//   - It has continued after a change, so its older rows are those of another query.
//   - An input, such as a database, is not a topic, file or Delta table.
//   - A topic is read from latest or committed offsets, or has lost records to retention.
//   - The query reads one table in two ways, as with different hints.
//   - A file is gone or has become shorter, or a version of a Delta table was vacuumed.
//
// The check of a whole project or job skips views of the first five kinds, and succeeds if there are others and all are
// equal.
//
// # Further checks
//
// Two kinds of those views get another check. Their verdict stays cannot verify, and the outcome is on a line of its
// own, or in the JSON field further. The summary counts these checks, and the views that are not fully checked.
//
//   - onward. View: It has continued, and works row by row on Kafka topics. What it compares: The rows that it has
//     gained or lost since its change, with its query over the records since then.
//   - onward. View: It has continued, and is one aggregate of such rows that shows all its keys, without a window or
//     HAVING. What it compares: The same for the groups, and for columns that are a plain count, sum, min or max.
//   - snapshot. View: It reads tables of PostgreSQL or MySQL by change data capture, and needs only their current rows.
//     What it compares: Its newest version, with its query over a snapshot of those tables.
//
// The onward check does not judge the rows from before the change. If older versions or records are gone, it starts at
// a later version. It lists those versions, and any other columns, as not checked.
//
// The snapshot check reads the whole tables, up to four times, and needs no replication slot. A difference counts only
// if the view passes the snapshot's log position without changing a row, and still differs from the next snapshot. So a
// view that changes all the time, or whose job is behind or stopped, may not be checked. An idle view records its
// position once a minute, and the check waits 90 seconds for that. Give a named connection with
// --set connections.postgres.NAME.url=URL, and a table's password as a secret.
package verify
