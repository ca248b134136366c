// Package localpath interprets the paths of local files as DuckDB does.
//
// Concurrency: it has no state. Durability: none.
package localpath
