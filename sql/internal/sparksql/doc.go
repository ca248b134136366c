// Package sparksql has what the parts of a session share of Spark's dialect: its settings, and the printer that turns
// its queries, values and column defaults into DuckDB's SQL.
//
// Concurrency: each value belongs to the goroutine of its session. Durability: none.
package sparksql
