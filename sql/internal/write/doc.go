// Package write runs INSERT, UPDATE, DELETE, MERGE, COPY and the statements that maintain a table. DuckDB computes
// the rows, and package deltalake commits them.
//
// Concurrency: a Writer belongs to the goroutine of its session. Durability: each change is one commit, which an open
// transaction stages.
package write
