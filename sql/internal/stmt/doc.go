// Package stmt holds the text of a statement with its parameters and its database. It gives errors their positions,
// and translates the forms that DuckDB lacks.
//
// Concurrency: a Fragment belongs to the goroutine of its session. Durability: none.
package stmt
