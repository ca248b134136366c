// Package join has the operators of regular, interval, temporal, lookup and window joins, which are those of Flink SQL,
// and of the range join, a regular join with an index for inequalities. A lookup join that queries another system is in
// package external, and builds its results with a Table.
//
// Concurrency: a compiled join is shared by its subtasks and never changes. Each subtask has a joiner of its own.
//
// Durability: the rows that wait for partners are keyed state. Layout: docs/internals/format/packed.md.
package join
