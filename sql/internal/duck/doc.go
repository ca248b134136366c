// Package duck owns the DuckDB database of a session. It runs prepared queries, spools their rows to Parquet, and
// limits the files that DuckDB may open.
//
// Concurrency: a DB belongs to the goroutine of its session. Durability: none; its files are temporary.
package duck
