// Package join has the operators of regular, interval, temporal, lookup and window joins, which are those of Flink SQL,
// and of the range join, a regular join with an index for inequalities. A lookup join that queries another system is in
// package external, and builds its results with a Table.
//
// Concurrency: a compiled join is shared by its subtasks and never changes. Each subtask has a joiner of its own.
//
// Durability: the rows that wait for partners are keyed state. Layout: docs/internals/format/packed.md.
//
// # Inequalities
//
// A join sorts the rows of each key by up to two inequalities between its sides. A changed row is compared with:
//
//   - a.ip BETWEEN b.low AND b.high: The ranges that contain it, or the values within it.
//   - a.opens < b.closes AND b.opens < a.closes: The ranges that overlap it.
//   - a.price > b.price * 2: The rows on one side of it.
//   - abs(a.x - b.x) < 5, inequalities under OR, (a, b) NOT IN (query): All rows of its key.
//
// Only the first 8 bytes of a string narrow that search.
package join
