// Package verify recomputes a materialized view from the inputs that it reflects, and compares the rows.
//
// Concurrency: a Checker belongs to the goroutine of its session. Durability: none; it only reads.
package verify
