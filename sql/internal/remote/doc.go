// Package remote runs a session's statements on a Spark Connect server, and converts the answers to the values of
// DuckDB's driver or to Parquet.
//
// Concurrency: an Engine belongs to the goroutine of its session. Durability: that of the server.
package remote
