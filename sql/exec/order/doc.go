// Package order has the operators that keep rows in an order: top-n, the first row of a partition, a sort by time,
// window functions with OVER, and MATCH_RECOGNIZE.
//
// Concurrency: a compiled operator is shared by its subtasks and never changes. Each has its own working memory.
//
// Durability: the rows of each partition are keyed state. Layout: docs/internals/format/packed.md.
package order
