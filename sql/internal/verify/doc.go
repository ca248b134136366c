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
package verify
