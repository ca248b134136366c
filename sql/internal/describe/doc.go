// Package describe answers SHOW and DESCRIBE from the catalog and from the logs of tables.
//
// Concurrency: a Describer belongs to the goroutine of its session. Durability: none; it only reads.
package describe
