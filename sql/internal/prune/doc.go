// Package prune reads DuckDB's syntax tree of a query to find the files that it can skip, and the counts that a
// table's log can answer.
//
// Concurrency: its values belong to one statement. Durability: none.
package prune
