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
package verify
