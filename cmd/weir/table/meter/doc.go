// Package meter counts what a command reads and writes in a table, and shows it as progress.
//
// Concurrency: a Meter is safe for concurrent use.
//
// Durability: that of the store below it.
package meter
