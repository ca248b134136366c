// Package sqltext quotes, rewrites and builds pieces of SQL, in DuckDB's dialect unless a function says otherwise.
//
// Concurrency: it has no state. Durability: none.
package sqltext
