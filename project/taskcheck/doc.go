// Package taskcheck resolves the SQL of a project's DAG tasks against its tables, without running anything.
//
// A statement in Spark's dialect is resolved with types, if those of all its tables are known. Of any other, only the
// names are followed. A table whose columns are in doubt counts as unknown, and nothing is reported about it.
//
// Concurrency: Check shares nothing between calls. Durability: none.
package taskcheck
