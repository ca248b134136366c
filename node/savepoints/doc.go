// Package savepoints moves the state of jobs into and out of a cluster.
//
// A Service writes a checkpoint to a self-contained folder, as Flink does for a savepoint, and opens such a folder for
// a restore. StateTables reads keyed state as tables, and builds state from tables, as Flink's State Processor API
// does. Both decide here which locations the caller may use. Packages checkpoint/savepoint and node/statetable have the
// formats.
//
// Concurrency: a Service may be used from any goroutine.
//
// Durability: a savepoint or an export is complete when its call returns.
package savepoints
