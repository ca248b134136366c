// Package records has the commands about single records of a job: weir errors for dead letters, and weir origin for
// the provenance of a row.
//
// Concurrency: a command runs on one goroutine.
//
// Durability: package deadletter records which dead letters are replayed or done.
package records
