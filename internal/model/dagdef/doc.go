// Package dagdef defines a DAG, validates it, and computes when its runs are due.
//
// Packages api and schedule both name these types by aliases, so their exported fields and methods are public API.
// The tests are in package schedule, which has the parser.
//
// Concurrency: once a DAG has been checked, any number of goroutines may read it.
//
// Durability: the JSON form of a DAG is stored in the Raft log and covered by signatures, so it must not change.
package dagdef
